/** Offers the pages of an export to a node, for a table in format 2. */

import { sameBytes } from '../../../../protocol/bytes.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { separatorOf } from '../../../../protocol/ledger/tables/store.ts';
import { isSameTrie, type TrieNode, trieOf } from '../../../../protocol/table/trie/node.ts';
import { bucketPageGrain } from '../../../../protocol/table/trie/pages.ts';
import { spanOf } from '../../../../protocol/table/trie/path.ts';
import { grains, spanQuery, TrieView } from '../../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../../protocol/table/trie/witness.ts';
import type { RestoreState } from '../../../api-schema/table-views.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { rowsInPathOrder } from '../../../verifier/tables/trie-input.ts';
import { nullIfCode } from '../../http/error.ts';
import type { TableEndpoints } from '../endpoints.ts';
import { remoteTrie } from '../read/trie-version.ts';

/** Offers or checks one page, and returns its state. */
export type PageTask = () => Promise<RestoreState>;

const bucketsQuery = /* @__PURE__ */ spanQuery(grains.buckets);
const nullIfLost = /* @__PURE__ */ nullIfCode('API_TABLE_UNAVAILABLE');

/**
 * Walks down the version, through the export where its digests match, and otherwise through the node.
 * A subtree that neither can open counts as one lost page.
 * @param copies - The lines of each reading of the export.
 */
export async function* trieTasks(
  ask: TableEndpoints,
  table: Uint8Array,
  head: TableHead,
  copies: AsyncIterable<readonly string[]>,
): AsyncGenerator<PageTask> {
  const { version, root } = head;
  const separator = separatorOf(head);
  const own: TrieView[] = [];
  for await (const lines of copies)
    own.push(new TrieView(separator, trieOf(rowsInPathOrder(lines, separator))));
  const exported = (stub: TrieNode): TrieNode | null =>
    own
      .flatMap((copy) => copy.pieces(spanQuery(grains.whole, spanOf(stub))))
      .find((piece) => isSameTrie(piece, stub)) ?? null;
  const open = remoteTrie(ask, table, head);
  const start =
    own.find((copy) => sameBytes(copy.root, root)) ??
    (await open([bucketsQuery]).catch(nullIfLost));
  if (start === null)
    throw new TableError(
      'TABLE_PAGES_LOST',
      `the list of pages is lost, and only an export of version ${version} can restore it`,
    );
  const view = new TrieView(separator, start.top, (stub) => start.tryOpen(stub) ?? exported(stub));

  const pageTask = async (page: TrieNode): Promise<RestoreState> => {
    const query = spanQuery(grains.rows, spanOf(page));
    if (view.gaps([query]).length > 0)
      return (await open([query]).catch(nullIfLost)) === null ? 'lost' : 'available';
    return (await ask.restoreWitness(table, version, witnessOf(view, [bucketsQuery, query]))).state;
  };
  async function* tasksUnder(node: TrieNode): AsyncGenerator<PageTask> {
    const span = spanOf(node);
    const pagesQuery = spanQuery(bucketPageGrain, span);
    if (view.gaps([pagesQuery]).length === 0) {
      for (const page of view.pieces(pagesQuery)) yield () => pageTask(page);
      return;
    }
    const childrenQuery = spanQuery({ ...grains.whole, rows: node.rows - 1 }, span);
    if ((await open([childrenQuery], view).catch(nullIfLost)) === null) yield async () => 'lost';
    else for (const child of view.pieces(childrenQuery)) yield* tasksUnder(child);
  }
  for (const bucket of view.pieces(bucketsQuery)) yield* tasksUnder(bucket);
}
