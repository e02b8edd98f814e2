/** Remembers the latency and failures of peers across blobs. Penalties decay with time. */
import { mark } from '../../../../protocol/assert.ts';
import { recent } from '../../../../protocol/lru.ts';
import { setNewest } from '../set-newest.ts';

/** Latency and failures of peers. Times are milliseconds of a monotonic clock. */
export type PeerStatistics = {
  /** The current penalty: 0 for a good peer, 1 or more for one that is asked last. */
  readonly fault: (peer: string, nowMs: number) => number;
  /** Whether a peer has sent a valid block before, as far as that is remembered. */
  readonly isProven: (peer: string) => boolean;
  /** Average latency of a peer; null if unknown. */
  readonly typicalMs: (peer: string) => number | null;
  /** When the peer last sent a valid block; 0 for never. */
  readonly succeededMs: (peer: string) => number;
  /** The peer sent what was requested. */
  readonly succeeded: (peer: string, tookMs: number, nowMs: number) => void;
  /** The peer timed out, failed, or sent invalid data; `weight` is the penalty. */
  readonly failed: (peer: string, weight: number, nowMs: number) => void;
  /** The peer did not answer a request for a blob. */
  readonly missed: (peer: string, blob: string, nowMs: number) => void;
  /** The peer sent a block of a blob: resets its unanswered requests. */
  readonly served: (peer: string, blob: string) => void;
  /** Whether a peer left so many requests for a blob unanswered that nobody waits for it. */
  readonly isMute: (peer: string, blob: string) => boolean;
};

type PeerRecord = { fault: number; atMs: number; typicalMs: number | null; succeededMs?: number };

/** Peers that are remembered; the least recently used are removed first. */
const peerCountMax = 1_024;
/** Maximum penalty, and the milliseconds in which it halves. */
const faultMax = 8;
const forgiveMs = 60_000;
/** Factor for the penalty after a successful request. */
const redeemed = 0.25;
/** Weight of the last latency in the moving average. */
const latestWeight = 0.3;
/**
 * Number of unanswered requests after which a peer is ignored for a blob; minimum time between two that
 * count, because many time out at once after a suspend; and maximum number of remembered (peer, blob)
 * pairs.
 */
const missCountMax = 4;
const missMs = 1_000;
const missedCountMax = 4_096;

/** @see spec/protocol/network.md W37, W47 */
export function standing(): PeerStatistics {
  const known = new Map<string, PeerRecord>();
  const misses = recent<{ readonly count: number; readonly atMs: number }>(missedCountMax);
  const pair = (peer: string, blob: string): string => `${blob} ${peer}`;
  const put = (peer: string, entry: PeerRecord): void =>
    setNewest(known, peer, entry, peerCountMax);
  const at = (peer: string, nowMs: number): PeerRecord => {
    const entry = known.get(peer);
    if (entry === undefined) return { fault: 0, atMs: nowMs, typicalMs: null };
    const fault = entry.fault * 0.5 ** ((nowMs - entry.atMs) / forgiveMs);
    return { ...entry, fault, atMs: nowMs };
  };
  return {
    fault: (peer, nowMs) => at(peer, nowMs).fault,
    isProven: (peer) => (known.get(peer)?.typicalMs ?? null) !== null,
    typicalMs: (peer) => known.get(peer)?.typicalMs ?? null,
    succeededMs: (peer) => known.get(peer)?.succeededMs ?? 0,
    succeeded: (peer, tookMs, nowMs) => {
      const { fault, typicalMs } = at(peer, nowMs);
      const averageMs =
        typicalMs === null ? tookMs : typicalMs + latestWeight * (tookMs - typicalMs);
      put(peer, { fault: fault * redeemed, atMs: nowMs, typicalMs: averageMs, succeededMs: nowMs });
    },
    failed: (peer, weight, nowMs) => {
      mark('W37');
      const record = at(peer, nowMs);
      put(peer, { ...record, fault: Math.min(faultMax, record.fault + weight) });
    },
    missed: (peer, blob, nowMs) => {
      const last = misses.get(pair(peer, blob)) ?? { count: 0, atMs: -Infinity };
      if (nowMs - last.atMs < missMs) return;
      misses.set(pair(peer, blob), { count: last.count + 1, atMs: nowMs });
    },
    served: (peer, blob) => {
      if (misses.get(pair(peer, blob)) !== undefined)
        misses.set(pair(peer, blob), { count: 0, atMs: -Infinity });
    },
    isMute: (peer, blob) => {
      const isMute = (misses.get(pair(peer, blob))?.count ?? 0) >= missCountMax;
      if (isMute) mark('W47');
      return isMute;
    },
  };
}
