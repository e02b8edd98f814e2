/**
 * Keeps a writer from adding to a queue that its own callers have given up on.
 *
 * An order still runs after all of its callers have timed out. If their retries were sent at once, they
 * would time out behind it, and the table would end up running nothing but repeats. So new messages wait
 * in the writer, where a timeout removes them, until the table has worked off the abandoned orders.
 */
import { wait } from '../../../base/async.ts';

const pollMs = 250;
/** A younger order is not a sign of overload: its caller may simply have left. */
const overdueMs = 3_000;
/** The node's word is not verified, so an order holds the writer back for at most this many milliseconds. */
const holdMsMax = 120_000;

export type AbandonedOrders = {
  /** Notes an order that is being sent. Call the result if all of its callers leave before it ends. */
  readonly enter: (tag: string) => () => void;
  readonly hasOverdue: () => boolean;
  /** Forgets one overdue order if it has left the table's queue, and otherwise pauses briefly. */
  readonly check: () => Promise<void>;
};

/** @param isQueued - Whether an order is in the table's queue. If it rejects, the order is forgotten. */
export function abandonedOrders(
  isQueued: (tag: string) => Promise<boolean> = async () => false,
  now: () => number = () => performance.now(),
): AbandonedOrders {
  const orders = new Map<string, { readonly sentMs: number; readonly leftMs: number }>();
  const firstOverdue = () => [...orders].find(([, { sentMs }]) => now() - sentMs >= overdueMs);
  return {
    enter: (tag) => {
      const sentMs = now();
      return () => orders.set(tag, { sentMs, leftMs: now() });
    },
    hasOverdue: () => firstOverdue() !== undefined,
    check: async () => {
      const [tag, { leftMs }] = firstOverdue()!;
      const isHeld = now() - leftMs < holdMsMax && (await isQueued(tag).catch(() => false));
      if (isHeld) await wait(pollMs);
      else orders.delete(tag);
    },
  };
}
