/** Requests blocks and certificates from one peer after another, until one answers. */

import { mark, unreachable } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import type { Certificate } from '../../../protocol/consensus/message.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { type Recent, recent } from '../../../protocol/lru.ts';
import { blockBytesMax } from '../../../protocol/params.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import { serveFromMemory } from '../../../protocol/replica/sync.ts';
import {
  type SealedBlock,
  type SyncRequest,
  type SyncResponse,
  sealedBlockCodec,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../protocol/replica/wire.ts';
import { withTimeout } from '../../base/async.ts';
import { awakeDeadline, awakeMs } from '../../base/awake.ts';
import type { Network, Store } from '../../base/interfaces.ts';
import { connectionCountMax } from '../network/limits.ts';
import { shuffled } from '../network/requests/relay.ts';
import { isRoute } from '../network/requests/route.ts';
import { isSilentPeer, transfer } from '../network/requests/silence.ts';
import { HistoryError, readHistoryStart } from '../storage/chain/history-limit.ts';
import { stretchBytesMin } from '../storage/chain/implied-certificates.ts';
import { readBlock, readCertificate, readHeight, readOverrun } from '../storage/chain/records.ts';
import type { DriverInput } from './driver.ts';

/** Milliseconds of silence that end a request, and the number of peers that are asked in turn. */
const silenceMs = 2_000;
const askedPeerCountMax = 3;
/** Milliseconds after which the next peer is asked too, although an answer is still arriving. */
const aloneMs = { final: 20_000, block: 10_000, certificates: 2_000 };
/** A peer whose last answer took longer, or never came, is asked last. */
const slowMs = 5_000;

type RunningRequest = { readonly startMs: number; readonly answer: Promise<SyncResponse | null> };

/** A replica repeats a request every few seconds. The repetition joins the transfer that is running. */
type SyncTransfers = {
  readonly running: Map<string, RunningRequest>;
  readonly isSlow: Recent<boolean>;
};

const transfersOf = new WeakMap<Network, SyncTransfers>();

/** A request of a replica. */
export type RequestEffect = Extract<Effect, { kind: 'request' }>;

/** The answer as an input of the replica; null if no peer had one. */
export async function askPeers(
  network: Network,
  { id, prefer, request }: RequestEffect,
): Promise<Extract<DriverInput, { kind: 'answered' }>> {
  const transfers: SyncTransfers = transfersOf.get(network) ?? {
    running: new Map(),
    isSlow: recent(connectionCountMax),
  };
  transfersOf.set(network, transfers);
  const { running, isSlow } = transfers;
  const name = hex(syncRequestCodec.encode(request));
  const start = (peer: string): RunningRequest => {
    const startMs = awakeMs();
    const slow = awakeDeadline();
    slow.signal.addEventListener('abort', () => isSlow.set(peer, true));
    slow.set(slowMs);
    let isSilent = false;
    const answer = askPeer(network, peer, request)
      .catch((error: unknown) => {
        if (!(error instanceof ProtocolError)) throw error;
        isSilent = error.code === 'NETWORK_TIMEOUT';
        return null;
      })
      .finally(() => {
        slow.clear();
        running.delete(name + peer);
        isSlow.set(peer, isSilent || awakeMs() - startMs > slowMs);
      });
    running.set(name + peer, { startMs, answer });
    return { startMs, answer };
  };
  const others = shuffled(network.peers().filter((peer) => peer !== prefer && !isRoute(peer)));
  const all = prefer === null || prefer === '' ? others : [prefer, ...others];
  const joined = all.flatMap((peer) => running.get(name + peer) ?? []);
  const idle = all.filter((peer) => !running.has(name + peer));
  const peers = peersToAsk(network, idle, isSlow);
  const response = await firstAnswer(
    new Set(joined),
    peers.map((peer) => () => running.get(name + peer) ?? start(peer)),
    aloneMs[request.kind],
  );
  return { kind: 'answered', id, response };
}

/**
 * Preferred peers come first, because there can be any number of silent strangers. One stranger is
 * always included, because it may be the only peer that has kept the blocks.
 */
function peersToAsk(
  network: Network,
  candidates: readonly string[],
  isSlow: Recent<boolean>,
): readonly string[] {
  const rank = (peer: string): number => Number(isSlow.get(peer) || isSilentPeer(network, peer));
  const slowLast = (peers: readonly string[]): readonly string[] =>
    peers.toSorted((a, b) => rank(a) - rank(b));
  const ranked = slowLast(candidates);
  const preferred = ranked
    .filter((peer) => network.isPreferred?.(peer))
    .slice(0, askedPeerCountMax);
  const strangers = ranked.filter((peer) => !network.isPreferred?.(peer));
  const strangerCount = Math.max(1, askedPeerCountMax - preferred.length);
  return slowLast([...preferred, ...strangers.slice(0, strangerCount)]);
}

/** Starts the next request whenever all open ones have failed or are older than `delayMs`. */
async function firstAnswer(
  open: Set<RunningRequest>,
  starts: (() => RunningRequest)[],
  delayMs: number,
): Promise<SyncResponse | null> {
  while (open.size + starts.length > 0) {
    const leftMs = Math.max(...[...open].map((one) => one.startMs)) + delayMs - awakeMs();
    if (leftMs <= 0 && starts.length > 0) {
      open.add(starts.shift()!());
      continue;
    }
    const first = Promise.race([...open].map((one) => one.answer.then(() => one)));
    const ended = await (starts.length > 0 ? withTimeout(first, leftMs, () => null) : first);
    if (ended === null) continue;
    open.delete(ended);
    const response = await ended.answer;
    if (response !== null) return response;
  }
  return null;
}

/**
 * Returns null if the peer does not have the answer.
 * @throws ProtocolError if the peer is gone or silent, or its answer is malformed
 */
async function askPeer(
  network: Network,
  peer: string,
  request: SyncRequest,
): Promise<SyncResponse | null> {
  const body = syncRequestCodec.encode(request);
  const answer = await transfer(network, peer, 'sync', body, { silenceMs });
  const response = syncResponseCodec.decode(answer);
  return response.kind === request.kind && !isEmpty(response) ? response : null;
}

/** If a peer has nothing, the next one is asked. */
function isEmpty(response: SyncResponse): boolean {
  switch (response.kind) {
    case 'block':
      return response.block === null;
    case 'certificates':
      return response.certificates.length === 0;
    case 'final':
      return response.blocks.length === 0;
    default:
      return unreachable(response);
  }
}

// Answers requests for blocks and certificates, from memory or disk.

/** Maximum number of blocks in an answer. */
const stretchBlockCountMax = 256;
/** A stretch should arrive in about a second. */
const stretchMs = 1_000;

/**
 * The encoded answer to an encoded request. The state must be on disk (`whenWritten`), so that an
 * answer never contains anything that a crash could undo.
 * @param bytesPerMs - The rate of the line to the peer.
 * @throws CodecError for an invalid request; HistoryError for blocks that this node does not keep.
 */
export async function answerSync(
  state: ReplicaState,
  store: Store,
  body: Uint8Array,
  bytesPerMs: number = Infinity,
): Promise<Uint8Array> {
  mark('Y1');
  const request = syncRequestCodec.decode(body);
  const held = serveFromMemory(state, request);
  if (held !== null) {
    mark('Y2');
    return syncResponseCodec.encode(held);
  }
  const bytesTarget = Math.max(stretchBytesMin, bytesPerMs * stretchMs);
  const response: SyncResponse =
    request.kind === 'final'
      ? { kind: 'final', ...(await stretch(store, request.from, bytesTarget)) }
      : { kind: 'block', block: request.kind === 'block' ? await find(store, request.hash) : null };
  return syncResponseCodec.encode(response);
}

async function find(store: Store, hash: Uint8Array): Promise<SealedBlock | null> {
  const height = await readHeight(store, hash);
  mark('Y3');
  return height === null ? null : readBlock(store, height);
}

/** Final blocks from a height on, as many as fit, up to one that is directly final. */
async function stretch(
  store: Store,
  from: number,
  bytesTarget: number,
): Promise<{ blocks: readonly SealedBlock[]; certificate: Certificate | null }> {
  const blocks: SealedBlock[] = [];
  let best: { count: number; certificate: Certificate } | null = null;
  let bytes = 0;
  for (let height = from; height < from + stretchBlockCountMax; height++) {
    const block = await readBlock(store, height);
    // A node in an earlier epoch cannot verify blocks of a later one, so stop at the epoch boundary.
    if (block === null || block.header.epoch !== (blocks[0] ?? block).header.epoch) break;
    bytes += sealedBlockCodec.encode(block).length;
    if (bytes > blockBytesMax && blocks.length > 0) break;
    if (bytes > bytesTarget && best !== null) break;
    blocks.push(block);
    const certificate = await readCertificate(store, height);
    if (certificate !== null) best = { count: blocks.length, certificate };
    const overrun = await readOverrun(store, height);
    if (overrun !== null) {
      mark('Y6');
      return { blocks: [...blocks, ...overrun.blocks], certificate: overrun.certificate };
    }
  }
  if (best === null) {
    const historyStart = await readHistoryStart(store);
    if (from < historyStart) {
      mark('Y18');
      throw new HistoryError(`block ${from}`, historyStart);
    }
    mark('Y5');
    return { blocks: [], certificate: null };
  }
  mark('Y4');
  return { blocks: blocks.slice(0, best.count), certificate: best.certificate };
}
