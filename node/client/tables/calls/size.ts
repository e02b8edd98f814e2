/**
 * Chooses the fuel that a large order declares, and how many of a writer's messages fit into it.
 *
 * Too little fuel fails an order. Too much lengthens the deadline of its group, and is all charged if a
 * message traps or loops. A writer therefore declares twice the fuel that its recent messages have used.
 */
import { minBigInt } from '../../../../protocol/big-integers.ts';
import {
  orderBytesMax,
  orderFuelMax,
  orderMessageCountMax,
} from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { type OrderSize, orderSize } from '../batches/order-size.ts';

/** Before any receipt, a message is assumed to use this much fuel, and to become this many messages. */
export const assumedMessage = { fuel: 2 ** 22, fanOut: 4 } as const;
/** The calls of a round share its fuel by their number of messages, and not by their needs (Z66). */
const headroom = 2;
/** What a whole batch is assumed to use at least, because it may have exceeded a small order. */
const guessedFuelMin = 2 ** 28;
/** After an order has run out of fuel, its messages get this many times as much. */
const boostFactor = 4;
/** The messages of a writer's first order, which measures them. */
const firstCountMax = 128;
/** Receipts show fuel and fan-out, so a much larger order than any before is likely to fit too. */
const trustFactor = 8;
/** The number of recent orders that are averaged. */
const rememberedCount = 32;
/** A group may read 2,048 pages before an order begins, and the order fails above 4,096 (Z121). */
const pagedMessageCountMax = 2_048;

/** What an order allows for the rows and outcomes of transactions: for each message, and once. */
const rowFuel = { message: 2n ** 26n, order: 2n ** 28n };
/** Beyond its estimate, a writer allows for this many transactions that use up all their fuel. */
const greedyCount = 8;

type BatchSize = Pick<TableBatch, 'bytes' | 'count'>;

/** The `fuelMax` for messages that use `fuel` each. It always covers what a small order may use. */
export function declaredFuel(count: number, fuel: number): bigint {
  const expected = BigInt(Math.ceil(headroom * count * fuel));
  return minBigInt(orderFuelMax + expected, largeOrderLimits.fuel);
}

/** The `fuelMax` of a batch whose messages nobody has measured. @param fuel - The caller's limit for each. */
export function guessedFuel({ count }: BatchSize, fuel = 0n): bigint {
  return declaredFuel(count, Math.max(assumedMessage.fuel, guessedFuelMin / count, Number(fuel)));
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

/** The `fuelMax` of transactions that are likely small, with room for one that uses up its `fuel`. */
export function leanFuel(fuel: bigint): bigint {
  return minBigInt(orderFuelMax / BigInt(headroom) + fuel, largeOrderLimits.fuel);
}

/** Whether a batch is likely to succeed as a small order. */
export function isLikelySmall(
  { bytes, count }: BatchSize,
  { fuel, fanOut }: Readonly<Record<'fuel' | 'fanOut', number>> = assumedMessage,
): boolean {
  const hasFuel = headroom * count * fuel <= orderFuelMax;
  return hasFuel && bytes.length <= orderBytesMax && count * fanOut <= orderMessageCountMax;
}

export type LargeSize = OrderSize & {
  /** The fuel that one message is expected to use. */
  readonly fuel: () => number;
  /** Notes the fuel that `count` messages have used in a successful order. */
  readonly measured: (count: number, fuel: number) => void;
  /** Notes that `fuel` for each message was too little, and returns the fuel to try next. */
  readonly lacked: (fuel: number) => number;
};

/** @param pages - The number of pages that the table has, or 0 in format 2. */
export function largeSize(pages: () => number): LargeSize {
  let recent: { readonly count: number; readonly fuel: number }[] = [];
  let assumed: number = assumedMessage.fuel;
  const size = orderSize(
    () => (pages() > pagedMessageCountMax ? pagedMessageCountMax : largeOrderLimits.messages / 2),
    assumedMessage.fanOut,
    trustFactor,
  );
  const sum = (field: 'count' | 'fuel'): number => recent.reduce((all, one) => all + one[field], 0);
  const fuel = (): number => (recent.length === 0 ? assumed : sum('fuel') / sum('count'));
  const withinFuel = (count: number): number => {
    const room = Number(largeOrderLimits.fuel - orderFuelMax) / (headroom * fuel());
    return Math.max(
      1,
      Math.min(count, Math.floor(room), recent.length === 0 ? firstCountMax : Infinity),
    );
  };
  return {
    ...size,
    proven: () => withinFuel(size.proven()),
    target: () => withinFuel(size.target()),
    fuel,
    lacked: (tried) => {
      assumed = Math.max(assumed, boostFactor * tried);
      return boostFactor * tried;
    },
    measured: (count, used) => {
      const isOutdated = count > 1 && used > declaredFuel(count, fuel());
      recent = [...(isOutdated ? [] : recent.slice(1 - rememberedCount)), { count, fuel: used }];
    },
  };
}
