/** Measures how far chain time is behind this machine's clock, and how fast the gap closes. */

/** Catching up begins above the first lag and ends at the second, both in milliseconds. */
const beginLagMs = 60_000;
const endLagMs = 10_000;
/** Minimum interval between stored samples, and the age at which they are dropped, in milliseconds. */
const sampleMs = 1_000;
const windowMs = 30_000;
/** Milliseconds of samples that are needed to conclude that the lag is constant. */
const conclusiveMs = 10_000;
/** A lag that shrinks by less than this share of the elapsed time counts as constant. */
const gainMin = 0.1;

export type ChainLag = {
  readonly behindMs: number;
  /** The time left at the current pace; null if the lag is not known to shrink. */
  readonly remainingMs: number | null;
  /** Blocks without open jobs have become final for a while, and have not closed the gap. */
  readonly isConstant: boolean;
};

export type LagMeter = {
  /** Records the chain time of a block that has just become final. Open jobs slow chain time down. */
  readonly note: (timeMs: number, hasOpenJobs?: () => boolean) => void;
  /** Null if chain time is current. */
  readonly lag: () => ChainLag | null;
};

/**
 * @param storedMs - The chain time of the last final block when the node started.
 * @param heartbeatMs - The interval between the blocks of an idle network.
 */
export function createLagMeter(
  storedMs: number,
  heartbeatMs: number,
  now: () => number = Date.now,
): LagMeter {
  let last = { atMs: now(), timeMs: storedMs };
  let samples: (typeof last)[] = [];
  let isBehind = false;
  let busyAtMs = -Infinity;
  const behindMs = (): number => now() - last.timeMs;
  return {
    note: (timeMs, hasOpenJobs) => {
      last = { atMs: now(), timeMs };
      isBehind = behindMs() > (isBehind ? endLagMs : beginLagMs);
      if (isBehind && hasOpenJobs?.()) busyAtMs = last.atMs;
      // Samples from the future remain if the clock was set back.
      samples = samples.filter(({ atMs }) => atMs <= last.atMs && atMs >= last.atMs - windowMs);
      if (samples.length === 0 || last.atMs - samples.at(-1)!.atMs >= sampleMs) samples.push(last);
    },
    lag: () => {
      if (behindMs() <= (isBehind ? endLagMs : beginLagMs + heartbeatMs)) return null;
      const [first = last] = isBehind ? samples : [];
      const elapsedMs = last.atMs - first.atMs;
      const gain = elapsedMs < sampleMs ? 0 : (last.timeMs - first.timeMs) / elapsedMs - 1;
      return {
        behindMs: behindMs(),
        remainingMs: gain < gainMin ? null : Math.round(behindMs() / gain),
        isConstant:
          gain < gainMin && Math.min(elapsedMs, Math.abs(last.atMs - busyAtMs)) >= conclusiveMs,
      };
    },
  };
}
