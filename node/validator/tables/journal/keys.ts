/** The keys of a journal's database, and the checksums of its values. */
import { crc32 } from 'node:zlib';
import type { Hex } from '../../../../protocol/bytes.ts';
import { tryOrNull } from '../../../../protocol/errors.ts';
import type { DisposableDatabase } from '../../storage/disposable-database.ts';
import { markRange } from './holes.ts';

/**
 * The first byte of a key. The table follows, and for an entry its number, time, size and checksum. A program has
 * the hash of its id in place of a table. Only releases up to 0.8 wrote holes as entries.
 */
export const series = {
  summary: 0,
  record: 1,
  batch: 2,
  hole: 3,
  orders: 4,
  program: 5,
  call: 6,
} as const;
export type Series = Exclude<keyof typeof series, 'summary' | 'call'>;

export type EntryKey = {
  readonly key: Buffer;
  readonly number: number;
  readonly timeMs: number;
  readonly bytes: number;
  /** The CRC-32 of a record's value or a batch's file. Release 0.5 wrote none. */
  readonly checksum: number | null;
};

export function keyOf(
  kind: keyof typeof series,
  table: Hex,
  ...numbers: readonly number[]
): Buffer {
  const fields = numbers.map((number) => number.toString(16).padStart(14, '0'));
  return Buffer.from(`0${series[kind]}${table}${fields.join('')}`, 'hex');
}

export function entryKeyOf(key: Buffer): EntryKey {
  const field = (at: number): number =>
    Number.parseInt(key.toString('hex', 33 + 7 * at, 40 + 7 * at), 16);
  const checksum = Number.isNaN(field(3)) ? null : field(3);
  return { key, number: field(0), timeMs: field(1), bytes: field(2), checksum };
}

export function matches({ checksum }: EntryKey, content: Uint8Array): boolean {
  return checksum === null || checksum === crc32(content);
}

/** Leaves an archive's intact entries, and summaries that make the filler look at every transition again. */
export async function dropDamagedEntries(database: DisposableDatabase<Buffer>): Promise<void> {
  const level = await database.open();
  const checked: readonly number[] = [series.record, series.orders, series.program];
  for await (const [key, value] of level.iterator({ lt: Buffer.of(series.call) })) {
    if (key[0] === series.summary) {
      const summary = tryOrNull(() => JSON.parse(value.toString()));
      const holes = markRange([], { from: 0, to: summary?.next ?? 0 }, 0);
      await level.put(key, Buffer.from(JSON.stringify({ ...summary, holes })));
    } else if (checked.includes(key[0]!) && !matches(entryKeyOf(key), value)) await level.del(key);
  }
}
