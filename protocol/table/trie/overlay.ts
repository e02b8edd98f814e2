/** The rows of a group on a table of format 2. Changes stay in memory until the group ends. */
import { assert, mark } from '../../assert.ts';
import { minBigInt } from '../../big-integers.ts';
import { groupPaced, isDue, mapPaced, pause, sortedBy } from '../../pace.ts';
import { rowWeight, type TableOutcomeSize } from '../encoding/rounds.ts';
import type { GroupRow, GroupRows, ReadCost, RowsRead } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, levelFuel } from '../limits.ts';
import { quoted } from '../row.ts';
import { applyByShortcuts, applyChanges, changeQueries } from './changes.ts';
import { ChangedPartitions, changesOf } from './partitions.ts';
import { ChangeWriter, openTrie, publishVersion } from './patch.ts';
import { inPathOrder } from './path.ts';
import {
  type FoundTrieRow,
  grains,
  levelWork,
  pathQuery,
  spanQuery,
  type TrieQuery,
  type TrieView,
} from './view.ts';

const typicalRowFuel = BigInt(32 * levelFuel);
const fetchedRowCountMax = 1_024n;

/** `start` and `depth` describe the row at the start of the group. */
export type TrieRow = GroupRow & {
  readonly path: string;
  readonly start: string;
  readonly depth: number;
};

export function valueOfLine(line: string | null | undefined, name: string): string {
  return line?.slice(name.length + 2, -1) ?? 'null';
}

/** @see spec/protocol/trie.md Z108 */
export class TrieOverlay implements GroupRows {
  readonly listBytes = 0;
  readonly pagesRead = 0;
  readonly rowWeight = rowWeight;
  /** The version at the start of the group. It keeps all that the group has opened. */
  readonly view: TrieView;
  readonly #root: Uint8Array;
  readonly #patch: Uint8Array | null;
  readonly #rows = new Map<string, TrieRow>();
  /** The rows that orders have changed so far, once for each such order. */
  readonly changed: TrieRow[] = [];
  readonly partitions: ChangedPartitions;

  constructor(root: Uint8Array, patch: Uint8Array | null, view: TrieView) {
    this.#root = root;
    this.#patch = patch;
    this.view = view;
    this.partitions = new ChangedPartitions(view, null);
  }

  static *open(root: Uint8Array, patch: Uint8Array | null): TableWork<TrieOverlay> {
    return new TrieOverlay(root, patch, yield* openTrie(root, []));
  }

  *read(
    keys: readonly string[],
    allowance: ReadCost,
    bytesOf: (row: GroupRow) => number,
  ): TableWork<RowsRead> {
    mark('Z108');
    const rows: TrieRow[] = [];
    let fuel = 0n;
    while (rows.length < keys.length) {
      // How many rows are fetched together has no effect on the result.
      const count = minBigInt((allowance.fuel - fuel) / typicalRowFuel + 1n, fetchedRowCountMax);
      const fetched = keys.slice(rows.length, rows.length + Number(count));
      yield* this.load(fetched);
      for (const key of fetched) {
        const row = this.#rows.get(key)!;
        const bytes = bytesOf(row);
        fuel += BigInt(levelFuel * (row.depth + 1)) + byteFuel * BigInt(bytes);
        if (fuel > allowance.fuel) return { rows: null, fuel, pages: 0 };
        rows.push(row);
        if (isDue(bytes)) yield pause;
      }
    }
    return { rows: yield* sortedBy(rows, inPathOrder), fuel, pages: 0 };
  }

  /** Makes the view answer the queries, and the hints if that is possible. */
  *open(queries: readonly TrieQuery[], hints: readonly TrieQuery[] = []): TableWork<void> {
    const { view } = this;
    const extended = yield* openTrie(this.#root, queries, { view, hints });
    assert(extended === view, 'the host extends the view of a group');
  }

  /** Brings the rows of some keys to hand. */
  *load(keys: readonly string[]): TableWork<void> {
    const unknown = (yield* groupPaced(keys, (key) => this.#rows.has(key))).get(false);
    if (unknown === undefined) return;
    const paths = yield* mapPaced(unknown, (key) => this.view.pathOf(key));
    yield* this.open(paths.map((path) => pathQuery(path)));
    for (const [at, key] of unknown.entries()) {
      const { depth } = this.#keepFound(key, paths[at]!, this.view.find(paths[at]!));
      if (isDue(levelWork * depth)) yield pause;
    }
  }

  /** Null if the host would have to fetch the row. */
  rowAtHand(key: string): TrieRow | null {
    const known = this.#rows.get(key);
    if (known !== undefined) return known;
    const path = this.view.pathOf(key);
    const found = this.view.tryFind(path);
    return found && this.#keepFound(key, path, found);
  }

  /** Uses a row as a sandbox has reported it, unless the group knows the row. An unknown row is still unchanged. */
  rowReadAs(key: string, value: string, depth: number): TrieRow {
    const known = this.#rows.get(key);
    return (
      known ?? this.#keep({ key, name: quoted(key), path: this.view.pathOf(key), value, depth })
    );
  }

  #keepFound(key: string, path: string, { row, depth }: FoundTrieRow): TrieRow {
    const name = quoted(key);
    return this.#keep({ key, name, path, value: valueOfLine(row?.line, name), depth });
  }

  #keep({ key, name, path, value, depth }: Omit<TrieRow, 'start'>): TrieRow {
    const row = { key, name, value, path, start: value, depth };
    this.#rows.set(key, row);
    return row;
  }

  set({ key }: GroupRow, value: string): void {
    const row = this.#rows.get(key)!;
    if (value === row.value) return;
    row.value = value;
    this.changed.push(row);
    this.partitions.set(row, value);
  }

  *write(): TableWork<TableOutcomeSize> {
    const { view } = this;
    const base = this.#root;
    const changed: [TrieRow, string][] = [];
    for (const row of this.#rows.values()) {
      if (row.value !== row.start) changed.push([row, row.value]);
      if (isDue()) yield pause;
    }
    const changes = yield* changesOf(changed);
    const stored = yield* applyByShortcuts(view, changes);
    // Without shortcuts, reading the rows has opened the ways to them.
    const queries = view.shortcuts === null ? [] : yield* changeQueries(stored.rest);
    yield* this.open([spanQuery(grains.buckets), ...queries]);
    const top = yield* applyChanges({ top: stored.top, open: view.open }, stored.rest);
    const writer = new ChangeWriter();
    yield* writer.add(changes);
    const lists = yield* writer.finish();
    const made = { separator: view.separator, top, open: view.open };
    const size = yield* publishVersion(made, { base, previous: this.#patch, lists });
    yield { kind: 'made', root: size.root, base: view, top };
    return size;
  }
}
