/** The host's side of an order of transactions: answers the sandbox from the trie, without waiting. */
import { assert } from '../../assert.ts';
import type { GroupRow } from '../group-rows.ts';
import type { TableWork, TransactRows } from '../host.ts';
import { withChanges } from '../trie/changes.ts';
import type { TrieNode } from '../trie/node.ts';
import { changesOf, type TrieOverlay, type TrieRow } from '../trie/overlay.ts';
import { rangeSpan } from '../trie/path.ts';
import {
  grains,
  type NodeOpener,
  pathQuery,
  select,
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
  /** The order's writes that the sandbox has sent. */
  readonly #values = new Map<TrieRow, string>();
  /** The trie with those writes, once a range has needed it. */
  #top: TrieNode | null | undefined;
  /** What the last question lacked, and what all questions have lacked since the last fetch. */
  #needed: readonly TrieQuery[] = [];
  #lacking: TrieQuery[] = [];
  #lackingRowCount = 0;

  constructor(group: RowsOfGroup) {
    this.#group = group;
  }

  /** The sandbox keeps the rows that the order has written, so it never asks for one of them. */
  rows(keys: readonly string[]): readonly (StoredRow | null)[] {
    const { overlay } = this.#group;
    this.#needed = [];
    return keys.map((key, at) => {
      const row = overlay.rowAtHand(key);
      if (row !== null) return [row.value, row.depth];
      const query = pathQuery(overlay.view.pathOf(key));
      if (at === 0) this.#needed = [query];
      this.#noteLack(query);
      return null;
    });
  }

  range({ prefix, from, limit }: RangeQuery, changes: readonly RowWrite[]): StoredRange | null {
    const { view } = this.#group.overlay;
    const top = this.#topAfter(changes);
    const span = rangeSpan(prefix, from, view.separator);
    let bytes = 0;
    let hasGaps = false;
    const { pieces } = select(top, spanQuery(grains.rows, span, limit), (node) => {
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
      ...(hasGaps ? select(top, next, view.tryOpen).gaps.map(({ query }) => query) : []),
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
    for (const query of hints) select(view.top, query, count);
  }

  #noteLack(query: TrieQuery): void {
    this.#lackingRowCount += query.count;
    if (this.#lackingRowCount <= hintedRowCountMax) this.#lacking.push(query);
  }

  /** All of the order's writes, given those that no question has carried. */
  *valuesAfter(changes: readonly RowWrite[]): TableWork<Map<GroupRow, string>> {
    yield* this.#group.overlay.load(changes.map(([key]) => key));
    this.#note(changes);
    return this.#values;
  }

  #note(changes: readonly RowWrite[]): readonly (readonly [TrieRow, string])[] {
    return changes.map(([key, value]) => {
      const row = this.#group.overlay.rowAtHand(key);
      assert(row !== null, 'a row is read before it is written');
      this.#values.set(row, value);
      return [row, value];
    });
  }

  /** Deleted rows leave the trie, so a range never has to pass over them. */
  #topAfter(changes: readonly RowWrite[]): TrieNode | null {
    const { overlay } = this.#group;
    const before = this.#top === undefined ? overlay.present() : this.#top;
    this.#top = withChanges(before, changesOf(this.#note(changes)), overlay.view.open);
    return this.#top;
  }
}
