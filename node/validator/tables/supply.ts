/** Gets the pages and lists of tables from the local disk, or otherwise from peers. */
import { type Hex, hex, sameBytes } from '../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { recent } from '../../../protocol/lru.ts';
import { listBlobBytesMax, readListStretches } from '../../../protocol/merkle/blob.ts';
import { type Resumable, stretchHashCount } from '../../../protocol/steps.ts';
import { bucketOf } from '../../../protocol/table/holders.ts';
import { emptyTableList, pageCodec, type TablePage } from '../../../protocol/table/legacy/page.ts';
import { boundedWork, isSliceOver, nextSlice, runInSlices } from '../../base/async.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { PageFetch, PageFetcher } from './shelf/fetch.ts';
import { leaseName } from './shelf/leases.ts';
import { askedPageCountMax, type PageBases } from './shelf/requests.ts';
import type { NamedPage, TableShelf } from './shelf/shelf.ts';

/** Timeout in milliseconds for peers to supply what a reader asks for. */
export const readTimeoutMs = 1_000;
/** Maximum concurrent page requests per caller. */
const requestCountMax = 6;
/** The store checks the pages of one read without a pause. */
const readCountMax = 256;
/** Number of decoded lists to cache. A transition uses the list before it and the list after it. */
const listCountMax = 4;
/** Number of recently used tables whose pages can be fetched as deltas. */
const baseTableCountMax = 1_024;

export type TableSupplyParts = {
  readonly shelf: TableShelf;
  readonly blobs: Blobs;
  readonly fetchPages: PageFetcher;
  readonly fetchBlob: (cid: Uint8Array, bytesMax: number, limits: FetchTimeouts) => Promise<void>;
  /** The rules of the final state. */
  readonly rules: () => LedgerRules;
  /** The keys of the seats to ask first for a blob that has no holders. */
  readonly lastSeatsOf?: (table: Uint8Array) => readonly Hex[];
};

/** How long to keep asking peers that report that they do not have something. */
export type FetchTimeouts = Pick<PageFetch, 'signal' | 'fetchTimeoutMs' | 'waitsForPeers'>;

/** A null prefix means a small blob from a round, which has no holders. */
export type WantedPage = { readonly cid: Uint8Array; readonly prefix: string | null };
/** A table, and the setting that determines its number of holders. */
export type HeldTable = Pick<TableHead, 'adversary'> & { readonly table: Uint8Array };

export type TableSupply = {
  /** Notes the stored pages, in list order, against which later versions are fetched as deltas. */
  readonly setBases: (table: Uint8Array, pages: readonly TablePage[]) => void;
  /** Fetches pages from peers and passes them to `take` as they arrive. */
  readonly fetch: (
    of: HeldTable,
    wanted: readonly WantedPage[],
    limits: FetchTimeouts,
    take: (pages: readonly NamedPage[]) => Promise<void> | void,
  ) => Promise<void>;
  /** Null for a page that no peer provides. Fetched pages are not stored. */
  readonly pages: (
    of: HeldTable,
    wanted: readonly WantedPage[],
    limits: FetchTimeouts,
  ) => Promise<readonly (Uint8Array | null)[]>;
  /** A list or other blob; null if no peer provides it, or if it exceeds `bytesMax`. */
  readonly blob: (
    cid: Uint8Array,
    bytesMax: number,
    limits: FetchTimeouts,
  ) => Promise<Uint8Array | null>;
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

export function tableSupply(parts: TableSupplyParts): TableSupply {
  const { shelf, blobs } = parts;
  const lists = recent<PageListing>(listCountMax);
  const bases = recent<readonly TablePage[]>(baseTableCountMax);

  const readBases = async (
    table: Uint8Array,
    wanted: readonly WantedPage[],
  ): Promise<PageBases> => {
    const held = bases.get(hex(table)) ?? [];
    const cids = wanted.map(({ prefix }) => (prefix === null ? null : baseOf(held, prefix)));
    const found = await shelf.read(
      table,
      cids.filter((cid) => cid !== null),
    );
    return cids.map((cid) => {
      const bytes = cid && found.shift();
      return cid && bytes ? { cid, bytes } : null;
    });
  };

  const fetch: TableSupply['fetch'] = async (of, wanted, limits, take) => {
    const rules = parts.rules();
    const holders = tableHolders(of, rules);
    // Buckets with the same holders share requests. This is common when there are few seats.
    const sets = holders.map((seats) => seats.toSorted((a, b) => a - b).join());
    const groups = Map.groupBy(wanted, ({ prefix }) =>
      prefix === null ? -1 : sets.indexOf(sets[bucketOf(of.table, prefix)]!),
    );
    const work = boundedWork(requestCountMax, limits.signal);
    let isLacking = false;
    for (const [bucket, group] of groups) {
      const keys = new Set(
        holders[bucket]?.map((seat) => hex(rules.seats[seat]!.publicKey)) ??
          parts.lastSeatsOf?.(of.table),
      );
      for (let at = 0; at < group.length; at += askedPageCountMax.pages) {
        const asked = group.slice(at, at + askedPageCountMax.pages);
        const cids = asked.map(({ cid }) => cid);
        await work.add(async (signal) => {
          const found = await parts.fetchPages({
            ...limits,
            table: of.table,
            cids,
            bases: await readBases(of.table, asked),
            holders: keys,
            signal,
            // The timeout applies once, to all pages together.
            fetchTimeoutMs: isLacking ? 0 : limits.fetchTimeoutMs,
          });
          isLacking ||= found.includes(null);
          await take(found.flatMap((bytes, at) => (bytes ? [{ ...asked[at]!, bytes }] : [])));
        });
      }
    }
    await work.finish();
  };
  const blob: TableSupply['blob'] = async (cid, bytesMax, limits) => {
    if (sameBytes(cid, emptyTableList.cid)) return emptyTableList.bytes;
    blobs.pin(cid);
    try {
      // A damaged file is removed by the first read.
      let bytes = await blobs.read(cid).catch(() => null);
      if (bytes === null) {
        await parts.fetchBlob(cid, bytesMax, limits).catch(() => limits.signal.throwIfAborted());
        bytes = await blobs.read(cid);
      }
      return bytes !== null && bytes.length <= bytesMax ? bytes : null;
    } finally {
      blobs.release(cid);
    }
  };
  return {
    setBases: (table, pages) => bases.set(hex(table), pages),
    fetch,
    blob,
    pages: async (of, wanted, limits) => {
      const found: (Uint8Array | null)[] = [];
      for (let at = 0; at < wanted.length; at += readCountMax) {
        if (isSliceOver()) await nextSlice();
        const cids = wanted.slice(at, at + readCountMax).map(({ cid }) => cid);
        found.push(...(await shelf.read(of.table, cids)));
      }
      const missing = wanted.filter((_, at) => found[at] === null);
      if (missing.length === 0) return found;
      const fetched = new Map<Hex, Uint8Array>();
      await fetch(of, missing, limits, (pages) => {
        for (const { cid, bytes } of pages) fetched.set(leaseName(cid), bytes);
      });
      return found.map((bytes, at) => bytes ?? fetched.get(leaseName(wanted[at]!.cid)) ?? null);
    },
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
  let low = 0;
  for (let high = pages.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (pages[middle]!.prefix <= prefix) low = middle + 1;
    else high = middle;
  }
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
