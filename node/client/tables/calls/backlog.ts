/**
 * Limits the bytes of a writer's unfinished orders to what the table runs in about ten seconds.
 *
 * A group takes all waiting orders that fit, but its deadline grows by at most 12 s (Z122). If slow
 * validators miss it, more seats run the group from its start, and the table waits for them too. Further
 * messages therefore wait in the writer, where they cost nothing.
 */
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';

/** One order can always wait while another runs. */
export const backlogBytesMin = 2 * largeOrderLimits.bytes;
/** The milliseconds by which the backlog may lengthen the shortest time of an order. */
const addedMsMax = 10_000;
/** The best rate of the last two such periods counts, so that a wait for a bulk batch is ignored. */
const periodMs = 20_000;

export type WriterBacklog = {
  /** Whether another full order fits. */
  readonly hasRoom: () => boolean;
  /** Notes an order. Call the result once, when the order has ended. */
  readonly enter: (bytes: number) => (isApplied: boolean) => void;
};

export function writerBacklog(now: () => number = () => performance.now()): WriterBacklog {
  let bytesMax = Infinity;
  let unfinished = 0;
  let shortestMs = Infinity;
  /** In bytes per millisecond. */
  let best = { earlier: 0, latest: 0, sinceMs: now() };

  const learn = (bytes: number, ms: number): void => {
    if (now() - best.sinceMs >= periodMs)
      best = { earlier: best.latest, latest: 0, sinceMs: now() };
    best.latest = Math.max(best.latest, bytes / ms);
    shortestMs = Math.min(shortestMs, ms);
    const rate = Math.max(best.earlier, best.latest);
    bytesMax = Math.max(backlogBytesMin, rate * (shortestMs + addedMsMax));
  };
  return {
    hasRoom: () => unfinished + largeOrderLimits.bytes <= bytesMax,
    enter: (bytes) => {
      unfinished += bytes;
      // A writer's orders run in sequence, so all these bytes have run when this order ends.
      const then = { ms: now(), unfinished };
      return (isApplied) => {
        unfinished -= bytes;
        if (isApplied) learn(then.unfinished, Math.max(1, now() - then.ms));
      };
    },
  };
}
