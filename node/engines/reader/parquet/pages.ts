/** Reads the pages of one column chunk from the file, checks their CRCs, and decompresses them. */

import crc32 from 'crc-32';
import type { ColumnMetaData, CompressionCodec } from 'hyparquet';
import { parquetHeader } from 'hyparquet/src/column.js';
import { readVarInt } from 'hyparquet/src/thrift.js';
import { compressors } from 'hyparquet-compressors';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { unpacked } from '../../../program/decompress.ts';
import type { SeekableFile } from '../source.ts';
import { damaged, decoding } from './limits.ts';

export type PageHeader = ReturnType<typeof parquetHeader>;

/** A header is usually a few dozen bytes, but its statistics can contain two whole values. */
const headerSizes = [1_024, 16 * 2 ** 20];

export function readerOf(bytes: Uint8Array): { view: DataView; offset: number } {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 };
}

export function isKnownCodec(codec: CompressionCodec): boolean {
  return codec === 'UNCOMPRESSED' || codec in compressors;
}

export class Pages {
  readonly #file: SeekableFile;
  readonly #path: string;
  readonly #codec: CompressionCodec;
  readonly #readAheadBytes: number;
  readonly #end: number;
  /** The offset in the file at which `#buffer` ends. */
  #offset: number;
  #buffer: Uint8Array = new Uint8Array(0);

  constructor(file: SeekableFile, path: string, chunk: ColumnMetaData, readAheadBytes: number) {
    this.#file = file;
    this.#path = path;
    this.#codec = chunk.codec;
    this.#readAheadBytes = readAheadBytes;
    this.#offset = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
    this.#end = this.#offset + Number(chunk.total_compressed_size);
    if (!(this.#offset >= 4 && this.#end > this.#offset && this.#end <= file.bytes))
      throw damaged(path, 'a column chunk is outside the file');
  }

  /** Buffers at least this many bytes, or the rest of the chunk. */
  async fill(bytes: number): Promise<void> {
    const missing = bytes - this.#buffer.length;
    if (missing <= 0 || this.#offset === this.#end) return;
    const end = Math.min(this.#offset + missing + this.#readAheadBytes, this.#end);
    this.#buffer = concatBytes(this.#buffer, await this.#file.slice(this.#offset, end));
    this.#offset = end;
  }

  async header(): Promise<PageHeader> {
    let cause: unknown = 'a page has an invalid size';
    for (const bytes of headerSizes) {
      await this.fill(bytes);
      const reader = readerOf(this.#buffer);
      try {
        const header = parquetHeader(reader);
        this.#buffer = this.#buffer.subarray(reader.offset);
        const { compressed_page_size: stored, uncompressed_page_size: size } = header;
        const left = this.#buffer.length + this.#end - this.#offset;
        if (isCount(stored) && isCount(size) && stored <= left) return header;
        break;
      } catch (error) {
        cause = error;
      }
    }
    throw damaged(this.#path, cause);
  }

  /** The page has a buffer of its own, so that a decoder cannot read beyond the page. */
  async body(header: PageHeader): Promise<Uint8Array> {
    await this.fill(header.compressed_page_size);
    const stored = this.#buffer.subarray(0, header.compressed_page_size);
    this.#buffer = this.#buffer.subarray(stored.length);
    if (stored.length > this.#readAheadBytes) this.#buffer = this.#buffer.slice();
    if (header.crc !== undefined && header.crc !== crc32.buf(stored))
      throw damaged(this.#path, 'a page does not match its checksum');
    const v2 = header.data_page_header_v2;
    const levels = v2
      ? Number(v2.repetition_levels_byte_length) + Number(v2.definition_levels_byte_length)
      : 0;
    const size = header.uncompressed_page_size - levels;
    if (!isCount(levels) || size < 0) throw damaged(this.#path, 'the levels exceed their page');
    if (this.#codec === 'UNCOMPRESSED' || v2?.is_compressed === false || size === 0)
      return stored.slice();
    const data = await decompressed(stored.subarray(levels), size, this.#codec, this.#path);
    if (data.length !== size) throw damaged(this.#path, 'a page does not have its stated size');
    return levels === 0 && data.buffer.byteLength === size
      ? data
      : concatBytes(stored.subarray(0, levels), data);
  }
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

async function decompressed(
  bytes: Uint8Array,
  size: number,
  codec: CompressionCodec,
  path: string,
): Promise<Uint8Array> {
  const zlib = globalThis.process?.getBuiltinModule?.('node:zlib');
  const options = { maxOutputLength: size, chunkSize: Math.max(size, 64) };
  const page = decoding(path, () => {
    if (codec === 'GZIP') return zlib?.gunzipSync(bytes, options);
    if (codec === 'ZSTD') return zlib?.zstdDecompressSync(bytes, options);
    if (codec === 'BROTLI' && zlib !== undefined) return zlib.brotliDecompressSync(bytes, options);
    if (codec === 'SNAPPY' && readVarInt(readerOf(bytes)) !== size) return new Uint8Array(0);
    return compressors[codec]!(bytes, size);
  });
  // The synchronous zstd decoder stops after the first frame.
  if (page !== undefined && (codec !== 'ZSTD' || page.length === size)) return page;
  const whole = new Uint8Array(size);
  let end = 0;
  const stream = async function* (): AsyncGenerator<Uint8Array> {
    yield bytes;
  };
  for await (const piece of unpacked(stream(), { path })) {
    decoding(path, () => whole.set(piece, end));
    end += piece.length;
  }
  return whole.subarray(0, end);
}
