/**
 * Keeps the receipt and the input of each transition of each table, so that a mirror can catch up.
 *
 * Each table has two series of entries: *records*, with the logs of groups and the lines of orders, and
 * the *batches* that were uploaded. Only those can be deleted for privacy, because the rest is in blocks.
 * The bytes of a batch are in a file of their own, because LevelDB can keep a deleted value on disk.
 * Nothing here is flushed. A reader verifies what it gets, and another node can stand in for lost entries.
 */
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import { mark } from '../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, unhex } from '../../../protocol/bytes.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { turns } from '../../base/async.ts';
import { makeFolder } from '../../base/folders.ts';
import { isMissing, systemCode } from '../../base/system-error.ts';
import type { Blobs } from './blobs.ts';

export const journalMs = 7 * 86_400_000;
/** The first byte of a key. The table follows, and for an entry its number, time and size. */
const series = { summary: 0, record: 1, batch: 2 } as const;
type Series = 'record' | 'batch';
/** The number of entries of a series that one write removes. */
const removedCountMax = 256;
/** A smaller program counts as this large, which bounds the number of pinned programs. */
const programBytesMin = 1024 * 1024;

export type JournalEntry = {
  readonly number: number;
  readonly timeMs: number;
  readonly receipt: Uint8Array;
  readonly input: Uint8Array | null;
  readonly isUpload: boolean;
  readonly program: Uint8Array | null;
};

type JournalSummary = {
  readonly next: number;
  readonly bytes: number;
  /** The last record of each program. */
  readonly programs: Readonly<Record<string, number>>;
};
type EntryKey = {
  readonly key: Buffer;
  readonly number: number;
  readonly timeMs: number;
  readonly bytes: number;
};

export type TableJournal = {
  /** The number after the last record that was added; undefined if there has been none. */
  readonly next: (table: Uint8Array) => number | undefined;
  readonly add: (table: Uint8Array, entry: JournalEntry) => Promise<void>;
  readonly receipt: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
  readonly input: (table: Uint8Array, number: number) => Promise<Uint8Array | null>;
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
};

function keyOf(kind: keyof typeof series, table: Hex, ...numbers: readonly number[]): Buffer {
  const fields = numbers.map((number) => number.toString(16).padStart(14, '0'));
  return Buffer.from(`0${series[kind]}${table}${fields.join('')}`, 'hex');
}

function entryKeyOf(key: Buffer): EntryKey {
  const field = (at: number): number =>
    Number.parseInt(key.toString('hex', 33 + 7 * at, 40 + 7 * at), 16);
  return { key, number: field(0), timeMs: field(1), bytes: field(2) };
}

async function openDatabase(directory: string): Promise<ClassicLevel<Buffer, Buffer>> {
  const open = async () => {
    await makeFolder(directory, 0o700);
    const database = new ClassicLevel<Buffer, Buffer>(directory, {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
    });
    await database.open();
    return database;
  };
  return open().catch(async (error: unknown) => {
    if (systemCode((error as Error).cause) !== 'LEVEL_CORRUPTION') throw error;
    await rm(directory, { recursive: true });
    return open();
  });
}

/** @see spec/protocol/storage.md B39 */
export async function openTableJournal(options: TableJournalOptions): Promise<TableJournal> {
  const { directory, blobs, bytesMax, batchMs = journalMs } = options;
  let database = existsSync(directory) ? await openDatabase(directory) : null;
  const summaries = new Map<Hex, JournalSummary>();
  const { exclusive, settled } = turns();
  let totalBytes = 0;

  const batchPath = (table: Hex, number: number | '' = ''): string =>
    join(directory, 'batches', table, `${number}`);
  const note = (table: Hex, summary: JournalSummary): void => {
    const before = summaries.get(table);
    for (const cid of Object.keys(summary.programs)) blobs.claim(unhex(cid)!);
    for (const cid of Object.keys(before?.programs ?? {})) blobs.release(unhex(cid)!);
    totalBytes += summary.bytes - (before?.bytes ?? 0);
    summaries.set(table, summary);
  };
  const write = async (
    table: Hex,
    summary: JournalSummary,
    changes: readonly (readonly [Buffer, Uint8Array | null])[],
  ) => {
    database ??= await openDatabase(directory);
    const batch = database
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
    return (await database!.keys(range).all()).map(entryKeyOf);
  };
  const remove = async (table: Hex, entries: readonly EntryKey[]): Promise<void> => {
    for (const { key, number } of entries)
      if (key[0] === series.batch) await rm(batchPath(table, number), { force: true });
    const { next, bytes, programs } = summaries.get(table)!;
    const last = entries.findLast(({ key }) => key[0] === series.record)?.number ?? -1;
    const summary = {
      next,
      bytes: entries.reduce((left, entry) => left - entry.bytes, bytes),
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
    while (totalBytes > bytesMax) {
      mark('B39');
      const [table, summary] = [...summaries].reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
      const entries = [...(await oldest(table, 'record')), ...(await oldest(table, 'batch'))];
      // A hundredth more is freed, so that this is rare.
      let excess = Math.min(totalBytes - 0.99 * bytesMax, summary.bytes / 16);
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
  /** A record's value is the length of its receipt, the receipt, and its input in gzip unless that was uploaded. */
  const partsOf = async (table: Uint8Array, number: number) => {
    const [gt, lt] = [number, number + 1].map((at) => keyOf('record', hex(table), at));
    const [found] = (await database?.values({ gt: gt!, lt: lt!, limit: 1 }).all()) ?? [];
    if (found === undefined) return null;
    const value = new Uint8Array(found.buffer, found.byteOffset, found.length);
    const end = 4 + new DataView(value.buffer, value.byteOffset).getUint32(0);
    return {
      receipt: value.subarray(4, end),
      input: end < value.length ? value.subarray(end) : null,
    };
  };
  /** Only the journal pins a replaced program, so its size counts toward the record that replaces it. */
  const replacedBytes = async (
    programs: JournalSummary['programs'],
    program: Uint8Array | null,
  ): Promise<number> => {
    const [last] = Object.entries(programs).sort((a, b) => b[1] - a[1])[0] ?? [];
    if (last === undefined || program === null || last === hex(program)) return 0;
    return Math.max(programBytesMin, (await blobs.size(unhex(last)!)) ?? programBytesMax);
  };
  /** A file that is being written, or that a crash has cut, is shorter than its entry says. */
  const batchOf = async (table: Hex, number: number): Promise<Uint8Array | null> => {
    const range = { gt: keyOf('batch', table, number), lt: keyOf('batch', table, number + 1) };
    const [key] = (await database?.keys(range).all()) ?? [];
    if (key === undefined) return null;
    const bytes = await readFile(batchPath(table, number)).catch((error: unknown) =>
      isMissing(error) ? null : Promise.reject(error),
    );
    return bytes?.length === entryKeyOf(key).bytes
      ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
      : null;
  };

  const stored = await database?.iterator({ lt: Buffer.of(series.record) }).all();
  for (const [key, value] of stored ?? [])
    note(key.toString('hex', 1) as Hex, JSON.parse(value.toString()));
  return {
    next: (table) => summaries.get(hex(table))?.next,
    add: (address, { number, timeMs, receipt, input, isUpload, program }) =>
      exclusive('', async () => {
        const table = hex(address);
        const length = Buffer.alloc(4);
        length.writeUInt32BE(receipt.length);
        const value = concatBytes(
          length,
          receipt,
          ...(input && !isUpload ? [await promisify(gzip)(input)] : []),
        );
        const { bytes = 0, programs = {} } = summaries.get(table) ?? {};
        const recordBytes = value.length + (await replacedBytes(programs, program));
        const changes: [Buffer, Uint8Array][] = [
          [keyOf('record', table, number, timeMs, recordBytes), value],
        ];
        if (input && isUpload)
          changes.push([keyOf('batch', table, number, timeMs, input.length), Buffer.alloc(0)]);
        const summary = {
          next: number + 1,
          bytes: changes.reduce((sum, [key]) => sum + entryKeyOf(key).bytes, bytes),
          programs: program ? { ...programs, [hex(program)]: number } : programs,
        };
        await write(table, summary, changes);
        if (input && isUpload) {
          await makeFolder(batchPath(table), 0o700);
          await writeFile(batchPath(table, number), input, { mode: 0o600 });
        }
        await makeRoom();
      }),
    receipt: async (table, number) => (await partsOf(table, number))?.receipt ?? null,
    input: async (table, number) => {
      const packed = (await partsOf(table, number))?.input;
      return packed
        ? promisify(gunzip)(packed).then(
            (bytes) => new Uint8Array(bytes),
            () => null,
          )
        : batchOf(hex(table), number);
    },
    noteDeletion: (address) =>
      exclusive('', async () => {
        const table = hex(address);
        await removeBefore(table, 'batch', Infinity);
        if (summaries.has(table))
          await write(table, { ...summaries.get(table)!, programs: {} }, []);
      }),
    expire: (timeMs) =>
      exclusive('', async () => {
        for (const table of summaries.keys()) {
          await removeBefore(table, 'record', timeMs - journalMs);
          await removeBefore(table, 'batch', timeMs - Math.min(batchMs, journalMs));
        }
      }),
    close: async () => {
      await settled(null);
      await database?.close();
    },
  };
}
