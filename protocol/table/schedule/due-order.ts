/**
 * Runs the due order of a group: the finish of a scan, and the scheduled calls whose time has come.
 *
 * Each call takes effect at once, so that the next one is taken from the schedule as that call has left it.
 */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import type { JsonFields } from '../../machine/json.ts';
import {
  orderCharges,
  scheduleTermsOf,
  type TableOrder,
  type TransactionTerms,
} from '../encoding/orders.ts';
import { rowWeight } from '../encoding/rounds.ts';
import { idleKey, type ScheduleTerms, schedulePrefixes } from '../encoding/schedule.ts';
import { TableFault, tableFailure } from '../failure.ts';
import { rowLineBytes } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, largeOrderLimits } from '../limits.ts';
import { canonicalText, isKey, parseJsonText, quoted, utf8Length } from '../row.ts';
import { rowCost, type TransactCost } from '../transact/message.ts';
import { parseOutcome } from '../transact/outcomes.ts';
import type { TrieOverlay, TrieRow } from '../trie/overlay.ts';
import { runOwnCall, storedCallOf } from './own-call.ts';
import { digestOfRow, firstRowOf, rowOfKey, timeOfCall } from './schedule.ts';

export const dueCallLimits = { fuel: 2n ** 29n, limit: 2n ** 30n } as const;
/** No further call starts after this much work, which is about 60 ms, so that writers do not wait long. */
const dueOrderWork: TransactCost = { fuel: 2n ** 28n, bytes: 4 * 1024 * 1024 };
/** The most that a due order needs, with its last call and the rows that the host changes for it. */
export const dueOrderMax = {
  fuel: dueOrderWork.fuel + dueCallLimits.limit + 2n ** 24n,
  growth: dueOrderWork.bytes + largeOrderLimits.rowBytes + 1024 * 1024,
} as const;
/** With this limit, a call's failure record fits into a row. */
const dueLineBytesMax = 15_000;

/** This reason is part of consensus. */
const notACall = { cause: 'invalid', reason: 'the row is not a call, or is too long' };

/** `source` is null for the call that a due order makes if it has no other. */
type DueCall = {
  readonly source: { readonly row: TrieRow; readonly id: string } | null;
  readonly key: string;
  readonly message: JsonFields | null;
};

/** The values are JSON. */
export type ChangedRow = readonly [key: string, before: string, after: string];

export type DueOrderRun = {
  /** One line for each call. */
  readonly lines: string[];
  readonly outcomes: string[];
  readonly changes: (readonly ChangedRow[])[];
  /** The value that each changed row had before the order. */
  readonly before: Map<TrieRow, string>;
  fuel: bigint;
  bytes: number;
  growth: number;
  /** The bytes by which the table may still grow. */
  room: number;
};

export type DueOrderHost = {
  readonly terms: TransactionTerms;
  readonly overlay: TrieOverlay;
  readonly order: TableOrder;
  readonly place: number;
};

const lineOf = ({ key, message }: DueCall): string => `[${quoted(key)},${canonicalText(message)}]`;

/** @param fields - What the host adds to the row's message. */
function callOf(row: TrieRow, id: string, fields: JsonFields): DueCall {
  const source = { row, id };
  const stored = storedCallOf(row.value);
  if (stored !== null) {
    const { scheduled: _, ...message } = stored.message;
    const call = { source, key: stored.key, message: { ...message, ...fields } };
    if (utf8Length(lineOf(call)) <= dueLineBytesMax) return call;
  }
  return { source, key: idleKey, message: fields };
}

function* finishOf(
  overlay: TrieOverlay,
  scanned: ScheduleTerms['scanned'],
): TableWork<DueCall | null> {
  if (scanned === null) return null;
  const { input, version, result } = scanned;
  const row = yield* rowOfKey(overlay, input.key);
  // Another request can have replaced the one that was scanned.
  if (!sameBytes(digestOfRow(row), input.digest)) return null;
  const id = input.key.slice(schedulePrefixes.scans.length);
  const fields = { ...(parseJsonText(result) as JsonFields), id, version, timeMs: input.timeMs };
  return callOf(row, id, { scanned: fields });
}

function* firstDueCall({ overlay, terms }: DueOrderHost): TableWork<DueCall | null> {
  const row = yield* firstRowOf(overlay, schedulePrefixes.calls);
  if (row === null || timeOfCall(row.key) > terms.timeMs) return null;
  const id = row.key.slice(schedulePrefixes.calls.length);
  return callOf(row, id, { scheduled: id });
}

/** The rows that one call changes. They can be restored until the next call begins. */
class CallWrites {
  readonly before = new Map<TrieRow, string>();
  fuel = 0n;
  bytes = 0;
  readonly #overlay: TrieOverlay;

  constructor(overlay: TrieOverlay) {
    this.#overlay = overlay;
  }

  set(row: TrieRow, value: string): void {
    if (!this.before.has(row)) this.before.set(row, row.value);
    this.#overlay.set(row, value);
  }

  pay({ fuel, bytes }: TransactCost): void {
    this.fuel += fuel;
    this.bytes += bytes;
  }

  /** For a write of the host, which the call has not paid for. */
  setAndPay(row: TrieRow, value: string): void {
    this.pay(rowCost(row.key, [row.value, row.depth]));
    this.pay({ fuel: byteFuel * BigInt(utf8Length(value)), bytes: utf8Length(value) });
    this.set(row, value);
  }

  get added(): number {
    const weightOf = (row: TrieRow, value: string): number =>
      value === 'null' ? 0 : rowLineBytes(row, value) + rowWeight;
    let added = 0;
    for (const [row, value] of this.before)
      added += weightOf(row, row.value) - weightOf(row, value);
    return added;
  }
}

export function changedRowsOf(before: ReadonlyMap<TrieRow, string>): ChangedRow[] {
  const all = Array.from(before, ([row, value]): ChangedRow => [row.key, value, row.value]);
  return all.filter(([, earlier, later]) => earlier !== later);
}

function restore(overlay: TrieOverlay, before: ReadonlyMap<TrieRow, string>): void {
  for (const [row, value] of before) overlay.set(row, value);
}

/** Returns the call's outcome. @see spec/protocol/schedule.md SC6 */
function* applyCall(
  { terms, overlay, place }: DueOrderHost,
  { source, key, message }: DueCall,
  writes: CallWrites,
): TableWork<string> {
  mark('SC6');
  if (source !== null) writes.setAndPay(source.row, 'null');
  const call = { ...dueCallLimits, key, message: canonicalText(message), place };
  const { outcome, used, values } = yield* runOwnCall(terms, overlay, call);
  writes.pay(used);
  for (const [row, value] of values) writes.set(row, value);
  const end = key === idleKey ? notACall : parseOutcome(outcome);
  const recordKey = source && schedulePrefixes.failures + source.id;
  if (end.cause !== null && isKey(recordKey))
    writes.setAndPay(yield* rowOfKey(overlay, recordKey), canonicalText({ ...end, key, message }));
  return outcome;
}

/** Adds a call to the order. Returns null, or the code of what the order lacks for it. */
function* addCall(host: DueOrderHost, call: DueCall, run: DueOrderRun): TableWork<string | null> {
  const writes = new CallWrites(host.overlay);
  let isKept = false;
  try {
    const outcome = yield* applyCall(host, call, writes);
    const { added } = writes;
    const growth = run.growth + Math.max(added, 0);
    // The work has been done, even if the call is undone.
    run.fuel += writes.fuel;
    run.bytes += writes.bytes;
    const { work, deposit } = orderCharges(host.terms, { fuel: run.fuel, growth });
    if (added > run.room) return 'TABLES_FULL';
    if (work + deposit > host.order.budget) return 'TABLE_BUDGET';
    isKept = true;
    run.growth = growth;
    run.room -= added;
    run.lines.push(lineOf(call));
    run.outcomes.push(outcome);
    run.changes.push(changedRowsOf(writes.before));
    for (const [row, value] of writes.before) if (!run.before.has(row)) run.before.set(row, value);
    return null;
  } finally {
    if (!isKept) restore(host.overlay, writes.before);
  }
}

export function emptyDueOrderRun(room: number): DueOrderRun {
  const counts = { fuel: 0n, bytes: 0, growth: 0, room };
  return { lines: [], outcomes: [], changes: [], before: new Map(), ...counts };
}

/**
 * Fills in `run`, and changes the overlay. If it throws, it has changed no row.
 * @throws TableFault
 * @see spec/protocol/schedule.md SC5, SC7
 */
export function* runDueOrder(host: DueOrderHost, run: DueOrderRun): TableWork<void> {
  mark('SC5');
  const { terms, overlay } = host;
  const scanned = scheduleTermsOf(terms)?.scanned ?? null;
  const idle = { source: null, key: idleKey, message: null };
  let call: DueCall | null =
    (yield* finishOf(overlay, scanned)) ?? (yield* firstDueCall(host)) ?? idle;
  let lineBytes = 0;
  try {
    while (call !== null) {
      mark('SC7');
      lineBytes += utf8Length(lineOf(call)) + 1;
      if (lineBytes > largeOrderLimits.bytes) return;
      const lack = yield* addCall(host, call, run);
      if (lack !== null && run.lines.length === 0) throw new TableFault(tableFailure(lack));
      if (lack !== null || run.fuel >= dueOrderWork.fuel || run.bytes >= dueOrderWork.bytes) return;
      call = yield* firstDueCall(host);
    }
  } catch (error) {
    restore(overlay, run.before);
    throw error;
  }
}
