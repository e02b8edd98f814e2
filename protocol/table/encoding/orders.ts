/** The formats of orders, and the input and result of the job that runs a group of them. */

import { minBigInt } from '../../big-integers.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape, tokensShape } from '../../codec/common.ts';
import { layouts, variant } from '../../codec/layouts.ts';
import {
  bigUint,
  bool,
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type Shape,
  type ShapeOf,
  struct,
  uint,
} from '../../codec/schema.ts';
import { digestBytes, ledgerValueBytesMax, timeMsMax } from '../../params.ts';
import { featuresOf } from '../../versions.ts';
import { largeOrderLimits } from '../limits.ts';
import { rowValueBytesMax } from '../row.ts';
import type { TableFormat } from './format.ts';
import { profileShape } from './profile.ts';
import {
  cidShape,
  countShape,
  messageFuelMax,
  patchField,
  roundCountMax,
  tableFailureShape,
  tableSizeFields,
} from './rounds.ts';
import { type ScheduleTerms, scheduleReportShape, scheduleTermsShape } from './schedule.ts';

/** The limits of a small order. Messages and fuel are counted over all of its rounds. */
export const orderBytesMax = 2_048;
export const orderMessageCountMax = 32;
export const orderFuelMax = 2n ** 27n;
export const orderGrowthMax = 2 * orderMessageCountMax * rowValueBytesMax;
/** The failure of an order that has to be sent as a bulk batch instead. */
export const notSmallCode = 'TABLE_NOT_SMALL';
/** The failure of a group in which every order has failed for its own reason. */
export const noSuccessCode = 'TABLE_ORDERS_FAILED';

export const groupOrderCountMax = 256;
/** A group starts no further order once it has reached one of these. `lineBytes` limits the orders that it takes. */
export const largeGroupLimits = {
  fuel: 2n ** 34n,
  pages: 2_048,
  rowBytes: 16 * 1024 * 1024,
  lineBytes: 960 * 1024,
} as const;
/** A group starts no further order once their outcomes have this size. */
export const groupOutcomeBytes = 4 * 1024 * 1024;
/** The size of a group's log without its outcomes, and with them. */
export const logBytesMax = { plain: 1024 * 1024, withOutcomes: 10 * 1024 * 1024 } as const;
export const ownerCountMax = 16;
/** The rate is the price of this much fuel. */
export const rateFuel = 1_000_000n;

export const batchTagShape = bigUint(2n ** 64n - 1n);

/** As in a bulk batch, except that the lines themselves are included. */
export const orderFields = {
  tag: batchTagShape,
  lines: bytesUpTo(largeOrderLimits.bytes, 1),
  fuel: bigUint(messageFuelMax, 1n),
  rounds: uint(roundCountMax, 1),
  program: cidShape,
  expected: nullable(countShape),
  budget: tokensShape,
};
/** Makes an order large. */
export const largeOrderField = { fuelMax: bigUint(largeOrderLimits.fuel, 1n) };
/** Makes each line of a large order a transaction. Without it, the lines go to the program's `step`. */
export const entryField = { entry: oneOf(['transact']) };
/**
 * One byte for each transaction. Those with equal bytes share a part of their group. A line has no hint if its byte is 0,
 * or lies beyond the end of the string.
 */
export const hintsField = { hints: bytesUpTo(largeOrderLimits.messages, 1) };
const smallOrderFields = { writer: addressShape, ...orderFields };
const transactionOrderFields = { ...smallOrderFields, ...largeOrderField, ...entryField };
export const orderShape = layouts(
  variant(struct(smallOrderFields), { size: 'small', entry: 'step' }),
  variant(struct({ ...smallOrderFields, ...largeOrderField }), { size: 'large', entry: 'step' }),
  variant(struct(transactionOrderFields), { size: 'large', entry: 'transact', hints: null }),
  variant(struct({ ...transactionOrderFields, ...hintsField }), {
    size: 'large',
    entry: 'transact',
  }),
);
export type TableOrder = ShapeOf<typeof orderShape>;

/** The parts of an order, or of the change that adds it, whose length the writer chooses. */
export type OrderContent = { readonly lines: Uint8Array; readonly hints?: Uint8Array | null };

/** The length that fees, weights and limits count. @see spec/protocol/orders.md Z120 */
export function orderLength({ lines, hints }: OrderContent): number {
  return lines.length + (hints?.length ?? 0);
}

/** Whether an order is small or large, and the fuel that a large one declares. */
export type OrderSize =
  | { readonly size: 'small' }
  | { readonly size: 'large'; readonly fuelMax: bigint };

const groupTermsFields = {
  table: addressShape,
  root: cidShape,
  version: countShape,
  timeMs: uint(timeMsMax),
  /** Tokens for a million units of fuel, and for a KiB of growth. */
  rate: tokensShape,
  price: tokensShape,
  /** The bytes by which the table may grow. */
  room: uint(2 ** 52),
};
const largeGroupTermsFields = {
  ...groupTermsFields,
  /** The table's format, and the patch that led to its root. */
  format: uint(2, 1) as Shape<TableFormat>,
  ...patchField,
};
const transactionTermsFields = {
  ...largeGroupTermsFields,
  /** What a transaction learns about its table. */
  owners: list(addressShape, ownerCountMax, 1),
  createdMs: uint(timeMsMax),
};
/** Rules 6 tell a transaction neither of these. */
const untoldTerms = { rules: null, isSealed: false } as const;
/**
 * `allows` names the most capable kind of order that the group can run. From rules 7, transactions are told
 * the version `rules`, and whether their table `isSealed`. From rules 8, the terms end with `schedule`.
 */
export const groupTermsShape = layouts(
  variant(struct(groupTermsFields), { allows: 'small', format: 1, patch: null }),
  variant(struct(largeGroupTermsFields), { allows: 'large' }),
  variant(struct(transactionTermsFields), { allows: 'transactions', ...untoldTerms }),
  variant(
    extended(
      { ...transactionTermsFields, rules: uint(255, 7), isSealed: bool },
      { schedule: scheduleTermsShape },
    ),
    { allows: 'transactions' },
  ),
);
export type GroupTerms = ShapeOf<typeof groupTermsShape>;
export type TransactionTerms = Extract<GroupTerms, { allows: 'transactions' }>;
export type ToldTerms = typeof untoldTerms | { readonly rules: number; readonly isSealed: boolean };

/** What the rules of a version tell a transaction, beside what rules 6 do. */
export function toldTerms(version: number, isSealed: boolean): ToldTerms {
  return featuresOf(version).rulesInCalls ? { rules: version, isSealed } : untoldTerms;
}

/** Null under rules without a schedule. */
export function scheduleTermsOf(terms: GroupTerms): ScheduleTerms | null {
  return ('schedule' in terms ? terms.schedule : null) ?? null;
}

const groupLogShape = extended(
  { terms: groupTermsShape, orders: list(orderShape, groupOrderCountMax, 1) },
  { outcomes: list(bytesUpTo(largeOrderLimits.outcomeBytes), groupOrderCountMax, 1) },
);
/**
 * Everything that a group depends on, apart from its program and the table's pages. If transactions have run,
 * the stored log also has the outcomes of each started order. They are a result, and never an input.
 */
export type GroupLog = ShapeOf<typeof groupLogShape>;
export const groupLogCodec: Codec<GroupLog> = /* @__PURE__ */ codec(
  'group log',
  logBytesMax.withOutcomes,
  groupLogShape,
);
export const logNameShape = struct({ cid: cidShape, bytes: uint(logBytesMax.withOutcomes, 1) });

/** Only for an order of transactions: the root of its outcomes, or null if it has failed. */
export const outcomesField = { outcomes: nullable(fixedBytes(digestBytes)) };

/** The root of the outcomes in an order's result; null unless it is a successful order of transactions. */
export function outcomesRootOf(
  order:
    | { readonly entry: 'step' }
    | { readonly entry: 'transact'; readonly outcomes: Uint8Array | null }
    | undefined,
): Uint8Array | null {
  return order?.entry === 'transact' ? order.outcomes : null;
}

const orderResultFields = {
  failure: nullable(tableFailureShape),
  fuel: bigUint(2n ** 40n),
  /** The bytes that the order has added to the rows, or in format 2 to the table's weight. */
  growth: uint(2 * largeOrderLimits.rowBytes),
  round: uint(roundCountMax),
  messages: uint(largeOrderLimits.messages),
  refusals: nullable(cidShape),
  refused: uint(largeOrderLimits.messages),
};
const orderResultShape = layouts(
  variant(struct(orderResultFields), { entry: 'step' }),
  variant(struct({ ...orderResultFields, ...outcomesField }), { entry: 'transact' }),
);
export type OrderResult = ShapeOf<typeof orderResultShape>;

const groupResultFields = {
  ...tableSizeFields,
  log: logNameShape,
  /** One for each order that was started. The other orders stay in the queue. */
  results: list(orderResultShape, groupOrderCountMax, 1),
};
const trieResultFields = { ...groupResultFields, ...patchField };
/** From rules 7, the value of a group that has parts ends with their profile. From rules 8, a report can follow. */
export const groupResultShape = layouts(
  variant(struct(groupResultFields), { format: 1, profile: null, schedule: null }),
  variant(struct(trieResultFields), { format: 2, profile: null, schedule: null }),
  variant(struct({ ...trieResultFields, profile: profileShape }), { format: 2, schedule: null }),
  variant(
    struct({ ...trieResultFields, profile: nullable(profileShape), schedule: scheduleReportShape }),
    { format: 2 },
  ),
);
export type GroupResult = ShapeOf<typeof groupResultShape>;
export const groupResultCodec: Codec<GroupResult> = /* @__PURE__ */ codec(
  'group result',
  ledgerValueBytesMax,
  groupResultShape,
);

/** The most fuel and messages that an order may use. */
export function orderLimitsOf(order: OrderSize): {
  readonly fuel: bigint;
  readonly messages: number;
} {
  return order.size === 'small'
    ? { fuel: orderFuelMax, messages: orderMessageCountMax }
    : { fuel: order.fuelMax, messages: largeOrderLimits.messages };
}

/** As much of some fuel as an order's budget buys. */
export function affordableFuel(rate: bigint, { budget }: TableOrder, fuel: bigint): bigint {
  return rate === 0n ? fuel : minBigInt(fuel, (budget / rate) * rateFuel);
}

/** The most that an order pays for its work and for its growth. */
export function orderCharges(
  { rate, price }: Pick<GroupTerms, 'rate' | 'price'>,
  { fuel, growth }: Pick<OrderResult, 'fuel' | 'growth'>,
): { readonly work: bigint; readonly deposit: bigint } {
  return {
    work: rate * ((fuel + rateFuel - 1n) / rateFuel),
    deposit: price * ((BigInt(growth) + 1_023n) / 1_024n),
  };
}
