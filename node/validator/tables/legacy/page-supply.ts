/** Gets the lists of tables of format 1, and fetches their pages as deltas from earlier versions. */
import { type Hex, hex, sameBytes } from '../../../../protocol/bytes.ts';
import { recent } from '../../../../protocol/lru.ts';
import { listBlobBytesMax, readListStretches } from '../../../../protocol/merkle/blob.ts';
import { type Resumable, stretchHashCount } from '../../../../protocol/steps.ts';
import type { TablePage } from '../../../../protocol/table/encoding/page.ts';
import { bucketOf } from '../../../../protocol/table/holders.ts';
import { emptyTableList, pageCodec } from '../../../../protocol/table/legacy/page.ts';
import { runInSlices } from '../../../base/async.ts';
import { firstIndex } from '../../../base/sorted-set.ts';
import { leaseName } from '../page-store/leases.ts';
import type { PageBases } from '../page-store/requests.ts';
import {
  type FetchTimeouts,
  type TableSupply,
  type TableSupplyDeps,
  tableSupply,
  type WantedPage,
} from '../supply.ts';

/** Number of decoded lists to cache. A transition uses the list before it and the list after it. */
const listCountMax = 4;
/** Number of recently used tables whose pages can be fetched as deltas. */
const baseTableCountMax = 1_024;

export type PageSupply = TableSupply & {
  /** Notes the stored pages, in list order, against which later versions are fetched as deltas. */
  readonly setBases: (table: Uint8Array, pages: readonly TablePage[]) => void;
  /** The non-empty pages of a version, and the size of its list in bytes. */
  readonly list: (root: Uint8Array, limits: FetchTimeouts) => Promise<PageListing | null>;
};

export type ListedPage = TablePage & { readonly name: Hex };
export type PageListing = {
  readonly pages: readonly ListedPage[];
  readonly bytes: number;
  /** The number of list entries, including those for empty pages. */
  readonly count: number;
};

export function pageSupply(deps: TableSupplyDeps): PageSupply {
  const { pageStore, blobs } = deps;
  const lists = recent<PageListing>(listCountMax);
  const bases = recent<readonly TablePage[]>(baseTableCountMax);

  const readBases = async (
    table: Uint8Array,
    wanted: readonly WantedPage[],
  ): Promise<PageBases> => {
    const held = bases.get(hex(table)) ?? [];
    const cids = wanted.map(({ prefix }) => (prefix === null ? null : baseOf(held, prefix)));
    const found = await pageStore.read(
      table,
      cids.filter((cid) => cid !== null),
    );
    return cids.map((cid) => {
      const bytes = cid && found.shift();
      return cid && bytes ? { cid, bytes } : null;
    });
  };

  const supply = tableSupply(deps, readBases);
  const blob: TableSupply['blob'] = async (cid, bytesMax, limits) =>
    sameBytes(cid, emptyTableList.cid) ? emptyTableList.bytes : supply.blob(cid, bytesMax, limits);
  return {
    ...supply,
    blob,
    setBases: (table, pages) => bases.set(hex(table), pages),
    list: async (root, limits) => {
      const known = lists.get(hex(root));
      if (known !== undefined && (await blobs.has(root))) return known;
      const bytes = await blob(root, listBlobBytesMax, limits);
      const listing = bytes && (await runInSlices(listingOf(root, bytes), limits.signal));
      if (listing !== null) lists.set(hex(root), listing);
      return listing;
    },
  };
}

/** The id of the page with a prefix, of the page that was split into it, or of one that it joins. */
function baseOf(pages: readonly TablePage[], prefix: string): Uint8Array | null {
  const low = firstIndex(pages.length, (index) => pages[index]!.prefix > prefix);
  if (low > 0 && prefix.startsWith(pages[low - 1]!.prefix)) return pages[low - 1]!.cid;
  return pages[low]?.prefix.startsWith(prefix) ? pages[low]!.cid : null;
}

function* listingOf(root: Uint8Array, bytes: Uint8Array): Resumable<PageListing | null> {
  const entries = yield* readListStretches(root, bytes);
  if (entries === null) return null;
  const pages: ListedPage[] = [];
  for (let at = 0; at < entries.count; at++) {
    const page = pageCodec.decode(entries.entry(at));
    if (page.rows > 0) pages.push({ ...page, name: leaseName(page.cid) });
    if (at % stretchHashCount === 0) yield;
  }
  return { pages, bytes: bytes.length, count: entries.count };
}

/** The pages of a list that a seat holds. */
export function shareOf(
  table: Uint8Array,
  holders: readonly (readonly number[])[],
  seat: number | null,
  pages: readonly ListedPage[],
): readonly ListedPage[] {
  const isOwn = holders.map((seats) => seat !== null && seats.includes(seat));
  return pages.filter(({ prefix }) => isOwn[bucketOf(table, prefix)]);
}
