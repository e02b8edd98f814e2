/** Reads CSV and other delimited text into rows, and collects column statistics in the same pass. */

import { joinBytes, lineFeed, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { type DecimalSign, readDecimal } from '../../../../protocol/input/decimal.ts';
import { shownCells } from '../../../../protocol/input/header-row.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { shortRowText } from '../../reader/losses.ts';
import { TotalsSearch } from '../../reader/totals.ts';
import { type ColumnTally, fits64Bits, missingWord, type NamedCell } from './columns.ts';
import {
  filledCount,
  type RecordWalk,
  recordBatches,
  tooManyCells,
  withoutByteOrderMark,
} from './record-walk.ts';
import type { RowSource, SourceOptions } from './source.ts';

const tab = 9;
const blank = 32;
const minus = 45;
const point = 46;
const zero = 48;
const nine = 57;
const comma = 44;
const semicolon = 59;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
const plainNumber = /^-?\d+(\.\d+)?([eE][+-]?\d{1,3})?$/;

export async function* delimitedRows(
  texts: AsyncIterable<Uint8Array>,
  options: SourceOptions,
): RowSource {
  const { headerLine = null } = options;
  let scanner: RowScanner | undefined;
  for await (const [walk, records] of recordBatches(texts, { headerLine })) {
    scanner ??= new RowScanner(walk, options);
    yield scanner.push(records);
  }
  scanner?.finish();
}

class RowScanner {
  readonly #options: SourceOptions;
  readonly #walk: RecordWalk;
  /** For each column of the file: its index in the rows, its tally, and whether it may be normalized. */
  readonly #places: readonly number[];
  readonly #tallies: readonly ColumnTally[];
  readonly #isNumeric: readonly boolean[];
  /** Whether every row must be rebuilt, to reorder or trim its cells. */
  readonly #isRebuilt: boolean;
  readonly #hasSemicolons: boolean;
  #sign: DecimalSign | null;
  /** The first ambiguous number, such as 1.234, that was seen before the decimal separator was known. */
  #doubtful: NamedCell | null = null;
  readonly #hasCommaCells: boolean;
  #header: Uint8Array | null = null;
  readonly #totals: TotalsSearch;
  /** The last row that has too few cells. */
  #shortRow: { readonly index: number; readonly line: number } | null = null;
  readonly #odd = new Map<string, { readonly line: number; count: number }>();

  constructor(walk: RecordWalk, options: SourceOptions) {
    const { columns, headerLine = null, decimal = null } = options;
    const { layout, names } = walk;
    const header = layout.header === null ? [] : layout.rows[layout.header]!;
    const data = layout.rows.slice(layout.dataFrom);
    this.#options = options;
    this.#walk = walk;
    this.#totals = new TotalsSearch(layout, { ...options, receiver: 'query' });
    this.#places = columns.placesOf(names);
    this.#tallies = this.#places.map((place) => columns.all[place]!);
    this.#isNumeric = this.#tallies.map(({ given }, at) =>
      given === undefined ? looksNumeric(data.map((row) => row[at] ?? '')) : given !== 'text',
    );
    this.#isRebuilt = this.#walk.isPadded || this.#places.some((place, at) => place !== at);
    this.#hasSemicolons = walk.separator === semicolon;
    this.#hasCommaCells = walk.separator === comma;
    const numbers = data.flatMap((row) => row.filter((_, at) => this.#isNumeric[at]));
    this.#sign = decimal ?? numbers.map(clearSign).find((sign) => sign !== null) ?? null;
    const line = layout.lines[layout.header ?? 0]!;
    if (layout.doubtful !== null)
      options.note(
        `line ${line} ("${shownCells(header)}") is read as the header row; if it is data, add --header-line 0`,
      );
    else if (headerLine === null && layout.dataFrom > 1)
      options.note(
        `line ${line} is the header row, and the data begins in line ` +
          `${layout.lines[layout.dataFrom]}; to choose another, use --header-line`,
      );
  }

  push(records: Uint8Array): Uint8Array {
    const parts: Uint8Array[] = [];
    let kept = 0;
    this.#totals.push(records);
    this.#walk.forEach(records, (start) => {
      const isPlain = this.#walk.index >= this.#walk.layout.dataFrom && !this.#isRebuilt;
      let end = isPlain ? this.#scan(records, start) : -1;
      if (end < 0) {
        end = records.indexOf(lineFeed, start);
        if (kept < start) parts.push(records.subarray(kept, start));
        const row = this.#rebuilt(records.subarray(start, end));
        if (row !== null) parts.push(utf8(row));
        kept = end + 1;
      }
      return end;
    });
    return kept === 0 ? records : joinBytes([...parts, records.subarray(kept)]);
  }

  finish(): void {
    const { columns, note } = this.#options;
    const doubtful = this.#sign === null && !this.#hasCommaCells ? this.#doubtful : null;
    columns.noteSigns(doubtful, this.#sign === ',');
    if (doubtful !== null && this.#hasSemicolons)
      note(`${doubtful.text} is read with three decimals; if it has none, add --decimal comma`);
    this.#totals.finish();
    if (this.#walk.isUnterminated && this.#shortRow?.index === this.#walk.index - 1)
      this.#options.lose('short-row', shortRowText(this.#shortRow.line));
    for (const [what, { line, count }] of this.#odd)
      this.#options.note(`line ${line}${count > 1 ? ` (and ${count - 1} more)` : ''} ${what}`);
  }

  /**
   * The kinds of the current row's cells. They are counted only once the whole row is known to be plain.
   */
  readonly #kinds = new Uint8Array(2_001);

  /**
   * The fast path, for a row that needs no changes and has no cell of a kind that is new to its column.
   * @returns The end of the row; -1 if the row does not qualify.
   */
  #scan(bytes: Uint8Array, start: number): number {
    const tallies = this.#tallies;
    const kinds = this.#kinds;
    const takesPoints = this.#sign === '.' || (this.#sign === null && this.#doubtful !== null);
    let at = start;
    let column = 0;
    let byte = 0;
    for (; byte !== lineFeed; column++, at++) {
      const tally = tallies[column];
      if (tally === undefined) return -1;
      const cell = at;
      if (bytes[at] === minus) at++;
      const first = at;
      for (byte = bytes[at]!; byte >= zero && byte <= nine; ) byte = bytes[++at]!;
      const digits = at - first;
      let kind = digits > 0 ? 1 : 0;
      if (byte === point && digits > 0 && takesPoints && bytes[at + 1]! >= zero) {
        for (byte = bytes[++at]!; byte >= zero && byte <= nine; ) byte = bytes[++at]!;
        kind = 2;
      }
      if ((byte !== tab && byte !== lineFeed) || (kind === 0 && at > cell)) {
        if (this.#isNumeric[column] || tally.text === null) return -1;
        while (byte !== tab && byte !== lineFeed) byte = bytes[++at]!;
        kind = 3;
      } else if (digits > 18 || (kind === 2 && tally.real === null)) return -1;
      else if (digits > 1 && bytes[first] === zero && tally.code === null) return -1;
      kinds[column] = kind;
    }
    const length = at - 1 - start;
    if (column < tallies.length || length < column || bytes[start] === blank) return -1;
    if (this.#mayBeHeader(bytes, start, length)) return -1;
    for (let place = 0; place < column; place++) {
      const kind = kinds[place];
      if (kind === 1) tallies[place]!.integers++;
      else if (kind === 2) tallies[place]!.reals++;
      else if (kind === 3) tallies[place]!.texts++;
    }
    return at - 1;
  }

  /**
   * Whether a record may repeat the header row, as in concatenated files, possibly after a byte-order
   * mark.
   */
  #mayBeHeader(bytes: Uint8Array, start: number, length: number): boolean {
    const header = this.#header;
    if (header === null) return false;
    if (bytes[start] === 0xef && bytes[start + 1] === 0xbb) return true;
    const isAlike = length === header.length && bytes[start] === header[0];
    return isAlike && sameBytes(bytes.subarray(start, start + length), header);
  }

  /** The general path: converts any record to a row. Returns null if the record is not data. */
  #rebuilt(record: Uint8Array): string | null {
    const { header, dataFrom, doubtful } = this.#walk.layout;
    const width = this.#places.length;
    if (this.#walk.index === header && doubtful === null && width > 1)
      this.#header = record.slice();
    if (this.#walk.index < dataFrom) return null;
    const cells = decoder.decode(record).split('\t');
    const filled = filledCount(cells);
    if (filled === 0) return null;
    const unmarked = (): string => withoutByteOrderMark(cells.join('\t'));
    if (this.#mayBeHeader(record, 0, record.length) && unmarked() === decoder.decode(this.#header!))
      return this.#noted('repeats the header row and is skipped');
    if (filled > width)
      throw new SqlError('SQL_CELL', `${this.#place()} ${tooManyCells(filled, width)}`);
    if (cells.length < width) {
      this.#noted('has fewer cells than the header row; the missing cells are NULL');
      this.#shortRow = { index: this.#walk.index, line: this.#walk.line };
    }
    const row: string[] = [];
    for (const [at, place] of this.#places.entries()) {
      const cell = cells[at] ?? '';
      row[place] = this.#tallied(this.#walk.isPadded ? cell.trim() : cell, at);
    }
    return `${row.join('\t')}\n`;
  }

  /** Counts a cell. @returns The cell as it appears in the row. */
  #tallied(text: string, column: number): string {
    const tally = this.#tallies[column]!;
    const bare = text.trim();
    const isNumeric = this.#isNumeric[column]!;
    if (text === '' || (isNumeric && (bare === '' || missingWord.test(bare)))) return text;
    const named = (): NamedCell => ({ place: this.#place(), text });
    const isPlain = plainNumber.test(text) && !(this.#sign === ',' && text.includes('.'));
    const plain = isPlain ? text : isNumeric ? this.#plain(bare) : null;
    if (plain === null) {
      tally.texts++;
      tally.text ??= named();
      return text;
    }
    if (isPlain && isNumeric && this.#sign === null && text.includes('.')) {
      this.#sign = clearSign(text);
      if (this.#sign === null) this.#doubtful ??= named();
    }
    if (plain !== text) tally.rewritten ??= named();
    if (/^-?0\d/.test(bare)) tally.code ??= named();
    if (/[.eE]/.test(plain)) {
      tally.reals++;
      tally.real ??= named();
    } else {
      tally.integers++;
      if (!fits64Bits(plain)) tally.huge ??= named();
    }
    return plain;
  }

  /** Normalizes a formatted number. Returns null if the cell is not a number. */
  #plain(text: string): string | null {
    const read = isCode(text) ? null : readDecimal(text);
    if (read === null) return null;
    const shown = clearSign(text) ?? (this.#hasSemicolons && text.includes(',') ? ',' : null);
    this.#sign ??= shown === ',' && this.#doubtful !== null ? '.' : shown;
    if (this.#sign === null && text.includes(',')) {
      const reason = `${this.#place()} has "${text}", which is ${read['.']?.text} or ${read[',']?.text}: say which with --decimal point or --decimal comma`;
      throw new SqlError('SQL_CELL', reason);
    }
    const sign = this.#sign ?? '.';
    const number = read[sign];
    if (number === null) return null;
    // 2,00 is a real number, just like 2.00.
    return number.digits === 0 && text.includes(sign) ? `${number.text}.0` : number.text;
  }

  #place(): string {
    return `line ${this.#walk.line} of ${this.#options.path}`;
  }

  #noted(what: string): null {
    const found = this.#odd.get(what) ?? { line: this.#walk.line, count: 0 };
    found.count++;
    this.#odd.set(what, found);
    return null;
  }
}

/** Detects telephone numbers and similar codes. */
function isCode(text: string): boolean {
  return /^\+\d{9,}$/.test(text);
}

/** Whether a column's first cells are mostly numbers, or all empty, and none has a leading zero. */
function looksNumeric(cells: readonly string[]): boolean {
  const filled = cells
    .map((cell) => cell.trim())
    .filter((cell) => cell !== '' && !missingWord.test(cell));
  const isNumber = (cell: string): boolean =>
    plainNumber.test(cell) || (!isCode(cell) && readDecimal(cell) !== null);
  return (
    !filled.some((cell) => /^0\d/.test(cell)) && 2 * filled.filter(isNumber).length >= filled.length
  );
}

/** The decimal separator of an unambiguous number; null otherwise. */
function clearSign(text: string): DecimalSign | null {
  const read = /[.,]/.test(text) ? readDecimal(text) : null;
  if (read === null || (read['.'] === null) === (read[','] === null)) return null;
  return read['.'] === null ? ',' : '.';
}
