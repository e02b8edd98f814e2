/**
 * Applies changed rows to a trie only when a range needs them.
 *
 * A range stays in one partition, so each partition has a trie with its own changes alone. Deleted rows leave
 * that trie, so a range never has to pass over them.
 */
import { mapPaced, type Paced, sortedBy } from '../../pace.ts';
import { digestBytes } from '../../params.ts';
import { applyChanges, type RowChange } from './changes.ts';
import type { TrieNode } from './node.ts';
import { inPathOrder } from './path.ts';
import type { TrieView } from './view.ts';

/** `name` is the key as JSON. */
type NamedPath = { readonly path: string; readonly name: string };

/** `top` is undefined until a range has needed it, and `newer` has the changes that it lacks. */
type ChangedPartition = { top?: TrieNode | null; readonly newer: Map<NamedPath, string> };

/** New values of rows, as the changes of a trie. */
export function* changesOf(values: Iterable<readonly [NamedPath, string]>): Paced<RowChange[]> {
  const changes = yield* mapPaced(values, ([{ path, name }, value]) => ({
    path,
    line: `[${name},${value}]`,
  }));
  return yield* sortedBy(changes, inPathOrder);
}

export class ChangedPartitions {
  readonly #view: TrieView;
  readonly #earlier: ChangedPartitions | null;
  readonly #partitions = new Map<string, ChangedPartition>();

  /** @param earlier - The changes that these follow. They must not change while these are in use. */
  constructor(view: TrieView, earlier: ChangedPartitions | null) {
    this.#view = view;
    this.#earlier = earlier;
  }

  set(row: NamedPath, value: string): void {
    const hasSeparator = row.path.length > digestBytes + 1;
    // No range has any other row.
    if (!hasSeparator) return;
    const name = row.path.slice(0, digestBytes);
    const partition = this.#partitions.get(name) ?? { newer: new Map() };
    this.#partitions.set(name, partition);
    partition.newer.set(row, value);
  }

  /** A trie that is up to date in the partition of a path. Nothing in it is hashed. */
  *trieFor(path: string): Paced<TrieNode | null> {
    const partition = this.#partitions.get(path.slice(0, digestBytes));
    let top = partition?.top;
    if (top === undefined)
      top = this.#earlier ? yield* this.#earlier.trieFor(path) : this.#view.top;
    if (partition === undefined) return top;
    const changes = yield* changesOf(partition.newer);
    partition.top = yield* applyChanges({ top, open: this.#view.open }, changes, { hashes: false });
    partition.newer.clear();
    return partition.top;
  }
}
