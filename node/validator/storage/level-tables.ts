/**
 * Verifies the table files (`*.ldb`) of a LevelDB database before it is opened.
 *
 * LevelDB writes a checksum for each block of a table, but our binding cannot make it verify them. A
 * zeroed sector then reads as empty keys, and LevelDB aborts the whole process.
 *
 * A table is a series of blocks and a footer. The footer locates the *index*, which locates the data
 * blocks, and the *meta index*, which locates the filter. See `doc/table_format.md` of LevelDB.
 */
import { readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { nullIfMissing } from '../../base/system-error.ts';
import { StorageError } from './error.ts';

const footerBytes = 48;
const footerMagic = 0xdb4775248b80fb57n;
/** Each block is followed by its compression type and its checksum. */
const trailerBytes = 5;
/** Each key of a data block ends with a sequence number. */
const keyBytesMin = 8;

/** LevelDB survives damaged `rows`: a read fails, or returns wrong bytes. It cannot use a damaged `structure`. */
type TableDamage = 'rows' | 'structure';

export type LevelFileCheck = {
  /** Whether the owner of the database detects and repairs damaged rows itself. */
  readonly toleratesRows: boolean;
  /** Whether the loss of the log, which has the latest writes, counts as damage. */
  readonly needsLog: boolean;
  /** The newest tables are verified, until they add up to this size. */
  readonly bytesMax: number;
};

/**
 * Calls `open` while the damaged tables are hidden. LevelDB then reports `LEVEL_CORRUPTION` if it needs
 * one of them, but not for the unfinished table that a power failure can leave.
 * @throws StorageError STORE_CORRUPT for a missing file that LevelDB would not notice
 */
export async function withVerifiedTables<T>(
  directory: string,
  check: LevelFileCheck,
  open: () => Promise<T>,
): Promise<T> {
  const names = await readdir(directory);
  const tables = names.filter((name) => /^\d+\.ldb$/.test(name));
  const lacksLog = check.needsLog && !names.some((name) => name.endsWith('.log'));
  // Without CURRENT, LevelDB would begin a new database and delete the tables.
  if (tables.length > 0 && (lacksLog || !names.includes('CURRENT')))
    throw new StorageError({ code: 'STORE_CORRUPT', directory });
  const damaged = await damagedTables(directory, tables, check);
  const hidden = (path: string): string => `${path}.damaged`;
  for (const path of damaged) await rename(path, hidden(path));
  const opened = await open().catch(async (error: unknown) => {
    for (const path of damaged) await rename(hidden(path), path);
    throw error;
  });
  await Promise.allSettled(damaged.map((path) => rm(hidden(path))));
  return opened;
}

async function damagedTables(
  directory: string,
  names: readonly string[],
  check: LevelFileCheck,
): Promise<readonly string[]> {
  const damaged: string[] = [];
  let checkedBytes = 0;
  for (const name of names.toSorted((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10))) {
    if (checkedBytes >= check.bytesMax) break;
    const path = join(directory, name);
    // Another process may have the database open, which `open` reports.
    const table = (await readFile(path).catch(nullIfMissing)) ?? Buffer.alloc(0);
    checkedBytes += table.length;
    const damage = damageOf(table);
    if (damage === 'structure' || (damage === 'rows' && !check.toleratesRows)) damaged.push(path);
  }
  return damaged;
}

/** Null also for a table without a footer. It may be unfinished, and LevelDB refuses to read it. */
function damageOf(table: Buffer): TableDamage | null {
  if (table.length < footerBytes || table.readBigUInt64LE(table.length - 8) !== footerMagic)
    return null;
  const footer = reader(table.subarray(-footerBytes));
  const filters = listedBlocks(table, blockAt(table, footer));
  const data = listedBlocks(table, blockAt(table, footer));
  if (data === null || filters === null || !filters.every(({ isIntact }) => isIntact))
    return 'structure';
  const damaged = data.filter(({ isIntact }) => !isIntact);
  if (damaged.some(hasShortKey)) return 'structure';
  return damaged.length > 0 ? 'rows' : null;
}

type Block = { readonly bytes: Buffer; readonly isCompressed: boolean; readonly isIntact: boolean };

/** Reads an offset and a length from `location`, and returns that block. */
function blockAt(table: Buffer, location: BlockReader): Block {
  const start = location.varint();
  const end = start + location.varint();
  return {
    bytes: table.subarray(start, end),
    isCompressed: table[end] !== 0,
    isIntact:
      end + trailerBytes <= table.length &&
      table.readUInt32LE(end + 1) === blockChecksum(table.subarray(start, end + 1)),
  };
}

/** The blocks that an index locates; null if the index is damaged. */
function listedBlocks(table: Buffer, index: Block): readonly Block[] | null {
  if (!index.isIntact) return null;
  const entries = entriesOf(index.isCompressed ? uncompress(index.bytes) : index.bytes);
  return entries.map(({ value }) => blockAt(table, reader(value)));
}

function hasShortKey({ bytes, isCompressed }: Block): boolean {
  return !isCompressed && entriesOf(bytes).some(({ keyBytes }) => keyBytes < keyBytesMin);
}

/** The entries of a block. It ends with a list of offsets and their count, of four bytes each. */
function entriesOf(block: Buffer): readonly { keyBytes: number; value: Buffer }[] {
  const offsetCount = block.readUInt32LE(block.length - 4);
  const input = reader(block.subarray(0, Math.max(0, block.length - 4 * (offsetCount + 1))));
  const entries = [];
  while (!input.isDone()) {
    const sharedBytes = input.varint();
    const ownBytes = input.varint();
    const valueBytes = input.varint();
    input.take(ownBytes);
    entries.push({ keyBytes: sharedBytes + ownBytes, value: input.take(valueBytes) });
  }
  return entries;
}

type BlockReader = {
  readonly isDone: () => boolean;
  readonly take: (count: number) => Buffer;
  readonly varint: () => number;
};

/** Never throws: beyond the end, it returns zeros and empty buffers. */
function reader(bytes: Buffer): BlockReader {
  let at = 0;
  return {
    isDone: () => at >= bytes.length,
    take: (count) => bytes.subarray(at, (at += count)),
    varint: () => {
      let value = 0;
      for (let scale = 1, byte = 128; byte >= 128 && scale < 2 ** 49; scale *= 128) {
        byte = bytes[at++] ?? 0;
        value += (byte % 128) * scale;
      }
      return value;
    },
  };
}

/** Decodes Snappy. The input must have matched its checksum. */
function uncompress(packed: Buffer): Buffer {
  const input = reader(packed);
  const integer = (bytes: number): number => input.take(bytes).readUIntLE(0, bytes);
  const output = Buffer.alloc(input.varint());
  for (let at = 0; !input.isDone(); ) {
    const tag = integer(1);
    const kind = tag & 3;
    const size = tag >> 2;
    if (kind === 0) {
      at += input.take(1 + (size < 60 ? size : integer(size - 59))).copy(output, at);
      continue;
    }
    const end = at + (kind === 1 ? 4 + (size & 7) : 1 + size);
    const distance = kind === 1 ? 256 * (size >> 3) + integer(1) : integer(kind === 2 ? 2 : 4);
    for (; at < end; at++) output[at] = output[at - distance]!;
  }
  return output;
}

/** The remainders of CRC-32C for each byte, followed by 0 to 3 zero bytes. */
const remainders = Int32Array.from({ length: 4 * 256 }, (_, index) => {
  let value = index % 256;
  for (let bit = 0; bit < 8 * (1 + (index >> 8)); bit++)
    value = (value >>> 1) ^ (value & 1 ? 0x82f63b78 : 0);
  return value;
});

/** CRC-32C, rotated and offset as LevelDB stores it. */
function blockChecksum(bytes: Buffer): number {
  let crc = -1;
  let at = 0;
  for (; at + 4 <= bytes.length; at += 4)
    crc =
      remainders[768 + ((crc ^ bytes[at]!) & 255)]! ^
      remainders[512 + (((crc >>> 8) ^ bytes[at + 1]!) & 255)]! ^
      remainders[256 + (((crc >>> 16) ^ bytes[at + 2]!) & 255)]! ^
      remainders[(crc >>> 24) ^ bytes[at + 3]!]!;
  for (; at < bytes.length; at++) crc = remainders[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8);
  return (((~crc >>> 15) | (~crc << 17)) + 0xa282ead8) >>> 0;
}
