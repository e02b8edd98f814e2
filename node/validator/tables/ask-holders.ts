/** Asks the fastest holder of a table's data, and also the next one if the first is slow. */

import { mark } from '../../../protocol/assert.ts';
import type { Hex } from '../../../protocol/bytes.ts';
import { recent } from '../../../protocol/lru.ts';
import { backoffMs, poll, withTimeout } from '../../base/async.ts';
import { awakeDeadline, awakeMs } from '../../base/awake.ts';
import type { Network } from '../../base/interfaces.ts';
import type { PeerKeys } from '../network/peers/seat-peers.ts';
import { isSilentPeer, receivedFrom, transfer, watchSilence } from '../network/requests/silence.ts';

/** Timeouts in milliseconds: for a silent peer, and for a new peer to identify its seat. */
const silenceMs = 20_000;
const introductionMs = 250;
/** The longest round. The largest answer takes about 200 s at 256 kbit/s. */
const askingMsMax = 600_000;
/** Another peer is asked after this multiple of the average request time, bounded by `hedgeMs`. */
const hedgeFactor = 2;
const hedgeMs = { min: 2, first: 100, max: 2_000 };
/** For a distant peer: the silence after which another is asked, and the longest wait while data arrives. */
const distantMs = { silence: 500, max: 20_000 };
/** Milliseconds between two rounds in which no peer had the data. */
const roundMs = { min: 50, max: 1_000 };
/** The latency charged for a failure or invalid data, and the half-life of a peer's latency, in ms. */
const failureMs = 5_000;
const forgiveMs = 60_000;
/** Weight of the last request in a moving average. */
const latestWeight = 0.25;
const peerCountMax = 1_024;

/** Whom to ask, and for how long. */
export type AskingLimits = {
  /** The keys of the seats to ask first. Other peers may also have computed or held the data. */
  readonly holders: ReadonlySet<Hex>;
  /** The fetch gives up at the end of the first round after this many milliseconds. */
  readonly fetchTimeoutMs: number;
  /** If true, the timeout only starts once a peer is connected, and no holder is silent. */
  readonly waitsForPeers?: boolean;
  readonly signal: AbortSignal;
};

export type AskedHolder = { readonly peer: string; readonly signal: AbortSignal };

export type HolderFetch = AskingLimits & {
  /** The number of pages or queries. Only fetches of about the same size are compared in speed. */
  readonly size: number;
  readonly isDone: () => boolean;
  /**
   * Asks one peer for what is still missing. Returns how many items it was asked for, 0 if it had none,
   * or null if its answer was invalid.
   */
  readonly ask: (
    send: (body: Uint8Array) => Promise<Uint8Array>,
    asked: AskedHolder,
  ) => Promise<number | null>;
};

/** Resolves when the fetch is done or gives up. @throws the signal's reason */
export type HolderAsker = (fetch: HolderFetch) => Promise<void>;

type PeerPace = { ms: number; atMs: number; busy: number };

/** @see spec/protocol/network.md W75 */
export function holderAsker(
  network: Pick<Network, 'request' | 'peers' | 'line'>,
  keysOf: PeerKeys,
): HolderAsker {
  const paces = recent<PeerPace>(peerCountMax);
  /** Average duration of successful requests, bucketed by the binary logarithm of their size. */
  const averageMs: number[] = [];
  const paceOf = (peer: string): PeerPace => {
    const now = awakeMs();
    const pace = paces.get(peer) ?? { ms: 0, atMs: now, busy: 0 };
    [pace.ms, pace.atMs] = [pace.ms * 0.5 ** ((now - pace.atMs) / forgiveMs), now];
    paces.set(peer, pace);
    return pace;
  };
  const costOf = (peer: string): number => {
    const { ms, busy } = paceOf(peer);
    return (ms + 1) * (busy + 1);
  };

  const ask = async (peer: string, fetch: HolderFetch, signal: AbortSignal): Promise<void> => {
    const pace = paceOf(peer);
    const beganMs = awakeMs();
    pace.busy += 1;
    const send = (body: Uint8Array): Promise<Uint8Array> =>
      transfer(network, peer, 'blob', body, { silenceMs, signal });
    const count = await fetch.ask(send, { peer, signal }).catch(() => null);
    pace.busy -= 1;
    const tookMs = awakeMs() - beganMs;
    // If another peer was faster, the elapsed time is only a lower bound for this peer.
    if (count === null) pace.ms = Math.max(pace.ms, signal.aborted ? tookMs : failureMs);
    if (!count) return;
    pace.ms += latestWeight * (tookMs / count - pace.ms);
    const size = Math.clz32(count);
    averageMs[size] = (averageMs[size] ?? tookMs) * (1 - latestWeight) + tookMs * latestWeight;
  };

  /** Waits for a request as long as the peer sends data, because a second one would share our line. */
  const whileArriving = async (peer: string, ended: Promise<void>): Promise<void> => {
    const silent = Promise.withResolvers<void>();
    const received = (): number => receivedFrom(network, peer);
    const cancel = watchSilence(received, distantMs.silence, silent.resolve);
    await withTimeout(Promise.race([ended, silent.promise]), distantMs.max, () => undefined);
    cancel();
  };

  const askAll = async (fetch: HolderFetch): Promise<void> => {
    const keys = await keysOf(introductionMs);
    const rank = (peer: string): number => {
      const key = keys.get(peer)!;
      return key === null ? 2 : fetch.holders.has(key) ? 0 : 1;
    };
    const costs = new Map([...keys.keys()].map((peer) => [peer, costOf(peer)]));
    const ranked = [...keys.keys()]
      .filter((peer) => !isSilentPeer(network, peer))
      .sort((a, b) => rank(a) - rank(b) || costs.get(a)! - costs.get(b)!);
    const peers = [...ranked];
    const average = averageMs[Math.clz32(fetch.size)];
    let delayMs =
      average === undefined ? hedgeMs.first : Math.max(hedgeFactor * average, hedgeMs.min);
    const overdue = awakeDeadline();
    overdue.set(askingMsMax);
    const over = new AbortController();
    const signal = AbortSignal.any([fetch.signal, over.signal, overdue.signal]);
    const running = new Map<string, Promise<void>>();
    try {
      while (!fetch.isDone() && !signal.aborted && peers.length + running.size > 0) {
        const peer = peers.shift();
        if (peer === undefined) {
          // A peer that sends very slowly must not keep the others from being asked again.
          await withTimeout(Promise.race(running.values()), 1.5 * silenceMs, () =>
            peers.push(...ranked.filter((one) => !running.has(one))),
          );
          continue;
        }
        const asked = ask(peer, fetch, signal).finally(() => running.delete(peer));
        running.set(peer, asked);
        const first = Promise.race(running.values());
        if (network.line?.(peer)?.isDistant()) await whileArriving(peer, first);
        await withTimeout(first, Math.min(delayMs, hedgeMs.max), () => {
          // Back off, so that this node does not ask every peer when it is itself the slow one.
          mark('W75');
          delayMs *= 2;
        });
      }
    } finally {
      overdue.clear();
      over.abort();
    }
  };

  return async (fetch) => {
    let untilMs = awakeMs() + fetch.fetchTimeoutMs;
    const returnByMs = awakeMs() + silenceMs;
    const isSilentHolder = ([peer, key]: [string, Hex | null]): boolean =>
      key !== null && fetch.holders.has(key) && isSilentPeer(network, peer);
    const mayHolderReturn = async (): Promise<boolean> =>
      awakeMs() < returnByMs && [...(await keysOf(0))].some(isSilentHolder);
    const round = async (): Promise<true | undefined> => {
      if (fetch.waitsForPeers && (network.peers().length === 0 || (await mayHolderReturn())))
        untilMs = awakeMs() + fetch.fetchTimeoutMs;
      await askAll(fetch);
      fetch.signal.throwIfAborted();
      return fetch.isDone() || awakeMs() >= untilMs || undefined;
    };
    const intervalMs = (rounds: number): number => backoffMs(rounds, roundMs.min, roundMs.max);
    await poll(round, { intervalMs, signal: fetch.signal });
  };
}
