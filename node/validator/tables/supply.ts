/** Gets the blobs of tables from the local disk, or otherwise from peers. Those in the page store are called pages. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { recent } from '../../../protocol/lru.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { bucketOf } from '../../../protocol/table/holders.ts';
import { boundedWork, isSliceOver, nextSlice } from '../../base/async.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import type { PageFetch, PageFetcher } from './page-store/fetch.ts';
import { leaseName } from './page-store/leases.ts';
import type { NamedPage, PageStore } from './page-store/page-store.ts';
import { askedPageCountMax, type PageBases } from './page-store/requests.ts';

/** Timeout in milliseconds for peers to supply what a reader asks for. */
export const readTimeoutMs = 1_000;
export const emptyBlobCid = blobCid(new Uint8Array(0));
/** Maximum concurrent page requests per caller. */
const requestCountMax = 6;
/** The store checks the pages of one read without a pause. */
const readCountMax = 256;
/** Prefetched pages are needed within a block or two. */
const prefetchedCountMax = 32;
/** A node that catches up learns hundreds of certificates at once, and needs its peers for the blocks. */
const prefetchCountMax = 8;

export type TableSupplyDeps = {
  readonly pageStore: PageStore;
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

export type WantedTableBlob = {
  readonly cid: Uint8Array;
  readonly bytesMax: number;
  /** Default: `readTimeoutMs`. */
  readonly fetchTimeoutMs?: number;
};

/** A null prefix means a small blob from a round, which has no holders. */
export type WantedPage = { readonly cid: Uint8Array; readonly prefix: string | null };
/** A table, and the setting that determines its number of holders. */
export type HeldTable = Pick<TableHead, 'adversary'> & {
  readonly table: Uint8Array;
  /** The keys of the seats to ask first for a blob that has no holders, if they are known. */
  readonly seats?: readonly Hex[];
};

export type TableSupply = {
  /** Fetches pages from peers and passes them to `take` as they arrive. */
  readonly fetch: (
    of: HeldTable,
    wanted: readonly WantedPage[],
    limits: FetchTimeouts,
    take: (pages: readonly NamedPage[]) => Promise<void> | void,
  ) => Promise<void>;
  /** Starts to fetch small blobs that `pages` will soon be asked for. If that fails, `pages` fetches them itself. */
  readonly prefetch: (of: HeldTable, cids: readonly Uint8Array[], signal: AbortSignal) => void;
  /** Null for a page that no peer provides. Fetched pages are not stored. */
  readonly pages: (
    of: HeldTable,
    wanted: readonly WantedPage[],
    limits: FetchTimeouts,
  ) => Promise<readonly (Uint8Array | null)[]>;
  /** A blob of the blob store; null if no peer provides it, or if it exceeds `bytesMax`. */
  readonly blob: (
    cid: Uint8Array,
    bytesMax: number,
    limits: FetchTimeouts,
  ) => Promise<Uint8Array | null>;
};

export type PageReader = (wanted: readonly WantedPage[]) => Promise<readonly (Uint8Array | null)[]>;

/** @param readBases - Finds earlier versions of the wanted pages, so that peers can send deltas. */
export function tableSupply(
  deps: TableSupplyDeps,
  readBases?: (table: Uint8Array, wanted: readonly WantedPage[]) => Promise<PageBases>,
): TableSupply {
  const { pageStore, blobs } = deps;
  const fetch: TableSupply['fetch'] = async (of, wanted, limits, take) => {
    const rules = deps.rules();
    const holders = tableHolders(of, rules);
    // Buckets with the same holders share requests. This is common when there are few seats.
    const hasPrefix = wanted.some(({ prefix }) => prefix !== null);
    const sets = hasPrefix ? holders.map((seats) => seats.toSorted((a, b) => a - b).join()) : [];
    const groups = Map.groupBy(wanted, ({ prefix }) =>
      prefix === null ? -1 : sets.indexOf(sets[bucketOf(of.table, prefix)]!),
    );
    const work = boundedWork(requestCountMax, limits.signal);
    let isLacking = false;
    for (const [bucket, group] of groups) {
      const keys = new Set(
        holders[bucket]?.map((seat) => hex(rules.seats[seat]!.publicKey)) ??
          of.seats ??
          deps.lastSeatsOf?.(of.table),
      );
      for (let at = 0; at < group.length; at += askedPageCountMax.pages) {
        const asked = group.slice(at, at + askedPageCountMax.pages);
        const cids = asked.map(({ cid }) => cid);
        await work.add(async (signal) => {
          const found = await deps.fetchPages({
            ...limits,
            table: of.table,
            cids,
            bases: (await readBases?.(of.table, asked)) ?? [],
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
    blobs.pin(cid);
    try {
      // A damaged file is removed by the first read.
      let bytes = await blobs.read(cid).catch(() => null);
      if (bytes === null) {
        await deps.fetchBlob(cid, bytesMax, limits).catch(() => limits.signal.throwIfAborted());
        bytes = await blobs.read(cid);
      }
      return bytes !== null && bytes.length <= bytesMax ? bytes : null;
    } finally {
      blobs.release(cid);
    }
  };
  const prefetched = recent<Uint8Array>(prefetchedCountMax);
  let prefetchCount = 0;
  return {
    fetch,
    blob,
    prefetch: (of, cids, signal) => {
      const wanted = cids
        .filter(
          (cid) => !pageStore.has(of.table, cid) && prefetched.get(leaseName(cid)) === undefined,
        )
        .map((cid) => ({ cid, prefix: null }));
      if (wanted.length === 0 || prefetchCount >= prefetchCountMax) return;
      prefetchCount += 1;
      fetch(of, wanted, { signal, fetchTimeoutMs: 0 }, (pages) => {
        for (const { cid, bytes } of pages) prefetched.set(leaseName(cid), bytes);
      })
        .catch(() => undefined)
        .finally(() => {
          prefetchCount -= 1;
        });
    },
    pages: async (of, wanted, limits) => {
      const found: (Uint8Array | null)[] = [];
      for (let at = 0; at < wanted.length; at += readCountMax) {
        if (isSliceOver()) await nextSlice();
        const cids = wanted.slice(at, at + readCountMax).map(({ cid }) => cid);
        found.push(...(await pageStore.read(of.table, cids)));
      }
      for (const [at, { cid }] of wanted.entries())
        found[at] ??= prefetched.get(leaseName(cid)) ?? null;
      const missing = wanted.filter((_, at) => found[at] === null);
      if (missing.length === 0) return found;
      const fetched = new Map<Hex, Uint8Array>();
      await fetch(of, missing, limits, (pages) => {
        for (const { cid, bytes } of pages) fetched.set(leaseName(cid), bytes);
      });
      return found.map((bytes, at) => bytes ?? fetched.get(leaseName(wanted[at]!.cid)) ?? null);
    },
  };
}
