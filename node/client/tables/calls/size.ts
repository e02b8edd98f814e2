/**
 * Chooses the fuel that an order declares, and how many of a writer's messages go into it.
 *
 * Too little fuel fails an order. Too much lengthens the deadline of its group, and is all charged if the
 * order expires. A writer therefore declares twice the fuel that its recent messages have used.
 */
import { minBigInt } from '../../../../protocol/big-integers.ts';
import { orderBytesMax, orderFuelMax } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';

/** The fuel that a message is assumed to use before any receipt. */
export const assumedFuel = 2 ** 22;
/** The calls of a round share its fuel by their number of messages, and not by their needs (Z66). */
const headroom = 2;
/** What an order allows for the rows and outcomes of transactions: for each message, and once. */
const rowFuel = { message: 2n ** 26n, order: 2n ** 28n };
/** Beyond its estimate, a writer allows for this many transactions that use up all their fuel. */
const greedyCount = 8;
/** The messages of a writer's first order, which measures them. */
const firstCountMax = 128;
/** The number of recent orders from which a writer learns. */
export const rememberedCount = 32;
/** The number of full orders after which a size that has failed is tried again. It doubles each time. */
const retryCounts = { first: 32, most: 16_384 };

/** The `fuelMax` for messages that use `fuel` each. It always covers what a small order may use. */
export function declaredFuel(count: number, fuel: number): bigint {
  const expected = BigInt(Math.ceil(headroom * count * fuel));
  return minBigInt(orderFuelMax + expected, largeOrderLimits.fuel);
}

/**
 * The `fuelMax` of an order of transactions. It pays only for what they use, unless it exceeds this limit.
 * @param fuel - The limit of each message.
 * @param learned - What a writer expects of the whole order, with its headroom.
 */
export function fuelForTransactions(count: number, fuel: bigint, learned?: bigint): bigint {
  const forMessages = (some: number): bigint =>
    minBigInt(rowFuel.order + BigInt(some) * (fuel + rowFuel.message), largeOrderLimits.fuel);
  const ample = forMessages(count);
  return learned === undefined ? ample : minBigInt(ample, learned + forMessages(greedyCount));
}

/** Whether messages that use `fuel` each need no more bytes and fuel than a small order has. */
export function isLight(byteCount: number, count: number, fuel: number): boolean {
  return byteCount <= orderBytesMax && headroom * count * fuel <= orderFuelMax;
}

/** The average fuel of a writer's recent messages. */
export class FuelEstimate {
  #recent: { readonly count: number; readonly fuel: number }[] = [];
  /** Counts until the first order has been measured. */
  assumed = assumedFuel;

  get fuel(): number {
    const sum = (of: 'count' | 'fuel') => this.#recent.reduce((all, one) => all + one[of], 0);
    return this.#recent.length === 0 ? this.assumed : sum('fuel') / sum('count');
  }

  /** The number of messages whose fuel fits into an order. */
  get countMax(): number {
    const room = Number(largeOrderLimits.fuel - orderFuelMax) / (headroom * this.fuel);
    return Math.min(Math.floor(room), this.#recent.length === 0 ? firstCountMax : Infinity);
  }

  measured(count: number, fuel: number): void {
    const isOutdated = count > 1 && fuel > declaredFuel(count, this.fuel);
    this.#recent = [
      ...(isOutdated ? [] : this.#recent.slice(1 - rememberedCount)),
      { count, fuel },
    ];
  }
}

/**
 * Searches for the limit on an order's messages that only failures show. Each failure is paid for, so a writer
 * has only one *trial* under way: an order above `proven`. After a failure, trials double from two messages.
 */
export class CountSearch {
  /** The largest count that has fitted, and the smallest that has failed. */
  #fitting = 1;
  #failing = Infinity;
  #hasFailed = false;
  #fullCount = 0;
  #retryCount = retryCounts.first;

  /** @param trustFactor - Until the first failure, this multiple of a count that has fitted counts as proven. */
  proven(trustFactor: number): number {
    return this.#hasFailed ? this.#fitting : trustFactor * this.#fitting;
  }

  get target(): number {
    if (!this.#hasFailed || this.#fullCount >= this.#retryCount) return this.#failing;
    return Math.min(2 * this.#fitting, Math.floor((this.#fitting + this.#failing) / 2));
  }

  succeeded(count: number): void {
    if (count === this.#failing - 1) this.#fullCount += 1;
    // An order from before the last failure says nothing about the present messages.
    if (count <= this.#fitting || count > this.target) return;
    this.#fitting = count;
    if (count < this.#failing) return;
    [this.#failing, this.#fullCount, this.#retryCount] = [Infinity, 0, retryCounts.first];
  }

  /** @param count - At least two. */
  exceeded(count: number): void {
    if (count === this.#failing && this.#fullCount >= this.#retryCount)
      this.#retryCount = Math.min(2 * this.#retryCount, retryCounts.most);
    // The messages have become more expensive, so the search starts again.
    if (count <= this.#fitting) this.#fitting = 1;
    [this.#failing, this.#hasFailed, this.#fullCount] = [Math.min(this.#failing, count), true, 0];
  }
}
