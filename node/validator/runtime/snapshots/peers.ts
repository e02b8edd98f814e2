/** Fetches the pieces of a snapshot from several peers, preferring fast ones and dropping liars. */

import { ProtocolError } from '../../../../protocol/errors.ts';
import { syncRequestCodec } from '../../../../protocol/replica/wire.ts';
import { snapshotRequestCodec } from '../../../../protocol/snapshot/wire.ts';
import { backoffMs, wait } from '../../../base/async.ts';
import { awakeDeadline, awakeMs, awakeTimeout } from '../../../base/awake.ts';
import type { Network } from '../../../base/interfaces.ts';
import { NetworkError } from '../../network/error.ts';
import { shuffled } from '../../network/requests/relay.ts';
import { isRoute } from '../../network/requests/route.ts';
import { transfer } from '../../network/requests/silence.ts';
import type { AskSnapshot, PieceSource } from './assemble.ts';
import { unavailableSnapshot } from './error.ts';

export type SnapshotNetwork = Pick<Network, 'peers' | 'request' | 'line' | 'isPreferred'>;

export type PeerSourceOptions = {
  readonly signal: AbortSignal;
  /** Called for a peer that has sent a false piece. That peer is not asked again. */
  readonly lied: (peer: string) => void;
  /** The silence that ends a request. No request for a piece starts after three times as long. */
  readonly timeoutMs?: number;
};

type PeerSpeed = { running: number; lastMs: number; failures: number; pausedUntilMs: number };

/** Sorts strangers last, because there can be any number of silent ones. */
function strangersLast({ isPreferred }: SnapshotNetwork): (a: string, b: string) => number {
  return (a, b) => Number(!isPreferred?.(a)) - Number(!isPreferred?.(b));
}

/** The preferred peers and then the strangers, each in random order. */
export function directPeers(network: SnapshotNetwork): readonly string[] {
  const peers = network.peers().filter((peer) => !isRoute(peer));
  return shuffled(peers).toSorted(strangersLast(network));
}

/** Peers that are asked for a manifest, or about their history. */
export const askedPeerCountMax = 8;

/**
 * Whether most peers, or most of several preferred ones, say that they no longer keep a block. A slow
 * link or one liar is not enough.
 */
export async function havePruned(
  network: SnapshotNetwork,
  height: number,
  signal: AbortSignal,
): Promise<boolean> {
  const body = syncRequestCodec.encode({ kind: 'final', from: height });
  const isRefusal = (error: unknown): boolean =>
    error instanceof NetworkError &&
    error.detail.code === 'NETWORK_REFUSED' &&
    error.detail.reason === 'HISTORY_NOT_KEPT';
  const timeout = awakeDeadline();
  timeout.set(5_000);
  const within = AbortSignal.any([signal, timeout.signal]);
  const peers = directPeers(network).slice(0, askedPeerCountMax);
  const refusals = await Promise.all(
    peers.map((peer) => network.request(peer, 'sync', body, within).then(() => false, isRefusal)),
  ).finally(timeout.clear);
  const haveMost = (some: readonly boolean[]): boolean =>
    2 * some.filter(Boolean).length > some.length;
  const ofPreferred = refusals.filter((_, at) => network.isPreferred?.(peers[at]!));
  return haveMost(refusals) || (ofPreferred.length > 1 && haveMost(ofPreferred));
}

const peerMsMax = 300_000;

/** A peer that is gone, silent or busy counts as not having the answer. */
export function askPeer(
  network: SnapshotNetwork,
  peer: string,
  signal: AbortSignal,
  silenceMs: number,
): AskSnapshot {
  // A manifest can only be checked when it is complete, so a peer could send a false one for hours.
  const timeout = awakeTimeout(peerMsMax);
  return async (request) => {
    const body = snapshotRequestCodec.encode(request);
    const limits = { silenceMs, signal: AbortSignal.any([signal, timeout]) };
    try {
      return await transfer(network, peer, 'snapshot', body, limits);
    } catch (error) {
      signal.throwIfAborted();
      if (timeout.aborted || error instanceof ProtocolError) return new Uint8Array(0);
      throw error;
    }
  };
}

export function peerSource(
  network: SnapshotNetwork,
  { signal, lied, timeoutMs = 20_000 }: PeerSourceOptions,
): PieceSource {
  const records = new Map<string, PeerSpeed>();
  const liars = new Set<string>();
  const recordOf = (peer: string): PeerSpeed => {
    if (!records.has(peer))
      records.set(peer, { running: 0, lastMs: 0, failures: 0, pausedUntilMs: 0 });
    return records.get(peer)!;
  };
  /** A peer of unknown speed is tried first, but with only one request. */
  const expectedMs = (peer: string): number => {
    const { running, lastMs } = recordOf(peer);
    return lastMs === 0 ? running * timeoutMs : (running + 1) * lastMs;
  };
  return async (request, read) => {
    const tried = new Set<string>();
    const slow = new Set<string>();
    for (let endMs = awakeMs() + 3 * timeoutMs; awakeMs() < endMs; ) {
      const startMs = awakeMs();
      const [peer] = directPeers(network)
        .filter(
          (one) => !liars.has(one) && !tried.has(one) && recordOf(one).pausedUntilMs <= startMs,
        )
        .sort((a, b) => strangersLast(network)(a, b) || expectedMs(a) - expectedMs(b));
      if (peer === undefined) {
        tried.clear();
        await wait(timeoutMs / 100, signal);
        continue;
      }
      tried.add(peer);
      const record = recordOf(peer);
      record.running += 1;
      const bytes = await askPeer(network, peer, signal, timeoutMs)(request);
      record.running -= 1;
      record.lastMs = awakeMs() - startMs;
      // One slow peer must not use up the time of the others.
      if (!slow.has(peer) && record.lastMs > 2 * timeoutMs) {
        slow.add(peer);
        endMs += record.lastMs;
      }
      const piece = bytes.length === 0 ? null : read(bytes);
      record.failures = piece === null ? record.failures + 1 : 0;
      if (piece !== null) return piece;
      record.pausedUntilMs =
        awakeMs() + backoffMs(record.failures, timeoutMs / 1_000, timeoutMs / 4);
      if (bytes.length === 0 || liars.has(peer)) continue;
      liars.add(peer);
      lied(peer);
    }
    throw unavailableSnapshot(`no peer has sent a piece of the ${request.kind}`);
  };
}
