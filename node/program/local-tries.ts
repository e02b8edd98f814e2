/** The tries of tables in format 2, in memory, for table work that runs on this computer. */
import { hex } from '../../protocol/bytes.ts';
import { blobsOf, type TableWork } from '../../protocol/table/host.ts';
import { applyChanges } from '../../protocol/table/trie/changes.ts';
import type { TrieNode } from '../../protocol/table/trie/node.ts';
import { openTrie, patchCodec, readChanges, segmentsOf } from '../../protocol/table/trie/patch.ts';
import { allPaths } from '../../protocol/table/trie/path.ts';
import {
  grains,
  pathQuery,
  spanQuery,
  type TrieQuery,
  TrieView,
} from '../../protocol/table/trie/view.ts';
import { queryCountMax, viewOfWitness } from '../../protocol/table/trie/witness.ts';

/** Returns a witness of one root that answers at least a part of the queries. It is not trusted. */
export type WitnessSource = (queries: readonly TrieQuery[]) => Promise<Uint8Array>;

/**
 * Fetches witnesses until the view can answer the queries.
 * @returns False if a witness is wrong, or adds nothing.
 */
export async function fillView(
  view: TrieView,
  queries: readonly TrieQuery[],
  source: WitnessSource,
): Promise<boolean> {
  for (let gaps = view.gaps(queries); gaps.length > 0; gaps = view.gaps(queries)) {
    const asked = gaps.slice(0, queryCountMax).map(({ query }) => query);
    const answer = viewOfWitness(view.root, await source(asked));
    // Another caller may have filled the same gaps meanwhile.
    if (answer === null || (!view.graft(answer) && view.gaps(asked).length > 0)) return false;
  }
  return true;
}

/** All rows of a version, in the order of their paths. */
export function* trieLines(root: Uint8Array): TableWork<readonly string[]> {
  const query = spanQuery(grains.rows);
  return (yield* openTrie(root, [query])).pieces(query).map(({ line }) => line!);
}

/** Versions by their roots. */
export class LocalTries {
  readonly #views = new Map<string, TrieView>();

  get(root: Uint8Array): TrieView | undefined {
    return this.#views.get(hex(root));
  }

  add(view: TrieView): void {
    this.#views.set(hex(view.root), view);
  }

  /** Adds a version that shares the stubs of an earlier one. */
  derive(base: TrieView, top: TrieNode | null): void {
    this.add(new TrieView(base.separator, top, base.tryOpen));
  }

  /** Adds the version that a bulk batch has made, from its patch and change lists. */
  *applyPatch(cid: Uint8Array): TableWork<void> {
    const { bytesMax } = patchCodec;
    const [blob] = yield* blobsOf({ kind: 'read', of: 'other', cids: [cid], bytesMax });
    const { base, lists } = patchCodec.decode(blob!);
    const view = yield* openTrie(base, []);
    let { top } = view;
    for (const segment of segmentsOf(allPaths, lists)) {
      const changes = yield* readChanges(segment, view.separator);
      yield* openTrie(
        base,
        changes.map(({ path }) => pathQuery(path, grains.whole)),
      );
      top = yield* applyChanges({ top, open: view.open }, changes);
    }
    this.derive(view, top);
  }
}
