/** Begins and ends the runs of a table. */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { jobId } from '../../job/job.ts';
import { gatherInputOf } from '../../table/encoding/change.ts';
import { orderFuelMax } from '../../table/encoding/orders.ts';
import { roundCountMax, type TableSize } from '../../table/encoding/rounds.ts';
import { isDueOrder } from '../../table/encoding/schedule.ts';
import { tableFailure } from '../../table/failure.ts';
import { survives } from '../item-fault.ts';
import type { TableTask, TaskLedger } from '../tasks/store.ts';
import { backlogLimit } from '../weight.ts';
import { sizeOf, tableDepositOf } from './deposit.ts';
import { halveGroup } from './group-halves.ts';
import { askForPlace } from './job-slots.ts';
import { endGroup } from './order-outcomes.ts';
import { countOwn, readyOrders, releaseOrders } from './order-queue.ts';
import { groupWriter, isGroup, orderStore } from './order-store.ts';
import { isOwner, useApprovals } from './owners.ts';
import { advanceHead, newRun, type RunResult, type UnstagedRun, writeRecord } from './records.ts';
import { resetSchedule, reviewSchedule, takeReport } from './schedule.ts';
import { firstWakeMs, removeWake, scheduleOf, wakePlace, wakeTickAt } from './schedule-store.ts';
import { type TableHead, type TableRun, type TransitionRequest, tableStore } from './store.ts';
import { gatherTask, groupTask } from './task.ts';

export function mayWrite(
  head: TableHead,
  { writer, isEdit }: Pick<TransitionRequest, 'writer' | 'isEdit'>,
): boolean {
  return (
    isOwner(head, writer) ||
    isDueOrder({ writer }) ||
    (!isEdit && (head.writers?.some((one) => sameBytes(one, writer)) ?? true))
  );
}

/**
 * Returns why a table refuses a batch, or null. The program must match, because an owner could
 * otherwise switch programs to spend the writer's budget.
 */
export function requestFault(
  head: TableHead,
  request: Pick<TransitionRequest, 'writer' | 'isEdit' | 'program'>,
): string | null {
  if (!mayWrite(head, request)) return 'TABLE_NOT_WRITER';
  if (request.isEdit) return null;
  if (head.program === null) return 'TABLE_NO_PROGRAM';
  return sameBytes(head.program, request.program!) ? null : 'TABLE_OTHER_PROGRAM';
}

/**
 * Begins a group or the first queued batch, unless the table has a run. The two kinds alternate,
 * except that neither overtakes the other kind from the same writer.
 * @see spec/protocol/table.md Z37; orders.md Z63
 */
export function beginNext(ledger: TaskLedger, table: Uint8Array, followsGroup = false): void {
  const store = tableStore(ledger.cursor);
  if (store.run(table).get() !== null) return;
  const queue = store.queue(table).get();
  const ready = readyOrders(orderStore(ledger.cursor, table));
  const hasOrders = ready.length > 0;
  if (queue !== null && (followsGroup || !hasOrders) && countOwn(ready, queue[0]!.writer) === 0)
    beginBatch(ledger, table, queue[0]!, queue.slice(1));
  else if (hasOrders) beginGroup(ledger, table);
}

function beginGroup(ledger: TaskLedger, table: Uint8Array): void {
  mark('Z63');
  const head = tableStore(ledger.cursor).head(table).existing();
  const run = newRun(ledger, {
    writer: groupWriter,
    tag: 0n,
    batch: null,
    each: null,
    isEdit: false,
    fuel: orderFuelMax,
    rounds: roundCountMax,
    program: head.program,
    expected: null,
    budget: 0n,
  });
  goOn(ledger, run, head, groupTask(ledger, table, head));
}

function beginBatch(
  ledger: TaskLedger,
  table: Uint8Array,
  request: TransitionRequest,
  rest: readonly TransitionRequest[],
): void {
  const store = tableStore(ledger.cursor);
  mark('Z37');
  store.queue(table).set(rest.length > 0 ? rest : null);
  releaseOrders(orderStore(ledger.cursor, table), request.writer, 0);
  const head = store.head(table).existing();
  const input = gatherInputOf(head, request);
  const task = gatherTask(ledger, table, head, input, request.batch?.bytes ?? 0);
  goOn(ledger, newRun(ledger, request), head, task);
}

/** Makes a task the next task of a run. */
export function goOn(ledger: TaskLedger, run: UnstagedRun, size: TableSize, task: TableTask): void {
  const job = jobId(task.job);
  ledger.task(job).set(task);
  askForPlace(ledger, job);
  tableStore(ledger.cursor)
    .run(task.table)
    .set({ ...run, stage: { kind: 'computing', job, ...sizeOf(size) } });
}

/** Ends the current run. A job that it has already ordered keeps running, and its result is ignored. */
export function endRun(ledger: TaskLedger, table: Uint8Array, outcome: RunResult): void {
  const run = tableStore(ledger.cursor).run(table).existing();
  if (!isGroup(run)) endBatch(ledger, table, run, outcome);
  else if (outcome.kind === 'done') {
    const group = orderStore(ledger.cursor, table).group().existing();
    endGroup(ledger, table, run, outcome);
    takeReport(ledger, table, run, group);
  } else if (!halveGroup(ledger, table, outcome.failure)) endGroup(ledger, table, run, outcome);
  leaveRun(ledger, table);
}

function endBatch(ledger: TaskLedger, table: Uint8Array, run: TableRun, outcome: RunResult): void {
  writeRecord(ledger, table, run, outcome);
  if (outcome.kind !== 'done') return;
  const head = tableStore(ledger.cursor).head(table).existing();
  if (run.isEdit) useApprovals(ledger, head, { ...run, kind: 'apply', table });
  if (run.isEdit) resetSchedule(ledger, table);
  const deposit = tableDepositOf(outcome, ledger.price);
  // A refund goes to the owner; otherwise one writer could take what another has deposited.
  const { writer, tag } = run;
  const tokens = deposit - head.deposit;
  const payer = tokens > 0n ? writer : head.owner;
  ledger.credit(payer, -tokens);
  if (sameBytes(payer, writer))
    ledger.cursor.events.push({ kind: 'batch-deposit', table, writer, tag, tokens });
  advanceHead(ledger, table, outcome, deposit);
}

/** Removes the current run, and begins the next one. */
export function leaveRun(ledger: TaskLedger, table: Uint8Array): void {
  const place = tableStore(ledger.cursor).run(table);
  const followsGroup = isGroup(place.existing());
  place.set(null);
  reviewSchedule(ledger, table);
  beginNext(ledger, table, followsGroup);
}

/** Lets the schedule act on a change, if the address is that of a table. */
export function wakeTable(ledger: TaskLedger, table: Uint8Array): void {
  if (!ledger.rules.features.schedule) return;
  reviewSchedule(ledger, table);
  beginNext(ledger, table);
}

/** Call this after a transfer. Transfers are cheap, so this skips a schedule that is not waiting for tokens. */
export function wakeFundedTable(ledger: TaskLedger, address: Uint8Array): void {
  const entry = scheduleOf(ledger, address);
  const awaitsTime = entry?.tick != null && (entry.slices === null || entry.scan !== null);
  if (entry?.tag == null && !awaitsTime) wakeTable(ledger, address);
}

/** The weight of checking a table's schedule, and of queueing its due order. */
const wakeWeight = 200;

/** Wakes the tables whose tick has come, as far as the block has room. */
export function wakeDueTables(ledger: TaskLedger): void {
  const { cursor, timeMs } = ledger;
  const load = cursor.load!;
  const limit = backlogLimit(cursor);
  for (; load.weight < limit; load.weight += wakeWeight) {
    const dueMs = firstWakeMs(cursor);
    if (dueMs === null || dueMs > timeMs) return;
    const table = wakePlace(cursor, wakeTickAt(dueMs)).existing();
    // First, so that a bug with one table cannot hold up the others.
    removeWake(cursor, table, wakeTickAt(dueMs));
    survives(cursor, () => wakeTable(ledger, table));
  }
}

export function failRun(ledger: TaskLedger, table: Uint8Array, code: string, detail = ''): void {
  endRun(ledger, table, { kind: 'failed', failure: tableFailure(code, detail) });
}
