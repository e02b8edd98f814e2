/**
 * Keeps the evidence of each transition of each table, so that a mirror can catch up and a call can be proved.
 *
 * Each table has three series of entries: *records*, with their receipts, the logs of groups and the lines of
 * orders; the proofs of each group's *orders*; and the *batches* that were uploaded. Only batches can be deleted
 * for privacy, because the rest is in blocks. The bytes of a batch are in a file of their own, because LevelDB can
 * keep a deleted value on disk. A table's *summary* lists its *holes* (`holes.ts`): what is still missing.
 *
 * On an *archive*, entries never expire. An archive also stores the programs, which other nodes only pin among
 * their blobs, and an index of the ids of calls.
 *
 * `writer.ts` adds each new record, and `filler.ts` fills the holes, mostly from peers (`requests.ts`). Both get
 * their entries from `entries.ts`.
 *
 * Nothing here is flushed. A reader verifies what it gets, and another node can stand in for lost entries.
 * So a read that fails returns null, and a damaged database is discarded. An archive may have the only copy, so
 * it keeps every entry that is still intact.
 */

import { hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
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
import {
  type OrderEntries,
  type OrderProofs,
  orderEntriesCodec,
} from '../../../api-schema/order-proofs.ts';
import { turns, wholeOf } from '../../../base/async.ts';
import { makeFolder, namesInFolder } from '../../../base/folders.ts';
import { nullIfMissing } from '../../../base/system-error.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import type { SkippedWithin } from '../../storage/chain/jump-log.ts';
import { DisposableDatabase } from '../../storage/disposable-database.ts';
import { disposableFailure, StorageError } from '../../storage/error.ts';
import { type Hole, type HoleRange, markRange } from './holes.ts';
import {
  dropDamagedEntries,
  type EntryKey,
  entryKeyOf,
  keyOf,
  matches,
  type Series,
  series,
} from './keys.ts';

export const journalMs = 7 * 86_400_000;
/** The order of the calls with one id in the index, so that no number of repeats or refusals hides one that was applied. */
const callRanks = { applied: 0, repeated: 1, refused: 2 } as const;
/** The number of entries of a series that one write removes. */
const removedCountMax = 256;
/** A smaller program counts as this large, which bounds the number of pinned programs. */
const programBytesMin = 1024 * 1024;

export type IndexedCall = { readonly id: string; readonly end: keyof typeof callRanks };

export type JournalEntry = {
  readonly number: number;
  readonly timeMs: number;
  readonly receipt: Uint8Array;
  /** Null if the transition has none, and `missing` if it may be filled in later. */
  readonly input: Uint8Array | 'missing' | null;
  readonly isUpload: boolean;
  readonly program: Uint8Array | null;
  /** They are from the block of `receipt`. */
  readonly orders?: OrderEntries | 'missing';
  /** Only for an archive. Null if it already has the program. */
  readonly programBytes?: Uint8Array | 'missing' | null;
  readonly calls?: readonly IndexedCall[];
};

export function isComplete({ input, orders, programBytes }: JournalEntry): boolean {
  return input !== 'missing' && orders !== 'missing' && programBytes !== 'missing';
}

type JournalSummary = {
  readonly next: number;
  readonly bytes: number;
  /** The last record of each program. */
  readonly programs: Readonly<Record<string, number>>;
  readonly holes: readonly Hole[];
  /** The table was deleted after the records below this number. */
  readonly deletedBefore: number;
  /** Releases up to 0.8 did not write it. */
  readonly isArchive?: boolean;
};
const emptySummary: JournalSummary = {
  next: 0,
  bytes: 0,
  programs: {},
  holes: [],
  deletedBefore: 0,
};

type EntryPlace = Pick<EntryKey, 'number' | 'timeMs'>;
type StoredEntry = EntryKey & { readonly value: Buffer };
/** A key and its new value, or null to remove the entry. */
type Change = readonly [key: Buffer, value: Uint8Array | null];

export type TableJournal = {
  readonly isArchive: boolean;
  /** The number after the last record that was added; undefined if there has been none. */
  readonly next: (table: Uint8Array) => number | undefined;
  readonly add: (table: Uint8Array, entry: JournalEntry) => Promise<void>;
  readonly receipt: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  /** The receipt of the last record with a lower number. */
  readonly receiptBefore: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  readonly input: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  /** A range of the input. Unlike the whole input, it is not checked for damage. */
  readonly inputPiece: (
    table: Uint8Array,
    number: number,
    start: number,
    end: number,
  ) => Promise<Uint8Array | null>;
  /** A record's receipt, with the proofs of its orders if the journal has them. */
  readonly proofs: (table: Uint8Array, number: number) => Promise<OrderProofs | null>;
  /** The number of the first record from this number on. */
  readonly nextRecord: (table: Uint8Array, from: number) => Promise<number | null>;
  readonly program: (cid: Uint8Array) => Promise<Uint8Array | null>;
  readonly hasProgram: (cid: Uint8Array) => Promise<boolean>;
  /** The numbers of the transitions that may have a call with this id, in the order of `callRanks`. */
  readonly callsWithId: (
    table: Uint8Array,
    id: string,
    limit: number,
  ) => Promise<readonly number[] | null>;
  /** False if an uploaded batch would already have been removed. */
  readonly keepsBatch: (table: Uint8Array, place: EntryPlace) => boolean;
  readonly holes: (table: Uint8Array) => readonly Hole[];
  /** Makes a range a hole after so many tries, or with null no longer one. */
  readonly markRange: (table: Uint8Array, range: HoleRange, tries: number | null) => Promise<void>;
  /** Stores the parts of an earlier entry that the journal lacks. Only an archive stores a missing record. */
  readonly fill: (table: Uint8Array, entry: JournalEntry) => Promise<void>;
  /** Removes the table's uploaded batches, and releases its programs. */
  readonly noteDeletion: (table: Uint8Array) => Promise<void>;
  readonly expire: (timeMs: number) => Promise<void>;
  readonly close: () => Promise<void>;
};

export type TableJournalOptions = {
  /** Created with the first entry. */
  readonly directory: string;
  readonly bytesMax: number;
  /** An archive ignores `bytesMax`, and keeps all but its batches forever. */
  readonly isArchive?: boolean | undefined;
  /** The running time for which uploaded batches are kept, if it is limited. */
  readonly batchMs?: number | undefined;
  readonly skippedWithin?: SkippedWithin;
  readonly blobs: Pick<Blobs, 'claim' | 'release' | 'size'>;
  /** Called with the table whose damaged batch has become a hole, or with null if the database was damaged. */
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

const programName = (cid: Uint8Array): Hex => hash('sha256', cid) as Hex;

/** The start of the keys of an id. A rank and a number follow. Ids with the same hash only add candidates. */
function callPrefix(table: Hex, id: string): Hex {
  return `${table}${hash('sha256', id).slice(0, 16)}` as Hex;
}

/** A shorter input takes less time to compress than to hand to another thread. */
const directGzipBytesMax = 4_096;

async function pack(bytes: Uint8Array): Promise<Uint8Array> {
  return bytes.length <= directGzipBytesMax ? gzipSync(bytes) : promisify(gzip)(bytes);
}

/** A record's value is the length of its receipt, the receipt, and its input in gzip unless that was uploaded. */
function recordValue(receipt: Uint8Array, packed: Uint8Array): Uint8Array {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(receipt.length);
  return concatBytes(length, receipt, packed);
}

function recordParts({ value }: StoredEntry): { receipt: Uint8Array; packed: Uint8Array } {
  const end = 4 + value.readUInt32BE();
  return { receipt: plainBytes(value.subarray(4, end)), packed: value.subarray(end) };
}

function entryAt(
  kind: Series,
  table: Hex,
  { number, timeMs }: EntryPlace,
  value: Uint8Array,
  moreBytes = 0,
): Change {
  return [keyOf(kind, table, number, timeMs, value.length + moreBytes, crc32(value)), value];
}

/** What only an archive stores. It belongs to no summary. */
function archivedOf(
  table: Hex,
  { number, program, programBytes, calls = [] }: JournalEntry,
): readonly Change[] {
  const ids = calls.map(
    ({ id, end }): Change => [
      keyOf('call', callPrefix(table, id), callRanks[end], number),
      Buffer.alloc(0),
    ],
  );
  if (program === null || !programBytes || programBytes === 'missing') return ids;
  return [...ids, entryAt('program', programName(program), { number: 0, timeMs: 0 }, programBytes)];
}

/** The database, and the summary of each table in memory, which pins the table's programs. */
function journalDisk(options: TableJournalOptions) {
  const { directory, blobs, isArchive } = options;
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
  /** A crash, or damage to the database, can leave batches that nothing else would delete. An archive needs them. */
  const removeUnlistedBatches = async (): Promise<void> => {
    const tables = isArchive ? [] : await namesInFolder(join(directory, 'batches'));
    for (const table of tables as Hex[])
      if (!summaries.has(table)) await rm(batchPath(table), { recursive: true, force: true });
  };
  const database: DisposableDatabase<Buffer> = new DisposableDatabase({
    directory,
    level: { keyEncoding: 'buffer', valueEncoding: 'buffer' },
    isSalvaged: isArchive,
    discarded: async () => {
      for (const table of summaries.keys()) note(table, emptySummary);
      summaries.clear();
      await (isArchive ? dropDamagedEntries(database).then(load) : removeUnlistedBatches());
      options.damaged?.(null);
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
    for (const [key, value] of stored ?? []) {
      const summary: JournalSummary = { ...emptySummary, ...JSON.parse(value.toString()) };
      // A restart is how an operator has all holes tried again.
      const holes = summary.holes.map((hole) => ({
        ...hole,
        tries: Math.min(hole.tries, 1),
        dueMs: 0,
      }));
      note(key.toString('hex', 1) as Hex, { ...summary, holes });
    }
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
  const write = async (
    table: Hex,
    before: JournalSummary,
    changes: readonly Change[] = [],
    uncounted: readonly Change[] = [],
  ) => {
    const bytes = changes.reduce(
      (sum, [key, value]) => sum + (value === null ? -1 : 1) * entryKeyOf(key).bytes,
      before.bytes,
    );
    const summary = { ...before, bytes };
    const batch = (await database.open())
      .batch()
      .put(keyOf('summary', table), Buffer.from(JSON.stringify(summary)));
    for (const [key, value] of [...changes, ...uncounted])
      if (value === null) batch.del(key);
      else batch.put(key, value as Buffer);
    await batch.write();
    note(table, summary);
  };
  const markHole = async (table: Hex, range: HoleRange, tries: number | null): Promise<void> => {
    const summary = summaries.get(table);
    if (summary) await write(table, { ...summary, holes: markRange(summary.holes, range, tries) });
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
    if (kind !== 'batch' && entry !== null && !matches(entry, entry.value)) throw corrupt();
    return entry;
  };
  /** The first keys with this prefix whose next field is at least `from`. */
  const keysFrom = async (
    kind: keyof typeof series,
    prefix: Hex,
    from: number,
    limit = 1,
  ): Promise<readonly Buffer[]> => {
    const range = { gt: keyOf(kind, prefix, from), lt: keyOf(kind, prefix, 2 ** 53), limit };
    return (await database.current?.keys(range).all()) ?? [];
  };
  const unpack = (packed: Uint8Array): Promise<Uint8Array> =>
    promisify(gunzip)(packed).then(plainBytes, () => Promise.reject(corrupt()));
  return { corrupt, summaryOf, write, markHole, oldest, find, keysFrom, unpack };
}

type JournalStore = TableJournalOptions &
  ReturnType<typeof journalDisk> &
  ReturnType<typeof journalEntries>;

/** Removes the entries that are too old, or too many. */
function journalRemover(store: JournalStore) {
  const { summaries, summaryOf, oldest, write, batchPath, totalBytes, isArchive } = store;
  const bytesMax = isArchive ? Infinity : store.bytesMax;
  let batchesSinceMs = 0;
  const remove = async (table: Hex, entries: readonly EntryKey[]): Promise<void> => {
    for (const { key, number } of entries)
      if (key[0] === series.batch) await rm(batchPath(table, number), { force: true });
    const { programs } = summaryOf(table);
    const last = entries.findLast(({ key }) => key[0] === series.record)?.number ?? -1;
    const summary = {
      ...summaryOf(table),
      programs: Object.fromEntries(Object.entries(programs).filter(([, number]) => number > last)),
    };
    const removals = entries.map(({ key }): Change => [key, null]);
    return write(table, summary, removals);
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
        ...(await oldest(table, 'orders')),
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
      if (ended.length === 0) await write(table, { ...summary, bytes: 0, programs: {} });
      else await remove(table, ended);
    }
  };
  const expire = async (timeMs: number): Promise<void> => {
    const chainMsOf = (runningMs: number): number =>
      runningMs + (store.skippedWithin?.(runningMs) ?? 0);
    const keptMs = chainMsOf(isArchive ? Infinity : journalMs);
    batchesSinceMs = timeMs - Math.min(chainMsOf(store.batchMs ?? Infinity), keptMs);
    for (const table of summaries.keys()) {
      if (!isArchive) await removeBefore(table, 'orders', timeMs - keptMs);
      if (!isArchive) await removeBefore(table, 'record', timeMs - keptMs);
      if (batchesSinceMs > 0) await removeBefore(table, 'batch', batchesSinceMs);
    }
    await store.removeUnlistedBatches();
  };
  const keepsBatch = (table: Hex, { number, timeMs }: EntryPlace): boolean =>
    timeMs >= batchesSinceMs && number >= (summaries.get(table)?.deletedBefore ?? 0);
  return { removeBefore, makeRoom, expire, keepsBatch };
}

/** Only the journal pins a replaced program, so its size counts toward the record that replaces it. */
async function replacedBytes(
  { blobs }: JournalStore,
  programs: JournalSummary['programs'],
  program: Uint8Array | null,
): Promise<number> {
  const [last] = Object.entries(programs).sort((a, b) => b[1] - a[1])[0] ?? [];
  if (last === undefined || program === null || last === hex(program)) return 0;
  return Math.max(programBytesMin, (await blobs.size(unhex(last)!)) ?? programBytesMax);
}

/** Adds records and their inputs. The caller takes the turn. */
function journalRecorder(
  store: JournalStore,
  { makeRoom, keepsBatch }: ReturnType<typeof journalRemover>,
) {
  const { summaries, find, write, batchPath, isArchive = false } = store;
  /** Stores the parts that the journal lacks. After damage, an archive can have any of them, even of a new record. */
  const merge = async (
    table: Hex,
    summary: JournalSummary,
    entry: JournalEntry,
    pinnedBytes: number,
  ): Promise<void> => {
    const { number, timeMs, isUpload, orders = [] } = entry;
    const [record, proofs, batch] = await Promise.all([
      find(table, 'record', number),
      find(table, 'orders', number),
      find(table, 'batch', number),
    ]);
    const kept = record && recordParts(record);
    const input = entry.input === 'missing' || batch || kept?.packed.length ? null : entry.input;
    const packed = input === null || isUpload ? kept?.packed : await pack(input);
    // The proofs of orders are valid only with the receipt that they came with.
    const hasProofs = kept !== null && proofs !== null;
    const value = recordValue(
      hasProofs ? kept.receipt : entry.receipt,
      packed ?? new Uint8Array(0),
    );
    const changes: Change[] = proofs && !hasProofs ? [[proofs.key, null]] : [];
    if (record === null) changes.push(entryAt('record', table, entry, value, pinnedBytes));
    else if (!record.value.equals(value))
      changes.push(
        [record.key, null],
        entryAt('record', table, entry, value, record.bytes - record.value.length),
      );
    if (!hasProofs && orders !== 'missing' && orders.length > 0)
      changes.push(entryAt('orders', table, entry, await pack(orderEntriesCodec.encode(orders))));
    if (input !== null && isUpload && keepsBatch(table, entry)) {
      await makeFolder(batchPath(table), 0o700);
      await writeFile(batchPath(table, number), input, { mode: 0o600 });
      const key = keyOf('batch', table, number, timeMs, input.length, crc32(input));
      changes.push([key, Buffer.alloc(0)]);
    }
    await write(table, summary, changes, archivedOf(table, entry));
    await makeRoom();
  };
  const add = async (table: Hex, entry: JournalEntry): Promise<void> => {
    const { number } = entry;
    const before = summaries.get(table) ?? emptySummary;
    const pinned = isArchive ? null : entry.program;
    const programs = pinned ? { ...before.programs, [hex(pinned)]: number } : before.programs;
    // What an archive has skipped is a hole too.
    const missing = {
      from: isArchive ? before.next : number,
      to: number + Number(!isComplete(entry)),
    };
    const holes = markRange(before.holes, missing, 0);
    const summary = { ...before, next: number + 1, programs, holes, isArchive };
    await merge(table, summary, entry, await replacedBytes(store, before.programs, pinned));
  };
  const fill = async (table: Hex, entry: JournalEntry): Promise<void> => {
    const summary = summaries.get(table);
    if (summary && (isArchive || (await find(table, 'record', entry.number))))
      await merge(table, summary, entry, 0);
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
  const holes = markRange(summaryOf(table).holes, { from: number, to: number + 1 }, 0);
  await write(table, { ...summaryOf(table), holes }, [[entry.key, null]]);
  damaged?.(unhex(table)!);
  return null;
}

/** Converts the journals of an earlier release, and those of a node that has become an archive or is no longer one. */
async function convert(store: JournalStore): Promise<void> {
  const { summaries, find, write, database, isArchive = false } = store;
  for (const [table, summary] of summaries) {
    if (summary.isArchive === isArchive) continue;
    const to = summary.next;
    const from = isArchive ? 0 : ((await find(table, 'hole', 0, to))?.number ?? to);
    await write(table, { ...summary, isArchive, holes: markRange(summary.holes, { from, to }, 0) });
  }
  if (!isArchive) await database.current?.clear({ gte: Buffer.of(series.program) });
}

function journalReader(store: JournalStore) {
  const { reading, find, keysFrom, unpack, batchPath } = store;
  const receiptIn = async (table: Hex, from: number, to?: number): Promise<Uint8Array | null> => {
    const record = await find(table, 'record', from, to, true);
    return record && recordParts(record).receipt;
  };
  const inputOf = async (table: Hex, number: number, isInTurn: boolean) => {
    const record = await find(table, 'record', number);
    const packed = record && recordParts(record).packed;
    return packed?.length ? unpack(packed) : batchOf(store, table, number, isInTurn);
  };
  return {
    receipt: (table, number) => reading(() => receiptIn(hex(table), number)),
    receiptBefore: (table, number) => reading(() => receiptIn(hex(table), 0, number)),
    input: (table, number) => reading((isInTurn) => inputOf(hex(table), number, isInTurn)),
    inputPiece: (table, number, start, end) =>
      reading(async (isInTurn) => {
        const isFile = !isInTurn && (await find(hex(table), 'batch', number)) !== null;
        if (!isFile)
          return (await inputOf(hex(table), number, isInTurn))?.slice(start, end) ?? null;
        return wholeOf(createReadStream(batchPath(hex(table), number), { start, end: end - 1 }));
      }),
    proofs: (table, number) =>
      reading(async () => {
        // In this order, because the receipt is replaced when the orders are added.
        const orders = await find(hex(table), 'orders', number);
        const receipt = await receiptIn(hex(table), number);
        const entries = orders ? orderEntriesCodec.decode(await unpack(orders.value)) : [];
        return receipt && { receipt, entries };
      }),
    nextRecord: (table, from) =>
      reading(
        async () => (await keysFrom('record', hex(table), from)).map(entryKeyOf)[0]?.number ?? null,
      ),
    program: (cid) =>
      reading(async () => {
        const entry = await find(programName(cid), 'program', 0);
        return entry && plainBytes(entry.value);
      }),
    hasProgram: async (cid) =>
      !!(await reading(() => keysFrom('program', programName(cid), 0)))?.length,
    callsWithId: (table, id, limit) =>
      reading(async () => {
        const keys = await keysFrom('call', callPrefix(hex(table), id), 0, limit);
        return keys.map((key) => key.readUIntBE(key.length - 6, 6));
      }),
  } satisfies Partial<TableJournal>;
}

/**
 * @throws StorageError STORE_FAILED or STORE_NO_SPACE
 * @see spec/protocol/storage.md B39
 */
export async function openTableJournal(options: TableJournalOptions): Promise<TableJournal> {
  const disk = journalDisk(options);
  const store = { ...options, ...disk, ...journalEntries(disk, options.directory) };
  const { summaries, summaryOf, inTurn, write, markHole } = store;
  const remover = journalRemover(store);
  const { add, fill } = journalRecorder(store, remover);
  await inTurn('open', () => disk.load().then(() => convert(store))).catch(
    async (error: unknown) => {
      await disk.database.close();
      throw error;
    },
  );
  return {
    ...journalReader(store),
    isArchive: options.isArchive ?? false,
    next: (table) => summaries.get(hex(table))?.next,
    holes: (table) => summaries.get(hex(table))?.holes ?? [],
    keepsBatch: (table, place) => remover.keepsBatch(hex(table), place),
    add: (table, entry) => inTurn('write', () => add(hex(table), entry)),
    fill: (table, entry) => inTurn('write', () => fill(hex(table), entry)),
    markRange: (table, range, tries) => inTurn('write', () => markHole(hex(table), range, tries)),
    noteDeletion: (address) =>
      inTurn('write', async () => {
        const table = hex(address);
        await remover.removeBefore(table, 'batch', Infinity);
        if (!summaries.has(table)) return;
        const summary = summaryOf(table);
        await write(table, { ...summary, programs: {}, deletedBefore: summary.next });
      }),
    expire: (timeMs) => inTurn('write', () => remover.expire(timeMs)),
    close: disk.close,
  };
}
