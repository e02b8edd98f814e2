/**
 * The schedule in the ledger: takes the reports of groups, and queues a due order when a table has work.
 *
 * Every change ends with `reviewSchedule`, which decides from the state alone what must happen next. Its caller
 * then begins the table's next run. The rules are in spec/protocol/schedule.md.
 */
import { mark } from '../../assert.ts';
import { sameBytes, utf8 } from '../../bytes.ts';
import { builtInAddress } from '../../crypto/built-in-addresses.ts';
import { jobId } from '../../job/job.ts';
import { recent } from '../../lru.ts';
import { orderCharges, scheduleTermsOf, type TableOrder } from '../../table/encoding/orders.ts';
import {
  idleLine,
  type ScheduleTerms,
  scheduleWriter,
  sliceCountMax,
} from '../../table/encoding/schedule.ts';
import { dueCallLimits, dueOrderMax } from '../../table/schedule/due-order.ts';
import { startedScan } from '../../table/schedule/schedule.ts';
import { planOf } from '../jobs/draw.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { askForPlace } from './job-slots.ts';
import { orderFee } from './order-outcomes.ts';
import { appendOrder } from './order-queue.ts';
import { orderStore, type RunningGroup } from './order-store.ts';
import {
  addWake,
  emptySchedule,
  failureCountMax,
  removeWake,
  type ScheduleEntry,
  scheduleOf,
  schedulePlace,
  tableLossExponent,
  wakeTickAt,
} from './schedule-store.ts';
import { type TableHead, type TableRun, tableStore } from './store.ts';
import { scanEscrow, scanTask } from './task.ts';

/** A group can take long for other reasons than its due order. */
const pauseMsMax = 10_000;

/** The most slices that the table's balance pays for. */
function affordableSlices(ledger: TaskLedger, table: Uint8Array): number {
  const balance = ledger.cursor.tokens(table);
  let slices = 0;
  for (let step = sliceCountMax; step >= 1 && slices < sliceCountMax; step >>= 1)
    if (scanEscrow(ledger, slices + step) <= balance) slices += step;
  return slices;
}

/** @see spec/protocol/schedule.md SC4 */
export function scheduleTerms(
  ledger: TaskLedger,
  table: Uint8Array,
  hasDueOrder: boolean,
): ScheduleTerms {
  mark('SC4');
  const entry = scheduleOf(ledger, table);
  const scan = entry?.scan ?? null;
  const scanned =
    hasDueOrder && scan?.result != null
      ? { input: scan.input, version: scan.version, result: scan.result }
      : null;
  const slicesMax = scan === null || scanned !== null ? affordableSlices(ledger, table) : null;
  return { isActive: entry !== null, slicesMax, scanned };
}

/** Call this when a group has made its version. @see spec/protocol/schedule.md SC10, SC13 */
export function takeReport(
  ledger: TaskLedger,
  table: Uint8Array,
  run: TableRun,
  { terms, result }: RunningGroup,
): void {
  const told = scheduleTermsOf(terms);
  if (result?.schedule == null || told === null) return;
  mark('SC10');
  const report = result.schedule;
  const before = scheduleOf(ledger, table) ?? emptySchedule;
  // A group beside a scan does not look at the requests, and may have added one of any size.
  const slices = told.slicesMax === null ? 1 : (report.scan?.slices ?? null);
  let scan = told.scanned !== null && report.lines !== null ? null : before.scan;
  const head = tableStore(ledger.cursor).head(table).existing();
  const input = startedScan(terms, result);
  // Followers repeat the scan with the program of its group.
  const isSameProgram = head.program !== null && sameBytes(head.program, run.program!);
  if (input !== null && scan === null && isSameProgram) {
    mark('SC13');
    const task = scanTask(ledger, head, input, report.scan!.slices);
    scan = { input, version: head.version, job: jobId(task.job), result: null };
    ledger.task(scan.job).set(task);
    askForPlace(ledger, scan.job);
  }
  schedulePlace(ledger.cursor, table).set({ ...before, dueMs: report.dueMs, slices, scan });
}

/**
 * Drops the table's scan, and has its rows looked at again. Call this when its settings or rows have changed
 * in a way that its program cannot notice.
 * @see spec/protocol/schedule.md SC19
 */
export function resetSchedule(ledger: TaskLedger, table: Uint8Array): void {
  const entry = scheduleOf(ledger, table);
  if (entry === null) return;
  mark('SC19');
  const reset = { dueMs: 0, scan: null, failedScans: 0, pausedUntilMs: 0 };
  schedulePlace(ledger.cursor, table).set({ ...entry, ...reset });
}

/** Forgets a due order that has ended, and begins its pause. @see spec/protocol/schedule.md SC12 */
function afterDueOrder(ledger: TaskLedger, table: Uint8Array, entry: ScheduleEntry): ScheduleEntry {
  if (entry.tag === null) return entry;
  const name = { writer: scheduleWriter, tag: entry.tag };
  const order = orderStore(ledger.cursor, table).order(name).get();
  if (order?.kind === 'waiting') return entry;
  mark('SC12');
  const isDone = order?.record.outcome.kind === 'done';
  const failedOrders = isDone ? 0 : Math.min(entry.failedOrders + 1, failureCountMax);
  const pauseMs = isDone
    ? Math.min(ledger.timeMs - order.record.timeMs, pauseMsMax)
    : 1_000 * 2 ** failedOrders;
  return { ...entry, tag: null, failedOrders, pausedUntilMs: ledger.timeMs + pauseMs };
}

// Cached, because any transfer can make the ledger check a table, and a plan for many seats is expensive.
const laneSizes = recent<number>(1_024);

function laneSize(seats: number, lossExponent: number, { adversary }: TableHead): number {
  const name = `${seats}/${lossExponent}/${adversary}`;
  const job = { lossExponent, adversary, tier: 'ledger', subtasks: 1 } as const;
  const size = laneSizes.get(name) ?? planOf(job, seats, 0).perLane;
  laneSizes.set(name, size);
  return size;
}

/** The order that the ledger would queue, without its tag. */
function dueOrderOf(ledger: TaskLedger, table: Uint8Array, head: TableHead): TableOrder {
  const { price, rules } = ledger;
  const perLane = laneSize(rules.seats.length, tableLossExponent(ledger, table, head), head);
  const { work, deposit } = orderCharges({ rate: price * BigInt(perLane), price }, dueOrderMax);
  return {
    writer: scheduleWriter,
    tag: 0n,
    lines: utf8(`${idleLine}\n`),
    fuel: dueCallLimits.fuel,
    rounds: 1,
    program: head.program ?? head.root,
    expected: null,
    budget: work + deposit,
    size: 'large',
    fuelMax: dueOrderMax.fuel,
    entry: 'transact',
    hints: null,
  };
}

/** The balances from which the table can run its due calls, and its first scan. */
export function balanceNeeded(
  ledger: TaskLedger,
  table: Uint8Array,
  { slices, scan }: ScheduleEntry,
): { readonly calls: bigint; readonly scan: bigint | null } {
  const order = dueOrderOf(ledger, table, tableStore(ledger.cursor).head(table).existing());
  const calls = orderFee(order, ledger.price) + order.budget;
  return {
    calls,
    scan: slices === null || scan !== null ? null : calls + scanEscrow(ledger, slices),
  };
}

/** The time at which a due order should be queued; null if something other than time is missing. */
function nextOrderMs(ledger: TaskLedger, table: Uint8Array, entry: ScheduleEntry): number | null {
  if (entry.tag !== null) return null;
  const balance = ledger.cursor.tokens(table);
  const needed = balanceNeeded(ledger, table, entry);
  const hasScanWork =
    entry.scan?.result != null || (needed.scan !== null && needed.scan <= balance);
  const workMs = hasScanWork ? 0 : entry.dueMs;
  return workMs === null || balance < needed.calls ? null : Math.max(workMs, entry.pausedUntilMs);
}

/** Returns the order's tag, or null if the queue is full. */
function queueDueOrder(ledger: TaskLedger, table: Uint8Array, head: TableHead): bigint | null {
  const order = { ...dueOrderOf(ledger, table, head), tag: BigInt(ledger.count('next')) };
  const store = orderStore(ledger.cursor, table);
  if (!appendOrder(store, order, 0)) return null;
  const fee = orderFee(order, ledger.price);
  ledger.credit(table, -(fee + order.budget));
  ledger.credit(builtInAddress('null'), fee);
  store.order(order).set({ kind: 'waiting', order });
  return order.tag;
}

/** Queues a due order, or lists the table for the time when it will need one. @see spec/protocol/schedule.md SC11 */
export function reviewSchedule(ledger: TaskLedger, table: Uint8Array): void {
  const { cursor, rules, timeMs } = ledger;
  const head = rules.features.schedule ? tableStore(cursor).head(table).get() : null;
  if (head === null) return;
  if (head.isDeleted) {
    const balance = cursor.tokens(table);
    ledger.credit(table, -balance);
    ledger.credit(head.owner, balance);
  }
  const before = scheduleOf(ledger, table);
  if (before === null) return;
  mark('SC11');
  const entry = head.isDeleted ? emptySchedule : afterDueOrder(ledger, table, before);
  const atMs = head.program === null ? null : nextOrderMs(ledger, table, entry);
  const isDue = atMs !== null && atMs <= timeMs;
  const tag = isDue ? queueDueOrder(ledger, table, head) : entry.tag;
  const tick = atMs === null || tag !== null ? null : wakeTickAt(Math.max(atMs, timeMs + 1));
  if (tick !== before.tick) {
    if (before.tick !== null) removeWake(cursor, table, before.tick);
    if (tick !== null) addWake(cursor, table, tick);
  }
  const isEmpty = (entry.dueMs ?? entry.slices ?? entry.scan ?? tag) === null;
  schedulePlace(cursor, table).set(isEmpty ? null : { ...entry, tag, tick });
}
