/** Turns records into rows: leaves out those that are not data, and counts the cells of the others. */
import { joinBytes, lineFeed, utf8 } from '../../../../protocol/bytes.ts';
import { escapedLineEnds } from '../../../../protocol/input/csv.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { CellCounter } from '../cell-counter.ts';
import type { FileColumns } from '../columns.ts';
import { locateCells } from '../kernel.ts';
import { type ReportLoss, shortRowText } from '../losses.ts';
import { completeBytes } from '../narrow.ts';
import type { ReadOptions } from '../options.ts';
import { decodeText, hasByte, splitRows } from '../rows.ts';
import type { CsvHeader } from './header.ts';
import { commentRecord, startsWith } from './records.ts';

const tab = 9;
const space = 32;
const hash = 35;
const backslash = 92;
/** The first byte of a byte-order mark. Concatenated files have one before each header row. */
const markStart = 0xef;
/** No table has this many empty lines in a row, but a small compressed file can have billions. */
const emptyLinesMax = 2 ** 24;
const fewerCells = 'has fewer cells than the header row; the missing cells are NULL';

export type CsvReading = {
  readonly columns: FileColumns;
  readonly options: ReadOptions;
  readonly note: (text: string) => void;
  readonly lose: ReportLoss;
  readonly onRow: ((line: number) => void) | undefined;
  /** Other columns need to be counted only at the start of the file. */
  readonly isNeeded: (index: number) => boolean;
};

function joinRows(rows: readonly (readonly string[])[]): Uint8Array {
  return utf8(rows.map((row) => `${row.join('\t')}\n`).join(''));
}

export class RecordScanner {
  /** For each column of the file, its index in the rows. */
  readonly indexes: readonly number[];
  readonly #reading: CsvReading;
  readonly #layout: CsvHeader['layout'];
  readonly #counters: readonly CellCounter[];
  /** Whether a space follows each delimiter, so that cells must be trimmed. */
  readonly #isPadded: boolean;
  readonly #hasComments: boolean;
  readonly #keepsEmptyRows: boolean;
  readonly #remarks = new Map<string, { readonly line: number; count: number }>();
  #header: Uint8Array | null = null;
  readonly #needed: readonly boolean[];
  #bytes = 0;
  #index = 0;
  #emptyLines = 0;
  /** The last row, if it lacks cells. */
  #shortRow: { readonly line: number; readonly cellCount: number } | null = null;

  constructor({ layout, names }: CsvHeader, hasComments: boolean, reading: CsvReading) {
    const { columns, options } = reading;
    this.indexes = columns.indexesOf(names);
    this.#reading = reading;
    this.#layout = layout;
    this.#counters = this.indexes.map((index) => new CellCounter(columns.tally(index), false));
    this.#needed = this.indexes.map(reading.isNeeded);
    this.#isPadded = names.length > 1 && names.slice(1).every((name) => name.startsWith(' '));
    this.#hasComments = hasComments;
    this.#keepsEmptyRows = options.nulls?.includes('') ?? false;
    columns.position = layout.lines[0]!;
  }

  push(given: Uint8Array): Uint8Array {
    const { columns, onRow } = this.#reading;
    const records = this.#isPadded
      ? joinRows(splitRows(given).map((row) => row.map((cell) => cell.trim())))
      : given;
    const hasEscapes = hasByte(records, backslash);
    const parts: Uint8Array[] = [];
    const completeEnd = Math.max(0, completeBytes - this.#bytes);
    this.#bytes += records.length;
    const counters = this.#counters.filter((_, at) => this.#needed[at]);
    const skips = completeEnd < records.length && counters.length < this.#needed.length;
    const located = skips ? locateCells(records, this.#needed) : new Int32Array();
    let next = 0;
    let kept = 0;
    for (let start = 0; start < records.length; this.#index++) {
      const isLocated = next < located.length && located[next] === start;
      let end = start;
      if (this.#isData(records, start)) {
        this.#emptyLines = 0;
        this.#shortRow = null;
        onRow?.(columns.position);
        if (isLocated && start >= completeEnd) {
          for (let at = 0; at < counters.length; at++)
            counters[at]!.count(records, located[next + 2 + at]!);
          end = located[next + 1]!;
        } else end = this.#countCells(records, start);
      } else {
        while (records[end] !== lineFeed) end++;
        if (kept < start) parts.push(records.subarray(kept, start));
        kept = end + 1;
      }
      columns.position += hasEscapes ? 1 + escapedLineEnds(records.subarray(start, end)) : 1;
      if (isLocated) next += 2 + counters.length;
      start = end + 1;
    }
    return this.#reordered(kept === 0 ? records : joinBytes([...parts, records.subarray(kept)]));
  }

  /** @param isUnterminated - Whether the last line has no line break. @throws SqlError INPUT_LOSS */
  finish(isUnterminated: boolean): void {
    const last = this.#shortRow;
    // Some files leave out empty cells at the end of their rows. In others, only a footnote does that.
    const isFootnote = last?.cellCount === 1 && this.#remarks.get(fewerCells)!.count === 1;
    if (last !== null && (isUnterminated || isFootnote)) {
      if (--this.#remarks.get(fewerCells)!.count === 0) this.#remarks.delete(fewerCells);
      this.#reading.lose('short-row', shortRowText(last.line));
    }
    for (const [what, { line, count }] of this.#remarks)
      this.#reading.note(`line ${line}${count > 1 ? ` (and ${count - 1} more)` : ''} ${what}`);
  }

  /** Returns the offset of the record's line feed. */
  #countCells(records: Uint8Array, start: number): number {
    const counters = this.#counters;
    let at = start - 1;
    for (let column = 0; column < counters.length; column++) {
      at = counters[column]!.count(records, at + 1);
      if (records[at] !== lineFeed) continue;
      if (column + 1 < counters.length) {
        this.#remark(fewerCells);
        this.#shortRow = { line: this.#reading.columns.position, cellCount: column + 1 };
      }
      return at;
    }
    const end = skipBlanks(records, at + 1);
    if (records[end] === lineFeed) {
      // These cells must be empty, because another file may have columns there.
      while (++at < end) records[at] = tab;
      return end;
    }
    const count = recordAt(records, start).trimEnd().split('\t').length;
    return this.#refuse(
      `has ${count} cells, but the header row has ${counters.length}: put quotes around a cell that contains the delimiter, or describe the file with --delimiter, --quote, --escape, --comment or --header-line`,
    );
  }

  #isData(records: Uint8Array, start: number): boolean {
    const { header, dataFrom, doubtful } = this.#layout;
    if (this.#index < dataFrom) {
      if (this.#index === header && doubtful === null && this.indexes.length > 1)
        this.#header = utf8(`${recordAt(records, start)}\n`);
      return false;
    }
    const first = records[start]!;
    if (this.#repeatsHeader(records, start))
      return this.#remark('repeats the header row and is skipped');
    if (first > hash && first !== backslash) return true;
    if (first === hash)
      return (
        this.#reading.options.comment !== undefined || !this.#isComment(recordAt(records, start))
      );
    if (first === backslash && records[start + 1] === commentRecord.charCodeAt(1)) return false;
    return this.#keepsBlank(records, start);
  }

  #repeatsHeader(records: Uint8Array, start: number): boolean {
    if (this.#header === null) return false;
    if (records[start] !== markStart) return startsWith(records, start, this.#header);
    return (
      `${recordAt(records, start).replace(/^\ufeff(?:"([^"]*)")?/, '$1')}\n` ===
      decodeText(this.#header)
    );
  }

  /** Whether a record that may be blank is a row. */
  #keepsBlank(records: Uint8Array, start: number): boolean {
    const end = skipBlanks(records, start);
    if (records[end] !== lineFeed) return true;
    const isSingle = this.indexes.length === 1;
    const record = end === start ? '' : recordAt(records, start);
    const hasStrings = record.includes('\\') && !this.#reading.columns.nulls.has('\\e');
    const isRow = isSingle || record.includes('\t');
    if (isRow && (hasStrings || this.#keepsEmptyRows)) return true;
    if (++this.#emptyLines > emptyLinesMax)
      throw new SqlError(
        'INPUT_TOO_LARGE',
        `${this.#reading.columns.place()} follows ${emptyLinesMax} empty lines, which is the limit`,
      );
    return (
      isRow && this.#remark("is empty and is skipped; to read it as a row of NULLs, add --null ''")
    );
  }

  #isComment(record: string): boolean {
    const cells = record.split('\t');
    const isProse = /^#([ #]|$)/.test(record);
    if (cells.length === this.indexes.length) {
      if (!isProse && !this.#hasComments) return false;
      const choice = "add --comment '#' to skip such lines, or --comment none to read them";
      if (!isProse || !this.#hasComments)
        return this.#remark(`begins with # and is read as data: ${choice}`);
      if (cells.slice(1).join('') !== '') this.#refuse(`may be a comment or a row: ${choice}`);
    } else if (!isProse && !this.#hasComments) return false;
    this.#remark('is a comment and is skipped; if it is data, add --comment none');
    return true;
  }

  #reordered(rows: Uint8Array): Uint8Array {
    if (this.indexes.every((index, at) => index === at)) return rows;
    return joinRows(
      splitRows(rows).map((cells) => {
        const row: string[] = [];
        for (const [at, index] of this.indexes.entries()) row[index] = cells[at] ?? '';
        return row;
      }),
    );
  }

  #remark(what: string): false {
    const known = this.#remarks.get(what);
    if (known !== undefined) known.count++;
    else this.#remarks.set(what, { line: this.#reading.columns.position, count: 1 });
    return false;
  }

  #refuse(what: string): never {
    throw new SqlError('SQL_CELL', `${this.#reading.columns.place()} ${what}`);
  }
}

function recordAt(records: Uint8Array, start: number): string {
  return decodeText(records.subarray(start, records.indexOf(lineFeed, start)));
}

/** Skips spaces, empty cells and empty strings. */
function skipBlanks(records: Uint8Array, start: number): number {
  let at = start;
  for (;;)
    if (records[at] === tab || records[at] === space) at++;
    else if (records[at] === backslash && records[at + 1] === 0x65) at += 2;
    else return at;
}
