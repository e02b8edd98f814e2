/**
 * Keeps a writer from adding to a queue that its own callers have given up on.
 *
 * An order still runs after all of its callers have timed out. If their retries were sent at once, they
 * would time out behind it, and the table would end up running nothing but repeats. So new messages wait
 * in the writer, where a timeout removes them, until the table has worked off the abandoned orders.
 */
import { wait } from '../../../base/async.ts';

const pollMs = 250;
/** The node's word is not verified, so an order holds the writer back for at most this many milliseconds. */
const holdMsMax = 120_000;

export type AbandonedOrders = {
  readonly add: (tag: string) => void;
  readonly isEmpty: () => boolean;
  /** Forgets the oldest order if it has left the table's queue, and otherwise pauses briefly. */
  readonly check: () => Promise<void>;
};

/** @param isQueued - Whether an order is in the table's queue. If it rejects, the order is forgotten. */
export function abandonedOrders(
  isQueued: (tag: string) => Promise<boolean> = async () => false,
  now: () => number = () => performance.now(),
): AbandonedOrders {
  const heldUntilMs = new Map<string, number>();
  return {
    add: (tag) => void heldUntilMs.set(tag, now() + holdMsMax),
    isEmpty: () => heldUntilMs.size === 0,
    check: async () => {
      const [tag, untilMs] = heldUntilMs.entries().next().value!;
      const isHeld = now() < untilMs && (await isQueued(tag).catch(() => false));
      if (isHeld) await wait(pollMs);
      else heldUntilMs.delete(tag);
    },
  };
}
