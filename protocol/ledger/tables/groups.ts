/** The job of a group: chooses its orders, and applies its result. */

import { mark, present } from '../../assert.ts';
import { minBigInt, total } from '../../big-integers.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { jobId } from '../../job/job.ts';
import { votesFor } from '../../lane/votes.ts';
import { slowItemMsMax } from '../../params.ts';
import {
  type GroupResult,
  groupOrderCountMax,
  groupResultCodec,
  largeGroupLimits,
  logBytesMax,
  noSuccessCode,
  type OrderResult,
  orderGrowthMax,
  orderLimitsOf,
  orderMessageCountMax,
  type TableOrder,
} from '../../table/encoding/orders.ts';
import { formatOfSize } from '../../table/encoding/rounds.ts';
import { largeOrderLimits } from '../../table/limits.ts';
import type { BlockContext } from '../context.ts';
import { rulesOfLane } from '../job-record.ts';
import { planOf } from '../jobs/draw.ts';
import type { EndedJob } from '../jobs/end.ts';
import { endedLanes } from '../jobs/end.ts';
import { openJob } from '../jobs/order.ts';
import type { GroupTask, TaskLedger } from '../tasks/store.ts';
import { batchMs, turnLossExponent } from '../tasks/task.ts';
import { hasFormat, roomFor } from './deposit.ts';
import { dropTask } from './job-slots.ts';
import { failRun, leaveRun } from './lifecycle.ts';
import { failOrder } from './order-outcomes.ts';
import { groupableOrders, inRotation, removeOrders } from './order-queue.ts';
import { type OrderStore, orderStore, type RunningGroup, waitingOrder } from './order-store.ts';
import { orderFault } from './orders.ts';
import { controlOf } from './owners.ts';
import { type TableRun, tableStore } from './store.ts';
import { beginStoring, completeRun, tableHolders } from './storing.ts';

/** The weight of ending one order, and of choosing it for a group. */
const endWeight = 100;
const chooseWeight = 10;
/** Deadlines allow one unit of time for each such number of orders. */
const timedOrderCount = 32;
/** From rules 6, they allow one for each such amount of declared fuel instead. */
const timedFuel = 2n ** 30n;

/** Small orders never reach the limit on their bytes. */
function nextOrders(store: OrderStore): readonly TableOrder[] {
  const orders: TableOrder[] = [];
  let bytes = 0;
  for (const name of inRotation(groupableOrders(store)).slice(0, groupOrderCountMax)) {
    const order = waitingOrder(store, name);
    bytes += order.lines.length;
    if (bytes > largeGroupLimits.lineBytes) break;
    orders.push(order);
  }
  return orders;
}

/** Adds the time for its orders to the milliseconds that a group is allowed. @see spec/protocol/orders.md Z122 */
function timeFor({ rules }: TaskLedger, orders: readonly TableOrder[], baseMs: number): number {
  if (!rules.features.largeOrders)
    return baseMs + batchMs * Math.floor(orders.length / timedOrderCount);
  mark('Z122');
  const declared = total(orders.map((order) => orderLimitsOf(order).fuel));
  const most = largeGroupLimits.fuel + largeOrderLimits.fuel;
  return Math.min(baseMs + batchMs * Number(minBigInt(declared, most) / timedFuel), slowItemMsMax);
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
  const { cursor, rules, price, timeMs } = ledger;
  const head = tableStore(cursor).head(table).get()!;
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
  const { root, version, adversary, createdMs } = head;
  const lossExponent = turnLossExponent(head, block.height);
  const { perLane } = planOf(
    { lossExponent, adversary, tier: 'ledger', subtasks: 1 },
    rules.seats.length,
    0,
  );
  store.group().set({
    terms: {
      table,
      root,
      version,
      timeMs,
      price,
      rate: price * BigInt(perLane),
      room: roomFor(ledger, head),
      ...(rules.features.largeOrders && { format: formatOfSize(head), patch: head.patch ?? null }),
      ...(createdMs !== undefined && { owners: controlOf(head).owners, createdMs }),
    },
    orders: chosen.map(({ writer, tag }) => ({ writer, tag })),
    isHeld: false,
    isCanceled: false,
    result: null,
    earners: [],
  });
  const slowItemMs = timeFor(ledger, chosen, job.slowItemMs);
  cursor.events.push({ kind: 'group-job', table, job: jobId(job) });
  openJob(cursor, job, block, block.parent, { tier: 'ledger', spare: 0, lossExponent, slowItemMs });
}

/** A seat stores the new pages before it votes, so a vote is as good as `stored`. @see spec/protocol/orders.md Z69 */
export function noteVoters(
  { cursor, rules }: TaskLedger,
  { table }: GroupTask,
  ended: EndedJob,
): void {
  mark('Z69');
  const { id, record } = ended;
  const lane = present(endedLanes(ended)[0], 'the lane of a task');
  if (lane.accepted === null) return;
  const isVote = votesFor(
    lane,
    rulesOfLane(id, record, rules.genesis.parameters, 0),
    lane.accepted,
  );
  const voters = new Set(lane.slots.filter(isVote).map(({ seat }) => seat));
  const place = orderStore(cursor, table).group();
  if (2 * voters.size > tableHolders(record, rules)[0]!.length)
    place.set({ ...place.get()!, isHeld: true });
}

/** Charged when the job ends, even if the orders then wait for the holders. */
export function groupWeight({ cursor }: TaskLedger, { table }: GroupTask): number {
  return endWeight * orderStore(cursor, table).group().get()!.orders.length;
}

/** The format of a result allows more than a group of rules 5 can return. */
function fitsGroup(result: GroupResult, { terms: { format }, orders }: RunningGroup): boolean {
  const isSmall = ({ growth, messages, refused, outcomes }: OrderResult): boolean =>
    growth <= orderGrowthMax &&
    Math.max(messages, refused) <= orderMessageCountMax &&
    outcomes === undefined;
  const fitsRules5 = result.log.bytes <= logBytesMax.plain && result.results.every(isSmall);
  return (
    result.results.length <= orders.length &&
    hasFormat(result, format === 2 ? 2 : 1) &&
    (format !== undefined || fitsRules5)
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
  const group = store.group().get()!;
  const result = value && tryDecode(groupResultCodec, value);
  if (result === null || !fitsGroup(result, group)) {
    failRun(ledger, table, 'TABLE_DAMAGED');
    return;
  }
  store.group().set({ ...group, result, earners: ledger.earners(jobId(job)).get()! });
  const isSameSeats = sameBytes(
    ledger.cursor.job(jobId(job))!.plan!.seatSetHash,
    ledger.rules.seatSet,
  );
  if (tableStore(ledger.cursor).head(table).get()!.isDeleted)
    failRun(ledger, table, 'TABLE_DELETED');
  else if (group.isCanceled) failRun(ledger, table, 'TABLE_CANCELLED');
  else if (result.results.every(({ failure }) => failure !== null))
    failRun(ledger, table, noSuccessCode);
  else if (group.isHeld && isSameSeats) completeRun(ledger, table, result);
  else beginStoring(ledger, table, run, result);
}
