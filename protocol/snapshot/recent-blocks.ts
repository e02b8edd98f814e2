/** Decides which blocks a node cannot do without, and checks them when they arrive with a snapshot. */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { tryDecode } from '../codec/codec.ts';
import { itemsRoot } from '../ledger/block.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { headerHash, proposalMessage } from '../ledger/header.ts';
import type { JobRecord } from '../ledger/job-record.ts';
import { StateCursor } from '../ledger/state.ts';
import { jobLifeMsMax } from '../params.ts';
import type { SeatSet } from '../receipt/handover.ts';
import type { SealedBlock } from '../replica/wire.ts';
import { blockPieceCodec, type PieceRequest } from './wire.ts';

/** The lowest block that the receipt of a job needs. */
export function firstHeightOf({ anchorHeight, includedHeight }: JobRecord): number {
  return Math.max(1, Math.min(anchorHeight, includedHeight - 1));
}

/**
 * The lowest block that an open job needs, or that a job can still use as its anchor.
 * @see spec/protocol/sync.md Y13
 */
export function firstNeededHeight({ header, map }: Pick<ChainState, 'header' | 'map'>): number {
  mark('Y13');
  const cursor = new StateCursor(map);
  let first = header.height;
  for (; first > 1; first--) {
    const earlier = cursor.recent(first - 1);
    if (earlier === null || earlier.timeMs + jobLifeMsMax < header.timeMs) break;
  }
  for (const id of cursor.open()) first = Math.min(first, firstHeightOf(cursor.job(id)!));
  return first;
}

/** The blocks of a response in descending order; null unless they are the requested ones. */
export function readBlockPiece(
  bytes: Uint8Array,
  request: Extract<PieceRequest, { kind: 'blocks' }>,
  sets: readonly SeatSet[],
  rules: LedgerRules,
): readonly SealedBlock[] | null {
  const blocks = tryDecode(blockPieceCodec, bytes);
  let { hash } = request;
  for (const block of blocks ?? []) {
    if (block.header.height < request.lowest || !isBlockOf(hash, block, sets, rules)) return null;
    hash = block.header.parent;
  }
  return blocks;
}

/** The hash does not cover the leader's signature, which peers check when we pass the block on. */
export function isBlockOf(
  hash: Uint8Array,
  { header, signature, items }: SealedBlock,
  sets: readonly SeatSet[],
  { suite }: LedgerRules,
): boolean {
  if (!sameBytes(headerHash(header), hash) || !sameBytes(itemsRoot(items), header.itemsRoot))
    return false;
  const set = sets.findLast(({ digest }) => sameBytes(digest, header.seatSetHash));
  const leader = set?.seats[header.proposer];
  return leader !== undefined && suite.verify(leader.publicKey, proposalMessage(header), signature);
}
