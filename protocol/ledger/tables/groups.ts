/** The job of a group: chooses its orders, and applies its result. */

import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { jobId } from '../../job/job.ts';
import {
  type GroupResult,
  type GroupTerms,
  groupOrderCountMax,
  groupResultCodec,
  largeGroupLimits,
  noSuccessCode,
  orderLength,
  scheduleTermsOf,
  type TableOrder,
  toldTerms,
} from '../../table/encoding/orders.ts';
import { isDueOrder } from '../../table/encoding/schedule.ts';
import { hasProfiles } from '../../table/group.ts';
import { groupRules } from '../../table/terms.ts';
import type { BlockContext } from '../context.ts';
import { chooseCertifiedLanes } from '../jobs/certified-draw.ts';
import { planOf } from '../jobs/draw.ts';
import type { EndedJob } from '../jobs/end.ts';
import { openJob } from '../jobs/order.ts';
import { votersOf } from '../task-payment.ts';
import type { GroupTask, TaskLedger } from '../tasks/store.ts';
import { batchMs } from '../tasks/task.ts';
import { hasFormat, roomFor } from './deposit.ts';
import { chooseLaneCount } from './group-lanes.ts';
import { dropTask } from './job-slots.ts';
import { failRun, leaveRun } from './lifecycle.ts';
import { failOrder } from './order-outcomes.ts';
import { groupableOrders, inRotation, removeOrders } from './order-queue.ts';
import { type OrderStore, orderStore, type RunningGroup, waitingOrder } from './order-store.ts';
import { orderFault } from './orders.ts';
import { controlOf } from './owners.ts';
import { scheduleTerms } from './schedule.ts';
import { tableLossExponent } from './schedule-store.ts';
import { type TableHead, type TableRun, tableStore } from './store.ts';
import { beginStoring, completeRun, tableHolders } from './storing.ts';
import { allowedOrders } from './task.ts';

/** The weight of ending one order, and of choosing it for a group. */
const endWeight = 100;
const chooseWeight = 10;

/**
 * The waiting orders that fit into one group, with the writers taking turns. The limit on bytes is that of
 * large orders. It can apply under all rules, because even a full group of small orders stays below it.
 */
function nextOrders(store: OrderStore): readonly TableOrder[] {
  const orders: TableOrder[] = [];
  let bytes = 0;
  for (const name of inRotation(groupableOrders(store)).slice(0, groupOrderCountMax)) {
    const order = waitingOrder(store, name);
    bytes += orderLength(order);
    if (bytes > largeGroupLimits.lineBytes) break;
    orders.push(order);
  }
  return orders;
}

/** What a group's seats learn about its table. `perLane` counts the seats that its orders pay for. */
function termsOf(
  ledger: TaskLedger,
  table: Uint8Array,
  head: TableHead,
  { perLane, orders }: { readonly perLane: number; readonly orders: readonly TableOrder[] },
): GroupTerms {
  const { price, timeMs } = ledger;
  const { root, version } = head;
  const rate = price * BigInt(perLane);
  const terms = { table, root, version, timeMs, price, rate, room: roomFor(ledger, head) };
  const allows = allowedOrders(ledger, head);
  if (head.format === 1) {
    assert(allows !== 'transactions', 'a table of format 1 runs no transactions');
    return { ...terms, allows, format: head.format, patch: null };
  }
  assert(allows === 'transactions', 'all rules that have format 2 allow transactions');
  const { format, patch, createdMs } = head;
  const { features, version: rules } = ledger.rules;
  if (features.rulesInCalls) mark('CT16');
  const { owners, threshold } = controlOf(head);
  const told = toldTerms(rules, threshold === null);
  const later = features.schedule && {
    schedule: scheduleTerms(ledger, table, orders.some(isDueOrder)),
  };
  return { ...terms, allows, format, patch, owners, createdMs, ...told, ...later };
}

/**
 * The orders are chosen only now, at the end of a block, so that those of this block take part.
 * @see spec/protocol/orders.md Z64
 */
export function orderGroup(
  ledger: TaskLedger,
  block: BlockContext,
  { job, table }: GroupTask,
): void {
  mark('Z64');
  const { cursor, rules } = ledger;
  const head = tableStore(cursor).head(table).existing();
  const store = orderStore(cursor, table);
  const next = nextOrders(store);
  const refused = next.filter((order) => orderFault(head, order) !== null);
  const chosen = next.filter((order) => !refused.includes(order));
  for (const order of refused) failOrder(ledger, table, order, orderFault(head, order)!);
  removeOrders(store, refused);
  cursor.load!.weight += chooseWeight * next.length + endWeight * refused.length;
  if (chosen.length === 0 || !sameBytes(job.program, head.program!)) {
    dropTask(ledger, jobId(job));
    leaveRun(ledger, table);
    return;
  }
  const { adversary } = head;
  const lossExponent = tableLossExponent(ledger, table, head);
  const plan = planOf(
    { lossExponent, adversary, tier: 'ledger', subtasks: 1 },
    rules.seats.length,
    0,
  );
  const terms = termsOf(ledger, table, head, { perLane: plan.perLane, orders: chosen });
  store.group().set({
    terms,
    orders: chosen.map(({ writer, tag }) => ({ writer, tag })),
    isHeld: false,
    isCanceled: false,
    result: null,
    earners: [],
  });
  const { timeUnits, slowItemMsMax } = groupRules[terms.allows];
  const slowItemMs = Math.min(job.slowItemMs + batchMs * timeUnits(chosen), slowItemMsMax);
  cursor.events.push({ kind: 'group-job', table, job: jobId(job) });
  const lanes = rules.features.parts ? chooseLaneCount(cursor, table, chosen, plan) : 1;
  openJob(cursor, job, block, block.parent, {
    tier: 'ledger',
    spare: 0,
    lossExponent,
    slowItemMs,
    items: lanes,
    subtasks: lanes,
  });
  chooseCertifiedLanes(cursor, jobId(job), true, rules);
}

/** A seat stores the new rows before it votes, so a vote is as good as `stored`. @see spec/protocol/orders.md Z69 */
export function noteVoters(ledger: TaskLedger, { table }: GroupTask, ended: EndedJob): void {
  mark('Z69');
  const place = orderStore(ledger.cursor, table).group();
  if (2 * votersOf(ledger, ended).voterCount > tableHolders(ended.record, ledger.rules)[0]!.length)
    place.set({ ...place.existing(), isHeld: true });
}

/** Charged when the job ends, even if the orders then wait for the holders. */
export function groupWeight({ cursor }: TaskLedger, { table }: GroupTask): number {
  return endWeight * orderStore(cursor, table).group().existing().orders.length;
}

/** @see spec/protocol/schedule.md SC9 */
function allowsReport(terms: GroupTerms): boolean {
  mark('SC9');
  return scheduleTermsOf(terms) !== null;
}

function fitsGroup(result: GroupResult, { terms, orders }: RunningGroup): boolean {
  return (
    result.results.length <= orders.length &&
    hasFormat(result, terms.format) &&
    (result.profile === null || hasProfiles(terms)) &&
    (result.schedule === null || allowsReport(terms)) &&
    groupRules[terms.allows].allowsResult(result)
  );
}

/** @see spec/protocol/orders.md Z68 */
export function afterGroup(
  ledger: TaskLedger,
  { job, table }: GroupTask,
  run: TableRun,
  value: Uint8Array | null,
): void {
  mark('Z68');
  const store = orderStore(ledger.cursor, table);
  const group = store.group().existing();
  const result = value && tryDecode(groupResultCodec, value);
  if (result === null || !fitsGroup(result, group)) {
    failRun(ledger, table, 'TABLE_DAMAGED');
    return;
  }
  store.group().set({ ...group, result, earners: ledger.earners(jobId(job)).existing() });
  const isSameSeats = sameBytes(
    ledger.cursor.job(jobId(job))!.plan!.seatSetHash,
    ledger.rules.seatSet,
  );
  const { isDeleted } = tableStore(ledger.cursor).head(table).existing();
  if (result.profile !== null && !isDeleted) store.profile().set(result.profile);
  if (isDeleted) failRun(ledger, table, 'TABLE_DELETED');
  else if (group.isCanceled) failRun(ledger, table, 'TABLE_CANCELLED');
  else if (result.results.every(({ failure }) => failure !== null))
    failRun(ledger, table, noSuccessCode);
  else if (group.isHeld && isSameSeats) completeRun(ledger, table, result);
  else beginStoring(ledger, table, run, result);
}
