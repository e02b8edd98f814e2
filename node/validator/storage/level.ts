/**
 * The database of a node: an ordered key-value store (LevelDB) with atomic, durable batches.
 *
 * It implements the interface `Store` of `node/base/interfaces.ts`. Keys are grouped in *buckets*: state,
 * blocks, votes, jobs and others. A *batch* is written completely or not at all, and flushed to
 * disk where the caller asks for it. One process at a time can open a store, for one network.
 *
 * Disks fail silently, and a node that forgets a vote could vote twice. So each value has a
 * checksum (`checksum.ts`) and batches are numbered; damage is reported as `STORE_CORRUPT`, a full
 * disk as `STORE_NO_SPACE`. After a failed write nothing more is written.
 *
 * - `chain/records.ts` converts what a replica wants stored; `chain/recovery.ts` reads it back at a start.
 * - `blobs/blobs.ts` keeps programs, inputs and results as files, within a quota (`blobs/quota.ts`).
 *   `blobs/retention.ts` protects those that open jobs need.
 *
 * The rules are in spec/protocol/storage.md.
 */

import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { assert, mark } from '../../../protocol/assert.ts';
import { compareBytes, concatBytes, hex, plainBytes } from '../../../protocol/bytes.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { makeFolder } from '../../base/folders.ts';
import { type Bucket, buckets, type Store, type StoreChange } from '../../base/interfaces.ts';
import { systemCode } from '../../base/system-error.ts';
import { readUint64 } from './chain/records.ts';
import { commonMark, ownMarkBytes, type Seal, sealWith } from './checksum.ts';
import { isCorrupt, isFull, StorageError } from './error.ts';
import { mayEndLog, withoutCache } from './level-log.ts';
import { withVerifiedTables } from './level-tables.ts';

/** Schema version of the buckets; other versions are refused. */
export const storeSchema = 3;
/** The same buckets. Releases 0.5 to 0.8 wrote this version once they had stored page differences. */
const differencesSchema = 4;
/**
 * The previous schema version, without checksums: such a store is upgraded, and new values get
 * them.
 */
const bareSchema = 2;
/** File next to the database that contains the id of the process that has it open. */
const ownerFile = 'owner.pid';
/**
 * File with the number of the last flushed batch, written when the store is closed. Without it, a log
 * that has lost votes at its end would look like one after a power failure.
 */
const flushedFile = 'flushed';

/** Bytes of a range that LevelDB's thread reads before returning them. The default is 16 KiB. */
const highWaterMarkBytes = 1024 * 1024;
/** LevelDB's default. */
const writeBufferSize = 4 * 1024 * 1024;
/** A long chain has many gigabytes of tables, so a start verifies only the newest. */
export const defaultCheckedBytes = 128 * 1024 * 1024;

type Database = ClassicLevel<Uint8Array, Uint8Array>;

export type LevelStoreOptions = {
  /** Created, with its parents, if it does not exist; readable by its owner only. */
  readonly directory: string;
  /** The 32-byte network id to which the database is bound. */
  readonly network: Uint8Array;
  /** How much of the database's files is verified before it is opened. */
  readonly checkedBytesMax?: number;
};

/**
 * Opens or creates the store of one network, for one process at a time.
 *
 * Batches are applied in the order of the calls; those that wait during a write are written
 * together. A read sees every completed batch.
 *
 * @throws {@link StorageError} `STORE_LOCKED`, `STORE_OTHER_NETWORK`, `STORE_OTHER_SCHEMA`,
 * `STORE_CORRUPT`, `STORE_NO_SPACE`, `STORE_FAILED`.
 */
export async function openLevelStore(options: LevelStoreOptions): Promise<Store> {
  const { directory, network, checkedBytesMax = defaultCheckedBytes } = options;
  assert(network.length === digestBytes, 'a network id has 32 bytes');
  const database = await openDatabase(directory, checkedBytesMax);
  let found: OpenedStore;
  try {
    found = await bind(database, directory, network);
    if (found.batches < (await flushedBatch(directory)))
      throw new StorageError({ code: 'STORE_CORRUPT', directory });
    await writeFile(join(directory, ownerFile), `${process.pid}\n`);
  } catch (error) {
    await database.close();
    throw error instanceof StorageError ? error : failure('open', directory, error);
  }
  return store(database, directory, found);
}

type OpenedStore = {
  /** Number of the last batch. */
  readonly batches: number;
  /** Whether there may be values without a checksum. */
  readonly mixed: boolean;
  readonly seal: Seal;
};

function store(database: Database, directory: string, found: OpenedStore): Store {
  const write = writer(database, directory, found);
  let open = true;
  const checkOpen = (): void => {
    if (!open) throw new StorageError({ code: 'STORE_CLOSED' });
  };
  const whole = (bucket: Bucket, key: Uint8Array, stored: Uint8Array): Uint8Array => {
    const value = found.seal.open(key, stored);
    mark('B16');
    if (value === 'bare' && found.mixed) return plainBytes(stored);
    if (typeof value === 'string')
      throw new StorageError({
        code: 'STORE_CORRUPT',
        directory,
        bucket,
        key: hex(plainBytes(key).subarray(1)),
      });
    return value;
  };
  const reading = async <T>(work: () => Promise<T>): Promise<T> => {
    checkOpen();
    try {
      return await work();
    } catch (error) {
      throw error instanceof StorageError ? error : failure('read', directory, error);
    }
  };
  return {
    get: (bucket, key) =>
      reading(async () => {
        const full = fullKey(bucket, key);
        const value = await database.get(full);
        return value === undefined ? null : whole(bucket, full, value);
      }),
    batch: async (changes, { durable }) => {
      checkOpen();
      checkChanges(changes);
      await write.add(changes, durable);
    },
    range: (bucket, { from, to, limit, reverse = false }) =>
      reading(async () => {
        // Keys are never empty, so the first byte alone is below all keys of its bucket.
        const low = fullKey(bucket, from ?? new Uint8Array());
        const high = to === undefined ? Uint8Array.of(buckets[bucket] + 1) : fullKey(bucket, to);
        if (compareBytes(low, high) >= 0) return [];
        const first = from === undefined || from.length === 0 ? { gt: low } : { gte: low };
        const options = { ...first, lt: high, limit: limit ?? -1, reverse, highWaterMarkBytes };
        const entries = await database.iterator(options).all();
        return entries.map(
          ([key, value]) => [plainBytes(key).subarray(1), whole(bucket, key, value)] as const,
        );
      }),
    compact: (bucket, from, to) =>
      reading(() =>
        write.compacting(async () => {
          checkOpen();
          // LevelDB frees space only when it merges tables. It chooses the levels to merge before it writes
          // its memory to a table, so it can leave that table as it is. So first write the table, which
          // compacting an empty range does. Then force a merge with a newer table that spans the range.
          await database.compactRange(pastAllKeys, pastAllKeys);
          const ends = [from, to].map((key) => ({ bucket, key: unusedKeyAfter(key), value: null }));
          checkOpen();
          await write.add(ends, true);
          checkOpen();
          await database.compactRange(fullKey(bucket, from), fullKey(bucket, to));
        }),
      ),
    close: async () => {
      if (!open) return;
      open = false;
      const flushed = await write.end();
      // Any earlier number, or none, is a valid lower bound too.
      if (flushed > 0)
        await writeFile(join(directory, flushedFile), `${flushed}\n`).catch(() => {});
      try {
        await database.close();
      } catch (error) {
        throw failure('close', directory, error);
      }
    },
  };
}

type QueuedBatch = {
  readonly operations: readonly ReturnType<typeof operation>[];
  readonly durable: boolean;
  readonly done: () => void;
  readonly failed: (error: unknown) => void;
};

/** Writes one batch at a time, in the order of the calls; waiting ones are combined. */
function writer(database: Database, directory: string, { batches, seal }: OpenedStore) {
  let number = batches;
  let flushed = 0;
  let waiting: QueuedBatch[] = [];
  let running: Promise<void> | null = null;
  // After a failed write, the log on disk may end with a partial record, and everything after that
  // would be lost at the next start, even if flushed. So nothing more is written.
  let broken: StorageError | null = null;
  let compactions = 0;

  const run = async (): Promise<void> => {
    while (waiting.length > 0) {
      const group = waiting;
      waiting = [];
      number += 1;
      const operations = [...group.flatMap((one) => one.operations), ...numbering(number, seal)];
      try {
        if (broken !== null) throw broken;
        // The array form of `batch` copies its options into each operation, which is slower.
        const batch = database.batch();
        const sizes: number[] = [];
        for (const { key, value } of operations) {
          if (value === null) batch.del(key);
          else batch.put(key, value);
          sizes.push(key.length + (value?.length ?? 0));
        }
        const isDurable = compactions > 0 || group.some(({ durable }) => durable);
        await batch.write({ sync: isDurable || mayEndLog(database, writeBufferSize, sizes) });
        if (isDurable) flushed = number;
        for (const { done } of group) done();
      } catch (error) {
        broken ??= failure('write', directory, error);
        for (const { failed } of group) failed(broken);
      }
    }
    running = null;
  };
  const add = (changes: readonly StoreChange[], durable: boolean): Promise<void> =>
    new Promise((done, failed) => {
      if (broken !== null) {
        failed(broken);
        return;
      }
      // An operation has copies of the bytes, so the caller may reuse its buffers.
      const operations = changes.map((change) => operation(change, seal));
      waiting.push({ operations, durable, done, failed });
      running ??= run();
    });
  /** Returns the number of the last durable batch; 0 if there was none. */
  const end = async (): Promise<number> => {
    await running;
    return flushed;
  };
  /** Other work on the database can start a new log at any moment, so every batch is flushed meanwhile. */
  const compacting = async (compact: () => Promise<void>): Promise<void> => {
    compactions += 1;
    try {
      await add([], true);
      await compact();
    } finally {
      compactions -= 1;
    }
  };
  return { add, end, compacting };
}

function operation({ bucket, key, value }: StoreChange, seal: Seal) {
  const full = fullKey(bucket, key);
  return { key: full, value: value && seal.close(full, value) };
}

/** How many batch numbers are kept. */
const numberCountMax = 4_096;

/** Adds a batch's number to it, and deletes an old one. */
function numbering(number: number, seal: Seal) {
  const put = operation({ bucket: 'batch', key: uint64(number), value: new Uint8Array(0) }, seal);
  const old = number - numberCountMax;
  return old > 0
    ? [put, operation({ bucket: 'batch', key: uint64(old), value: null }, seal)]
    : [put];
}

/**
 * Number of the last batch. A flipped bit in LevelDB's log makes it silently skip a record, even a
 * flushed one. Then a number is missing, and the store counts as damaged.
 */
async function lastBatch(database: Database, directory: string): Promise<number> {
  const range = { gte: Uint8Array.of(buckets.batch), lt: Uint8Array.of(buckets.batch + 1) };
  const keys = await database.keys(range).all();
  const numbers = keys.map((key) => readUint64(key.subarray(1)));
  const last = numbers.at(-1) ?? 0;
  const first = Math.max(1, last - numberCountMax + 1);
  if (numbers.length === 0) return 0;
  mark('B13');
  const whole = numbers[0] === first && numbers.length === last - first + 1;
  if (!whole) throw new StorageError({ code: 'STORE_CORRUPT', directory });
  return last;
}

function fullKey(bucket: Bucket, key: Uint8Array): Uint8Array {
  const full = new Uint8Array(1 + key.length);
  full[0] = buckets[bucket];
  full.set(key, 1);
  return full;
}

/** No bucket has this number. */
const pastAllKeys = Uint8Array.of(0xff);

/** A key that sorts right after the given one, and is too long to have a value. */
function unusedKeyAfter(key: Uint8Array): Uint8Array {
  return concatBytes(key, new Uint8Array(storeKeyBytesMax + 1));
}

/** @see spec/protocol/storage.md B41 */
async function openDatabase(directory: string, bytesMax: number): Promise<Database> {
  try {
    await makeFolder(directory, 0o700);
    mark('B41');
    const check = { toleratesRows: true, needsLog: true, bytesMax };
    return await withVerifiedTables(directory, check, async () => {
      const database: Database = new ClassicLevel(directory, {
        keyEncoding: 'view',
        valueEncoding: 'view',
        writeBufferSize,
        ...withoutCache,
      });
      await database.open();
      return database;
    });
  } catch (error) {
    if (systemCode(error) === 'LEVEL_LOCKED') {
      const processId = await ownerOf(directory);
      throw new StorageError({ code: 'STORE_LOCKED', directory, processId }, { cause: error });
    }
    throw failure('open', directory, error);
  }
}

async function flushedBatch(directory: string): Promise<number> {
  const text = await readFile(join(directory, flushedFile), 'utf8').catch(() => '');
  return /^\d+\n$/.test(text) ? Number(text) : 0;
}

async function ownerOf(directory: string): Promise<number | null> {
  const text = await readFile(join(directory, ownerFile), 'utf8').catch(() => '');
  const processId = Number.parseInt(text, 10);
  return Number.isSafeInteger(processId) ? processId : null;
}

/** The key of the database's identity. */
const identityKey = Uint8Array.of(buckets.meta);
const identitySeal = sealWith(commonMark);
/** Length of schema and network: the whole identity in the previous schema, without a checksum. */
const bareIdentityBytes = 4 + digestBytes;

/**
 * Checks the identity of a database, or writes that of a new one: schema (4 bytes), network,
 * whether it may have values without a checksum (1 byte), and its own end mark, if it has one. A
 * store of the previous schema is upgraded by one write.
 */
async function bind(
  database: Database,
  directory: string,
  network: Uint8Array,
): Promise<OpenedStore> {
  const write = async (mixed: boolean, ownMark: Uint8Array): Promise<void> => {
    const identity = concatBytes(new Uint8Array(4), network, Uint8Array.of(mixed ? 1 : 0), ownMark);
    new DataView(identity.buffer).setUint32(0, storeSchema);
    const value = identitySeal.close(identityKey, identity);
    await database.batch([{ type: 'put', key: identityKey, value }], { sync: true });
  };
  mark('B6');
  const stored = await database.get(identityKey);
  if (stored === undefined) {
    if ((await database.keys({ limit: 1 }).all()).length > 0)
      throw new StorageError({ code: 'STORE_CORRUPT', directory });
    await write(false, new Uint8Array());
    return { batches: 0, mixed: false, seal: identitySeal };
  }
  const isShort = stored.length <= bareIdentityBytes;
  const opened = isShort ? 'bare' : identitySeal.open(identityKey, stored);
  const isBare = opened === 'bare';
  const bytes = isBare ? plainBytes(stored) : opened;
  if (bytes === 'damaged' || bytes.length < 4)
    throw new StorageError({ code: 'STORE_CORRUPT', directory, bucket: 'meta' });
  const found = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  if (!(isBare ? [bareSchema] : [storeSchema, differencesSchema]).includes(found))
    throw new StorageError({ code: 'STORE_OTHER_SCHEMA', directory, found, expected: storeSchema });
  const owner = bytes.subarray(4, bareIdentityBytes);
  if (compareBytes(owner, network) !== 0)
    throw new StorageError({
      code: 'STORE_OTHER_NETWORK',
      directory,
      found: hex(owner),
      expected: hex(network),
    });
  const batches = await lastBatch(database, directory);
  if (!isBare) {
    const ownMark = bytes.slice(bareIdentityBytes + 1);
    const seal = ownMark.length === 0 ? identitySeal : sealWith(ownMark);
    return { batches, mixed: bytes[bareIdentityBytes] === 1, seal };
  }
  // If the last batch has a checksum, the store was already upgraded and the record of that was lost.
  const last = await database.get(fullKey('batch', uint64(batches)));
  if (last !== undefined && last.length > 0)
    throw new StorageError({ code: 'STORE_CORRUPT', directory, bucket: 'meta' });
  const ownMark = new Uint8Array(randomBytes(ownMarkBytes));
  await write(true, ownMark);
  return { batches, mixed: true, seal: sealWith(ownMark) };
}

function failure(
  action: 'open' | 'read' | 'write' | 'close',
  directory: string,
  cause: unknown,
): StorageError {
  if (isFull(cause)) return new StorageError({ code: 'STORE_NO_SPACE', directory }, { cause });
  if (isCorrupt(cause)) return new StorageError({ code: 'STORE_CORRUPT', directory }, { cause });
  return new StorageError({ code: 'STORE_FAILED', directory, action }, { cause });
}

// Limits for keys and values, the same for every implementation of the store.

/** Bytes of one key and of one value. */
export const storeKeyBytesMax = 256;
export const storeValueBytesMax = 64 * 1024 * 1024;

/** Throws for invalid changes. */
export function checkChanges(changes: readonly StoreChange[]): void {
  for (const { key, value } of changes) {
    assert(key.length > 0 && key.length <= storeKeyBytesMax, 'a key has 1 to 256 bytes');
    assert(value === null || value.length <= storeValueBytesMax, 'a value has at most 64 MiB');
  }
}
