/** Holds a writer's messages back in its own queue, where waiting costs nothing and a timeout removes them. */
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { wait } from '../../../base/async.ts';

/** In bytes, and the milliseconds by which they may lengthen the shortest delay. */
type WindowLimits = Readonly<Record<'least' | 'first' | 'addedMs', number>>;

/**
 * For bytes that no block has ordered yet. A node forwards them to its peers ahead of later votes, so on a slow
 * line a burst would delay those votes and then expire.
 */
export const lineWindow: WindowLimits = { least: 4_096, first: 16_384, addedMs: 2_000 };
/** One order can always wait while another runs. */
export const backlogBytesMin = 2 * largeOrderLimits.bytes;
/**
 * For bytes that have not run yet. A group takes all waiting orders that fit, but its deadline grows by at most
 * 12 s (Z122). If slow validators miss it, more seats run the group from its start.
 */
export const backlogWindow: WindowLimits = {
  least: backlogBytesMin,
  first: backlogBytesMin,
  addedMs: 10_000,
};
/** The largest window holds all the orders that a writer may have in a table's queue. */
const windowBytesMax = 2 * 1024 * 1024;

/** Limits the bytes in one stage of their way to what that stage passes in a little more than its shortest delay. */
export class ByteWindow {
  readonly #limits: WindowLimits;
  protected readonly now: () => number;
  protected inside = 0;
  #shortestMs = Infinity;
  size: number;

  constructor(limits: WindowLimits, now: () => number) {
    this.#limits = limits;
    this.now = now;
    this.size = limits.first;
  }

  hasRoom(bytes: number): boolean {
    return this.inside === 0 || this.inside + bytes <= this.size;
  }

  /** Call the result when the order has passed the stage, or has ended. Later calls do nothing. */
  enter(bytes: number): (hasPassed: boolean) => void {
    this.inside += bytes;
    const then = { ms: this.now(), size: this.size, inside: this.inside };
    let hasLeft = false;
    return (hasPassed) => {
      if (hasLeft) return;
      hasLeft = true;
      this.inside -= bytes;
      const ms = Math.max(1, this.now() - then.ms);
      if (hasPassed) this.#shortestMs = Math.min(this.#shortestMs, ms);
      const factor = (Math.min(this.#shortestMs, ms) + this.#limits.addedMs) / ms;
      if (factor < 1)
        this.size = Math.max(this.#limits.least, Math.min(this.size, factor * then.size));
      else if (hasPassed)
        this.size = Math.min(windowBytesMax, Math.max(this.size, factor * then.inside));
    };
  }
}

/** A younger order is not a sign of overload. The node's word is not verified, so it counts for a limited time. */
const abandonedMs = { overdue: 3_000, poll: 250, holdMax: 120_000 };

/**
 * An order still runs after all of its callers have timed out. If their retries were sent at once, they would
 * time out behind it, and the table would end up running nothing but repeats.
 */
export class AbandonedOrders {
  readonly #orders = new Map<string, { readonly sentMs: number; readonly leftMs: number }>();

  add(tag: string, sentMs: number, leftMs: number): void {
    this.#orders.set(tag, { sentMs, leftMs });
  }

  /** The tag of an order that holds new messages back, if there is one. */
  overdue(nowMs: number): string | undefined {
    return [...this.#orders].find(([, { sentMs }]) => nowMs - sentMs >= abandonedMs.overdue)?.[0];
  }

  /** Pauses briefly if the order is still in the table's queue, and otherwise forgets it. */
  async check(tag: string, nowMs: number, isQueued?: (tag: string) => Promise<boolean>) {
    const mayHold = nowMs - this.#orders.get(tag)!.leftMs < abandonedMs.holdMax;
    if (mayHold && (await isQueued?.(tag).catch(() => false))) await wait(abandonedMs.poll);
    else this.#orders.delete(tag);
  }
}
