/** Requests all pieces of a snapshot from a source, checks them, and builds the chain in memory. */
import { concatBytes, sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { type Digest, zeroDigest } from '../../../../protocol/crypto/hash.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import { joinHalves, type MapNode, type StateMap } from '../../../../protocol/merkle/map.ts';
import { genesisHeader } from '../../../../protocol/receipt/trust/genesis-header.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import { type HistoryBase, readHistoryBase } from '../../../../protocol/snapshot/history-base.ts';
import {
  isOnChain,
  type ProvedManifest,
  snapshotManifestCodec,
} from '../../../../protocol/snapshot/manifest.ts';
import { firstNeededHeight, readBlockPiece } from '../../../../protocol/snapshot/recent-blocks.ts';
import { readStatePiece, type StateRequest } from '../../../../protocol/snapshot/state-pieces.ts';
import {
  manifestPartCodec,
  type PieceRequest,
  pieceBytesTarget,
  type SnapshotRequest,
} from '../../../../protocol/snapshot/wire.ts';
import { semaphore } from '../../../base/async.ts';
import { invalidSnapshot } from './error.ts';

/** Finds bytes that `read` accepts by not returning null, or throws. */
export type PieceSource = <T>(
  request: PieceRequest,
  read: (bytes: Uint8Array) => T | null,
) => Promise<T>;

/** Sends a request to one node. The response is empty if that node does not have the answer. */
export type AskSnapshot = (request: SnapshotRequest) => Promise<Uint8Array>;

/** A checked snapshot. Its blocks may not fit in memory, so {@link blockPieces} reads them again. */
export type AssembledSnapshot = {
  readonly manifest: ProvedManifest;
  readonly map: StateMap;
  readonly base: HistoryBase;
  /** The hashes of its blocks, in ascending order. */
  readonly hashes: readonly Digest[];
};

/** Pieces that are requested at once. */
const requestCountMax = 8;

/**
 * Downloads an encoded manifest of at least `height`; null if the node has none.
 * @param preferred - The block of an interrupted download.
 */
export async function downloadManifest(
  ask: AskSnapshot,
  height: number,
  preferred: Uint8Array | null,
): Promise<Uint8Array | null> {
  const parts: Uint8Array[] = [];
  let block = preferred;
  for (let offset = 0; offset < snapshotManifestCodec.bytesMax; offset += pieceBytesTarget) {
    const part = tryDecode(
      manifestPartCodec,
      await ask({ kind: 'manifest', height, block, offset }),
    );
    if (part === null) break;
    parts.push(part.bytes);
    block = part.block;
    if (offset + pieceBytesTarget >= part.totalBytes) return concatBytes(...parts);
  }
  return null;
}

/**
 * @param progress - Called with the share of the state that has arrived, from 0 to 1.
 * @throws SnapshotError, or the error of the source
 */
export async function assemble(
  manifest: ProvedManifest,
  rules: LedgerRules,
  source: PieceSource,
  progress: (share: number) => void = () => undefined,
): Promise<AssembledSnapshot> {
  const map = await assembleState(manifest, source, progress);
  if (!isOnChain(manifest.header, manifest.overrun.length > 0, map))
    throw invalidSnapshot('the chain does not continue from its header');
  const hashes: Digest[] = [];
  let lowest = manifest.header;
  for await (const blocks of blockPieces({ manifest, map }, rules, source)) {
    hashes.push(...blocks.map(({ header }) => headerHash(header)));
    lowest = blocks.at(-1)!.header;
  }
  const genesisHash = headerHash(genesisHeader(rules.genesis));
  const base = await source({ kind: 'history', height: lowest.height }, (bytes) =>
    readHistoryBase(bytes, lowest, genesisHash),
  );
  return { manifest, map, base, hashes: hashes.reverse() };
}

async function assembleState(
  { header }: ProvedManifest,
  source: PieceSource,
  progress: (share: number) => void,
): Promise<StateMap> {
  const slots = semaphore(requestCountMax);
  const errors: unknown[] = [];
  let share = 0;
  // Errors are collected, so that no request is still running when this function ends.
  const subtree = async (request: StateRequest): Promise<MapNode | null> => {
    const release = await slots.take();
    const isNeeded = errors.length === 0 && !sameBytes(request.hash, zeroDigest);
    const piece = isNeeded
      ? await source(request, (bytes) => readStatePiece(bytes, request)).catch(
          (error: unknown) => void errors.push(error),
        )
      : undefined;
    release();
    if (piece?.kind === 'halves')
      return joinHalves(
        ...(await Promise.all([subtree(piece.halves[0]), subtree(piece.halves[1])])),
      );
    share += 2 ** -request.depth;
    if (errors.length === 0) progress(share);
    return piece?.top ?? null;
  };
  const block = headerHash(header);
  const top = await subtree({
    kind: 'state',
    block,
    path: zeroDigest,
    depth: 0,
    hash: header.stateRoot,
  });
  if (errors.length > 0) throw errors[0];
  return { top };
}

/** The blocks of a snapshot, in descending order. */
export async function* blockPieces(
  { manifest: { header, sets }, map }: Pick<AssembledSnapshot, 'manifest' | 'map'>,
  rules: LedgerRules,
  source: PieceSource,
): AsyncGenerator<readonly SealedBlock[]> {
  const lowest = firstNeededHeight({ header, map });
  let hash: Uint8Array = headerHash(header);
  for (let { height } = header; height >= lowest; ) {
    const request: PieceRequest = { kind: 'blocks', hash, height, lowest };
    const blocks: readonly SealedBlock[] = await source(request, (bytes) =>
      readBlockPiece(bytes, request, sets, rules),
    );
    yield blocks;
    hash = blocks.at(-1)!.header.parent;
    height -= blocks.length;
  }
}
