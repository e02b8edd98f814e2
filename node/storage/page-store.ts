/**
 * Stores the pages of tables.
 * Each page or blob of a table has a *lease* that says how long it is kept.
 *
 * Pages have their own database. There, a thousand pages take one write and one flush, no quota evicts
 * them, and the node's votes do not queue up behind them. The small blobs of a round are stored like
 * pages. Lists and large blobs are in the blob store, where their lease pins them.
 */

import { existsSync } from 'node:fs';
import { ClassicLevel } from 'classic-level';
import { mark } from '../../protocol/assert.ts';
import { concatBytes, type Hex, hex, sameBytes, unhex } from '../../protocol/bytes.ts';
import { codec, tryDecode } from '../../protocol/codec/codec.ts';
import { bool, nullable, struct, uint } from '../../protocol/codec/schema.ts';
import { isCid, rawCid } from '../../protocol/merkle/blob.ts';
import { digestBytes } from '../../protocol/params.ts';
import { turns } from '../async.ts';
import { nativeSha256 } from '../crypto.ts';
import { makeFolder } from '../folders.ts';
import type { Blobs } from './blobs.ts';
import { isFull, StorageError } from './error.ts';

/** Milliseconds for which a replaced version, and the refusals of a transition, stay readable. */
export const retiredMs = 24 * 3_600_000;
/** Epochs for which a former holder keeps the pages that are still in the table. */
const handoverEpochCount = 2;
/** Minimum size charged for a lease, so that many small leases cannot exhaust memory. */
const countedBytesMin = 4_096;

/** A page or blob is kept while any of these terms applies. */
type LeaseTerms = {
  /** Kept because this seat is a holder. */
  isHeld: boolean;
  /** The first epoch in which it was still held but no longer in one of this seat's buckets. */
  leftEpoch: number | null;
  /** Kept for the transition that began at this chain time. */
  runMs: number | null;
  /** Kept until this chain time, if there is room. */
  untilMs: number;
};

type LeasedBlob = { readonly cid: Uint8Array; readonly isPage: boolean; readonly bytes: number };
type Lease = LeaseTerms & LeasedBlob & { readonly table: Hex; readonly name: Hex };

const count = uint(2 ** 52);
const leaseCodec = codec(
  'table lease',
  256,
  struct({
    isPage: bool,
    bytes: count,
    isHeld: bool,
    leftEpoch: nullable(count),
    runMs: nullable(count),
    untilMs: count,
  }),
);

/** A reason to keep a page or blob. It is added to any existing reasons. */
export type LeaseReason =
  | { readonly isHeld: true }
  | { readonly runMs: number }
  | { readonly untilMs: number };

export type NamedPage = { readonly cid: Uint8Array; readonly bytes: Uint8Array };

/** What a node currently needs of a table. Pages and lists are identified by their content ids. */
export type TableNeeds = {
  /** The pages in this seat's buckets, and all pages. If null (unknown), nothing held is released. */
  readonly versions: { readonly own: ReadonlySet<Hex>; readonly all: ReadonlySet<Hex> } | null;
  /** The transitions that began before this chain time have ended. */
  readonly runMs: number;
  readonly epoch: number;
  readonly timeMs: number;
};

export type TableShelf = {
  readonly has: (table: Uint8Array, cid: Uint8Array) => boolean;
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
  /**
   * Removes reasons that no longer apply. Pages that were held are kept for another day. Returns whether
   * pages are being handed over, in which case a later epoch will release them.
   */
  readonly settle: (table: Uint8Array, needs: TableNeeds) => Promise<boolean>;
  /** Removes all data of a table. */
  readonly drop: (table: Uint8Array) => Promise<void>;
  /** Removes expired leases, and the oldest retired leases if they exceed their size limit. */
  readonly expire: (timeMs: number) => Promise<void>;
  /** The size of a table's held pages, and of all its stored pages. */
  readonly bytes: (table: Uint8Array) => { readonly held: number; readonly all: number };
  readonly close: () => Promise<void>;
};

export type TableShelfOptions = {
  /** Created when the first lease is written. */
  readonly directory: string;
  readonly blobs: Pick<Blobs, 'claim' | 'release'>;
  /** Size limit for all data that is only kept until an expiry time. */
  readonly retiredBytesMax: number;
  /** Called when a table has lost a page. */
  readonly damaged: (table: Uint8Array) => void;
};

/** The first byte of a key; the table and the content id follow. */
const prefixes = { lease: 0, page: 1 } as const;
type ShelfWrite =
  | { type: 'put'; key: Uint8Array; value: Uint8Array }
  | { type: 'del'; key: Uint8Array };

const keyOf = (prefix: number, table: Uint8Array, cid: Uint8Array): Uint8Array =>
  concatBytes(Uint8Array.of(prefix), table, cid);

/** @throws StorageError STORE_FAILED; later also STORE_NO_SPACE */
export async function openTableShelf(options: TableShelfOptions): Promise<TableShelf> {
  const database = shelfDatabase(options.directory);
  const { tables, find, write, remove, extended, expired } = await openLeases(database, options);
  const { exclusive, settled } = turns();
  const inTurn = (work: () => Promise<void>) => exclusive('', work);

  const has: TableShelf['has'] = (table, cid) => find(table, hex(cid))?.isPage === true;
  return {
    has,
    lacking: (table, pages) => {
      const leases = tables.get(hex(table))?.all;
      return pages.filter(({ name }) => leases?.get(name)?.isPage !== true);
    },
    read: async (table, cids) => {
      const leases = cids.map((cid) => find(table, hex(cid))).filter((lease) => lease?.isPage);
      const values = await database.read(
        leases.map((one) => keyOf(prefixes.page, table, one!.cid)),
      );
      const pages = new Map<Hex, Uint8Array>();
      for (const [at, lease] of leases.entries()) {
        const bytes = values[at];
        if (bytes !== undefined && sameBytes(rawCid(nativeSha256(bytes)), lease!.cid))
          pages.set(lease!.name, bytes);
        else
          await inTurn(async () => {
            if (find(table, lease!.name) !== lease) return;
            await remove([lease!]);
            options.damaged(table);
          });
      }
      return cids.map((cid) => pages.get(hex(cid)) ?? null);
    },
    put: (table, pages, why) =>
      inTurn(() =>
        write(
          pages.map(({ cid, bytes }) =>
            extended(table, { cid, isPage: true, bytes: bytes.length }, why),
          ),
          pages
            .filter(({ cid }) => !has(table, cid))
            .map(({ cid, bytes }) => ({
              type: 'put',
              key: keyOf(prefixes.page, table, cid),
              value: bytes,
            })),
        ),
      ),
    pin: (table, cid, bytes, why) =>
      inTurn(() => write([extended(table, { cid, isPage: false, bytes }, why)])),
    hold: async (table, names) => {
      let isWhole = true;
      await inTurn(() => {
        const changed: Lease[] = [];
        const leases = tables.get(hex(table))?.all;
        for (const name of names) {
          const lease = leases?.get(name);
          if (!lease?.isPage) isWhole = false;
          else if (!lease.isHeld || lease.leftEpoch !== null)
            changed.push({ ...lease, isHeld: true, leftEpoch: null });
        }
        // An empty batch would flush nothing.
        return write(changed, [{ type: 'del', key: Uint8Array.of(prefixes.page) }], true);
      });
      return isWhole;
    },
    settle: async (table, needs) => {
      let isHandingOver = false;
      await inTurn(async () => {
        const changed: Lease[] = [];
        const ended: Lease[] = [];
        for (const lease of tables.get(hex(table))?.active ?? []) {
          const next = settledLease(lease, needs);
          isHandingOver ||= next.leftEpoch !== null;
          if (!next.isHeld && next.runMs === null && next.untilMs <= needs.timeMs)
            ended.push(lease);
          else if (next !== lease) changed.push(next);
        }
        await write(changed);
        await remove(ended);
      });
      return isHandingOver;
    },
    drop: (table) => inTurn(() => remove([...(tables.get(hex(table))?.all.values() ?? [])])),
    expire: (timeMs) => inTurn(() => remove(expired(timeMs))),
    bytes: (table) => {
      const sums = { held: 0, all: 0 };
      for (const { isPage, isHeld, bytes } of tables.get(hex(table))?.all.values() ?? []) {
        if (isPage) sums.all += bytes;
        if (isPage && isHeld) sums.held += bytes;
      }
      return sums;
    },
    close: async () => {
      await settled(null);
      await database.close();
    },
  };
}

/** Reads all leases into memory, and keeps memory and disk in step from then on. */
async function openLeases(
  database: ReturnType<typeof shelfDatabase>,
  { blobs, retiredBytesMax }: TableShelfOptions,
) {
  /** For each table: all its leases, and the active ones (held, or needed by a run). */
  const tables = new Map<Hex, { readonly all: Map<Hex, Lease>; readonly active: Set<Lease> }>();
  /** All other leases, roughly in order of expiry. */
  const retired = new Set<Lease>();
  let retiredBytes = 0;

  const find = (table: Uint8Array, name: Hex) => tables.get(hex(table))?.all.get(name);
  const unlist = (lease: Lease): void => {
    const own = tables.get(lease.table)!;
    own.all.delete(lease.name);
    own.active.delete(lease);
    if (retired.delete(lease)) retiredBytes -= Math.max(lease.bytes, countedBytesMin);
    if (own.all.size === 0) tables.delete(lease.table);
    if (!lease.isPage) blobs.release(lease.cid);
  };
  const list = (lease: Lease): void => {
    if (!lease.isPage) blobs.claim(lease.cid);
    const before = tables.get(lease.table)?.all.get(lease.name);
    if (before !== undefined) unlist(before);
    const own = tables.get(lease.table) ?? { all: new Map(), active: new Set() };
    tables.set(lease.table, own);
    own.all.set(lease.name, lease);
    if (lease.isHeld || lease.runMs !== null) own.active.add(lease);
    else {
      retired.add(lease);
      retiredBytes += Math.max(lease.bytes, countedBytesMin);
    }
  };
  /** Updates memory only after the disk, so that a page is never listed before it is written. */
  const write = async (
    leases: readonly Lease[],
    more: readonly ShelfWrite[] = [],
    sync = false,
  ) => {
    const rows = leases.map((lease): ShelfWrite => {
      const { table, cid, name: _, ...stored } = lease;
      const key = keyOf(prefixes.lease, unhex(table)!, cid);
      return { type: 'put', key, value: leaseCodec.encode(stored) };
    });
    await database.write([...more, ...rows], sync);
    leases.forEach(list);
  };
  const remove = (leases: readonly Lease[]): Promise<void> => {
    leases.forEach(unlist);
    const keys = leases.flatMap(({ table, cid, isPage }) =>
      (isPage ? [prefixes.lease, prefixes.page] : [prefixes.lease]).map((prefix) =>
        keyOf(prefix, unhex(table)!, cid),
      ),
    );
    return database.write(
      keys.map((key) => ({ type: 'del', key })),
      false,
    );
  };
  const extended = (table: Uint8Array, blob: LeasedBlob, why: LeaseReason): Lease => {
    const name = hex(blob.cid);
    const lease = find(table, name) ?? {
      ...blob,
      table: hex(table),
      name,
      isHeld: false,
      leftEpoch: null,
      runMs: null,
      untilMs: 0,
    };
    if ('isHeld' in why) return { ...lease, isHeld: true, leftEpoch: null };
    if ('runMs' in why) return { ...lease, runMs: Math.max(lease.runMs ?? 0, why.runMs) };
    return { ...lease, untilMs: Math.max(lease.untilMs, why.untilMs) };
  };

  const found = (await database.leases()).flatMap(([key, value]): Lease[] => {
    const table = key.subarray(1, 1 + digestBytes);
    const cid = key.subarray(1 + digestBytes);
    const terms = tryDecode(leaseCodec, value);
    return terms === null || !isCid(cid)
      ? []
      : [{ ...terms, cid, table: hex(table), name: hex(cid) }];
  });
  found.sort((a, b) => a.untilMs - b.untilMs).forEach(list);

  /** The retired leases that have expired, and the oldest ones beyond the size limit. */
  const expired = (timeMs: number): readonly Lease[] => {
    const ended: Lease[] = [];
    let left = retiredBytes;
    for (const lease of retired) {
      if (lease.untilMs > timeMs && left <= retiredBytesMax) break;
      ended.push(lease);
      left -= Math.max(lease.bytes, countedBytesMin);
    }
    return ended;
  };
  return { tables, find, write, remove, extended, expired };
}

/** Returns the same object if nothing changes. @see spec/protocol/storage.md B25 */
function settledLease(before: Lease, { versions, runMs, epoch, timeMs }: TableNeeds): Lease {
  const lease = before.runMs !== null && before.runMs < runMs ? { ...before, runMs: null } : before;
  if (!lease.isHeld || versions === null || versions.own.has(lease.name)) return lease;
  mark('B25');
  const released = { ...lease, isHeld: false, leftEpoch: null, untilMs: timeMs + retiredMs };
  if (!versions.all.has(lease.name)) return released;
  if (lease.leftEpoch === null) return { ...lease, leftEpoch: epoch };
  return epoch < lease.leftEpoch + handoverEpochCount ? lease : released;
}

/** Omits the checksums of `level.ts`: pages are verified by hash, and other holders have lost ones. */
function shelfDatabase(directory: string) {
  let opening: Promise<ClassicLevel<Uint8Array, Uint8Array>> | null = null;
  const open = async () => {
    await makeFolder(directory, 0o700);
    const database = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      compression: false,
      writeBufferSize: 16 * 1024 * 1024,
      maxFileSize: 16 * 1024 * 1024,
    });
    await database.open();
    return database;
  };
  const using = async <T>(
    action: 'open' | 'read' | 'write',
    work: (database: Awaited<ReturnType<typeof open>>) => Promise<T>,
  ): Promise<T> => {
    try {
      opening ??= open().catch((error: unknown) => {
        opening = null;
        throw error;
      });
      return await work(await opening);
    } catch (cause) {
      throw isFull(cause)
        ? new StorageError({ code: 'STORE_NO_SPACE', directory }, { cause })
        : new StorageError({ code: 'STORE_FAILED', directory, action }, { cause });
    }
  };
  return {
    leases: async () =>
      existsSync(directory)
        ? using('open', (database) => database.iterator({ lt: Uint8Array.of(prefixes.page) }).all())
        : [],
    read: async (keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]> =>
      keys.length === 0
        ? []
        : using('read', (database) => database.getMany(keys, { fillCache: false })),
    write: async (writes: ShelfWrite[], sync: boolean): Promise<void> => {
      if (writes.length > 0) await using('write', (database) => database.batch(writes, { sync }));
    },
    close: async (): Promise<void> => (await opening?.catch(() => null))?.close(),
  };
}
