/** Fetches pages of a table: from the quickest holder, and from the next one too if that is slow. */
import { mark } from '../../protocol/assert.ts';
import type { Hex } from '../../protocol/brand.ts';
import { recent } from '../../protocol/lru.ts';
import { wait, withTimeout } from '../async.ts';
import type { Network } from '../ports.ts';
import { encodePageRequest, readPageAnswer } from './page-requests.ts';
import type { PeerKeys } from './seat-peers.ts';

/** Milliseconds for one request, and for which a new peer may take to say which seat it is. */
const requestMsMax = 20_000;
const introductionMs = 250;
/** A further peer is asked after so many times the usual time of a request, within these milliseconds. */
const hedgeFactor = 2;
const hedgeMs = { min: 2, first: 100, max: 2_000 };
/** Milliseconds between two rounds in which no peer had a page. */
const roundMs = { min: 50, max: 1_000 };
/** What a failure or a lie counts as, in milliseconds; and the time in which a peer's past halves. */
const failureMs = 5_000;
const forgiveMs = 60_000;
/** Weight of the last request in a moving average. */
const newest = 0.25;
const peerCountMax = 1_024;

export type PageFetch = {
  readonly table: Uint8Array;
  /** At most those of one request. */
  readonly cids: readonly Uint8Array[];
  /** The keys of the seats that are asked first. Any other may have computed or held the pages. */
  readonly holders: ReadonlySet<Hex>;
  /** It gives up at the end of the first round after so many milliseconds. */
  readonly patienceMs: number;
  /** The time counts only from when a peer is connected. */
  readonly waitsForPeers?: boolean;
  readonly signal: AbortSignal;
};

/** Each page, checked; null for one that nobody gave. @throws the signal's reason */
export type PageFetcher = (fetch: PageFetch) => Promise<readonly (Uint8Array | null)[]>;

type PeerPace = { ms: number; atMs: number; busy: number };

/** @see spec/protocol/network.md W75 */
export function pageFetcher(
  network: Pick<Network, 'request' | 'peers'>,
  keysOf: PeerKeys,
): PageFetcher {
  const paces = recent<PeerPace>(peerCountMax);
  /** Of requests that brought pages, by the binary logarithm of their number. */
  const usualMs: number[] = [];
  const paceOf = (peer: string): PeerPace => {
    const now = performance.now();
    const pace = paces.get(peer) ?? { ms: 0, atMs: now, busy: 0 };
    [pace.ms, pace.atMs] = [pace.ms * 0.5 ** ((now - pace.atMs) / forgiveMs), now];
    paces.set(peer, pace);
    return pace;
  };
  const costOf = (peer: string): number => {
    const { ms, busy } = paceOf(peer);
    return (ms + 1) * (busy + 1);
  };

  /** Fills in what one peer has. */
  const ask = async (
    peer: string,
    { table, cids }: PageFetch,
    pages: (Uint8Array | null)[],
    signal: AbortSignal,
  ): Promise<void> => {
    const places = [...pages.keys()].filter((at) => pages[at] === null);
    const wanted = places.map((at) => cids[at]!);
    const pace = paceOf(peer);
    const beganMs = performance.now();
    pace.busy += 1;
    const either = AbortSignal.any([signal, AbortSignal.timeout(requestMsMax)]);
    const found = await network
      .request(peer, 'blob', encodePageRequest('pages', table, wanted), either)
      .then((answer) => readPageAnswer(wanted, answer))
      .catch(() => null);
    pace.busy -= 1;
    const tookMs = performance.now() - beganMs;
    // Where another peer was quicker, it is only known that this one takes longer.
    if (found === null) pace.ms = Math.max(pace.ms, signal.aborted ? tookMs : failureMs);
    if (!found?.some((bytes) => bytes !== null)) return;
    for (const [at, bytes] of found.entries()) pages[places[at]!] ??= bytes;
    pace.ms += newest * (tookMs / wanted.length - pace.ms);
    const size = Math.clz32(wanted.length);
    usualMs[size] = (usualMs[size] ?? tookMs) * (1 - newest) + tookMs * newest;
  };

  const askAll = async (fetch: PageFetch, pages: (Uint8Array | null)[]): Promise<void> => {
    const keys = await keysOf(introductionMs);
    const rank = (peer: string): number => {
      const key = keys.get(peer)!;
      return key === null ? 2 : fetch.holders.has(key) ? 0 : 1;
    };
    const costs = new Map([...keys.keys()].map((peer) => [peer, costOf(peer)]));
    const peers = [...keys.keys()].sort(
      (a, b) => rank(a) - rank(b) || costs.get(a)! - costs.get(b)!,
    );
    const usual = usualMs[Math.clz32(pages.length)];
    let patienceMs =
      usual === undefined ? hedgeMs.first : Math.max(hedgeFactor * usual, hedgeMs.min);
    const over = new AbortController();
    const signal = AbortSignal.any([fetch.signal, over.signal]);
    const running = new Set<Promise<void>>();
    try {
      while (pages.includes(null) && !signal.aborted && peers.length + running.size > 0) {
        const peer = peers.shift();
        if (peer === undefined) {
          await Promise.race(running);
          continue;
        }
        const asked = ask(peer, fetch, pages, signal).finally(() => running.delete(asked));
        running.add(asked);
        await withTimeout(Promise.race(running), Math.min(patienceMs, hedgeMs.max), () => {
          // If it is this node that is slow, it must not ask everybody.
          mark('W75');
          patienceMs *= 2;
        });
      }
    } finally {
      over.abort();
    }
  };

  return async (fetch) => {
    const pages: (Uint8Array | null)[] = fetch.cids.map(() => null);
    let untilMs = performance.now() + fetch.patienceMs;
    for (let ms = roundMs.min; ; ms = Math.min(2 * ms, roundMs.max)) {
      if (fetch.waitsForPeers && network.peers().length === 0)
        untilMs = performance.now() + fetch.patienceMs;
      await askAll(fetch, pages);
      fetch.signal.throwIfAborted();
      if (!pages.includes(null) || performance.now() >= untilMs) return pages;
      await wait(ms, fetch.signal);
    }
  };
}
