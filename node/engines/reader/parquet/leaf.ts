/** Decodes one leaf column of a row group a page at a time, and hands out its values by rows. */
import type { SchemaTree } from 'hyparquet';
import { readDataPage } from 'hyparquet/src/datapage.js';
import { deltaBinaryUnpack } from 'hyparquet/src/delta.js';
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js';
import { concatBytes } from '../../../../protocol/bytes.ts';
import {
  cellValuesMax,
  damaged,
  decoding,
  mebibytes,
  pageMemoryBytesMax,
  tooLarge,
} from './limits.ts';
import { isCount, type PageHeader, type Pages, readerOf } from './pages.ts';
import type { Converter } from './values.ts';

export type LeafColumn = {
  readonly node: SchemaTree;
  /** The name of the table's column that this leaf belongs to. */
  readonly column: string;
  /** The index of its chunk in a row group. */
  readonly index: number;
  readonly definitionMax: number;
  readonly repetitionMax: number;
  readonly convert: Converter;
};

/** Consecutive entries. Levels whose maximum is 0 are empty, and NULLs have no value. */
export type Entries = {
  readonly definitionLevels: Uint8Array;
  readonly repetitionLevels: Uint8Array;
  readonly values: readonly unknown[];
};

/** The estimated memory of all open pages and dictionaries of a row group. */
export type PageMemory = { bytes: number };

type Encoding = Parameters<typeof readDataPage>[1]['encoding'];

/** A batch of rows ends early when a repeated leaf has this many entries. */
const batchEntries = 16_384;
/** Estimates for an array's slot, a short string, and the view from which a string is decoded. */
const slotBytes = 8;
const stringBytes = 32;
const viewBytes = 128;
/** The estimate for a value while its row is assembled and written. */
const batchValueBytes = 96;

export class LeafReader {
  readonly #leaf: LeafColumn;
  readonly #pages: Pages;
  readonly #path: string;
  readonly #memory: PageMemory;
  /** The entries in pages that have not been read yet. */
  #unread: number;
  /** The entries that have been decoded but not taken. */
  #count = 0;
  #definitions: Uint8Array = new Uint8Array(0);
  #repetitions: Uint8Array = new Uint8Array(0);
  /** The values of a row that began on an earlier page. */
  #carried: unknown[] = [];
  #valueAt: (index: number) => unknown = () => null;
  #next = 0;
  #dictionary: readonly unknown[] = [];
  #pageBytes = 0;
  /** The size of the last batch, which counts as memory until the next one is taken. */
  #takenValues = 0;
  /** Whether no row has been taken since the last page was read. */
  #isInsideRow = false;

  constructor(leaf: LeafColumn, pages: Pages, entries: number, path: string, memory: PageMemory) {
    this.#leaf = leaf;
    this.#pages = pages;
    this.#unread = entries;
    this.#path = path;
    this.#memory = memory;
  }

  get isFinished(): boolean {
    return this.#count === 0 && this.#unread === 0;
  }

  /** Reads pages until a row is complete. Returns how many of the wanted rows can be taken. */
  async prepare(wanted: number): Promise<number> {
    for (;;) {
      const { rows } = this.#span(wanted);
      if (rows > 0) return rows;
      if (this.#unread === 0) throw damaged(this.#path, 'a column is shorter than its row group');
      await this.#readPage();
    }
  }

  take(rows: number): Entries {
    const { entries } = this.#span(rows);
    const values = this.#values(entries);
    const definitionLevels = this.#definitions.subarray(0, entries);
    const repetitionLevels = this.#repetitions.subarray(0, entries);
    this.#definitions = this.#definitions.subarray(entries);
    this.#repetitions = this.#repetitions.subarray(entries);
    this.#count -= entries;
    this.#isInsideRow = false;
    return { definitionLevels, repetitionLevels, values };
  }

  #span(wanted: number): { rows: number; entries: number } {
    let rows = Math.min(wanted, this.#count);
    if (this.#leaf.repetitionMax === 0) return { rows, entries: rows };
    let entries = 0;
    for (rows = 0; rows < wanted && entries < Math.min(this.#count, batchEntries); rows++) {
      const next = this.#repetitions.indexOf(0, entries + 1);
      const end = next < 0 ? this.#count : next;
      if (end - entries > cellValuesMax)
        throw this.#tooLarge(`${cellValuesMax} values in one cell`, 'split the list into rows');
      if (next < 0 && this.#unread > 0) break;
      entries = end;
    }
    return { rows, entries };
  }

  #values(entries: number): unknown[] {
    const values = this.#carried;
    this.#carried = [];
    const count = this.#definedCount(this.#definitions, entries);
    this.#memory.bytes += (count - this.#takenValues) * batchValueBytes;
    this.#takenValues = count;
    this.#reserve(0);
    while (values.length < count) values.push(this.#valueAt(this.#next++));
    return values;
  }

  #definedCount(levels: Uint8Array, entries: number): number {
    const { definitionMax } = this.#leaf;
    if (definitionMax === 0) return entries;
    let count = 0;
    for (let at = 0; at < entries; at++) if (levels[at] === definitionMax) count++;
    return count;
  }

  #tooLarge(limit: string, advice: string): Error {
    return tooLarge(
      `the column ${JSON.stringify(this.#leaf.column)} of ${this.#path}`,
      limit,
      advice,
    );
  }

  /** Accounts for memory before it is allocated. `temporary` bytes are needed only for decoding. */
  #reserve(bytes: number, temporary = 0): void {
    this.#pageBytes += bytes;
    this.#memory.bytes += bytes;
    if (this.#memory.bytes + temporary > pageMemoryBytesMax)
      throw this.#tooLarge(
        `${mebibytes(pageMemoryBytesMax)} for the pages that are decoded at once`,
        'select fewer columns, or write the file with smaller row groups',
      );
  }

  async #readPage(): Promise<void> {
    const header = await this.#pages.header();
    this.#carried = decoding(this.#path, () => this.#values(this.#count));
    this.#valueAt = () => null;
    // A row that spans whole pages keeps their values in memory.
    if (!this.#isInsideRow) this.#reserve(-this.#pageBytes);
    const { uncompressed_page_size: size, compressed_page_size: stored } = header;
    this.#reserve(size, size + 2 * stored);
    const bytes = await this.#pages.body(header);
    decoding(this.#path, () => {
      if (header.type === 'DICTIONARY_PAGE') this.#readDictionary(header, bytes);
      else if (header.type !== 'INDEX_PAGE') this.#readData(header, bytes);
    });
  }

  #readDictionary(header: PageHeader, bytes: Uint8Array): void {
    const length = header.dictionary_page_header!.num_values;
    if (!isCount(length) || length > 8 * bytes.length)
      throw new RangeError('invalid dictionary size');
    this.#reserve(length * stringBytes);
    const valueAt = this.#decoded(bytes, length, 'PLAIN');
    this.#dictionary = Array.from({ length }, (_, at) => valueAt(at));
    // The dictionary's memory is not released with the next page.
    this.#pageBytes = 0;
  }

  #readData(header: PageHeader, bytes: Uint8Array): void {
    const { data_page_header: v1, data_page_header_v2: v2 } = header;
    const { num_values: count, encoding } = (v2 ?? v1)!;
    if (!isCount(count) || count > this.#unread) throw new RangeError('invalid number of values');
    const reader = readerOf(bytes);
    const levels = (
      max: number,
      length: number | undefined,
      kind: Encoding = 'RLE',
    ): Uint8Array => {
      if (max === 0) {
        reader.offset += length ?? 0;
        return new Uint8Array(0);
      }
      if (kind !== 'RLE') throw new RangeError(`levels have the encoding ${kind}`);
      this.#reserve(count, count);
      const output = new Uint8Array(count);
      readRleBitPackedHybrid(reader, 32 - Math.clz32(max), output, length);
      return output;
    };
    const { repetitionMax, definitionMax } = this.#leaf;
    const repetitions = levels(
      repetitionMax,
      v2?.repetition_levels_byte_length,
      v1?.repetition_level_encoding,
    );
    const definitions = levels(
      definitionMax,
      v2?.definition_levels_byte_length,
      v1?.definition_level_encoding,
    );
    const defined = this.#definedCount(definitions, count);
    if (defined > 0)
      this.#valueAt = this.#decoded(bytes.subarray(reader.offset), defined, encoding);
    this.#repetitions =
      this.#count === 0 ? repetitions : concatBytes(this.#repetitions, repetitions);
    this.#definitions =
      this.#count === 0 ? definitions : concatBytes(this.#definitions, definitions);
    this.#next = 0;
    this.#count += count;
    this.#unread -= count;
    this.#isInsideRow = true;
  }

  #decoded(bytes: Uint8Array, count: number, encoding: Encoding): (index: number) => unknown {
    if (encoding === 'RLE') return this.#lookup(bytes.subarray(4), 1, count, [false, true]);
    if (encoding.endsWith('_DICTIONARY'))
      return this.#lookup(bytes.subarray(1), bytes[0]!, count, this.#dictionary);
    const {
      node: { element },
      convert,
    } = this.#leaf;
    const isBinary = element.type!.endsWith('BYTE_ARRAY') || element.type === 'INT96';
    if (isBinary) this.#reserve(count * stringBytes, count * viewBytes);
    else if (encoding !== 'PLAIN' || element.type === 'BOOLEAN') this.#reserve(count * slotBytes);
    if (encoding === 'DELTA_BYTE_ARRAY') {
      const prefixes = new Int32Array(count);
      deltaBinaryUnpack(readerOf(bytes), count, prefixes);
      const shared = prefixes.reduce((sum, length) => sum + Math.abs(length), 0);
      this.#reserve(shared, shared);
    }
    // With an empty schema path, the library expects values without levels.
    const column = { type: element.type, element, schemaPath: [] };
    const { dataPage } = readDataPage(
      bytes,
      { num_values: count, encoding } as never,
      column as never,
    );
    return isBinary
      ? getter(dataPage.map(convert as never), (value) => value)
      : getter(dataPage, convert);
  }

  /** Decodes indexes into a typed array, which a long run cannot make large. */
  #lookup(
    bytes: Uint8Array,
    bits: number,
    count: number,
    values: readonly unknown[],
  ): (index: number) => unknown {
    const Indexes = bits <= 8 ? Uint8Array : bits <= 16 ? Uint16Array : Uint32Array;
    this.#reserve(count * Indexes.BYTES_PER_ELEMENT);
    const indexes = new Indexes(count);
    if (bits !== 0)
      readRleBitPackedHybrid(readerOf(bytes), bits, indexes as Uint8Array, bytes.length);
    return (at) => {
      if (indexes[at]! >= values.length) throw new RangeError('an index is outside its dictionary');
      return values[indexes[at]!];
    };
  }
}

function getter(values: ArrayLike<unknown>, convert: Converter): (index: number) => unknown {
  return (at) => convert(values[at] as never);
}
