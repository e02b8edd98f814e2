/** Reads a version of a table in format 2, through witnesses. */

import { byteText } from '../../../../protocol/bytes.ts';
import { recent } from '../../../../protocol/lru.ts';
import { issueTrieRowsProof } from '../../../../protocol/receipt/table/rows-proof.ts';
import type { TablePage } from '../../../../protocol/table/encoding/page.ts';
import { patchOf } from '../../../../protocol/table/encoding/rounds.ts';
import { quoted, textAt } from '../../../../protocol/table/row.ts';
import { valueOfLine } from '../../../../protocol/table/trie/overlay.ts';
import {
  linesOfPage,
  outlineQuery,
  pageQuery,
  pagesOfOutline,
} from '../../../../protocol/table/trie/pages.ts';
import { pathBytes, sideOf, triePathOf } from '../../../../protocol/table/trie/path.ts';
import {
  grains,
  pathQuery,
  spanQuery,
  type TrieQuery,
  type TrieView,
} from '../../../../protocol/table/trie/view.ts';
import {
  answerBytes,
  queryCountMax,
  viewOfWitness,
  witnessOf,
} from '../../../../protocol/table/trie/witness.ts';
import { fillView, LocalTries } from '../../../program/local-tries.ts';
import { wrongAnswer } from '../../../verifier/tables/error.ts';
import { checkedAnswer, type TableEndpoints } from '../endpoints.ts';
import { differingRows, patchedRows } from './trie-changes.ts';
import type {
  FormatReader,
  OpenedPages,
  TrieOpener,
  VersionName,
  VersionRows,
} from './version-reader.ts';

/** About what a row adds to an answer besides its line. It only decides how many pages share a request. */
const rowOverheadBytes = 100;
const cachedRequestCount = 8;
const aheadRequestCount = 2;
const sampledKeyCount = 16;

export const trieReader: FormatReader = {
  openPages: (ask, table, name) => trieVersion(remoteTrie(ask, table, name)),
  openRows: async (ask, table, name) => trieRows(remoteTrie(ask, table, name)),
  compare: (ask, table, name, later) =>
    differingRows(remoteTrie(ask, table, name), remoteTrie(ask, table, later)),
  startRun: async (ask, table, name, blobs) => {
    const open = remoteTrie(ask, table, name);
    const view = await open([]);
    const tries = new LocalTries();
    tries.add(view);
    const before = trieRows((queries) => open(queries, view));
    return {
      tries,
      witness: (queries) => ask.witness(table, name.version, queries),
      writtenRows: (end) => patchedRows(before, patchOf(end), blobs),
    };
  },
};

export function remoteTrie(
  ask: Pick<TableEndpoints, 'witness' | 'anyNode'>,
  table: Uint8Array,
  { version, root }: VersionName,
): TrieOpener {
  return (queries, known) =>
    checkedAnswer(ask, async ({ witness }) => {
      const source = (asked: readonly TrieQuery[]) => witness(table, version, asked);
      const view = known ?? viewOfWitness(root, await source(queries.slice(0, queryCountMax)));
      if (view !== null && (await fillView(view, queries, source))) return view;
      throw wrongAnswer(`a witness that does not show the requested rows of version ${version}`);
    });
}

export function trieRows(open: TrieOpener): VersionRows {
  /** Paths depend on the separator, which every witness shows. */
  let top: TrieView | undefined;
  const openKeys = async (keys: readonly string[]) => {
    const known = (top ??= await open([]));
    const queries = keys.map((key) => pathQuery(known.pathOf(key)));
    return { view: await open(queries, known), queries };
  };
  return {
    valuesOf: async (keys) => {
      const { view } = await openKeys(keys);
      return keys.map((key) => {
        const { row } = view.find(view.pathOf(key));
        return row && valueOfLine(row.line, quoted(key));
      });
    },
    someKeys: async () => {
      // Evenly spaced, because adjacent rows can all be of one partition.
      const queries = Array.from({ length: sampledKeyCount }, (_, at) => {
        const from = at === 0 ? '' : String.fromCharCode((256 * at) / sampledKeyCount);
        return spanQuery(grains.rows, { from, to: null }, 1);
      });
      const view = (top = await open(queries, top));
      const rows = queries.flatMap((query) => view.pieces(query));
      return [...new Set(rows.map(({ line }) => textAt(line!)))];
    },
    proofOf: async (fields) => {
      const { view, queries } = await openKeys(fields.keys);
      return issueTrieRowsProof({ ...fields, witness: witnessOf(view, queries) });
    },
  };
}

/** For each page, the run of adjacent pages that are fetched together. */
function requestsOf(pages: readonly TablePage[]): readonly (readonly number[])[] {
  let request: number[] = [];
  let total = 0;
  return pages.map(({ rows, bytes }, index) => {
    const size = bytes + rowOverheadBytes * rows;
    if (total + size > answerBytes) {
      request = [];
      total = 0;
    }
    total += size;
    request.push(index);
    return request;
  });
}

/** Returns the function that reads the page at an index. The pages need not be all of their version. */
export function pageReader(open: TrieOpener, pages: readonly TablePage[]): OpenedPages['page'] {
  const requests = requestsOf(pages);
  const fetched = recent<{ lines?: Promise<readonly Uint8Array[]> }>(cachedRequestCount);
  const fetchPages = async (indexes: readonly number[]): Promise<readonly Uint8Array[]> => {
    // A view of its own, so that only a few pages are in memory.
    const view = await open(indexes.map((index) => pageQuery(pages[index]!)));
    return indexes.map((index) => linesOfPage(view, pages[index]!));
  };
  const linesOf = (indexes: readonly number[]): Promise<readonly Uint8Array[]> => {
    const request = fetched.get(`${indexes[0]}`) ?? {};
    fetched.set(`${indexes[0]}`, request);
    request.lines ??= fetchPages(indexes).catch((error: unknown) => {
      // The caller may try again.
      delete request.lines;
      throw error;
    });
    return request.lines;
  };
  return async (index) => {
    const indexes = requests[index]!;
    const lines = linesOf(indexes);
    // The node prepares the next answers while this one is hashed. Their failures are thrown later.
    let next = index === indexes[0] && index > 0 ? requests[indexes.at(-1)! + 1] : undefined;
    for (let count = 0; next !== undefined && count < aheadRequestCount; count++) {
      linesOf(next).catch(() => undefined);
      next = requests[next.at(-1)! + 1];
    }
    return (await lines)[index - indexes[0]!]!;
  };
}

export async function trieVersion(open: TrieOpener): Promise<OpenedPages> {
  const outline = await open([outlineQuery]);
  const { separator } = outline;
  const pages = pagesOfOutline(outline);
  const stubs = outline.pieces(outlineQuery);
  return {
    ...trieRows(open),
    pages,
    layout: { format: 2, separator },
    requestedRows: async (index) => {
      const queries = [pageQuery(pages[index]!)];
      return { format: 2, witness: witnessOf(await open(queries), queries), key: null };
    },
    pathOf: (key) => pathBytes(triePathOf(key, separator)),
    find: (bytes) => {
      const path = byteText(bytes);
      for (let low = 0, high = stubs.length; low < high; ) {
        const middle = (low + high) >> 1;
        const side = sideOf(path, stubs[middle]!);
        if (side === 0) return middle;
        if (side > 0) low = middle + 1;
        else high = middle;
      }
      return -1;
    },
    page: pageReader(open, pages),
  };
}
