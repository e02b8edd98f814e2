/**
 * The *page store* has the small blobs of all tables, called *pages*: patches, lists of changes, logs, the parts
 * of rounds, and the rows of format 1. Each page or blob has a *lease* that says how long it is kept.
 *
 * Pages are in append-only files (`files.ts`), and leases in their own database (`leases.ts`).
 * A thousand pages take one write to each, no quota evicts them, and the node's votes do not queue up
 * behind them. Large blobs are in the blob store, where their lease pins them. A page that is written with a
 * prefix may be stored as a difference (`../legacy/page-differences.ts`), which nothing outside can see.
 */

import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, unhex } from '../../../../protocol/bytes.ts';
import { turns } from '../../../base/async.ts';
import { checkFlushes } from '../../../base/flushes.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { disposableFailure, StorageError } from '../../storage/error.ts';
import { storedForms } from '../legacy/page-differences.ts';
import { type PageDisk, readLeasedPages, removeLeases } from './disk.ts';
import { PageFiles } from './files.ts';
import { type Lease, leaseName, newLease, PageLeases } from './leases.ts';
import { collectFile, migratePages, recoverPages } from './upkeep.ts';

/** Milliseconds of running time for which a replaced version, and the refusals of a transition, stay readable. */
export const retiredMs = 24 * 3_600_000;
/** The number of replaced pages that are kept. Each has a lease of up to 600 bytes in memory. */
export const retiredCountMax = 150_000;
/** The size of a full page file. A start verifies one file, and a collection copies one at a time. */
const pageFileBytes = 32 * 1024 * 1024;

/** A reason to keep a page or blob. It is added to any existing reasons. */
export type LeaseReason =
  | { readonly isHeld: true }
  /** What a seat votes for stays held after the run, like the pages of a former holder. */
  | { readonly runMs: number; readonly isVote?: boolean }
  | { readonly untilMs: number };

export type NamedPage = {
  readonly cid: Uint8Array;
  readonly bytes: Uint8Array;
  /** Lets the store find an earlier version of the page. */
  readonly prefix?: string | null | undefined;
};

/** What a node currently needs of a table. Pages and lists are identified by their content ids. */
export type TableNeeds = {
  /** The pages in this seat's buckets, and all pages. If null (unknown), nothing held is released. */
  readonly versions: { readonly own: ReadonlySet<Hex>; readonly all: ReadonlySet<Hex> } | null;
  /** The transitions that began before this chain time have ended. */
  readonly runMs: number;
  readonly epoch: number;
  readonly timeMs: number;
};

/** The newest data that a table has lost before its expiry time. */
export type Eviction = {
  /** When that data was retired. */
  readonly timeMs: number;
  /** Set if the cause was this limit on the number of leases, and not their size. */
  readonly pageCountMax?: number;
};

export type PageStore = {
  readonly has: (table: Uint8Array, cid: Uint8Array) => boolean;
  /** Whether any lease of a table has yet to be settled. */
  readonly hasAny: (table: Uint8Array) => boolean;
  /** The given pages that are not stored here. */
  readonly lacking: <T extends { readonly name: Hex }>(
    table: Uint8Array,
    pages: readonly T[],
  ) => readonly T[];
  /** Null for a page that is missing or damaged. */
  readonly read: (table: Uint8Array, cids: readonly Uint8Array[]) => Promise<(Uint8Array | null)[]>;
  /** The pages must match their ids. They survive a process exit, and after `hold` a power failure. */
  readonly put: (table: Uint8Array, pages: readonly NamedPage[], why: LeaseReason) => Promise<void>;
  /**
   * Adds a reason to keep a stored page. For any other id, pins that blob in the blob store, where it
   * may arrive later.
   */
  readonly pin: (
    table: Uint8Array,
    cid: Uint8Array,
    bytes: number,
    why: LeaseReason,
  ) => Promise<void>;
  /** Durably marks the given pages as held, if they are stored. Returns whether all of them are. */
  readonly hold: (table: Uint8Array, names: Iterable<Hex>) => Promise<boolean>;
  /** The held pages. `leftEpoch` is set for those that belong to other seats. */
  readonly held: (table: Uint8Array) => readonly Readonly<Pick<Lease, 'name' | 'leftEpoch'>>[];
  /**
   * Removes reasons that no longer apply. Replaced pages are kept for another day. Pages that now belong
   * to other seats stay held until `release`.
   */
  readonly settle: (table: Uint8Array, needs: TableNeeds) => Promise<void>;
  /** Stops holding those of the given pages that belong to other seats. They are kept for another day. */
  readonly release: (table: Uint8Array, names: readonly Hex[], timeMs: number) => Promise<void>;
  /** Removes all data of a table, except that of runs which began after this chain time. */
  readonly drop: (table: Uint8Array, timeMs?: number) => Promise<void>;
  /** Removes expired leases and the oldest retired ones beyond their limits, and frees disk space. */
  readonly expire: (timeMs: number) => Promise<void>;
  /** Null if the table has lost nothing to the limits since the start. */
  readonly eviction: (table: Uint8Array) => Eviction | null;
  /** The size of a table's held pages, and that size plus the stored bytes of its other pages. */
  readonly bytes: (table: Uint8Array) => { readonly held: number; readonly all: number };
  readonly close: () => Promise<void>;
};

export type PageStoreOptions = {
  /** Created when the first lease is written. */
  readonly directory: string;
  readonly blobs: Pick<Blobs, 'claim' | 'release'>;
  /** Size limit for all data that is only kept until an expiry time. */
  readonly retiredBytesMax: number;
  /** How much of that limit is used outside this store. */
  readonly otherRetiredBytes?: () => number;
  /** Limit on the number of those pages and blobs. */
  readonly retiredCountMax?: number;
  /** Called if the database of the leases was damaged. At a start, that loses all pages. */
  readonly discarded?: () => void;
  /** Called for each page that a table has lost. */
  readonly damaged: (table: Uint8Array) => void;
};

/** @throws StorageError STORE_FAILED or STORE_NO_SPACE */
export async function openPageStore(
  options: PageStoreOptions,
  fileBytes: number = pageFileBytes,
): Promise<PageStore> {
  const { disk, inTurn, remove, collect, close } = await openPageDisk(options, fileBytes);
  const { files, leases } = disk;
  const writer = pageWriter(disk);
  const leasesOf = (table: Uint8Array) => leases.tables.get(leaseName(table));
  const evicted = new Map<Hex, Eviction>();
  const limits = {
    bytesMax: options.retiredBytesMax,
    countMax: options.retiredCountMax ?? retiredCountMax,
  };
  return {
    has: (table, cid) => leasesOf(table)?.all.get(leaseName(cid))?.isPage === true,
    hasAny: (table) => (leasesOf(table)?.active.size ?? 0) > 0,
    lacking: (table, pages) => {
      const all = leasesOf(table)?.all;
      return pages.filter(({ name }) => all?.get(name)?.isPage !== true);
    },
    read: async (table, cids) => {
      const all = leasesOf(table)?.all;
      const wanted = cids.map((cid) => all?.get(leaseName(cid)));
      const stored = wanted.filter((lease): lease is Lease => lease?.isPage === true);
      // Copied, because a collection may relocate the leases during the read.
      const extents = stored.map(({ file, offset }) => ({ file, offset }));
      const values = await readLeasedPages(disk, stored).catch(storeFailure(options, 'read'));
      const pages = new Map<Lease | undefined, Uint8Array>();
      for (const [at, lease] of stored.entries()) {
        if (values[at]) pages.set(lease, values[at]!);
        else
          await inTurn(async () => {
            const current = leases.find(lease.table, lease.name);
            if (current?.file !== extents[at]!.file || current.offset !== extents[at]!.offset)
              return;
            await remove([current]).finally(() => options.damaged(table));
          });
      }
      return wanted.map((lease) => pages.get(lease) ?? null);
    },
    put: (table, pages, why) => inTurn(() => writer.put(leaseName(table), pages, why)),
    pin: (table, cid, bytes, why) =>
      inTurn(async () => {
        const before = leasesOf(table)?.all.get(leaseName(cid));
        const lease = extended(
          before ?? newLease(leaseName(table), leaseName(cid), { file: 0, offset: 0, bytes }),
          why,
        );
        if (lease !== before) await leases.write([lease]);
      }),
    hold: (table, names) =>
      inTurn(async () => {
        let isWhole = true;
        const changed: Lease[] = [];
        const all = leasesOf(table)?.all;
        for (const name of names) {
          const lease = all?.get(name);
          if (!lease?.isPage) isWhole = false;
          else if (!lease.isHeld || lease.leftEpoch !== null)
            changed.push({ ...lease, isHeld: true, leftEpoch: null });
        }
        // Either may reach the disk first, because a start removes the leases of torn pages.
        const flushes = [files.flush(), leases.write(changed, true)];
        await Promise.allSettled(flushes).then(() => Promise.all(flushes));
        // A seat votes for a group after this call, and its tries are in this directory too.
        checkFlushes(options.directory);
        return isWhole;
      }),
    settle: (table, needs) =>
      inTurn(async () => {
        const changed: Lease[] = [];
        const ended: Lease[] = [];
        for (const lease of leasesOf(table)?.active ?? []) {
          const next = settledLease(lease, needs);
          if (!next.isHeld && next.runMs === null && next.untilMs === 0) ended.push(lease);
          else if (next !== lease) changed.push(next);
        }
        await leases.write(changed);
        await remove(ended);
      }),
    held: (table) =>
      [...(leasesOf(table)?.active ?? [])].filter(({ isPage, isHeld }) => isPage && isHeld),
    release: (table, names, timeMs) =>
      inTurn(() => {
        const all = leasesOf(table)?.all;
        const leaving = names
          .flatMap((name) => all?.get(name) ?? [])
          .filter(({ leftEpoch }) => leftEpoch !== null);
        return leases.write(leaving.map((lease) => releasedLease(lease, timeMs)));
      }),
    drop: (table, timeMs = Infinity) =>
      inTurn(() => {
        evicted.delete(leaseName(table));
        writer.forget(leaseName(table));
        return remove(
          [...(leasesOf(table)?.all.values() ?? [])].filter(({ runMs }) => (runMs ?? 0) <= timeMs),
        );
      }),
    expire: (timeMs) =>
      inTurn(() => {
        const ended = leases.expired(timeMs, {
          ...limits,
          bytesMax: limits.bytesMax - (options.otherRetiredBytes?.() ?? 0),
        });
        for (const { lease, limit } of ended) {
          const retiredAtMs = lease.untilMs - retiredMs;
          if (limit === null || retiredAtMs < (evicted.get(lease.table)?.timeMs ?? 0)) continue;
          evicted.set(lease.table, {
            timeMs: retiredAtMs,
            ...(limit === 'countMax' && { pageCountMax: limits.countMax }),
          });
        }
        return remove(ended.map(({ lease }) => lease));
      }).finally(collect),
    eviction: (table) => evicted.get(leaseName(table)) ?? null,
    bytes: (table) => {
      const sums = { held: 0, all: 0 };
      for (const { isPage, isHeld, bytes, difference } of leasesOf(table)?.all.values() ?? []) {
        if (isPage) sums.all += isHeld ? (difference?.pageBytes ?? bytes) : bytes;
        if (isPage && isHeld) sums.held += difference?.pageBytes ?? bytes;
      }
      return sums;
    },
    close,
  };
}

function storeFailure({ directory }: PageStoreOptions, action: 'open' | 'read' | 'write') {
  return (cause: unknown): never => {
    throw disposableFailure(directory, action, cause);
  };
}

/** Opens the files and the leases, and serializes all changes to them. */
async function openPageDisk(options: PageStoreOptions, fileBytes: number) {
  const files = new PageFiles(join(options.directory, 'pages'), fileBytes);
  const leases = new PageLeases(options.directory, options.blobs, options.discarded);
  const disk: PageDisk = { files, leases, fileBytes };
  const { exclusive, settled } = turns();
  let isClosed = false;
  let mayHaveGarbage = true;
  let isCollecting = false;

  const inTurn = <T>(work: () => Promise<T>): Promise<T> =>
    isClosed
      ? Promise.reject(new StorageError({ code: 'STORE_CLOSED' }))
      : exclusive('', work).catch((cause: unknown) => {
          // A failed write can leave pages without leases. A failed collection waits for new garbage.
          mayHaveGarbage ||= !isCollecting;
          return storeFailure(options, 'write')(cause);
        });
  const report = (lost: readonly Lease[]): void => {
    for (const { table } of lost) options.damaged(unhex(table)!);
  };
  const remove = async (ended: readonly Lease[]): Promise<void> => {
    mayHaveGarbage ||= ended.length > 0;
    report(await removeLeases(disk, ended));
  };
  /** Takes a turn for each file, so that other writes do not wait for the whole collection. */
  const collect = async (): Promise<void> => {
    if (!mayHaveGarbage || isCollecting) return;
    mayHaveGarbage = false;
    isCollecting = true;
    try {
      while (!isClosed) {
        const lost = await inTurn(() => collectFile(disk));
        if (lost === null) return;
        report(lost);
      }
    } finally {
      isCollecting = false;
    }
  };
  const close = async (): Promise<void> => {
    isClosed = true;
    await settled(null);
    await files.close().finally(() => leases.close());
  };

  try {
    await leases.load();
    await files.load();
    await recoverPages(disk);
    await migratePages(disk);
  } catch (cause) {
    await close().catch(() => {});
    storeFailure(options, 'open')(cause);
  }
  return { disk, inTurn, remove, collect, close };
}

/** Appends pages, and remembers the last full copy of each, by table and prefix. */
function pageWriter(disk: PageDisk) {
  const { files, leases } = disk;
  const copies = new Map<Hex, Map<string, Hex>>();
  const put = async (table: Hex, pages: readonly NamedPage[], why: LeaseReason): Promise<void> => {
    const named = new Map(pages.map((page) => [leaseName(page.cid), page]));
    const added = [...named]
      .filter(([name]) => !leases.find(table, name)?.isPage)
      .map(([name, page]) => ({ ...page, name }));
    if (!copies.has(table)) copies.set(table, new Map());
    const forms = await storedForms(disk, table, copies.get(table)!, added);
    const extents = await files.append(forms.map(({ bytes }) => bytes));
    let at = 0;
    const next = [...named.keys()].map((name): Lease => {
      const before = leases.find(table, name);
      if (before?.isPage) return before;
      const place = { ...extents[at]!, difference: forms[at++]!.difference };
      const pageChecksum = crc32(named.get(name)!.bytes);
      return { ...(before ?? newLease(table, name, place)), ...place, isPage: true, pageChecksum };
    });
    await leases.write(next.map((lease) => extended(lease, why)));
  };
  return { put, forget: (table: Hex) => copies.delete(table) };
}

function extended(lease: Lease, why: LeaseReason): Lease {
  if ('runMs' in why)
    return {
      ...lease,
      isHeld: lease.isHeld || why.isVote === true,
      leftEpoch: null,
      runMs: Math.max(lease.runMs ?? 0, why.runMs),
    };
  if ('untilMs' in why) return { ...lease, untilMs: Math.max(lease.untilMs, why.untilMs) };
  return lease.isHeld && lease.leftEpoch === null
    ? lease
    : { ...lease, isHeld: true, leftEpoch: null };
}

/** Returns the same object if nothing changes. @see spec/protocol/storage.md B25 */
function settledLease(lease: Lease, { versions, runMs, epoch, timeMs }: TableNeeds): Lease {
  // A held page keeps its `runMs`, so that an older state cannot release it, even after a restart.
  if (lease.runMs !== null && lease.runMs >= runMs) return lease;
  if (!lease.isHeld) return lease.runMs === null ? lease : { ...lease, runMs: null };
  if (versions === null || versions.own.has(lease.name)) return lease;
  mark('B25');
  if (!versions.all.has(lease.name)) return releasedLease(lease, timeMs);
  return lease.leftEpoch === null ? { ...lease, leftEpoch: epoch } : lease;
}

function releasedLease(lease: Lease, timeMs: number): Lease {
  return { ...lease, isHeld: false, leftEpoch: null, runMs: null, untilMs: timeMs + retiredMs };
}
