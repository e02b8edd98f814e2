/** What the state stores about the schedules of tables, and under which keys. */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape } from '../../codec/common.ts';
import { list, nullable, type ShapeOf, struct, uint } from '../../codec/schema.ts';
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
const wakeCountMax = 256;
/** Leaves room for the ticks after it, if it is full. */
const wakeTickMax = 2 ** 40 - 2 ** 24;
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
const wakeCodec = /* @__PURE__ */ codec('table wake', 16_384, list(addressShape, wakeCountMax, 1));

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

/** The tables that a tick wakes. */
export function wakePlace(cursor: StateCursor, tick: number) {
  return cursor.place(wakeCodec, stateKey('table-wake/', tick));
}

export function wakeTickAt(timeMs: number): number {
  return Math.min(Math.floor((timeMs + wakeTickMs - 1) / wakeTickMs), wakeTickMax);
}

/** Lists a table under the first tick from `first` on that has room, and returns that tick. */
export function addWake(cursor: StateCursor, table: Uint8Array, first: number): number {
  let tick = first;
  while (wakePlace(cursor, tick).get()?.length === wakeCountMax) tick++;
  const before = wakePlace(cursor, tick).get();
  wakePlace(cursor, tick).set([...(before ?? []), table]);
  if (before === null) indexTime(cursor, 'table-wakes/', tick, true);
  return tick;
}

export function removeWake(cursor: StateCursor, table: Uint8Array, tick: number): void {
  const before = wakePlace(cursor, tick).get();
  if (before === null) return;
  const others = before.filter((one) => !sameBytes(one, table));
  wakePlace(cursor, tick).set(others.length > 0 ? others : null);
  if (others.length === 0) indexTime(cursor, 'table-wakes/', tick, false);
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
