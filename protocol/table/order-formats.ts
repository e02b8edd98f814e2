/** The formats of orders, and the input and result of the job that runs a group of them. */
import { type Codec, codec } from '../codec/codec.ts';
import { bigUint, bytesUpTo, list, nullable, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { addressShape, tokensShape } from '../machine/value.ts';
import { ledgerValueBytesMax, timeMsMax } from '../params.ts';
import { tableFailureShape } from './failure.ts';
import {
  cidShape,
  countShape,
  messageFuelMax,
  roundCountMax,
  tableSizeFields,
} from './round-formats.ts';
import { rowValueBytesMax } from './row.ts';

/** The limits of one order. Messages and fuel are counted over all of its rounds. */
export const orderBytesMax = 2_048;
export const orderMessageCountMax = 32;
export const orderFuelMax = 2n ** 27n;
export const orderGrowthMax = 2 * orderMessageCountMax * rowValueBytesMax;
/** The failure of an order that has to be sent as a bulk batch instead. */
export const notSmallCode = 'TABLE_NOT_SMALL';
/** The failure of a group in which every order has failed for its own reason. */
export const noSuccessCode = 'TABLE_ORDERS_FAILED';

export const groupOrderCountMax = 256;
/** A group starts no further order once it has used this much fuel. */
export const groupFuelMax = 2n ** 29n;
/** The rate is the price of this much fuel. */
export const rateFuel = 1_000_000n;

export const batchTagShape = bigUint(2n ** 64n - 1n);

/** As in a bulk batch, except that the lines themselves are included. */
export const orderFields = {
  tag: batchTagShape,
  lines: bytesUpTo(orderBytesMax, 1),
  fuel: bigUint(messageFuelMax, 1n),
  rounds: uint(roundCountMax, 1),
  program: cidShape,
  expected: nullable(countShape),
  budget: tokensShape,
};
export const orderShape = struct({ writer: addressShape, ...orderFields });
export type TableOrder = ShapeOf<typeof orderShape>;

export const groupTermsShape = struct({
  table: addressShape,
  root: cidShape,
  version: countShape,
  timeMs: uint(timeMsMax),
  /** Tokens for a million units of fuel, and for a KiB of growth. */
  rate: tokensShape,
  price: tokensShape,
  /** The bytes by which the table may grow. */
  room: uint(2 ** 52),
});

const groupLogShape = struct({
  terms: groupTermsShape,
  orders: list(orderShape, groupOrderCountMax, 1),
});
/** Everything that a group depends on, apart from its program and the table's pages. */
export type GroupLog = ShapeOf<typeof groupLogShape>;
export const groupLogCodec: Codec<GroupLog> = /* @__PURE__ */ codec(
  'group log',
  1024 * 1024,
  groupLogShape,
);
export const logNameShape = struct({ cid: cidShape, bytes: uint(1024 * 1024, 1) });

const orderResultShape = struct({
  failure: nullable(tableFailureShape),
  fuel: bigUint(2n ** 40n),
  /** The bytes that the order has added to the rows. */
  growth: uint(orderGrowthMax),
  round: uint(roundCountMax),
  messages: uint(orderMessageCountMax),
  refusals: nullable(cidShape),
  refused: uint(orderMessageCountMax),
});
export type OrderResult = ShapeOf<typeof orderResultShape>;

export const groupResultShape = struct({
  ...tableSizeFields,
  log: logNameShape,
  /** One for each order that was started. The other orders stay in the queue. */
  results: list(orderResultShape, groupOrderCountMax, 1),
});
export type GroupResult = ShapeOf<typeof groupResultShape>;
export const groupResultCodec: Codec<GroupResult> = /* @__PURE__ */ codec(
  'group result',
  ledgerValueBytesMax,
  groupResultShape,
);

/** The most that an order pays for its work and for its growth. */
export function orderCharges(
  { rate, price }: Pick<GroupLog['terms'], 'rate' | 'price'>,
  { fuel, growth }: Pick<OrderResult, 'fuel' | 'growth'>,
): { readonly work: bigint; readonly deposit: bigint } {
  return {
    work: rate * ((fuel + rateFuel - 1n) / rateFuel),
    deposit: price * ((BigInt(growth) + 1_023n) / 1_024n),
  };
}
