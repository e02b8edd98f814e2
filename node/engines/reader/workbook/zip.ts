/** Reads single entries of a zip archive, and checks their sizes and CRCs. */
import crc32 from 'crc-32';
import { Inflate } from 'fflate';
import { SqlError } from '../../../base/sql-error.ts';
import { ClientError } from '../../../program/error.ts';
import type { SeekableFile } from '../source.ts';

export type ZipEntry = {
  readonly name: string;
  /** The decompressed size. */
  readonly bytes: number;
  readonly read: () => Promise<Uint8Array>;
};

/** Room for tens of thousands of entries. A workbook has a few for each sheet. */
const directoryBytesMax = 8 * 2 ** 20;
/** The end record, its longest comment, and the two Zip64 records before it. */
const tailBytesMax = 22 + 65_535 + 76;
/** The value of a 32-bit field whose real value is in a Zip64 field. */
const inZip64 = 0xffff_ffff;
/** Deflate expands about 1,000 times at most, so this bounds the output of one step. */
const stepBytes = 16 * 1_024;

export function damaged(path: string, cause: unknown): ClientError {
  return new ClientError({ code: 'INPUT_DAMAGED', path, format: 'xlsx or zip' }, { cause });
}

/** A range of the file, with a reader for its little-endian integers. */
async function rangeOf(file: SeekableFile, path: string, start: number, length: number) {
  if (start + length > file.bytes) throw damaged(path, 'a record is outside the file');
  const bytes = await file.slice(start, start + length);
  const integer = (at: number, width: number): number => {
    if (at < 0 || at + width > bytes.length) throw damaged(path, 'a record is incomplete');
    return bytes.subarray(at, at + width).reduceRight((sum, byte) => 256 * sum + byte, 0);
  };
  return { bytes, integer };
}

/** Returns the entries by their names in lower case. */
export async function zipEntries(
  file: SeekableFile,
  path: string,
): Promise<ReadonlyMap<string, ZipEntry>> {
  return new Map((await listZip(file, path)).map((entry) => [entry.name.toLowerCase(), entry]));
}

/** Returns the entries in the order of the archive's directory. */
export async function listZip(file: SeekableFile, path: string): Promise<readonly ZipEntry[]> {
  const tailBytes = Math.min(file.bytes, tailBytesMax);
  const tail = await rangeOf(file, path, file.bytes - tailBytes, tailBytes);
  let end = tailBytes - 22;
  while (tail.integer(end, 4) !== 0x0605_4b50) end--;
  let length = tail.integer(end + 12, 4);
  let start = tail.integer(end + 16, 4);
  if (length === inZip64 || start === inZip64) {
    const { integer } = await rangeOf(file, path, tail.integer(end - 12, 8), 56);
    [length, start] = [integer(40, 8), integer(48, 8)];
  }
  if (length > directoryBytesMax && length < file.bytes)
    throw new SqlError(
      'INPUT_TOO_LARGE',
      `${path} exceeds the limit of ${directoryBytesMax / 2 ** 20} MiB for the directory of a zip archive: extract it first`,
    );
  const { bytes, integer } = await rangeOf(file, path, start, length);
  const entries: ZipEntry[] = [];
  for (let at = 0; at < length; ) {
    if (integer(at, 4) !== 0x0201_4b50) throw damaged(path, 'the directory is invalid');
    const nameEnd = at + 46 + integer(at + 28, 2);
    const extraEnd = nameEnd + integer(at + 30, 2);
    let extra = nameEnd;
    while (extra + 4 <= extraEnd && integer(extra, 2) !== 1) extra += 4 + integer(extra + 2, 2);
    let wideCount = 0;
    const wide = (field: number): number =>
      integer(field, 4) === inZip64 ? integer(extra + 4 + 8 * wideCount++, 8) : integer(field, 4);
    const stored: Stored = {
      size: wide(at + 24),
      storedSize: wide(at + 20),
      offset: wide(at + 42),
      isEncrypted: (integer(at + 8, 2) & 1) === 1,
      method: integer(at + 10, 2),
      crc: integer(at + 16, 4),
    };
    const name = new TextDecoder().decode(bytes.subarray(at + 46, nameEnd));
    entries.push({
      name: name.replaceAll('\\', '/'),
      bytes: stored.size,
      read: () => readEntry(file, path, stored),
    });
    at = extraEnd + integer(at + 32, 2);
  }
  return entries;
}

type Stored = Readonly<Record<'size' | 'storedSize' | 'offset' | 'method' | 'crc', number>> & {
  readonly isEncrypted: boolean;
};

/** Node's zlib is faster but stricter than fflate, so fflate decides about what zlib rejects. */
function inflatedByNode(bytes: Uint8Array, maxOutputLength: number): Uint8Array | undefined {
  try {
    return globalThis.process?.getBuiltinModule?.('node:zlib').inflateRawSync(bytes, {
      maxOutputLength,
      chunkSize: Math.max(stepBytes, maxOutputLength + 1),
    });
  } catch {
    return undefined;
  }
}

async function readEntry(file: SeekableFile, path: string, entry: Stored): Promise<Uint8Array> {
  if (entry.isEncrypted || (entry.method !== 0 && entry.method !== 8))
    throw new SqlError(
      'SQL_TABLE',
      `${path} is a zip archive with encryption or an unsupported compression method: save it again as a plain .xlsx file`,
    );
  const { integer } = await rangeOf(file, path, entry.offset, 30);
  const start = entry.offset + 30 + integer(26, 2) + integer(28, 2);
  const output = new Uint8Array(entry.size);
  const { bytes } = await rangeOf(
    file,
    path,
    start,
    Math.min(entry.storedSize, 2 * output.length + stepBytes),
  );
  let end = 0;
  const append = (piece: Uint8Array): void => {
    output.set(piece, end);
    end += piece.length;
  };
  try {
    const whole = entry.method === 0 ? bytes : inflatedByNode(bytes, entry.size);
    const stream = new Inflate(append);
    if (whole !== undefined) append(whole);
    else
      for (let at = 0; at < bytes.length; at += stepBytes)
        stream.push(bytes.subarray(at, at + stepBytes), at + stepBytes >= entry.storedSize);
  } catch (cause) {
    throw damaged(path, cause);
  }
  if (end !== output.length || crc32.buf(output) >>> 0 !== entry.crc)
    throw damaged(path, 'an entry does not match its checksum');
  return output;
}
