/** The rows of a group on a table of format 2. Changes stay in memory until the group ends. */
import { assert, mark } from '../../assert.ts';
import { minBigInt } from '../../machine/value.ts';
import type { GroupRow, GroupRows, ReadCost, RowsRead } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, levelFuel } from '../limits.ts';
import { rowWeight, type TableOutcomeSize } from '../round-formats.ts';
import { quoted } from '../row.ts';
import { applyChanges, type RowChange, withChanges } from './changes.ts';
import type { TrieNode } from './node.ts';
import { ChangeWriter, openTrie, publishVersion } from './patch.ts';
import { inPathOrder } from './path.ts';
import {
  type FoundTrieRow,
  grains,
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

/** New values of rows, as the changes of a trie. */
export function changesOf(values: Iterable<readonly [TrieRow, string]>): RowChange[] {
  const changes = Array.from(values, ([{ path, name }, value]) => ({
    path,
    line: `[${name},${value}]`,
  }));
  return changes.sort(inPathOrder);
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
  /** The trie that `present` has last returned, and the rows that were set since. */
  #top: TrieNode | null;
  readonly #newer = new Map<TrieRow, string>();

  private constructor(root: Uint8Array, patch: Uint8Array | null, view: TrieView) {
    this.#root = root;
    this.#patch = patch;
    this.view = view;
    this.#top = view.top;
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
        fuel += BigInt(levelFuel * (row.depth + 1)) + byteFuel * BigInt(bytesOf(row));
        if (fuel > allowance.fuel) return { rows: null, fuel, pages: 0 };
        rows.push(row);
      }
    }
    return { rows: rows.sort(inPathOrder), fuel, pages: 0 };
  }

  /** Makes the view answer the queries, and the hints if that is possible. */
  *open(queries: readonly TrieQuery[], hints: readonly TrieQuery[] = []): TableWork<void> {
    const { view } = this;
    const extended = yield* openTrie(this.#root, queries, { view, hints });
    assert(extended === view, 'the host extends the view of a group');
  }

  /** Brings the rows of some keys to hand. */
  *load(keys: readonly string[]): TableWork<void> {
    const unknown = keys.filter((key) => !this.#rows.has(key));
    if (unknown.length === 0) return;
    const paths = unknown.map((key) => this.view.pathOf(key));
    yield* this.open(paths.map((path) => pathQuery(path)));
    for (const [at, key] of unknown.entries())
      this.#keep(key, paths[at]!, this.view.find(paths[at]!));
  }

  /** Null if the host would have to fetch the row. */
  rowAtHand(key: string): TrieRow | null {
    const known = this.#rows.get(key);
    if (known !== undefined) return known;
    const path = this.view.pathOf(key);
    const found = this.view.tryFind(path);
    return found && this.#keep(key, path, found);
  }

  #keep(key: string, path: string, found: FoundTrieRow): TrieRow {
    const name = quoted(key);
    const value = valueOfLine(found.row?.line, name);
    const row = { key, name, value, path, start: value, depth: found.depth };
    this.#rows.set(key, row);
    return row;
  }

  set({ key }: GroupRow, value: string): void {
    const row = this.#rows.get(key)!;
    if (value !== row.value) this.#newer.set(row, value);
    row.value = value;
  }

  /** The trie with the changes so far. Nothing in it is hashed. */
  present(): TrieNode | null {
    this.#top = withChanges(this.#top, changesOf(this.#newer), this.view.open);
    this.#newer.clear();
    return this.#top;
  }

  *write(): TableWork<TableOutcomeSize> {
    const { view } = this;
    const base = this.#root;
    const changed = [...this.#rows.values()].filter(({ value, start }) => value !== start);
    const changes = changesOf(changed.map((row) => [row, row.value]));
    yield* this.open([spanQuery(grains.buckets)]);
    const top = yield* applyChanges(view, changes);
    const writer = new ChangeWriter();
    yield* writer.add(changes);
    const lists = yield* writer.finish();
    const made = { separator: view.separator, top, open: view.open };
    const size = yield* publishVersion(made, { base, previous: this.#patch, lists });
    yield { kind: 'made', root: size.root, base: view, top };
    return size;
  }
}
