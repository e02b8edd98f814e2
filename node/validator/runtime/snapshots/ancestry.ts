/** Checks that a snapshot continues the stored chain, so that it never replaces a final block. */
import { mark } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { zeroDigest } from '../../../../protocol/crypto/hash.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { type Header, headerHash } from '../../../../protocol/ledger/header.ts';
import { appendLeaf } from '../../../../protocol/merkle/list.ts';
import { genesisHeader } from '../../../../protocol/receipt/trust/genesis-header.ts';
import { peakPositions, readHistoryBase } from '../../../../protocol/snapshot/history-base.ts';
import type { ProvedManifest } from '../../../../protocol/snapshot/manifest.ts';
import { blockPieceCodec } from '../../../../protocol/snapshot/wire.ts';
import type { Store } from '../../../base/interfaces.ts';
import {
  type Ancestry,
  compareHistory,
  lastHeightOf,
  readHeaderHash,
} from '../../storage/chain/history.ts';
import type { AskSnapshot, AssembledSnapshot } from './assemble.ts';
import { SnapshotError } from './error.ts';

/**
 * Asks one peer how a proved header relates to our final block, which is at a lower height.
 *
 * One peak of the header's history covers that height. The last header under the peak, with its own
 * history, splits the peak into smaller ones, until one of them ends at our block. Every step is checked
 * against the previous one, so the peer can withhold the result but cannot change it.
 */
export async function askAncestry(
  ask: AskSnapshot,
  { store, rules }: { readonly store: Store; readonly rules: LedgerRules },
  finalHeight: number,
  proved: Header,
): Promise<Ancestry> {
  const genesisHash = headerHash(genesisHeader(rules.genesis));
  const baseOf = async (header: Header) =>
    readHistoryBase(await ask({ kind: 'history', height: header.height }), header, genesisHash);
  for (let base = await baseOf(proved); base !== null; ) {
    const ancestry = await compareHistory(store, finalHeight, base);
    if (ancestry !== 'unknown') return ancestry;
    const { peaks } = base.frontier;
    const ends = peakPositions(base.frontier.size).map(lastHeightOf);
    const at = ends.findIndex((end) => end >= finalHeight);
    const height = ends[at];
    if (height === undefined) break;
    const piece = await ask({ kind: 'blocks', hash: zeroDigest, height, lowest: height });
    const header = tryDecode(blockPieceCodec, piece)?.[0]?.header;
    if (header?.height !== height) break;
    base = await baseOf(header);
    const joined = base && appendLeaf(base.frontier, headerHash(header)).peaks;
    if (!joined?.every((peak, index) => sameBytes(peak, peaks[index]!))) break;
  }
  return 'unknown';
}

/** What a snapshot shows by itself about our final header, which is at a lower height. */
export async function ancestryOf(
  { base, hashes }: AssembledSnapshot,
  store: Store,
  finalHeight: number,
): Promise<Ancestry> {
  if (finalHeight === 0) return 'descends';
  const hash = hashes[finalHeight - base.frontier.size];
  if (hash === undefined) return compareHistory(store, finalHeight, base);
  const own = await readHeaderHash(store, finalHeight);
  return own !== null && sameBytes(hash, own) ? 'descends' : 'forked';
}

/**
 * Decides whether a snapshot may replace the stored chain. Returns a warning for the operator, or null.
 * @throws SnapshotError SNAPSHOT_OTHER_CHAIN, SNAPSHOT_UNLINKED
 * @see spec/protocol/sync.md Y20
 */
export function acceptAncestry(
  ancestry: Ancestry,
  { header: { height }, signers }: ProvedManifest,
  storedHeight: number,
  source: 'peer' | 'file',
): string | null {
  mark('Y20');
  if (ancestry === 'descends') return null;
  if (ancestry === 'forked')
    throw new SnapshotError({ code: 'SNAPSHOT_OTHER_CHAIN', height, storedHeight });
  // Otherwise former validators could hide a fork by withholding the proof. A file was chosen by the
  // operator, and normally cannot contain the proof.
  if (source === 'peer' && signers.mayHaveLeft && !signers.isDevelopment)
    throw new SnapshotError({ code: 'SNAPSHOT_UNLINKED', storedHeight });
  return `it could not be checked that this node's final block ${storedHeight} is an ancestor of the snapshot, because the blocks between them are not available`;
}
