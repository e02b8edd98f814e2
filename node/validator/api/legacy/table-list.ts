/** Reads the versions of tables of format 1 for the API: their lists of pages, and the pages. */
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { recent } from '../../../../protocol/lru.ts';
import { listBlobBytesMax } from '../../../../protocol/merkle/blob.ts';
import { leafHash } from '../../../../protocol/merkle/list.ts';
import {
  type LeafHasher,
  type ListTree,
  listTreeStretches,
  treeProof,
} from '../../../../protocol/merkle/tree.ts';
import type { Paced } from '../../../../protocol/pace.ts';
import { issueRowProof } from '../../../../protocol/receipt/table/legacy/issue.ts';
import type { TablePage } from '../../../../protocol/table/encoding/page.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import {
  decodePageList,
  emptyTableList,
  indexPages,
  pageCodec,
  rowInPage,
} from '../../../../protocol/table/legacy/page.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { runInSlices } from '../../../base/async.ts';
import type { TableRoot } from '../../tables/keeping.ts';
import type { NodeTables } from '../../tables/node-tables.ts';
import type { VersionReader } from '../version-reader.ts';

/** Number of cached page lists. The list for a million rows has about a thousand entries. */
const listCountMax = 8;

export type PageList = {
  readonly bytes: Uint8Array;
  readonly pages: readonly TablePage[];
  /** The index of the page that contains a path. */
  readonly find: (path: Uint8Array) => number;
  /** The Merkle path of a page's entry. */
  readonly prove: (index: number) => Promise<Digest[]>;
};

function* readList(root: Uint8Array, bytes: Uint8Array): Paced<PageList> {
  const pages = yield* decodePageList(root, bytes);
  const hashLeaf: LeafHasher = (index, target, at) =>
    target.set(leafHash(pageCodec.encode(pages[index]!)), at);
  let tree: Promise<ListTree> | undefined;
  const prove: PageList['prove'] = async (index) => {
    tree ??= runInSlices(listTreeStretches(pages.length, hashLeaf));
    return treeProof(await tree, index, hashLeaf);
  };
  return { bytes, pages, find: yield* indexPages(pages), prove };
}

/** Fetches a blob, or rejects with API_TABLE_UNAVAILABLE. */
export type RouteFetch = (
  cid: Uint8Array,
  signal: AbortSignal,
  read: (stop: AbortSignal) => Promise<Uint8Array | null>,
) => Promise<Uint8Array>;

export type ListReader = VersionReader & {
  readonly list: (version: TableRoot, signal: AbortSignal) => Promise<PageList>;
};

export function listVersionReader(tables: NodeTables, fetch: RouteFetch): ListReader {
  const lists = recent<PageList>(listCountMax);
  const list: ListReader['list'] = async ({ table, root }, signal) => {
    const known = lists.get(hex(root));
    if (known !== undefined) return known;
    const bytes = sameBytes(root, emptyTableList.cid)
      ? emptyTableList.bytes
      : await fetch(root, signal, (stop) =>
          tables.read(table, { cid: root, bytesMax: listBlobBytesMax }, stop),
        );
    const decoded = await runInSlices(readList(root, bytes));
    lists.set(hex(root), decoded);
    return decoded;
  };
  const linesOf = async (table: Uint8Array, page: TablePage, signal: AbortSignal) =>
    page.bytes === 0
      ? new Uint8Array(0)
      : fetch(page.cid, signal, (stop) => tables.readPage(table, page, stop));
  return {
    list,
    pages: async (version, signal) => (await list(version, signal)).pages,
    page: ({ table }, page, signal) => linesOf(table, page, signal),
    row: async ({ table, head: { root }, key }, signal) => {
      const { pages, find, prove } = await list({ table, root }, signal);
      const index = find(pathOf(key));
      const lines = await linesOf(table, pages[index]!, signal);
      return {
        value: () => rowInPage(lines, key) ?? 'null',
        proof: async (state) =>
          issueRowProof({ state, key, pages, index, lines }, await prove(index)),
      };
    },
    isFilledPrefix: async () => false,
    firstKeys: async ({ table, head: { root } }, signal) => {
      const { pages } = await list({ table, root }, signal);
      return linesOfBytes(await linesOf(table, pages[0]!, signal)).map((line) => textAt(line));
    },
    // For a group, released versions answer with an empty list.
    lacksRefusals: () => false,
  };
}
