/** Runs a proved transition, group or order again, and compares the result with its record. */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import type { OmitEach } from '../../codec/layouts.ts';
import { isGroup } from '../../ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../ledger/tables/store.ts';
import { blobCid } from '../../merkle/blob.ts';
import { type Cid, formatCid } from '../../merkle/cid.ts';
import { formatOf } from '../../table/encoding/format.ts';
import {
  type GroupLog,
  type GroupResult,
  groupLogCodec,
  noSuccessCode,
  orderBytesMax,
  orderLimitsOf,
  outcomesRootOf,
} from '../../table/encoding/orders.ts';
import { type PageLimits, pageLimits } from '../../table/encoding/page.ts';
import { tableBytesMax } from '../../table/encoding/rounds.ts';
import { type TableFailure, tableFailure } from '../../table/failure.ts';
import { runGroup } from '../../table/group.ts';
import { type TableWork, unlessFailed } from '../../table/host.ts';
import { runTransition, type TransitionResult } from '../../table/table.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import type { TaggedOrder } from './audit.ts';

export type TransitionEnd = TransitionResult | { readonly failure: TableFailure };

/** What a verified receipt shows. */
export type RecordedRun = {
  readonly table: Uint8Array;
  readonly record: TransitionRecord;
  readonly order?: TaggedOrder | undefined;
};

/** Whether the input of a rerun is the log of a group. */
export function needsLog({ record, order }: RecordedRun): boolean {
  return isGroup(record) || (order?.count ?? 1) > 1 || order?.size === 'large';
}

/** The batch or the log that a rerun starts from. */
export function rerunInput(run: RecordedRun): TransitionRecord['batch'] {
  return run.order !== undefined && needsLog(run) ? run.order.log : run.record.batch;
}

/** @param input - The blob that {@link rerunInput} names. @see spec/protocol/table.md Z81 */
export function* rerunRecord(
  run: RecordedRun,
  input: Uint8Array,
  limits: PageLimits = pageLimits,
): TableWork<CheckOutcome<true>> {
  mark('Z81');
  if (needsLog(run)) return yield* rerunGroup(run, input, limits);
  if (run.order !== undefined) return yield* rerunOrder(run, input, limits);
  const { table, record } = run;
  const asBatch = compare(record, yield* runTransition({ ...record, table }, limits), 'transition');
  if (asBatch.value || record.isEdit || record.each !== null || input.length > orderBytesMax)
    return asBatch;
  // A record does not say whether its batch was an order, which can call the program differently.
  const asOrder = yield* rerunOrder(run, input, limits);
  return asOrder.value ? asOrder : asBatch;
}

/** A single order needs no log: prices and room can only cause failures that are not rerun. */
export function loneOrderLog({ table, record }: RecordedRun, lines: Uint8Array): GroupLog {
  const free = { ...record, table, rate: 0n, price: 0n, room: tableBytesMax, patch: null };
  const order = { ...record, lines, program: record.program!, expected: null, budget: 0n };
  return {
    terms:
      formatOf(record) === 2
        ? { ...free, allows: 'large', format: 2 }
        : { ...free, allows: 'small', format: 1 },
    orders: [{ ...order, size: 'small', entry: 'step' }],
  };
}

function* rerunOrder(
  run: RecordedRun,
  lines: Uint8Array,
  limits: PageLimits,
): TableWork<CheckOutcome<true>> {
  const result = yield* unlessFailed(runGroup(loneOrderLog(run, lines), limits));
  return compare(run.record, 'failure' in result ? result : orderEnd(result, 0), 'transition');
}

function* rerunGroup(
  run: RecordedRun,
  input: Uint8Array,
  limits: PageLimits,
): TableWork<CheckOutcome<true>> {
  const { record, order } = run;
  const log = tryDecode(groupLogCodec, input);
  if (log === null || !fitsRecord(log, run))
    return fails('AUDIT_REEXECUTION', "the group's log contradicts the receipt that names it");
  const result = yield* unlessFailed(runGroup(log, limits));
  if ('failure' in result) return compare(record, result, 'group');
  if (!hasLoggedOutcomes(result, log, blobCid(input)))
    return fails(
      'AUDIT_REEXECUTION',
      'running the group again gives other outcomes than its log has',
    );
  const { length } = result.results;
  if (order !== undefined && (order.count !== length || order.place >= length))
    return fails(
      'AUDIT_REEXECUTION',
      `the group runs ${length} orders, but the receipt says ${order.count}`,
    );
  const root = order && outcomesRootOf(result.results[order.place]);
  const recorded = outcomesRootOf(order);
  if (record.outcome.kind === 'done' && root && !(recorded && sameBytes(root, recorded)))
    return fails(
      'AUDIT_REEXECUTION',
      'running the order again gives other outcomes than its receipt',
    );
  return compare(record, order ? orderEnd(result, order.place) : groupEnd(result), 'group');
}

/** Whether the transactions of a rerun have the outcomes that are in the log, whose id is `cid`. */
export function hasLoggedOutcomes(result: GroupResult, log: GroupLog, cid: Uint8Array): boolean {
  const hasTransactions =
    log.outcomes !== undefined || result.results.some((one) => outcomesRootOf(one));
  return !hasTransactions || sameBytes(result.log.cid, cid);
}

function fitsRecord({ terms, orders }: GroupLog, { table, record, order }: RecordedRun): boolean {
  const isSameStart =
    sameBytes(terms.table, table) &&
    sameBytes(terms.root, record.root) &&
    terms.version === record.version &&
    terms.timeMs === record.timeMs &&
    orders.every(({ program }) => sameBytes(program, record.program!));
  if (!isSameStart || order === undefined) return isSameStart;
  const own = orders[order.place];
  return (
    own?.tag === record.tag &&
    own.fuel === record.fuel &&
    own.rounds === record.rounds &&
    own.size === order.size &&
    orderLimitsOf(own).fuel === orderLimitsOf(order).fuel &&
    own.entry === order.entry &&
    sameBytes(own.writer, record.writer) &&
    sameBytes(blobCid(own.lines), record.batch!.cid)
  );
}

function orderEnd(result: GroupResult, place: number): TransitionEnd {
  const { failure, round: rounds, ...counts } = result.results[place]!;
  return failure === null ? { ...result, ...counts, rounds } : { failure };
}

function groupEnd(result: GroupResult): TransitionEnd {
  const done = result.results.filter(({ failure }) => failure === null);
  if (done.length === 0) return { failure: tableFailure(noSuccessCode) };
  return {
    ...result,
    rounds: Math.max(...done.map(({ round }) => round)),
    messages: done.reduce((sum, { messages }) => sum + messages, 0),
    refused: done.reduce((sum, { refused }) => sum + refused, 0),
    refusals: null,
  };
}

function compare(record: TransitionRecord, end: TransitionEnd, what: string): CheckOutcome<true> {
  const { outcome, refusals, refused, messages, round: rounds } = record;
  const claimed = endText(
    outcome.kind === 'failed' ? outcome : { ...outcome, refusals, refused, messages, rounds },
  );
  return endText(end) === claimed
    ? holds(`the whole ${what} was run again on this computer, with the same outcome`, true)
    : fails(
        'AUDIT_REEXECUTION',
        `running it again gives ${endText(end)}, but the receipt says ${claimed}`,
      );
}

function endText(end: OmitEach<TransitionEnd, 'format' | 'patch'>): string {
  if ('failure' in end) {
    const { code, detail, key, line } = end.failure;
    return `the failure ${code} ${JSON.stringify({ detail, key, line })}`;
  }
  const { root, rows, pages, bytes, messages, rounds, refused, refusals } = end;
  const counts = JSON.stringify({ rows, pages, bytes, messages, rounds, refused });
  return `the root ${formatCid(root as Cid)} ${counts}${refusals === null ? '' : `, refusals ${formatCid(refusals as Cid)}`}`;
}
