/** Reads the versions of tables for the API: their roots, their lists of pages, and the pages. */

import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import {
  type TableHead,
  type TableStore,
  type TransitionRecord,
  transitionCountMax,
} from '../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../protocol/lru.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { leafHash } from '../../../protocol/merkle/list.ts';
import {
  type LeafHasher,
  type ListTree,
  listTreeStretches,
  treeProof,
} from '../../../protocol/merkle/tree.ts';
import { mapPaced, type Paced } from '../../../protocol/pace.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { roundBytesMax } from '../../../protocol/table/encoding/rounds.ts';
import {
  decodePageList,
  emptyTableList,
  indexPages,
  pageCodec,
  type TablePage,
} from '../../../protocol/table/legacy/page.ts';
import { placeOf } from '../../../protocol/table/legacy/step.ts';
import { nodeWork, TrieNode } from '../../../protocol/table/trie/node.ts';
import {
  linesOfPage,
  outlineQuery,
  pageOfSubtree,
  pageQuery,
} from '../../../protocol/table/trie/pages.ts';
import type { TrieView } from '../../../protocol/table/trie/view.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import { cidView, type TableView } from '../../api-schema/table-views.ts';
import { runInSlices, turns, withTimeout } from '../../base/async.ts';
import type { WantedTrie } from '../tables/node-tables.ts';
import { type Eviction, retiredMs } from '../tables/shelf/shelf.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { resumableWork } from './resumable.ts';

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

/** The pages of a version, in the order of their prefixes. In format 2, each is described only on demand. */
export type IndexedPages = Pick<readonly TablePage[], 'length' | 'at'>;

function* readOutline(view: TrieView): Paced<IndexedPages> {
  const pieces = yield* view.pacedPieces(outlineQuery);
  return pagesOfStubs(yield* mapPaced(pieces, (piece) => TrieNode.stub(piece), nodeWork));
}

function pagesOfStubs(stubs: readonly TrieNode[]): IndexedPages {
  return { length: stubs.length, at: (index) => stubs[index] && pageOfSubtree(stubs[index]) };
}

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

/** Whether a version has a page with the same prefix and rows. */
export function hasPage(pages: IndexedPages, { prefix, cid }: TablePage): boolean {
  const found = pages.at(placeOf((index) => pages.at(index)!.prefix, prefix, 0, pages.length));
  return found?.prefix === prefix && sameBytes(found.cid, cid);
}

/** The number of the oldest record that the state keeps. */
export function oldestRecord({ transitions }: TableHead): number {
  return Math.max(0, transitions - transitionCountMax);
}

/** The tighter limit on earlier versions, if it leaves less than a day. */
export function retentionOf(
  store: TableStore,
  table: Uint8Array,
  timeMs: number,
  eviction: Eviction | null,
): TableView['retention'] {
  const oldest = oldestRecord(store.head(table).get()!);
  const recordMs = oldest === 0 ? 0 : store.transition(table, oldest).get()!.timeMs;
  const evictedMs = eviction?.timeMs ?? 0;
  const sinceMs = Math.max(recordMs, evictedMs);
  if (sinceMs <= Math.max(0, timeMs - retiredMs)) return undefined;
  if (evictedMs <= recordMs) return { sinceMs, limit: 'records' };
  const pageCountMax = eviction?.pageCountMax;
  return { sinceMs, limit: 'space', ...(pageCountMax !== undefined && { pageCountMax }) };
}

/** Returns null for a version that the table never had, or whose records are no longer kept. */
export function rootOfVersion(
  store: TableStore,
  table: Uint8Array,
  head: TableHead,
  version: number,
): Uint8Array | null {
  if (version === head.version) return head.root;
  const recordAt = (number: number): TransitionRecord => store.transition(table, number).get()!;
  let low = oldestRecord(head);
  let high = head.transitions;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (recordAt(middle).version < version) low = middle + 1;
    else high = middle;
  }
  const first = low < head.transitions ? recordAt(low) : null;
  return first?.version === version ? first.root : null;
}

/** Its functions reject with API_TABLE_UNAVAILABLE. */
export function tableReader({ tables }: ApiParts['node']) {
  const outlines = recent<IndexedPages>(listCountMax);
  /** A listing has the upper part of a trie in memory, so those of one table run in turn. */
  const listings = turns();
  const lists = recent<PageList>(listCountMax);
  const resume = resumableWork<Uint8Array | null>('fetching the page', workMsMax);
  const read = async (
    table: Uint8Array,
    wanted: Parameters<typeof tables.read>[1],
    signal: AbortSignal,
  ): Promise<Uint8Array> => {
    const bytes = await resume(cidView(wanted.cid), signal, (stop) =>
      tables.read(table, wanted, stop).catch((error: unknown) => {
        if (stop.aborted) return null;
        throw error;
      }),
    );
    if (bytes !== null) return bytes;
    throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(wanted.cid) });
  };
  const provided = async <T>(
    { root }: Pick<WantedTrie, 'root'>,
    work: Promise<T | null>,
  ): Promise<T> => {
    const found = await withTimeout(work, workMsMax, () => {
      throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'fetching the rows' });
    });
    if (found !== null) return found;
    throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(root) });
  };
  const trie = (asked: WantedTrie, signal: AbortSignal): Promise<TrieView> =>
    provided(asked, tables.openTrie(asked, signal));
  const outline = async (
    table: Uint8Array,
    root: Uint8Array,
    signal: AbortSignal,
  ): Promise<IndexedPages | null> => {
    const known = outlines.get(hex(root));
    if (known !== undefined || signal.aborted) return known ?? null;
    const view = await tables.openTrie({ table, root, queries: [outlineQuery] }, signal);
    const pages = view && (await runInSlices(readOutline(view)));
    if (pages !== null) outlines.set(hex(root), pages);
    return pages;
  };
  const reader = {
    trie,
    witness: (asked: WantedTrie, signal: AbortSignal): Promise<Uint8Array> => {
      if (formatOf(asked) === 1) throw new ApiServerError({ code: 'API_TABLE_FORMAT', format: 1 });
      return provided(asked, tables.witness(asked, signal));
    },
    /** The pages of a version in either format. */
    pages: async (
      table: Uint8Array,
      root: Uint8Array,
      signal: AbortSignal,
    ): Promise<IndexedPages> => {
      if (formatOf({ root }) === 1) return (await reader.list(table, root, signal)).pages;
      return (
        outlines.get(hex(root)) ??
        provided(
          { root },
          listings.exclusive(hex(table), () => outline(table, root, signal)),
        )
      );
    },
    list: async (table: Uint8Array, root: Uint8Array, signal: AbortSignal): Promise<PageList> => {
      if (formatOf({ root }) === 2)
        throw new ApiServerError({ code: 'API_TABLE_FORMAT', format: 2 });
      const known = lists.get(hex(root));
      if (known !== undefined) return known;
      const bytes = sameBytes(root, emptyTableList.cid)
        ? emptyTableList.bytes
        : await read(table, { cid: root, prefix: null, bytesMax: listBlobBytesMax }, signal);
      const list = await runInSlices(readList(root, bytes));
      lists.set(hex(root), list);
      return list;
    },
    page: async (table: Uint8Array, root: Uint8Array, page: TablePage, signal: AbortSignal) => {
      const { cid, prefix, bytes } = page;
      if (formatOf({ root }) === 2)
        return linesOfPage(await trie({ table, root, queries: [pageQuery(page)] }, signal), page);
      return bytes === 0
        ? new Uint8Array(0)
        : read(table, { cid, prefix, bytesMax: bytes }, signal);
    },
    program: (table: Uint8Array, cid: Uint8Array, signal: AbortSignal) =>
      read(table, { cid, prefix: null, bytesMax: programBytesMax }, signal),
    /** Refusals, a batch or a log. */
    blob: async (table: Uint8Array, cid: Uint8Array | null, signal: AbortSignal) =>
      cid === null
        ? new Uint8Array(0)
        : read(table, { cid, prefix: null, bytesMax: roundBytesMax }, signal),
  };
  return reader;
}
