/** Answers the reads of an order of transactions from the trie, without waiting. */
import { assert } from '../../assert.ts';
import { isDue, type Paced, pause, unpaced } from '../../pace.ts';
import type { TableWork, TransactRows } from '../host.ts';
import type { TrieOverlay, TrieRow } from '../trie/overlay.ts';
import { ChangedPartitions } from '../trie/partitions.ts';
import { rangeSpan } from '../trie/path.ts';
import {
  grains,
  levelWork,
  type NodeOpener,
  pathQuery,
  selectPaced,
  spanQuery,
  type TrieQuery,
} from '../trie/view.ts';
import { type RangeQuery, type StoredRange, type StoredRow, transactLimits } from './message.ts';
import type { RowFetch, RowWrite } from './sequence.ts';

/** `hintBytes` is what the group may still fetch of rows that no message needs yet. */
export type RowsOfGroup = { readonly overlay: TrieOverlay; hintBytes: number };

/** The number of such rows that one fetch asks for, and what each node on the way to them counts. */
const hintedRowCountMax = 4_096;
const nodeBytes = 64;
/** A range fetches this many rows at a time, because its limit allows 32 times the bytes that it pays for. */
const rangeFetchRowCount = 256;

export class OrderRows implements TransactRows {
  readonly #group: RowsOfGroup;
  /** The order's writes that the sandbox has sent: since the last range, and before it. */
  readonly #newer: RowWrite[] = [];
  readonly #values = new Map<TrieRow, string>();
  readonly #partitions: ChangedPartitions;
  /** What the last question lacked, and what all questions have lacked since the last fetch. */
  #needed: readonly TrieQuery[] = [];
  #lacking: TrieQuery[] = [];
  #lackingRowCount = 0;

  constructor(group: RowsOfGroup) {
    const { view, partitions } = group.overlay;
    this.#group = group;
    this.#partitions = new ChangedPartitions(view, partitions);
  }

  get group(): TransactRows['group'] {
    return this.#group.overlay;
  }

  /** The sandbox keeps the rows that the order has written, so it never asks for one of them. */
  rows(keys: readonly string[]): readonly (StoredRow | null)[] {
    const { overlay } = this.#group;
    this.#needed = [];
    return keys.map((key) => {
      const row = overlay.rowAtHand(key);
      if (row !== null) return [row.value, row.depth];
      const query = pathQuery(overlay.view.pathOf(key));
      this.#needed = [...this.#needed, query];
      this.#noteLack(query);
      return null;
    });
  }

  write(changes: readonly RowWrite[]): void {
    for (const change of changes) this.#newer.push(change);
  }

  range(query: RangeQuery, changes: readonly RowWrite[]): StoredRange | null {
    return unpaced(this.pacedRange(query, changes));
  }

  *pacedRange(
    { prefix, from, limit }: RangeQuery,
    changes: readonly RowWrite[],
  ): Paced<StoredRange | null> {
    const { view } = this.#group.overlay;
    yield* this.valuesAtHandAfter(changes);
    const span = rangeSpan(prefix, from, view.separator);
    const top = yield* this.#partitions.trieFor(span.from);
    let bytes = 0;
    let hasGaps = false;
    const { pieces } = yield* selectPaced(top, spanQuery(grains.rows, span, limit), (node) => {
      if (hasGaps || bytes > transactLimits.rangeBytes) return null;
      const opened = view.tryOpen(node);
      hasGaps = opened === null;
      if (opened?.line) bytes += opened.bytes;
      return opened;
    });
    const isTooLong = bytes > transactLimits.rangeBytes;
    const last = isTooLong ? undefined : pieces.at(-1);
    const paths = last === undefined ? [span.from] : [span.from, last.prefix];
    const ends = paths.map((path) => view.tryFind(path));
    const next = spanQuery(grains.rows, span, Math.min(limit, pieces.length + rangeFetchRowCount));
    this.#needed = [
      ...(hasGaps
        ? (yield* selectPaced(top, next, view.tryOpen)).gaps.map(({ query }) => query)
        : []),
      ...paths.filter((_, at) => ends[at] === null).map((path) => pathQuery(path)),
    ];
    for (const query of this.#needed) this.#noteLack(query);
    if (hasGaps || this.#needed.length > 0) return null;
    return {
      lines: isTooLong ? null : pieces.map(({ line }) => line!),
      depth: ends.reduce((sum, end) => sum + end!.depth, 0),
    };
  }

  /** Fetches what earlier questions have lacked. */
  *load({ isNeeded }: RowFetch): TableWork<void> {
    const group = this.#group;
    const { view } = group.overlay;
    const hints = group.hintBytes > 0 ? this.#lacking : [];
    this.#lacking = [];
    this.#lackingRowCount = 0;
    yield* group.overlay.open(isNeeded ? this.#needed : [], hints);
    const count: NodeOpener = (node) => {
      const opened = view.tryOpen(node);
      // Each further attempt to fetch unavailable rows would take time.
      if (opened === null) group.hintBytes = 0;
      else group.hintBytes -= nodeBytes + (opened.line === null ? 0 : opened.bytes);
      return opened;
    };
    for (const query of hints) yield* selectPaced(view.top, query, count);
  }

  #noteLack(query: TrieQuery): void {
    this.#lackingRowCount += query.count;
    if (this.#lackingRowCount <= hintedRowCountMax) this.#lacking.push(query);
  }

  /** All of the order's writes, given those that no question has carried. */
  *valuesAfter(changes: readonly RowWrite[]): TableWork<ReadonlyMap<TrieRow, string>> {
    const unread = this.#newer.concat(changes).filter(([, , before]) => before === undefined);
    yield* this.#group.overlay.load(unread.map(([key]) => key));
    return yield* this.valuesAtHandAfter(changes);
  }

  /** The same for writes whose rows are known to be at hand. */
  *valuesAtHandAfter(changes: readonly RowWrite[]): Paced<ReadonlyMap<TrieRow, string>> {
    const { overlay } = this.#group;
    for (const [key, value, before] of this.#newer.splice(0).concat(changes)) {
      const row = before === undefined ? overlay.rowAtHand(key) : overlay.rowReadAs(key, ...before);
      assert(row !== null, 'a row is read before it is written');
      this.#values.set(row, value);
      this.#partitions.set(row, value);
      if (isDue(levelWork)) yield pause;
    }
    return this.#values;
  }
}
