/** What the state stores about orders, and under which keys. */

import { assert } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape, tokensShape } from '../../codec/common.ts';
import { layouts, variant } from '../../codec/layouts.ts';
import {
  bool,
  extendedEither,
  list,
  nullable,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { digestBytes, heightMax, seatCountMax, timeMsMax } from '../../params.ts';
import {
  batchTagShape,
  type GroupLog,
  groupOrderCountMax,
  groupResultShape,
  groupTermsShape,
  largeOrderField,
  logNameShape,
  type OrderContent,
  orderBytesMax,
  orderLength,
  orderShape,
  outcomesField,
  type TableOrder,
} from '../../table/encoding/orders.ts';
import { profileShape } from '../../table/encoding/profile.ts';
import { countShape } from '../../table/encoding/rounds.ts';
import { largeOrderLimits } from '../../table/limits.ts';
import { type StateCursor, stateKey, uint64Big } from '../state.ts';
import { queuedCountMax, transitionShape } from './store.ts';

/** The number of waiting orders that one entry of the state lists. */
export const orderPageCount = 32;
export const waitingOrderCountMax = 2_048;

/** The writer of a group's run, and of the record of several orders. No account has this address. */
export const groupWriter: Uint8Array = /* @__PURE__ */ hash('machine', 'group');

export function isGroup({ writer }: { readonly writer: Uint8Array }): boolean {
  return sameBytes(writer, groupWriter);
}

const endedFields = {
  /** The order as a transition. Its number, versions and roots are those of its whole group. */
  record: transitionShape,
  /** Its index among the `count` orders of the group. */
  place: uint(groupOrderCountMax - 1),
  count: uint(groupOrderCountMax, 1),
  /** Null if the order did not run. */
  log: nullable(logNameShape),
  /** What the writer paid. `refund` is the deposit that a single order of the owner has freed. */
  cost: struct({
    fee: tokensShape,
    work: tokensShape,
    deposit: tokensShape,
    refund: tokensShape,
  }),
};
/** The tags are those that the order had while it was waiting. */
const endedShape = layouts(
  variant(struct(endedFields), { size: 'small', entry: 'step' }),
  variant(struct({ ...endedFields, ...largeOrderField }), { size: 'large', entry: 'step' }),
  variant(struct({ ...endedFields, ...largeOrderField, ...outcomesField }), {
    size: 'large',
    entry: 'transact',
  }),
);
const orderEntryShape = union({ waiting: struct({ order: orderShape }), ended: endedShape });
export type OrderEntry = ShapeOf<typeof orderEntryShape>;
export type EndedOrder = Extract<OrderEntry, { kind: 'ended' }>;
/** An order's lines and hints have come in one transaction, so together they are less than 512 bytes longer than `bytes`. */
export const orderEntryCodec: Codec<OrderEntry> = /* @__PURE__ */ codec(
  'order',
  largeOrderLimits.bytes + 1_024,
  orderEntryShape,
);

const nameShape = struct({ writer: addressShape, tag: batchTagShape });
export type OrderName = ShapeOf<typeof nameShape>;

const queuedFields = {
  writer: addressShape,
  tag: batchTagShape,
  /** The number of its writer's queued bulk batches that must begin first. */
  ahead: uint(queuedCountMax + 1),
};
/** An order without `places` takes one. `half` names the half of a failed group that it belongs to. */
const queuedShape = extendedEither(
  queuedFields,
  { places: uint(waitingOrderCountMax, 2) },
  { half: uint(2 * heightMax + 1) },
);
export type QueuedOrder = ShapeOf<typeof queuedShape>;

/** @see spec/protocol/orders.md Z120 */
export function placesOf(order: OrderContent): number {
  return Math.floor((orderLength(order) + orderBytesMax - 1) / orderBytesMax);
}

const groupShape = struct({
  terms: groupTermsShape,
  orders: list(nameShape, groupOrderCountMax, 1),
  /** Whether enough seats voted for the result, so that an honest one has its pages. */
  isHeld: bool,
  /** Its only order was canceled, so it fails when its job has ended. */
  isCanceled: bool,
  result: nullable(groupResultShape),
  earners: list(addressShape, 4 * seatCountMax),
});
export type RunningGroup = ShapeOf<typeof groupShape>;

const groupCodec = /* @__PURE__ */ codec('group', 2 * 1024 * 1024, groupShape);
const pageCodec = /* @__PURE__ */ codec(
  'waiting orders',
  2_048,
  list(queuedShape, orderPageCount, 1),
);
const countCodec = /* @__PURE__ */ codec('order count', 16, uint(waitingOrderCountMax, 1));
const profileCodec = /* @__PURE__ */ codec('profile', 1_024, profileShape);
const keptShape = struct({ first: countShape, next: countShape, removedMs: uint(timeMsMax) });
export type KeptOutcomes = ShapeOf<typeof keptShape>;
const keptCodec = /* @__PURE__ */ codec('kept outcomes', 64, keptShape);
export const keptTag = 'outcomes/';
const outcomeCodec = /* @__PURE__ */ codec(
  'kept outcome',
  32,
  struct({ tag: batchTagShape, endedMs: uint(timeMsMax) }),
);

export const orderKeys = {
  order: (table: Uint8Array, { writer, tag }: OrderName) =>
    stateKey('order/', table, writer, uint64Big(tag)),
  count: (table: Uint8Array) => stateKey('table-orders/', table),
  room: (table: Uint8Array) => stateKey('order-room/', table),
  page: (table: Uint8Array, page: number) => stateKey('order-page/', table, page),
  group: (table: Uint8Array) => stateKey('table-group/', table),
  profile: (table: Uint8Array) => stateKey('table-profile/', table),
  kept: (table: Uint8Array, writer: Uint8Array) => stateKey(keptTag, table, writer),
  outcome: (table: Uint8Array, writer: Uint8Array, number: number) =>
    stateKey('outcome/', table, writer, number),
};

/** The inverse of `orderKeys.kept`. */
export function readKeptKey(key: Uint8Array): Readonly<Record<'table' | 'writer', Uint8Array>> {
  const writerAt = keptTag.length + digestBytes;
  return { table: key.subarray(keptTag.length, writerAt), writer: key.subarray(writerAt) };
}

/** The part of the state that the orders of one table use. */
export function orderStore(cursor: StateCursor, table: Uint8Array) {
  return {
    order: (name: OrderName) => cursor.place(orderEntryCodec, orderKeys.order(table, name)),
    /** The waiting orders, which include those of the running group. */
    count: () => cursor.place(countCodec, orderKeys.count(table)),
    /** The places that they take beyond one each. */
    room: () => cursor.place(countCodec, orderKeys.room(table)),
    page: (page: number) => cursor.place(pageCodec, orderKeys.page(table, page)),
    group: () => cursor.place(groupCodec, orderKeys.group(table)),
    /** From rules 7: that of the last group which had one, until it gives a group several lanes. */
    profile: () => cursor.place(profileCodec, orderKeys.profile(table)),
    /** The numbers of a writer's outcomes, and the time at which the last removed one had ended. */
    kept: (writer: Uint8Array) => cursor.place(keptCodec, orderKeys.kept(table, writer)),
    outcome: (writer: Uint8Array, number: number) =>
      cursor.place(outcomeCodec, orderKeys.outcome(table, writer, number)),
  };
}
export type OrderStore = ReturnType<typeof orderStore>;

export function waitingOrder(store: OrderStore, name: OrderName): TableOrder {
  const entry = store.order(name).get();
  assert(entry?.kind === 'waiting', 'a queued order has not ended');
  return entry.order;
}

/** What the seats of a table's running group compute. */
export function groupLogOf(cursor: StateCursor, table: Uint8Array): GroupLog {
  const store = orderStore(cursor, table);
  const { terms, orders } = store.group().existing();
  return { terms, orders: orders.map((name) => waitingOrder(store, name)) };
}
