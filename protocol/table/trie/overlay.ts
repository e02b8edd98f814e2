/** The rows of a group on a table of format 2. Changes stay in memory until the group ends. */
import { mark } from '../../assert.ts';
import { minBigInt } from '../../machine/value.ts';
import type { GroupRow, GroupRows, ReadCost, RowsRead } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, rowWeight, type TableOutcomeSize } from '../round-formats.ts';
import { quoted } from '../row.ts';
import { applyChanges } from './changes.ts';
import { ChangeWriter, openTrie, publishVersion } from './patch.ts';
import { inPathOrder } from './path.ts';
import { grains, pathQuery, spanQuery, type TrieView } from './view.ts';

/** The fuel for each level of the trie on the way to a row. */
export const levelFuel = 8_192;
const typicalRowFuel = BigInt(32 * levelFuel);
const fetchedRowCountMax = 1_024n;

/** `start` and `depth` describe the row at the start of the group. */
type TrieRow = GroupRow & {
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
  readonly #root: Uint8Array;
  readonly #patch: Uint8Array | null;
  readonly #pathOf: TrieView['pathOf'];
  readonly #rows = new Map<string, TrieRow>();

  private constructor(root: Uint8Array, patch: Uint8Array | null, view: TrieView) {
    this.#root = root;
    this.#patch = patch;
    this.#pathOf = (key) => view.pathOf(key);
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
      yield* this.#load(fetched.filter((key) => !this.#rows.has(key)));
      for (const key of fetched) {
        const row = this.#rows.get(key)!;
        fuel += BigInt(levelFuel * (row.depth + 1)) + byteFuel * BigInt(bytesOf(row));
        if (fuel > allowance.fuel) return { rows: null, fuel, pages: 0 };
        rows.push(row);
      }
    }
    return { rows: rows.sort(inPathOrder), fuel, pages: 0 };
  }

  *#load(keys: readonly string[]): TableWork<void> {
    if (keys.length === 0) return;
    const paths = keys.map(this.#pathOf);
    const view = yield* openTrie(
      this.#root,
      paths.map((path) => pathQuery(path)),
    );
    for (const [at, key] of keys.entries()) {
      const path = paths[at]!;
      const { row, depth } = view.find(path);
      const name = quoted(key);
      const value = valueOfLine(row?.line, name);
      this.#rows.set(key, { key, name, value, path, start: value, depth });
    }
  }

  set(row: GroupRow, value: string): void {
    row.value = value;
  }

  *write(): TableWork<TableOutcomeSize> {
    const base = this.#root;
    const changes = [...this.#rows.values()]
      .filter(({ value, start }) => value !== start)
      .sort(inPathOrder)
      .map(({ path, name, value }) => ({ path, line: `[${name},${value}]` }));
    const queries = changes.map(({ path }) => pathQuery(path, grains.whole));
    const view = yield* openTrie(base, [spanQuery(grains.buckets), ...queries]);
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
