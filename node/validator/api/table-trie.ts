/** Reads the versions of tables of format 2 for the API. */

import { hex } from '../../../protocol/bytes.ts';
import { separatorOf } from '../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../protocol/lru.ts';
import { mapPaced, type Paced } from '../../../protocol/pace.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import { rangeQuery } from '../../../protocol/receipt/table/range.ts';
import { quoted, textAt } from '../../../protocol/table/row.ts';
import { nodeWork, TrieNode } from '../../../protocol/table/trie/node.ts';
import { valueOfLine } from '../../../protocol/table/trie/overlay.ts';
import {
  linesOfPage,
  outlineQuery,
  pageOfSubtree,
  pageQuery,
} from '../../../protocol/table/trie/pages.ts';
import { allPaths, triePathOf } from '../../../protocol/table/trie/path.ts';
import type { TrieView } from '../../../protocol/table/trie/view.ts';
import { grains, pathQuery, spanQuery } from '../../../protocol/table/trie/view.ts';
import { answerBytes, pacedWitness } from '../../../protocol/table/trie/witness.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { runInSlices, turns } from '../../base/async.ts';
import type { TableRoot } from '../tables/keeping.ts';
import type { NodeTables, WantedTrie } from '../tables/node-tables.ts';
import { inTime } from './body.ts';
import { ApiServerError } from './error.ts';
import type { IndexedPages, VersionReader } from './version-reader.ts';

const outlineCountMax = 8;
const sampledKeyCount = 256;

function* readOutline(view: TrieView): Paced<IndexedPages> {
  const pieces = yield* view.pacedPieces(outlineQuery);
  return pagesOfStubs(yield* mapPaced(pieces, (piece) => TrieNode.stub(piece), nodeWork));
}

function pagesOfStubs(stubs: readonly TrieNode[]): IndexedPages {
  return { length: stubs.length, at: (index) => stubs[index] && pageOfSubtree(stubs[index]) };
}

/** Rejects unless the work finds something in time. */
export async function provided<T>({ root }: TableRoot, work: Promise<T | null>): Promise<T> {
  const found = await inTime(work, workMsMax, 'fetching the rows');
  if (found !== null) return found;
  throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(root) });
}

export function trieVersionReader(tables: NodeTables): VersionReader {
  const outlines = recent<IndexedPages>(outlineCountMax);
  /** A listing has the upper part of a trie in memory, so those of one table run in turn. */
  const listings = turns();
  const trie = (asked: WantedTrie, signal: AbortSignal): Promise<TrieView> =>
    provided(asked, tables.openTrie(asked, signal));
  const outline = async ({ table, root }: TableRoot, signal: AbortSignal) => {
    const known = outlines.get(hex(root));
    if (known !== undefined || signal.aborted) return known ?? null;
    const view = await tables.openTrie({ table, root, queries: [outlineQuery] }, signal);
    const pages = view && (await runInSlices(readOutline(view)));
    if (pages !== null) outlines.set(hex(root), pages);
    return pages;
  };
  return {
    pages: async (version, signal) =>
      outlines.get(hex(version.root)) ??
      provided(
        version,
        listings.exclusive(hex(version.table), () => outline(version, signal)),
      ),
    page: async (version, page, signal) =>
      linesOfPage(await trie({ ...version, queries: [pageQuery(page)] }, signal), page),
    row: async ({ table, head, key }, signal) => {
      const { root } = head;
      const path = triePathOf(key, separatorOf(head));
      const queries = [pathQuery(path)];
      const view = await trie({ table, root, queries }, signal);
      return {
        value: () => valueOfLine(view.find(path).row?.line, quoted(key)),
        proof: async (state) =>
          issueTableProof(state, {
            kind: 'trieRow',
            key,
            witness: await runInSlices(pacedWitness(view, queries, answerBytes)),
          }),
      };
    },
    isFilledPrefix: async ({ table, head, key }, signal) => {
      const { root } = head;
      const separator = separatorOf(head);
      if (!separator || !key.endsWith(separator)) return false;
      const query = rangeQuery({ prefix: key, from: key, isAfter: false, limit: 1 }, separator);
      return (await trie({ table, root, queries: [query] }, signal)).pieces(query).length > 0;
    },
    firstKeys: async ({ table, head: { root } }, signal) => {
      const query = spanQuery(grains.rows, allPaths, sampledKeyCount);
      const view = await trie({ table, root, queries: [query] }, signal);
      return view.pieces(query).map(({ line }) => textAt(line!));
    },
    lacksRefusals: ({ refusals, refused }) => refusals === null && refused > 0,
  };
}
