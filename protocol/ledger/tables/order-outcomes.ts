/** Ends orders: settles their budgets, and writes their outcomes and the record of their group. */

import { mark } from '../../assert.ts';
import { minBigInt, total } from '../../big-integers.ts';
import { sameBytes } from '../../bytes.ts';
import { blobCid } from '../../merkle/blob.ts';
import {
  noSuccessCode,
  notSmallCode,
  type OrderContent,
  type OrderResult,
  orderCharges,
  orderLength,
  orderLimitsOf,
  outcomesRootOf,
  type TableOrder,
} from '../../table/encoding/orders.ts';
import { isDueOrder } from '../../table/encoding/schedule.ts';
import { tableFailure } from '../../table/failure.ts';
import { featuresOfJob } from '../job-record.ts';
import { payTurn } from '../task-payment.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { tableDepositOf } from './deposit.ts';
import { removeOrders } from './order-queue.ts';
import {
  type EndedOrder,
  type KeptOutcomes,
  type OrderStore,
  orderStore,
  type RunningGroup,
  waitingOrder,
} from './order-store.ts';
import {
  advanceHead,
  nextRecord,
  type RunResult,
  type UnstagedRun,
  writeRecord,
} from './records.ts';
import { type TableRun, type TransitionRecord, tableStore } from './store.ts';

/** The fee for storing an outcome, in units of price. */
export const orderFeePrices = 4n;
/** A large order also pays for the bytes that wait in the state. @see spec/protocol/orders.md Z120 */
export function orderFee(order: OrderContent & Pick<TableOrder, 'size'>, price: bigint): bigint {
  if (order.size === 'small') return orderFeePrices * price;
  mark('Z120');
  return price * (orderFeePrices + BigInt(orderLength(order) >> 10));
}

/** A new outcome displaces neither the last outcomes of its writer, nor any recent one. */
export const keptOutcomes = { count: 64, ms: 600_000 };

/** What an order pays for its work. */
function workCharge(
  { terms }: RunningGroup,
  order: TableOrder,
  result: Pick<OrderResult, 'fuel' | 'growth'>,
): bigint {
  return minBigInt(orderCharges(terms, result).work, order.budget);
}

/** The ends of a job that its orders can cause, and that have kept the seats and the table busy. */
export const stallReasons: readonly string[] = [
  'JOB_OUT_OF_TIME',
  'JOB_OUT_OF_WAVES',
  'PROGRAM_TOO_SLOW',
  'PROGRAM_UNRUNNABLE',
];

/**
 * What the orders of a group without a result pay. It has no earners, so the tokens leave circulation.
 * @see spec/protocol/certificates.md CT15
 */
function stallCharges(
  { cursor }: TaskLedger,
  { stage }: TableRun,
  group: RunningGroup,
  orders: readonly TableOrder[],
): readonly bigint[] {
  const record = stage.kind === 'computing' ? cursor.job(stage.job) : null;
  const hasStalled =
    record !== null && featuresOfJob(record).chargedStalls && stallReasons.includes(record.reason);
  if (!hasStalled || orders.length > 1) return [];
  mark('CT15');
  return orders.map((order) =>
    workCharge(group, order, { fuel: orderLimitsOf(order).fuel, growth: 0 }),
  );
}

/** An order in the form of a batch that has begun. Its budget is settled separately. */
function asRun(order: TableOrder, timeMs: number, result?: OrderResult): UnstagedRun {
  const { lines, ...fields } = order;
  const { round = 0, messages = 0, refusals = null, refused = 0 } = result ?? {};
  const batch = { cid: blobCid(lines), bytes: lines.length };
  return {
    ...fields,
    batch,
    each: null,
    isEdit: false,
    budget: 0n,
    timeMs,
    round,
    messages,
    refusals,
    refused,
  };
}

/**
 * The fields of an ended order that depend on its kind. A large order also keeps its fuel limit, and an
 * order of transactions keeps the root of their outcomes.
 */
function keptTerms(order: TableOrder, outcomes: Uint8Array | null) {
  if (order.size === 'small') return { size: order.size, entry: order.entry };
  const { size, entry, fuelMax } = order;
  return entry === 'step' ? { size, entry, fuelMax } : { size, entry, fuelMax, outcomes };
}

/** @see spec/protocol/orders.md Z72, Z73 */
function writeOutcome(
  ledger: TaskLedger,
  table: Uint8Array,
  order: TableOrder,
  ended: Pick<EndedOrder, 'record' | 'place' | 'count' | 'log' | 'cost'>,
  outcomes: Uint8Array | null = null,
): void {
  mark('Z72');
  const { cursor, timeMs } = ledger;
  const { writer, tag, budget } = order;
  const { fee, work, deposit, refund } = ended.cost;
  const store = orderStore(cursor, table);
  store.order(order).set({ kind: 'ended', ...ended, ...keptTerms(order, outcomes) });
  ledger.credit(isDueOrder(order) ? table : writer, budget - work - deposit);
  cursor.events.push({
    kind: 'order-ended',
    table,
    writer,
    tag,
    fee,
    work,
    deposit: deposit - refund,
  });

  const before = store.kept(writer).get() ?? { first: 0, next: 0, removedMs: 0 };
  const next = before.next + 1;
  store.outcome(writer, before.next).set({ tag, endedMs: timeMs });
  // Two at a time, so that what a burst has left behind shrinks.
  const count = Math.min(2, next - before.first - keptOutcomes.count);
  const untilMs = timeMs - keptOutcomes.ms;
  store.kept(writer).set(removeOutcomes(store, writer, { ...before, next }, { count, untilMs }));
}

/** Removes up to `count` of a writer's oldest outcomes that had ended by `untilMs`. Returns what is left. */
export function removeOutcomes(
  store: OrderStore,
  writer: Uint8Array,
  kept: KeptOutcomes,
  { count, untilMs }: { readonly count: number; readonly untilMs: number },
): KeptOutcomes {
  let { first, removedMs } = kept;
  for (; first < Math.min(kept.first + count, kept.next); first++) {
    const oldest = store.outcome(writer, first).existing();
    if (oldest.endedMs > untilMs) break;
    mark('Z73');
    store.outcome(writer, first).set(null);
    store.order({ writer, tag: oldest.tag }).set(null);
    removedMs = oldest.endedMs;
  }
  return { ...kept, first, removedMs };
}

/** Fails an order that is in no group. The caller removes it from the queue. */
export function failOrder(
  ledger: TaskLedger,
  table: Uint8Array,
  order: TableOrder,
  code: string,
): void {
  const run = asRun(order, ledger.timeMs);
  const outcome = { kind: 'failed', failure: tableFailure(code) } as const;
  const record = nextRecord(ledger, table, run, outcome);
  const cost = { fee: orderFee(order, ledger.price), work: 0n, deposit: 0n, refund: 0n };
  writeOutcome(ledger, table, order, { record, place: 0, count: 1, log: null, cost });
  writeRecord(ledger, table, run, outcome);
}

/**
 * Divides an increase of the deposit among the orders that added bytes. Each first pays for its own growth.
 * What is then still missing is the weight of new pages.
 * @see spec/protocol/orders.md Z70
 */
function depositShares(
  group: RunningGroup,
  orders: readonly TableOrder[],
  increase: bigint,
): readonly bigint[] {
  mark('Z70');
  const shares = orders.map(() => 0n);
  let missing = increase;
  for (const isFirstPass of [true, false])
    for (const [at, result] of missing > 0n ? group.result!.results.entries() : []) {
      if (result.failure !== null || result.growth === 0) continue;
      const left = orders[at]!.budget - workCharge(group, orders[at]!, result) - shares[at]!;
      const own = isFirstPass ? minBigInt(orderCharges(group.terms, result).deposit, left) : left;
      const share = minBigInt(own, missing);
      shares[at]! += share;
      missing -= share;
    }
  return shares;
}

/** @see spec/protocol/orders.md Z71 */
export function endGroup(
  ledger: TaskLedger,
  table: Uint8Array,
  run: TableRun,
  outcome: RunResult,
): void {
  mark('Z71');
  const store = orderStore(ledger.cursor, table);
  const group = store.group().get();
  if (group === null) return;
  const { result } = group;
  const { timeMs } = group.terms;
  const head = tableStore(ledger.cursor).head(table).existing();
  const orders = group.orders
    .slice(0, result?.results.length)
    .map((name) => waitingOrder(store, name));
  const count = orders.length;
  const log = result?.log ?? null;
  const needed = tableDepositOf(outcome.kind === 'done' ? outcome : head, ledger.price);
  const increase = needed - tableDepositOf(head, ledger.price);
  const freed = head.deposit - minBigInt(head.deposit, needed);
  const charges =
    result?.results.map((own, at) => workCharge(group, orders[at]!, own)) ??
    stallCharges(ledger, run, group, orders);
  payTurn(ledger, group.earners, total(charges));
  const shares = depositShares(group, orders, increase);
  // An order may have failed only because of an earlier one, which the failure of the group undoes.
  const isUndone = outcome.kind === 'failed' && outcome.failure.code !== noSuccessCode;
  const endOf = (own: OrderResult | undefined): RunResult =>
    own?.failure && !isUndone ? { kind: 'failed', failure: own.failure } : outcome;
  const records = orders.map((order, place) => {
    const own = result?.results[place];
    const end = endOf(own);
    const batch = isDueOrder(order) ? result?.schedule?.lines : null;
    const ran = { ...asRun(order, timeMs, own), ...(batch && { batch }) };
    const record = nextRecord(ledger, table, ran, end);
    const cost = {
      fee: orderFee(order, ledger.price),
      work: charges[place] ?? 0n,
      deposit: shares[place]!,
      refund: count === 1 && sameBytes(order.writer, head.owner) ? freed : 0n,
    };
    const outcomes = end.kind === 'done' ? outcomesRootOf(own) : null;
    writeOutcome(ledger, table, order, { record, place, count, log, cost }, outcomes);
    return record;
  });
  const first = endOf(result?.results[0]);
  // A large order gets the record of a group even when it is alone, so that it is rerun from the log.
  const isLarge = orders[0]!.size === 'large';
  if (isLarge) mark('Z123');
  // A lone order that exceeded its limits gets only its own outcome, and no record of a transition.
  const hasRecord = count > 1 || first.kind === 'done' || first.failure.code !== notSmallCode;
  if (hasRecord && (count > 1 || isLarge))
    writeRecord(ledger, table, { ...run, ...totalsOf(records), timeMs, batch: log }, outcome);
  else if (hasRecord)
    writeRecord(ledger, table, asRun(orders[0]!, timeMs, result?.results[0]), first);
  if (outcome.kind === 'done') {
    ledger.credit(head.owner, freed);
    advanceHead(ledger, table, outcome, head.deposit + total(shares) - freed);
  }
  removeOrders(store, orders);
  store.group().set(null);
}

function totalsOf(
  records: readonly TransitionRecord[],
): Pick<TableRun, 'round' | 'messages' | 'refused'> {
  const done = records.filter(({ outcome }) => outcome.kind === 'done');
  return {
    round: Math.max(0, ...done.map(({ round }) => round)),
    messages: done.reduce((sum, { messages }) => sum + messages, 0),
    refused: done.reduce((sum, { refused }) => sum + refused, 0),
  };
}
