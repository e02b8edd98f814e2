/**
 * The schedule: calls that a table makes to its own program, from rules 8.
 *
 * A program asks for them by writing rows. A *scheduled call* runs once its time has come. A *scan* maps the
 * rows of one version to *totals*, beside the table's groups, and its *finish* then applies them.
 *
 * 1. Each group ends with a *report* on those rows, from which the ledger knows when to act (this file).
 * 2. The ledger then queues a *due order*. It runs a finish and the calls that are due (`due-order.ts`).
 * 3. If a report names a scan request, the ledger orders a job. The rows are cut into *slices*
 *    (`slices.ts`), each lane runs some of them (`scan.ts`), and their totals merge (`totals.ts`).
 *
 * The ledger's part is in `../../ledger/tables/`, and the rules are in spec/protocol/schedule.md.
 */

import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { sha256 } from '../../crypto/hash.ts';
import { timeMsMax } from '../../params.ts';
import type { GroupResult, GroupTerms } from '../encoding/orders.ts';
import {
  type ScanInput,
  type ScheduleReport,
  type ScheduleTerms,
  schedulePrefixes,
} from '../encoding/schedule.ts';
import type { TableWork } from '../host.ts';
import { textAt } from '../row.ts';
import { OrderRows } from '../transact/rows.ts';
import type { TrieNode } from '../trie/node.ts';
import type { TrieOverlay, TrieRow } from '../trie/overlay.ts';
import { allPaths, type PathSpan } from '../trie/path.ts';
import { grains, selectPaced, spanQuery } from '../trie/view.ts';
import { storedCallOf } from './own-call.ts';
import { sliceCountOf, spansOfScan } from './slices.ts';

export function* rowOfKey(overlay: TrieOverlay, key: string): TableWork<TrieRow> {
  yield* overlay.load([key]);
  return overlay.rowAtHand(key)!;
}

export function digestOfRow({ value }: TrieRow): Uint8Array {
  return sha256(utf8(value));
}

/** The row with the least key that has a prefix, with the group's changes so far. */
export function* firstRowOf(overlay: TrieOverlay, prefix: string): TableWork<TrieRow | null> {
  const rows = new OrderRows({ overlay, hintBytes: 0 });
  for (;;) {
    const range = yield* rows.pacedRange({ prefix, from: prefix, limit: 1 }, []);
    if (range === null) yield* rows.load({ isNeeded: true });
    else return range.lines?.[0] ? yield* rowOfKey(overlay, textAt(range.lines[0])) : null;
  }
}

/** @see spec/protocol/schedule.md SC2 */
export function timeOfCall(key: string): number {
  mark('SC2');
  const digits = /^\d{16}/.exec(key.slice(schedulePrefixes.calls.length))?.[0];
  return Math.min(Number(digits ?? 0), timeMsMax);
}

/** The largest subtrees in a span of one partition, with the group's changes so far. */
function* subtreesIn(overlay: TrieOverlay, span: PathSpan): TableWork<TrieNode[]> {
  const { view, partitions } = overlay;
  const top = yield* partitions.trieFor(span.from);
  const query = spanQuery(grains.whole, span);
  const { gaps } = yield* selectPaced(top, query, view.tryOpen);
  if (gaps.length > 0) yield* overlay.open(gaps.map((gap) => gap.query));
  return (yield* selectPaced(top, query, view.open)).pieces;
}

type VersionSize = { readonly rows: number; readonly bytes: number };

/**
 * Call this after the group's last order, and before it writes its rows. The result needs the size of the new
 * version, because a scan can cover all of it.
 * @param hasFinished - Whether the group's due order has succeeded.
 * @see spec/protocol/schedule.md SC8
 */
export function* reportSchedule(
  overlay: TrieOverlay,
  { slicesMax, scanned }: ScheduleTerms,
  hasFinished: boolean,
): TableWork<(size: VersionSize) => Omit<ScheduleReport, 'lines'>> {
  mark('SC8');
  const call = yield* firstRowOf(overlay, schedulePrefixes.calls);
  const dueMs = call && timeOfCall(call.key);
  const request = slicesMax === null ? null : yield* firstRowOf(overlay, schedulePrefixes.scans);
  if (slicesMax === null || request === null) return () => ({ dueMs, scan: null });
  const spans = spansOfScan(storedCallOf(request.value)) ?? [];
  const isWhole = spans[0] === allPaths;
  const pieces: TrieNode[] = [];
  for (const span of isWhole ? [] : spans) pieces.push(...(yield* subtreesIn(overlay, span)));
  return (size) => {
    const slices = sliceCountOf(isWhole ? [size] : pieces) ?? 1;
    const isStarted = slices <= slicesMax && (scanned === null || hasFinished);
    return { dueMs, scan: { key: request.key, digest: digestOfRow(request), slices, isStarted } };
  };
}

/** The scan that a group starts if it completes, or null. @see spec/protocol/schedule.md SC14 */
export function startedScan(terms: GroupTerms, { root, schedule }: GroupResult): ScanInput | null {
  if (!schedule?.scan?.isStarted || terms.allows !== 'transactions' || terms.rules === null)
    return null;
  mark('SC14');
  const { table, createdMs, timeMs, rules } = terms;
  const { key, digest } = schedule.scan;
  return { table, root, key, digest, createdMs, timeMs, rules };
}
