/** The leases of table pages and blobs, in memory and in LevelDB: why each is kept, and where. */

import { type Hex, unhex } from '../../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import { bool, nullable, struct, uint } from '../../../../protocol/codec/schema.ts';
import { isCid } from '../../../../protocol/merkle/blob.ts';
import { cidBytes, digestBytes } from '../../../../protocol/params.ts';
import { trackFlush } from '../../../base/flushes.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { DisposableDatabase } from '../../storage/disposable-database.ts';
import { isDeviceError } from '../../storage/error.ts';
import { mayEndLog, withoutCache } from '../../storage/level-log.ts';
import type { PageExtent } from './files.ts';

/** Minimum size charged for a lease. */
const countedBytesMin = 4_096;
/** Milliseconds for which a base outlasts its lease, so that most of its differences expire first. */
export const baseGraceMs = 3_600_000;
/** The number of bases that expire at once. Their differences are rewritten, and votes wait for that. */
const expiredBaseCountMax = 64;
const writeBufferSize = 16 * 1024 * 1024;
/** An upper bound on the key and the value of a lease. */
const leaseBytesMax = 256;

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

/** How to rebuild a page that is stored as a difference. `checksum` covers the stored bytes. */
export type PageDifference = {
  readonly base: Hex;
  readonly pageBytes: number;
  readonly checksum: number;
};

/** `file` is 0 for a blob of the blob store, and for a page that is not migrated yet. */
export type Lease = LeaseTerms &
  PageExtent & {
    readonly table: Hex;
    readonly name: Hex;
    readonly isPage: boolean;
    readonly difference: PageDifference | null;
    /** In memory only: the CRC-32 of the page, once it has matched its id. */
    pageChecksum: number | null;
  };

/** Where, and possibly in which other form, a page is stored from now on. */
type PagePlace = PageExtent & { readonly difference?: null };

/** The first byte of a key; the table and the content id follow. */
const prefixes = { lease: 0, legacyPage: 1 } as const;
const cidOffset = 1 + digestBytes;

/** Like `hex`, but several times faster when the result is a Map key. */
export const leaseName = (bytes: Uint8Array): Hex => Buffer.from(bytes).toString('hex') as Hex;
const leasedCid = ({ name }: Lease): Uint8Array => unhex(name)!;
const keyOf = (prefix: number, { table, name }: Lease): Uint8Array =>
  Buffer.from(`0${prefix}${table}${name}`, 'hex');
const leaseKey = (lease: Lease): Uint8Array => keyOf(prefixes.lease, lease);
const legacyKey = (lease: Lease): Uint8Array => keyOf(prefixes.legacyPage, lease);

/** A lease without any terms. */
export function newLease(table: Hex, name: Hex, extent: PageExtent): Lease {
  return {
    table,
    name,
    isPage: extent.file !== 0,
    file: extent.file,
    offset: extent.offset,
    bytes: extent.bytes,
    difference: null,
    pageChecksum: null,
    isHeld: false,
    leftEpoch: null,
    runMs: null,
    untilMs: 0,
  };
}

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

/**
 * The lease of a page in a file. Its first byte is not valid CBOR, so older releases skip it. For a
 * difference, the page's length, the checksum and the id of the base follow.
 */
const pageLease = { mark: 0xff, bytes: 38, differenceBytes: 46 + cidBytes } as const;

function encodeLease(lease: Lease): Uint8Array {
  const { isPage, bytes, isHeld, leftEpoch, runMs, untilMs, difference } = lease;
  if (lease.file === 0)
    return leaseCodec.encode({ isPage, bytes, isHeld, leftEpoch, runMs, untilMs });
  const value = Buffer.allocUnsafe(difference ? pageLease.differenceBytes : pageLease.bytes);
  value[0] = pageLease.mark;
  value[1] = Number(isHeld);
  value.writeUInt32BE(lease.file, 2);
  value.writeUInt32BE(lease.offset, 6);
  value.writeUInt32BE(bytes, 10);
  value.writeDoubleBE(leftEpoch ?? -1, 14);
  value.writeDoubleBE(runMs ?? -1, 22);
  value.writeDoubleBE(untilMs, 30);
  if (difference === null) return value;
  value.writeUInt32BE(difference.pageBytes, 38);
  value.writeUInt32BE(difference.checksum, 42);
  value.write(difference.base, 46, 'hex');
  return value;
}

function decodeLease(key: Uint8Array, stored: Uint8Array): Lease | null {
  const table = leaseName(key.subarray(1, cidOffset));
  const cid = key.subarray(cidOffset);
  if (!isCid(cid)) return null;
  const isDifference = stored.length === pageLease.differenceBytes;
  if (stored[0] !== pageLease.mark || (stored.length !== pageLease.bytes && !isDifference)) {
    const terms = tryDecode(leaseCodec, stored);
    return (
      terms && { ...newLease(table, leaseName(cid), { file: 0, offset: 0, bytes: 0 }), ...terms }
    );
  }
  const value = new DataView(stored.buffer, stored.byteOffset, stored.length);
  const optional = (at: number) => (value.getFloat64(at) >= 0 ? value.getFloat64(at) : null);
  const extent = {
    file: value.getUint32(2),
    offset: value.getUint32(6),
    bytes: value.getUint32(10),
  };
  return {
    ...newLease(table, leaseName(cid), extent),
    isPage: true,
    isHeld: stored[1] === 1,
    leftEpoch: optional(14),
    runMs: optional(22),
    untilMs: optional(30) ?? 0,
    difference: isDifference
      ? {
          pageBytes: value.getUint32(38),
          checksum: value.getUint32(42),
          base: leaseName(stored.subarray(46)),
        }
      : null,
  };
}

type TableLeases = {
  readonly all: Map<Hex, Lease>;
  /** Those that are held, or needed by a run. */
  readonly active: Set<Lease>;
  /** For the name of each base: its differences, and how many of them are active. */
  readonly bases: Map<Hex, { readonly differences: Set<Lease>; activeCount: number }>;
};

const isActive = ({ isHeld, runMs }: Lease): boolean => isHeld || runMs !== null;

/** Limits on the leases that are only kept until an expiry time. */
export type RetiredLimits = { readonly bytesMax: number; readonly countMax: number };

/** A lease that has expired, or that must go early because of a limit. */
type EndedLease = { readonly lease: Lease; readonly limit: keyof RetiredLimits | null };

/** Omits the checksums of `../level.ts`: pages are verified by hash, and other holders have lost ones. */
export class PageLeases {
  readonly tables = new Map<Hex, TableLeases>();
  /** For each file: the leases of its pages, and their total size. */
  readonly files = new Map<number, { readonly all: Set<Lease>; bytes: number }>();
  /** The leases that are not active, roughly in order of expiry, with the bytes that each counts as. */
  readonly #retired = new Map<Lease, number>();
  #retiredBytes = 0;
  /** The number of those that count as more than 0 bytes. */
  #retiredCount = 0;
  readonly #blobs: Pick<Blobs, 'claim' | 'release'>;
  readonly #database: DisposableDatabase<Uint8Array>;
  readonly #directory: string;
  #isDirty = true;
  /** Whether the database may have lost leases, so that the next write must contain all of them. */
  #isStale = false;

  /** @param discarded - Called if the database was damaged. Only the leases in memory survive that. */
  constructor(directory: string, blobs: Pick<Blobs, 'claim' | 'release'>, discarded?: () => void) {
    this.#blobs = blobs;
    this.#directory = directory;
    this.#database = new DisposableDatabase({
      directory,
      level: {
        keyEncoding: 'view',
        valueEncoding: 'view',
        compression: false,
        writeBufferSize,
        ...withoutCache,
      },
      discarded: async () => {
        discarded?.();
        this.#isStale = true;
      },
    });
  }

  async load(): Promise<void> {
    const found = await this.#database.repairing(async () => {
      const database = await this.#database.openExisting();
      const range = { lt: Uint8Array.of(prefixes.legacyPage) };
      const rows = (await database?.iterator(range).all()) ?? [];
      return rows.flatMap(([key, value]) => decodeLease(key, value) ?? []);
    });
    for (const lease of found.sort((a, b) => a.untilMs - b.untilMs)) this.#list(lease);
  }

  find(table: Hex, name: Hex): Lease | undefined {
    return this.tables.get(table)?.all.get(name);
  }

  inFile(file: number): Lease[] {
    return [...(this.files.get(file)?.all ?? [])];
  }

  differencesFrom({ table, name }: Lease): readonly Lease[] {
    return [...(this.tables.get(table)?.bases.get(name)?.differences ?? [])];
  }

  /** The differences from the bases that `select` chooses. A missing base is undefined. */
  differences(select: (base: Lease | undefined) => boolean): readonly Lease[] {
    return [...this.tables.values()].flatMap(({ all, bases }) =>
      [...bases].flatMap(([name, { differences }]) =>
        select(all.get(name)) ? [...differences] : [],
      ),
    );
  }

  /** The base of an active page cannot be evicted, so it must not displace other data. */
  #count(lease: Lease): void {
    const isNeeded = this.tables.get(lease.table)!.bases.get(lease.name)?.activeCount;
    const bytes = isNeeded ? 0 : Math.max(lease.bytes, countedBytesMin);
    this.#recount(lease, bytes);
    this.#retired.set(lease, bytes);
  }

  #recount(lease: Lease, bytes: number): void {
    const before = this.#retired.get(lease) ?? 0;
    this.#retiredBytes += bytes - before;
    this.#retiredCount += Math.sign(bytes) - Math.sign(before);
  }

  /** Adds a difference to those of its base, or removes it. */
  #link(lease: Lease, change: 1 | -1): void {
    if (lease.difference === null) return;
    const { all, bases } = this.tables.get(lease.table)!;
    const { base: name } = lease.difference;
    const uses = bases.get(name) ?? { differences: new Set(), activeCount: 0 };
    if (change > 0) bases.set(name, uses).get(name)!.differences.add(lease);
    else if (uses.differences.delete(lease) && uses.differences.size === 0) bases.delete(name);
    if (isActive(lease)) uses.activeCount += change;
    const base = all.get(name);
    if (base !== undefined && this.#retired.has(base)) this.#count(base);
  }

  #unlist(lease: Lease): void {
    const own = this.tables.get(lease.table)!;
    this.#link(lease, -1);
    own.all.delete(lease.name);
    own.active.delete(lease);
    this.#recount(lease, 0);
    this.#retired.delete(lease);
    if (own.all.size === 0) this.tables.delete(lease.table);
    if (lease.isPage) this.#leaveFile(lease);
    else this.#blobs.release(leasedCid(lease));
  }

  #list(lease: Lease): void {
    if (!lease.isPage) this.#blobs.claim(leasedCid(lease));
    const before = this.find(lease.table, lease.name);
    if (before !== undefined) this.#unlist(before);
    if (lease.isPage) this.#enterFile(lease);
    const own = this.tables.get(lease.table) ?? {
      all: new Map(),
      active: new Set(),
      bases: new Map(),
    };
    this.tables.set(lease.table, own);
    own.all.set(lease.name, lease);
    this.#link(lease, 1);
    if (isActive(lease)) own.active.add(lease);
    else this.#count(lease);
  }

  #enterFile(lease: Lease): void {
    const file = this.files.get(lease.file) ?? { all: new Set(), bytes: 0 };
    this.files.set(lease.file, file);
    file.all.add(lease);
    file.bytes += lease.bytes;
  }

  #leaveFile(lease: Lease): void {
    const file = this.files.get(lease.file)!;
    file.all.delete(lease);
    file.bytes -= lease.bytes;
    if (file.all.size === 0) this.files.delete(lease.file);
  }

  async #store(
    leases: readonly Lease[],
    removed: readonly Uint8Array[],
    isDurable: boolean,
  ): Promise<void> {
    if (leases.length + removed.length === 0 && !(isDurable && this.#isDirty)) return;
    await this.#database.repairing(() => this.#writeBatch(leases, removed, isDurable));
  }

  async #writeBatch(
    leases: readonly Lease[],
    removed: readonly Uint8Array[],
    isDurable: boolean,
  ): Promise<void> {
    const database = await this.#database.open();
    const batch = database.batch();
    if (this.#isStale)
      for (const { all } of this.tables.values())
        for (const lease of all.values()) batch.put(leaseKey(lease), encodeLease(lease));
    for (const lease of leases) batch.put(leaseKey(lease), encodeLease(lease));
    for (const key of removed) batch.del(key);
    // An empty batch would flush nothing.
    if (batch.length === 0) batch.del(Uint8Array.of(prefixes.legacyPage));
    const sizes = new Array<number>(batch.length).fill(leaseBytesMax);
    const sync = isDurable || this.#isStale || mayEndLog(database, writeBufferSize, sizes);
    this.#isDirty = true;
    try {
      await batch.write({ sync });
    } catch (error) {
      // LevelDB's log may now end in a partial record that hides later ones. Reopening starts a new log.
      await this.close().catch(() => {});
      // LevelDB does not say which call has failed, so even a full disk may have failed a flush.
      this.#isStale ||= sync;
      if (sync && isDeviceError(error)) await trackFlush(this.#directory, Promise.reject(error));
      throw error;
    }
    this.#isDirty = !sync;
    this.#isStale = false;
  }

  /** Updates memory only after the disk, so that a page is never listed before it is written. */
  async write(leases: readonly Lease[], sync = false): Promise<void> {
    await this.#store(leases, [], sync);
    for (const lease of leases) this.#list(lease);
  }

  remove(leases: readonly Lease[], sync = false): Promise<void> {
    for (const lease of leases) this.#unlist(lease);
    return this.#store(
      [],
      leases.flatMap((lease) =>
        lease.isPage && lease.file === 0 ? [leaseKey(lease), legacyKey(lease)] : [leaseKey(lease)],
      ),
      sync,
    );
  }

  /** Durably points leases at copies of their pages. The leases keep their order of expiry. */
  async relocate(leases: readonly Lease[], places: readonly PagePlace[]): Promise<void> {
    const moved = leases.map((lease, at) => ({ ...lease, ...places[at]! }));
    await this.#store(moved, leases.filter(({ file }) => file === 0).map(legacyKey), true);
    for (const [at, lease] of leases.entries()) {
      this.#leaveFile(lease);
      this.#link(lease, -1);
      this.#enterFile(Object.assign(lease, places[at]));
      this.#link(lease, 1);
      if (this.#retired.has(lease)) this.#count(lease);
    }
  }

  /** The retired leases that have expired, and the oldest ones beyond the limits, except bases. */
  expired(timeMs: number, { bytesMax, countMax }: RetiredLimits): readonly EndedLease[] {
    const ended: EndedLease[] = [];
    let leftBytes = this.#retiredBytes;
    let leftCount = this.#retiredCount;
    let baseCount = 0;
    for (const [lease, bytes] of this.#retired) {
      const isExpired = lease.untilMs <= timeMs;
      if (!isExpired && leftBytes <= bytesMax && leftCount <= countMax) break;
      const isBase = this.tables.get(lease.table)!.bases.has(lease.name);
      const isDue = lease.untilMs + baseGraceMs <= timeMs;
      if (isBase && !(isDue && baseCount++ < expiredBaseCountMax)) continue;
      const limit = leftBytes > bytesMax ? 'bytesMax' : 'countMax';
      ended.push({ lease, limit: isExpired ? null : limit });
      leftBytes -= bytes;
      leftCount -= Math.sign(bytes);
    }
    return ended;
  }

  /** Reads pages that an older release stored in the database. */
  async readLegacy(leases: readonly Lease[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#database.repairing(async () =>
      (await this.#database.open()).getMany(leases.map(legacyKey), { fillCache: false }),
    );
  }

  /** Frees the disk space of the migrated pages up to a lease's key, or of all of them. */
  async compactLegacy(last?: Lease): Promise<void> {
    const start = Uint8Array.of(prefixes.legacyPage, 0);
    const end = last ? legacyKey(last) : Uint8Array.of(prefixes.legacyPage + 1);
    const database = this.#database.current;
    if (last || (await database?.approximateSize(start, end)))
      await database!.compactRange(start, end);
  }

  async close(): Promise<void> {
    await this.#database.close();
  }
}
