/** What the state stores about the schedules of tables, and under which keys. */

import { mark } from '../../assert.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape } from '../../codec/common.ts';
import { nullable, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { timeMsMax } from '../../params.ts';
import { batchTagShape } from '../../table/encoding/orders.ts';
import { countShape } from '../../table/encoding/rounds.ts';
import { scanInputShape, scanResultShape, sliceCountMax } from '../../table/encoding/schedule.ts';
import { type StateCursor, stateKey } from '../state.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { turnLossExponent } from '../tasks/task.ts';
import { firstIndexedTime, indexTime } from '../time-index.ts';
import type { TableHead } from './store.ts';

/** The length of a tick in milliseconds. With it, every time fits into the index. */
export const wakeTickMs = 256;
const wakeTickMax = 2 ** 40 - 1;
/** The pause doubles with this many failures in a row. */
export const failureCountMax = 9;

const entryShape = struct({
  /** From the last report: the time of the first scheduled call, and the size of the first scan. */
  dueMs: nullable(uint(timeMsMax)),
  slices: nullable(uint(sliceCountMax, 1)),
  /** The scan that is running, or that has ended with a `result`. */
  scan: nullable(
    struct({
      input: scanInputShape,
      version: countShape,
      job: addressShape,
      result: nullable(scanResultShape),
    }),
  ),
  /** The jobs of scans, and the due orders, that have failed in a row. */
  failedScans: uint(failureCountMax),
  failedOrders: uint(failureCountMax),
  /** The tag of the due order that waits or runs. */
  tag: nullable(batchTagShape),
  pausedUntilMs: uint(timeMsMax),
  /** The tick under which the table is listed. */
  tick: nullable(countShape),
});
/** What the ledger knows about a table's schedule. The calls themselves are rows. */
export type ScheduleEntry = ShapeOf<typeof entryShape>;
export const scheduleEntryCodec: Codec<ScheduleEntry> = /* @__PURE__ */ codec(
  'table schedule',
  16_384,
  entryShape,
);
const wakeCodec = /* @__PURE__ */ codec('table wake', 64, addressShape);
const linkCodec = /* @__PURE__ */ codec(
  'table wake link',
  128,
  struct({ previous: nullable(addressShape), next: nullable(addressShape) }),
);

export const emptySchedule: ScheduleEntry = {
  dueMs: null,
  slices: null,
  scan: null,
  failedScans: 0,
  failedOrders: 0,
  tag: null,
  pausedUntilMs: 0,
  tick: null,
};

export function scheduleKey(table: Uint8Array): Uint8Array {
  return stateKey('table-schedule/', table);
}

export function schedulePlace(cursor: StateCursor, table: Uint8Array) {
  return cursor.place(scheduleEntryCodec, scheduleKey(table));
}

/** Null unless the table has scheduled calls or scans. */
export function scheduleOf({ cursor, rules }: TaskLedger, table: Uint8Array): ScheduleEntry | null {
  return rules.features.schedule ? schedulePlace(cursor, table).get() : null;
}

/** The first table that a tick wakes. Any number can choose one tick, so they form a linked list. */
export function wakePlace(cursor: StateCursor, tick: number) {
  return cursor.place(wakeCodec, stateKey('table-wake/', tick));
}

/** The neighbors of a table in the list of its tick. */
export function wakeLink(cursor: StateCursor, table: Uint8Array) {
  return cursor.place(linkCodec, stateKey('table-wake-link/', table));
}

export function wakeTickAt(timeMs: number): number {
  return Math.min(Math.floor((timeMs + wakeTickMs - 1) / wakeTickMs), wakeTickMax);
}

/** Puts a table that is not listed at the front of a tick's list. */
export function addWake(cursor: StateCursor, table: Uint8Array, tick: number): void {
  const next = wakePlace(cursor, tick).get();
  wakePlace(cursor, tick).set(table);
  wakeLink(cursor, table).set({ previous: null, next });
  if (next === null) indexTime(cursor, 'table-wakes/', tick, true);
  else wakeLink(cursor, next).set({ ...wakeLink(cursor, next).existing(), previous: table });
}

/** Does nothing if the table has already left the list. */
export function removeWake(cursor: StateCursor, table: Uint8Array, tick: number): void {
  const link = wakeLink(cursor, table).get();
  if (link === null) return;
  const { previous, next } = link;
  wakeLink(cursor, table).set(null);
  if (next !== null) wakeLink(cursor, next).set({ ...wakeLink(cursor, next).existing(), previous });
  if (previous === null) wakePlace(cursor, tick).set(next);
  else wakeLink(cursor, previous).set({ ...wakeLink(cursor, previous).existing(), next });
  if (previous === null && next === null) indexTime(cursor, 'table-wakes/', tick, false);
}

/** The chain time from which a block has a table to wake, or null. */
export function firstWakeMs(cursor: StateCursor): number | null {
  const tick = firstIndexedTime(cursor, 'table-wakes/');
  return tick === null ? null : tick * wakeTickMs;
}

/**
 * The loss of a job that a table orders in this block, as an exponent. A scan can be ordered beside another job.
 * @see spec/protocol/schedule.md SC15
 */
export function tableLossExponent(ledger: TaskLedger, table: Uint8Array, head: TableHead): number {
  const exponent = turnLossExponent(head, ledger.height);
  if (scheduleOf(ledger, table) === null) return exponent;
  mark('SC15');
  return exponent + 1;
}
