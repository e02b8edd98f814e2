/** Answers snapshot requests from states that are already in memory, within limits of time and memory. */
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, sameBytes } from '../../../../protocol/bytes.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import { snapshotManifestCodec } from '../../../../protocol/snapshot/manifest.ts';
import { firstNeededHeight } from '../../../../protocol/snapshot/recent-blocks.ts';
import { writeStatePiece } from '../../../../protocol/snapshot/state-pieces.ts';
import {
  blockPieceCodec,
  manifestPartCodec,
  pieceBlockCountMax,
  pieceBytesTarget,
  type SnapshotRequest,
  snapshotRequestCodec,
} from '../../../../protocol/snapshot/wire.ts';
import { immediate, semaphore, wait } from '../../../base/async.ts';
import { awakeMs } from '../../../base/awake.ts';
import type { Store } from '../../../base/interfaces.ts';
import { readHandovers } from '../../storage/chain/handovers.ts';
import { readHistoryBaseBytes } from '../../storage/chain/history.ts';
import { readBlock, readCertificate, readOverrun } from '../../storage/chain/records.ts';
import { SnapshotError } from './error.ts';

/** Recent final states, so that this node can help with a snapshot that another peer has just offered. */
const recentCountMax = 16;
/** States kept for downloads. Each costs only the memory of the entries that have changed since. */
const heldCountMax = 4;
/** A state is released when nobody has asked for it for this long, and in any case after the maximum. */
const idleMs = 10 * 60_000;
const heldMsMax = 2 * 3_600_000;
/** Requests that may wait. This leaves three quarters of the network's response slots to consensus. */
const waitingCountMax = 16;
/** After working for this long, the server pauses for as long again. */
const burstMs = 10;

export type SnapshotServer = {
  /** Call with each final chain, once it is stored. */
  readonly follow: (chain: ChainState) => void;
  /** The response is empty if this node lacks the answer. @throws CodecError, SnapshotError */
  readonly answer: (body: Uint8Array) => Promise<Uint8Array>;
  /** The lowest block that a running download needs, which must not be pruned. */
  readonly firstServedHeight: () => number;
};

type HeldState = {
  readonly chain: ChainState;
  readonly sinceMs: number;
  usedMs: number;
  manifest: Uint8Array | null;
};

/** @see spec/protocol/sync.md Y15 */
export function snapshotServer(
  store: Store,
  now: () => number = () => performance.now(),
): SnapshotServer {
  /** Newest first. */
  let recent: readonly ChainState[] = [];
  const held = new Map<Hex, HeldState>();
  const hold = (block: Uint8Array): HeldState | undefined => {
    const chain = recent.find(({ hash }) => sameBytes(hash, block));
    if (chain !== undefined && !held.has(hex(block)) && held.size < heldCountMax)
      held.set(hex(block), { chain, sinceMs: now(), usedMs: 0, manifest: null });
    const found = held.get(hex(block));
    if (found !== undefined) found.usedMs = now();
    return found;
  };
  const offer = (height: number, preferred: Uint8Array | null): HeldState | undefined => {
    const kept = [...held.values()].map(({ chain }) => chain).reverse();
    const resumed = kept.filter(({ hash }) => preferred !== null && sameBytes(hash, preferred));
    for (const { header, hash } of [...resumed, ...recent.slice(0, 1), ...kept]) {
      const found = header.height >= height ? hold(hash) : undefined;
      if (found !== undefined) return found;
    }
    return undefined;
  };
  const respond = async (request: SnapshotRequest): Promise<Uint8Array | null> => {
    switch (request.kind) {
      case 'manifest': {
        const state = offer(request.height, request.block);
        return state === undefined ? null : manifestPart(store, state, request.offset);
      }
      case 'state': {
        const state = hold(request.block);
        if (state !== undefined) await manifestOf(store, state);
        // Most subtrees are the same in the latest state.
        const chain = state?.chain ?? recent[0];
        return chain === undefined ? null : writeStatePiece(chain.map, request);
      }
      case 'blocks':
        return blockPiece(store, request.height, request.lowest);
      case 'history':
        return readHistoryBaseBytes(store, request.height);
    }
  };
  const throttled = throttle();
  return {
    follow: (chain) => {
      recent = [chain, ...recent].slice(0, recentCountMax);
      for (const [block, { sinceMs, usedMs }] of held)
        if (now() - usedMs > idleMs || now() - sinceMs > heldMsMax) held.delete(block);
    },
    answer: async (body) => {
      mark('Y15');
      const request = snapshotRequestCodec.decode(body);
      return (await throttled(() => respond(request))) ?? new Uint8Array(0);
    },
    firstServedHeight: () =>
      Math.min(...[...held.values()].map(({ chain }) => firstNeededHeight(chain))),
  };
}

/** Runs one task at a time, for at most half of the time, and lets other events run before each. */
function throttle(): <T>(task: () => Promise<T>) => Promise<T> {
  const turn = semaphore(1);
  let workedMs = 0;
  return async (task) => {
    if (turn.count() >= waitingCountMax) throw new SnapshotError({ code: 'SNAPSHOT_BUSY' });
    const release = await turn.take();
    if (workedMs < burstMs) await immediate();
    else {
      await wait(workedMs);
      workedMs = 0;
    }
    const startMs = awakeMs();
    return task().finally(() => {
      workedMs += awakeMs() - startMs;
      release();
    });
  };
}

/** Reads a held state's manifest once, because its certificate may be deleted later (B47). */
async function manifestOf(store: Store, state: HeldState): Promise<Uint8Array | null> {
  if (state.manifest !== null) return state.manifest;
  const { header } = state.chain;
  const end = await readOverrun(store, header.height);
  const certificate = end?.certificate ?? (await readCertificate(store, header.height));
  if (certificate === null) return null;
  const handovers = await readHandovers(store, header.epoch);
  const overrun = end?.blocks ?? [];
  state.manifest = snapshotManifestCodec.encode({ header, overrun, certificate, handovers });
  return state.manifest;
}

async function manifestPart(
  store: Store,
  state: HeldState,
  offset: number,
): Promise<Uint8Array | null> {
  const manifest = await manifestOf(store, state);
  if (manifest === null) return null;
  const bytes = manifest.subarray(offset, offset + pieceBytesTarget);
  return manifestPartCodec.encode({ block: state.chain.hash, totalBytes: manifest.length, bytes });
}

async function blockPiece(
  store: Store,
  highest: number,
  lowest: number,
): Promise<Uint8Array | null> {
  const blocks: SealedBlock[] = [];
  let bytes = 0;
  for (let height = highest; height >= lowest && bytes < pieceBytesTarget; height--) {
    const block = await readBlock(store, height);
    if (block === null || blocks.push(block) === pieceBlockCountMax) break;
    for (const item of block.items) bytes += item.length;
  }
  return blocks.length === 0 ? null : blockPieceCodec.encode(blocks);
}
