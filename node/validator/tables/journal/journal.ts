/**
 * Keeps the receipt and the input of each transition of each table, so that a mirror can catch up.
 *
 * Each table has two series of entries: *records*, with the logs of groups and the lines of orders, and
 * the *batches* that were uploaded. Only those can be deleted for privacy, because the rest is in blocks.
 * The bytes of a batch are in a file of their own, because LevelDB can keep a deleted value on disk.
 * A third series lists the *holes*: the records whose input is still missing.
 *
 * Nothing here is flushed. A reader verifies what it gets, and another node can stand in for lost entries.
 * So a read that fails returns null, and a damaged database is discarded.
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { crc32, gunzip, gzip, gzipSync } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, plainBytes, unhex } from '../../../../protocol/bytes.ts';
import {
  type TransitionRecord,
  transitionCodec,
} from '../../../../protocol/ledger/tables/store.ts';
import { programBytesMax } from '../../../../protocol/params.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import { tableProofCodec } from '../../../../protocol/receipt/table/proof.ts';
import { turns } from '../../../base/async.ts';
import { makeFolder, namesInFolder } from '../../../base/folders.ts';
import { nullIfMissing } from '../../../base/system-error.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { DisposableDatabase } from '../../storage/disposable-database.ts';
import { disposableFailure, StorageError } from '../../storage/error.ts';

export const journalMs = 7 * 86_400_000;
/** The first byte of a key. The table follows, and for an entry its number, time, size and checksum. */
const series = { summary: 0, record: 1, batch: 2, hole: 3 } as const;
type Series = 'record' | 'batch' | 'hole';
/** The number of entries of a series that one write removes. */
const removedCountMax = 256;
/** A smaller program counts as this large, which bounds the number of pinned programs. */
const programBytesMin = 1024 * 1024;

export type JournalEntry = {
  readonly number: number;
  readonly timeMs: number;
  readonly receipt: Uint8Array;
  /** Null if the transition has none, and `missing` if it may be filled in later. */
  readonly input: Uint8Array | 'missing' | null;
  readonly isUpload: boolean;
  readonly program: Uint8Array | null;
};

type JournalSummary = {
  readonly next: number;
  readonly bytes: number;
  /** The last record of each program. */
  readonly programs: Readonly<Record<string, number>>;
};
const emptySummary: JournalSummary = { next: 0, bytes: 0, programs: {} };

type EntryKey = {
  readonly key: Buffer;
  readonly number: number;
  readonly timeMs: number;
  readonly bytes: number;
  /** The CRC-32 of a record's value or a batch's file. Release 0.5 wrote none. */
  readonly checksum: number | null;
};
type EntryPlace = Pick<EntryKey, 'number' | 'timeMs'>;
type StoredEntry = EntryKey & { readonly value: Buffer };
/** A key and its new value, or null to remove the entry. */
type Change = readonly [key: Buffer, value: Uint8Array | null];

export type TableJournal = {
  /** The number after the last record that was added; undefined if there has been none. */
  readonly next: (table: Uint8Array) => number | undefined;
  readonly add: (table: Uint8Array, entry: JournalEntry) => Promise<void>;
  readonly receipt: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  /** The receipt of the last record with a lower number. */
  readonly receiptBefore: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  readonly input: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  /** The first record from this number on whose input is missing. */
  readonly nextHole: (table: Uint8Array, from: number) => Promise<number | null>;
  /** Stores the input of a record, if it is still missing. */
  readonly fill: (table: Uint8Array, number: number, input: Uint8Array) => Promise<void>;
  /** Removes the table's uploaded batches, and releases its programs. */
  readonly noteDeletion: (table: Uint8Array) => Promise<void>;
  readonly expire: (timeMs: number) => Promise<void>;
  readonly close: () => Promise<void>;
};

export type TableJournalOptions = {
  /** Created with the first entry. */
  readonly directory: string;
  readonly bytesMax: number;
  /** The retention time of blobs, if there is one. */
  readonly batchMs?: number | undefined;
  readonly blobs: Pick<Blobs, 'claim' | 'release' | 'size'>;
  /** Called with the table whose damaged batch has become a hole, or with null if all entries are lost. */
  readonly damaged?: (table: Uint8Array | null) => void;
  /** Gets the error of a read that has returned null instead. */
  readonly failed?: (reason: unknown) => void;
};

/** Reads a receipt of the journal without verifying it. */
export function recordOfReceipt(receipt: Uint8Array): TransitionRecord {
  return transitionCodec.decode(
    stateProofCodec.decode(tableProofCodec.decode(receipt).state).value!,
  );
}

function keyOf(kind: keyof typeof series, table: Hex, ...numbers: readonly number[]): Buffer {
  const fields = numbers.map((number) => number.toString(16).padStart(14, '0'));
  return Buffer.from(`0${series[kind]}${table}${fields.join('')}`, 'hex');
}

function entryKeyOf(key: Buffer): EntryKey {
  const field = (at: number): number =>
    Number.parseInt(key.toString('hex', 33 + 7 * at, 40 + 7 * at), 16);
  const checksum = Number.isNaN(field(3)) ? null : field(3);
  return { key, number: field(0), timeMs: field(1), bytes: field(2), checksum };
}

function matches({ checksum }: EntryKey, content: Uint8Array): boolean {
  return checksum === null || checksum === crc32(content);
}

/** A shorter input takes less time to compress than to hand to another thread. */
const directGzipBytesMax = 4_096;

/** A record's value is the length of its receipt, the receipt, and its input in gzip unless that was uploaded. */
async function recordValue(receipt: Uint8Array, input: Uint8Array | null): Promise<Uint8Array> {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(receipt.length);
  if (input === null) return concatBytes(length, receipt);
  const packed =
    input.length <= directGzipBytesMax ? gzipSync(input) : await promisify(gzip)(input);
  return concatBytes(length, receipt, packed);
}

function recordParts({ value }: StoredEntry): { receipt: Uint8Array; packed: Uint8Array } {
  const end = 4 + value.readUInt32BE();
  return { receipt: plainBytes(value.subarray(4, end)), packed: value.subarray(end) };
}

/** A hole's value says whether the missing input was uploaded. */
function holeAt(table: Hex, { number, timeMs }: EntryPlace, isUpload: boolean): Change {
  return [keyOf('hole', table, number, timeMs, 0), Uint8Array.of(Number(isUpload))];
}

/** The database, and the summary of each table in memory, which pins the table's programs. */
function journalDisk(options: TableJournalOptions) {
  const { directory, blobs } = options;
  const summaries = new Map<Hex, JournalSummary>();
  const { exclusive, settled } = turns();
  let totalBytes = 0;
  let isClosed = false;

  const batchPath = (table: Hex, number: number | '' = ''): string =>
    join(directory, 'batches', table, `${number}`);
  const note = (table: Hex, summary: JournalSummary): void => {
    const before = summaries.get(table);
    for (const cid of Object.keys(summary.programs)) blobs.claim(unhex(cid)!);
    for (const cid of Object.keys(before?.programs ?? {})) blobs.release(unhex(cid)!);
    totalBytes += summary.bytes - (before?.bytes ?? 0);
    summaries.set(table, summary);
  };
  /** A crash, or damage to the database, can leave batches that nothing else would ever delete. */
  const removeUnlistedBatches = async (): Promise<void> => {
    const tables = await namesInFolder(join(directory, 'batches'));
    for (const table of tables as Hex[])
      if (!summaries.has(table)) await rm(batchPath(table), { recursive: true, force: true });
  };
  const database = new DisposableDatabase<Buffer>({
    directory,
    level: { keyEncoding: 'buffer', valueEncoding: 'buffer' },
    discarded: async () => {
      for (const table of summaries.keys()) note(table, emptySummary);
      summaries.clear();
      options.damaged?.(null);
      await removeUnlistedBatches();
    },
  });
  const inTurn = <T>(action: 'open' | 'read' | 'write', work: () => Promise<T>): Promise<T> =>
    exclusive('', async () => {
      if (isClosed) throw new StorageError({ code: 'STORE_CLOSED' });
      return database.repairing(work).catch((cause: unknown) => {
        throw disposableFailure(directory, action, cause);
      });
    });
  /** Reads do not wait for writes. One that fails may only have overlapped a write, so it gets a turn. */
  const reading = <T>(read: (isInTurn: boolean) => Promise<T | null>): Promise<T | null> =>
    read(false)
      .catch(() => inTurn('read', () => read(true)))
      .catch((reason: unknown) => {
        if (!isClosed) options.failed?.(reason);
        return null;
      });
  const load = async (): Promise<void> => {
    const existing = await database.openExisting();
    const stored = await existing?.iterator({ lt: Buffer.of(series.record) }).all();
    for (const [key, value] of stored ?? [])
      note(key.toString('hex', 1) as Hex, JSON.parse(value.toString()));
    await removeUnlistedBatches();
  };
  const close = async (): Promise<void> => {
    await settled(null);
    isClosed = true;
    await database.close();
  };
  return {
    database,
    summaries,
    totalBytes: () => totalBytes,
    note,
    batchPath,
    removeUnlistedBatches,
    inTurn,
    reading,
    load,
    close,
  };
}

/** Finds and writes the entries of the database. */
function journalEntries(disk: ReturnType<typeof journalDisk>, directory: string) {
  const { database, summaries, note } = disk;
  const corrupt = (): StorageError => new StorageError({ code: 'STORE_CORRUPT', directory });
  /** Only a damaged database has entries without a summary. */
  const summaryOf = (table: Hex): JournalSummary => {
    const summary = summaries.get(table);
    if (summary === undefined) throw corrupt();
    return summary;
  };
  /** Adds the sizes of the changed entries to the summary, and writes both. */
  const write = async (table: Hex, before: JournalSummary, changes: readonly Change[]) => {
    const bytes = changes.reduce(
      (sum, [key, value]) => sum + (value === null ? -1 : 1) * entryKeyOf(key).bytes,
      before.bytes,
    );
    const summary = { ...before, bytes };
    const batch = (await database.open())
      .batch()
      .put(keyOf('summary', table), Buffer.from(JSON.stringify(summary)));
    for (const [key, value] of changes)
      if (value === null) batch.del(key);
      else batch.put(key, value as Buffer);
    await batch.write();
    note(table, summary);
  };
  const oldest = async (table: Hex, kind: Series): Promise<readonly EntryKey[]> => {
    const range = {
      gt: keyOf(kind, table),
      lt: keyOf(kind, table, 2 ** 53),
      limit: removedCountMax,
    };
    return (await (await database.open()).keys(range).all()).map(entryKeyOf);
  };
  /** The first entry with a number from `from` to before `to`, or in reverse the last. */
  const find = async (table: Hex, kind: Series, from: number, to = from + 1, reverse = false) => {
    const range = { gt: keyOf(kind, table, from), lt: keyOf(kind, table, to), limit: 1, reverse };
    const [found] = (await database.current?.iterator(range).all()) ?? [];
    const entry: StoredEntry | null = found ? { ...entryKeyOf(found[0]), value: found[1] } : null;
    if (kind === 'record' && entry !== null && !matches(entry, entry.value)) throw corrupt();
    return entry;
  };
  return { corrupt, summaryOf, write, oldest, find };
}

type JournalStore = TableJournalOptions &
  ReturnType<typeof journalDisk> &
  ReturnType<typeof journalEntries>;

/** Removes the entries that are too old, or too many. */
function journalRemover(store: JournalStore) {
  const { summaries, summaryOf, oldest, write, batchPath, totalBytes, bytesMax } = store;
  const remove = async (table: Hex, entries: readonly EntryKey[]): Promise<void> => {
    for (const { key, number } of entries)
      if (key[0] === series.batch) await rm(batchPath(table, number), { force: true });
    const { next, bytes, programs } = summaryOf(table);
    const last = entries.findLast(({ key }) => key[0] === series.record)?.number ?? -1;
    const summary = {
      next,
      bytes,
      programs: Object.fromEntries(Object.entries(programs).filter(([, number]) => number > last)),
    };
    return write(
      table,
      summary,
      entries.map(({ key }) => [key, null]),
    );
  };
  const removeBefore = async (table: Hex, kind: Series, timeMs: number): Promise<void> => {
    while (summaries.has(table)) {
      const entries = await oldest(table, kind);
      // A power failure can leave a file without an entry.
      if (kind === 'batch' && entries.length === 0)
        await rm(batchPath(table), { recursive: true, force: true });
      const end = entries.findIndex((entry) => entry.timeMs >= timeMs);
      const ended = end < 0 ? entries : entries.slice(0, end);
      if (ended.length === 0) return;
      await remove(table, ended);
    }
  };
  /** The largest journal gives way, so a busy table cannot evict a quiet one. */
  const makeRoom = async (): Promise<void> => {
    while (totalBytes() > bytesMax) {
      mark('B39');
      const [table, summary] = [...summaries].reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
      const entries = [
        ...(await oldest(table, 'hole')),
        ...(await oldest(table, 'record')),
        ...(await oldest(table, 'batch')),
      ];
      // A hundredth more is freed, so that this is rare.
      let excess = Math.min(totalBytes() - 0.99 * bytesMax, summary.bytes / 16);
      const ended = entries
        .sort((a, b) => a.number - b.number)
        .slice(0, removedCountMax)
        .filter(({ bytes }) => {
          const isNeeded = excess > 0;
          excess -= bytes;
          return isNeeded;
        });
      // A power failure can leave a summary that counts lost entries.
      if (ended.length === 0) await write(table, { ...summary, bytes: 0, programs: {} }, []);
      else await remove(table, ended);
    }
  };
  return { removeBefore, makeRoom };
}

/** Adds records and their inputs. The caller takes the turn. */
function journalRecorder(store: JournalStore, makeRoom: () => Promise<void>) {
  const { summaries, summaryOf, find, write, batchPath, blobs } = store;
  /** Only the journal pins a replaced program, so its size counts toward the record that replaces it. */
  const replacedBytes = async (
    programs: JournalSummary['programs'],
    program: Uint8Array | null,
  ): Promise<number> => {
    const [last] = Object.entries(programs).sort((a, b) => b[1] - a[1])[0] ?? [];
    if (last === undefined || program === null || last === hex(program)) return 0;
    return Math.max(programBytesMin, (await blobs.size(unhex(last)!)) ?? programBytesMax);
  };
  /** Writes the file of an uploaded batch, and returns the entries of a record. */
  const entriesOf = async (
    table: Hex,
    entry: Omit<JournalEntry, 'program'>,
    programBytes: number,
  ): Promise<readonly Change[]> => {
    const { number, timeMs, receipt, input, isUpload } = entry;
    const isInRecord = !isUpload && input !== 'missing';
    const value = await recordValue(receipt, isInRecord ? input : null);
    const recordBytes = value.length + programBytes;
    const record: Change = [
      keyOf('record', table, number, timeMs, recordBytes, crc32(value)),
      value,
    ];
    if (input === 'missing') return [record, holeAt(table, entry, isUpload)];
    if (input === null || isInRecord) return [record];
    await makeFolder(batchPath(table), 0o700);
    await writeFile(batchPath(table, number), input, { mode: 0o600 });
    const batchKey = keyOf('batch', table, number, timeMs, input.length, crc32(input));
    return [record, [batchKey, Buffer.alloc(0)]];
  };
  const add = async (table: Hex, entry: JournalEntry): Promise<void> => {
    const { number, program } = entry;
    const { bytes, programs } = summaries.get(table) ?? emptySummary;
    const changes = await entriesOf(table, entry, await replacedBytes(programs, program));
    const pinned = program ? { ...programs, [hex(program)]: number } : programs;
    await write(table, { next: number + 1, bytes, programs: pinned }, changes);
    await makeRoom();
  };
  const fill = async (table: Hex, number: number, input: Uint8Array): Promise<void> => {
    const hole = await find(table, 'hole', number);
    const record = await find(table, 'record', number);
    if (hole === null || record === null) return;
    const { receipt } = recordParts(record);
    const entry = {
      number,
      timeMs: record.timeMs,
      receipt,
      input,
      isUpload: hole.value[0] === 1,
    };
    const changes = await entriesOf(table, entry, record.bytes - record.value.length);
    await write(table, summaryOf(table), [[hole.key, null], [record.key, null], ...changes]);
    await makeRoom();
  };
  return { add, fill };
}

/** In a turn, a damaged file is replaced by a hole. */
async function batchOf(store: JournalStore, table: Hex, number: number, isInTurn: boolean) {
  const { find, write, summaryOf, batchPath, corrupt, damaged } = store;
  const entry = await find(table, 'batch', number);
  if (entry === null) return null;
  const bytes = await readFile(batchPath(table, number)).catch(nullIfMissing);
  if (bytes?.length === entry.bytes && matches(entry, bytes)) return plainBytes(bytes);
  if (!isInTurn) throw corrupt();
  await rm(batchPath(table, number), { force: true });
  await write(table, summaryOf(table), [[entry.key, null], holeAt(table, entry, true)]);
  damaged?.(unhex(table)!);
  return null;
}

/**
 * @throws StorageError STORE_FAILED or STORE_NO_SPACE
 * @see spec/protocol/storage.md B39
 */
export async function openTableJournal(options: TableJournalOptions): Promise<TableJournal> {
  const { batchMs = journalMs } = options;
  const disk = journalDisk(options);
  const store = { ...options, ...disk, ...journalEntries(disk, options.directory) };
  const { summaries, summaryOf, inTurn, reading, find, write, corrupt } = store;
  const { removeBefore, makeRoom } = journalRemover(store);
  const { add, fill } = journalRecorder(store, makeRoom);
  await inTurn('open', disk.load).catch(async (error: unknown) => {
    await disk.database.close();
    throw error;
  });
  return {
    next: (table) => summaries.get(hex(table))?.next,
    add: (table, entry) => inTurn('write', () => add(hex(table), entry)),
    receipt: (table, number) =>
      reading(async () => {
        const record = await find(hex(table), 'record', number);
        return record && recordParts(record).receipt;
      }),
    receiptBefore: (table, number) =>
      reading(async () => {
        const record = await find(hex(table), 'record', 0, number, true);
        return record && recordParts(record).receipt;
      }),
    input: (table, number) =>
      reading(async (isInTurn) => {
        const record = await find(hex(table), 'record', number);
        const packed = record && recordParts(record).packed;
        if (!packed?.length) return batchOf(store, hex(table), number, isInTurn);
        return promisify(gunzip)(packed).then(plainBytes, () => Promise.reject(corrupt()));
      }),
    nextHole: (table, from) =>
      reading(async () => (await find(hex(table), 'hole', from, 2 ** 53))?.number ?? null),
    fill: (table, number, input) => inTurn('write', () => fill(hex(table), number, input)),
    noteDeletion: (address) =>
      inTurn('write', async () => {
        const table = hex(address);
        await removeBefore(table, 'hole', Infinity);
        await removeBefore(table, 'batch', Infinity);
        if (summaries.has(table)) await write(table, { ...summaryOf(table), programs: {} }, []);
      }),
    expire: (timeMs) =>
      inTurn('write', async () => {
        const inputsSinceMs = timeMs - Math.min(batchMs, journalMs);
        for (const table of summaries.keys()) {
          await removeBefore(table, 'record', timeMs - journalMs);
          await removeBefore(table, 'hole', inputsSinceMs);
          await removeBefore(table, 'batch', inputsSinceMs);
        }
        await disk.removeUnlistedBatches();
      }),
    close: disk.close,
  };
}
