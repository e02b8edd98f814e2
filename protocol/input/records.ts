/** Separates a table's data from its header row, captions and totals, and reports what is not data. */

import { mark } from '../assert.ts';
import { joinBytes, lineFeed, sameBytes, utf8 } from '../bytes.ts';
import { cellsOf, escapedLineEnds } from './csv.ts';
import { type DecimalSign, readDecimal } from './decimal.ts';
import { shownCells, type TableLayout } from './header-row.ts';
import { rowLabels, type SummedColumn, TotalFinder } from './totals.ts';

const tab = 0x09;
const blank = 0x20;
const byteOrderMark = utf8('\ufeff');

/** Maximum number of columns that are summed to detect totals. Each one costs time in every row. */
const summedCountMax = 8;
/** Maximum number of line numbers in a note. */
const namedLinesMax = 8;

/** How to handle a record that is not data. */
export type RecordRule = {
  /**
   * `rows` drops the record, `series` empties its cell in the numeric column, and `report` leaves it
   * unchanged, for the forms that pass on every record.
   */
  readonly action: 'rows' | 'series' | 'report';
  /** The columns that the program reads as numbers. Their values are already normalized. */
  readonly plain: readonly number[] | 'all';
  readonly keepsTotals: boolean;
  /** What the notes say gets the records; by default `program`. */
  readonly receiver?: string;
};

type RecordKind =
  | 'caption'
  | 'header'
  | 'repeated'
  | 'empty'
  | 'ragged'
  | 'total'
  | 'labelled'
  | 'equal';
type FoundRecords = { count: number; readonly lines: number[]; readonly first: string };
type Placed = { readonly line: number; readonly record: Uint8Array };

/**
 * Takes whole records, as {@link TableReader} returns them.
 * @see spec/protocol/execution.md X123 to X126
 */
export class RecordFilter {
  readonly #layout: TableLayout;
  readonly #rule: RecordRule;
  readonly #totals: TotalFinder;
  /** Number of cells in the header row, excluding trailing empty ones. */
  readonly #width: number;
  readonly #found = new Map<RecordKind, FoundRecords>();
  #header: Uint8Array | null = null;
  #index = 0;
  #line: number;
  /** Lines that were left out since the last row. */
  #gap = 0;
  /** The last record with a number, if it was taken for data, and the last row of any kind. */
  #lastData: Placed | null = null;
  #lastRow: Placed | null = null;

  constructor(layout: TableLayout, rule: RecordRule) {
    this.#layout = layout;
    this.#rule = rule;
    this.#totals = new TotalFinder(summedColumns(layout, rule.plain));
    this.#width = headerWidth(layout);
    this.#line = layout.lines[0] ?? 1;
  }

  push(records: Uint8Array): Uint8Array {
    const { action } = this.#rule;
    const labels = rowLabels(records);
    const hasEscapes = records.includes(0x5c);
    const parts: Uint8Array[] = [];
    let kept = 0;
    let start = 0;
    for (let recordIndex = 0; start < records.length; recordIndex++) {
      const end = records.indexOf(lineFeed, start);
      const record = records.subarray(start, end);
      const lines = 1 + (hasEscapes ? escapedLineEnds(record) : 0);
      const isLead = this.#index < this.#layout.dataFrom;
      let isData = !isLead && !this.#isFiller(record);
      if (isLead) this.#lead(record);
      if (isData) {
        const verdict = this.#totals.add(records, start, end, labels.get(recordIndex));
        isData = verdict !== 'total' || this.#rule.keepsTotals;
        this.#lastRow = isData ? { line: this.#line, record } : null;
        if (verdict !== 'text') this.#lastData = verdict === 'data' ? this.#lastRow : null;
        if (verdict !== 'text' && verdict !== 'data') this.#note(verdict, record);
        if (isData && action === 'rows' && this.#isRagged(record)) this.#note('ragged', record);
      }
      if (action === 'rows' && (!isData || this.#gap > 0)) {
        parts.push(records.subarray(kept, start));
        kept = isData ? start : end + 1;
        if (isData) parts.push(new Uint8Array(this.#gap).fill(lineFeed));
        this.#gap = isData || isLead ? 0 : this.#gap + lines;
      } else if (action === 'series' && !isData) {
        const cell = this.#numberIn(record);
        if (cell !== null) {
          mark('X126');
          parts.push(records.subarray(kept, start + cell.start));
          kept = start + cell.end;
        }
      }
      this.#index += 1;
      this.#line += lines;
      start = end + 1;
    }
    return parts.length === 0 ? records : joinBytes([...parts, records.subarray(kept)]);
  }

  /** Checks the last rows of the table for a total or a footnote. */
  finish(): void {
    const last = this.#lastData;
    if (last !== null && this.#totals.endsWithSums()) this.#note('equal', last.record, last.line);
    const row = this.#lastRow;
    if (row === null || this.#rule.action !== 'rows' || this.#width < 2) return;
    // Detect a footnote, which a spreadsheet pads with empty cells.
    const isLone = cellsIn(row.record).every((cell, at) => at === 0 || cell === '');
    if (isLone && !this.#isRagged(row.record)) this.#note('ragged', row.record, row.line);
  }

  /** Notes about records that the submitter should check. */
  notes(): readonly string[] {
    return this.findings().map(({ text }) => text);
  }

  findings(): readonly { readonly kind: RecordKind; readonly text: string }[] {
    return [...this.#found].flatMap(([finding, { count, lines, first }]) => {
      const description = findingText(finding, this.#rule, count === 1);
      if (description === null) return [];
      const more = count > lines.length ? ` and ${count - lines.length} more` : '';
      const which = count === 1 ? `line ${lines[0]}` : `lines ${lines.join(', ')}${more}`;
      const shown = first === '' ? '' : ` ("${first}"${count === 1 ? '' : ', …'})`;
      return [{ kind: finding, text: `${which}${shown} ${description}` }];
    });
  }

  /** Handles a record that precedes the data. */
  #lead(record: Uint8Array): void {
    const isHeader = this.#index === this.#layout.header;
    if (isHeader) this.#header = record.slice();
    if (isEmpty(record)) return;
    const { action } = this.#rule;
    if (action === 'rows' ? isHeader : this.#numberIn(record) === null) return;
    if (!isHeader || action === 'report') this.#note(isHeader ? 'header' : 'caption', record);
  }

  /** Whether a record within the data is empty or repeats the header row. */
  #isFiller(record: Uint8Array): boolean {
    if (isEmpty(record)) {
      if (this.#rule.action === 'rows' && this.#width === 1) this.#note('empty', record);
      return true;
    }
    const header = this.#header;
    // A data row can legitimately equal the first row if that row may be data itself, or has one cell.
    if (header === null || this.#layout.doubtful !== null || this.#width < 2) return false;
    if (this.#rule.keepsTotals) return false;
    // Concatenated files keep their byte-order marks.
    const extra = record.length - header.length;
    const isMarked = extra === 3 && sameBytes(record.subarray(0, 3), byteOrderMark);
    if ((extra !== 0 && !isMarked) || !sameBytes(record.subarray(extra), header)) return false;
    mark('X123');
    if (this.#rule.action !== 'report' || this.#numberIn(record) !== null)
      this.#note('repeated', record);
    return true;
  }

  #isRagged(record: Uint8Array): boolean {
    let cells = 1;
    for (let at = 0; at < record.length; at++)
      if (record[at] === tab) cells += 1;
      else if (cells > this.#width) return true;
    return cells < this.#width;
  }

  /** The first cell of a record that the program would read as a number. */
  #numberIn(record: Uint8Array): { readonly start: number; readonly end: number } | null {
    const { plain } = this.#rule;
    let start = 0;
    for (let column = 0; start < record.length; column++) {
      const next = record.indexOf(tab, start);
      const end = next < 0 ? record.length : next;
      const isRead = plain === 'all' || plain.includes(column);
      if (isRead && readDecimal(cellsIn(record.subarray(start, end))[0]!) !== null)
        return { start, end };
      start = end + 1;
    }
    return null;
  }

  #note(finding: RecordKind, record: Uint8Array, line = this.#line): void {
    if (finding === 'total') mark('X124');
    const found = this.#found.get(finding) ?? {
      count: 0,
      lines: [] as number[],
      first: shownCells(cellsIn(record)),
    };
    found.count += 1;
    if (found.lines.length < namedLinesMax) found.lines.push(line);
    this.#found.set(finding, found);
  }
}

/** The text that follows the line numbers in a note; null if no note is needed. */
function findingText(finding: RecordKind, rule: RecordRule, isOne: boolean): string | null {
  const [is, it, s] = isOne ? ['is', 'it', 's'] : ['are', 'them', ''];
  const counted = `the ${rule.receiver ?? 'program'} gets ${it} as data: delete ${it} from the file if that is wrong`;
  const consequence = rule.action === 'report' ? `, but ${counted}` : `, and ${is} left out`;
  const total = isOne ? 'a total' : 'totals';
  switch (finding) {
    case 'caption':
      return `appear${s} above the table's data${consequence}`;
    case 'header':
      return `looks like a header row${consequence}`;
    case 'repeated':
      return `repeat${s} the header row${consequence}`;
    case 'empty':
      return `${is} empty${consequence}`;
    case 'ragged':
      return `${isOne ? 'does' : 'do'} not have one cell for each column, and ${counted}`;
    case 'total':
      if (rule.keepsTotals) return null;
      return `${is} ${total} of rows above${consequence}${
        rule.action === 'report' ? '' : `; to count ${it}, add "keepTotals":1 to the parameters`
      }`;
    case 'labelled':
      return rule.keepsTotals
        ? null
        : `look${s} like ${total} by ${isOne ? 'its label' : 'their labels'}, though not by the sums above; ${counted}`;
    case 'equal':
      return rule.keepsTotals
        ? null
        : `equal${s} the sum of rows above, and may be ${total}; ${counted}`;
  }
}

/** The width of the header row, or of the widest row if the table has no header. */
export function headerWidth({ rows, header }: TableLayout): number {
  const used = (row: readonly string[]): number =>
    row.findLastIndex((cell) => cell.trim() !== '') + 1;
  if (header !== null) return used(rows[header]!);
  return rows.reduce((most, row) => Math.max(most, used(row)), 0);
}

/** The columns to sum: the program's numeric columns first, then the table's other numeric columns. */
export function summedColumns(layout: TableLayout, plain: RecordRule['plain']): SummedColumn[] {
  const columns = [...new Set([...(plain === 'all' ? [] : plain), ...layout.numeric])];
  return columns
    .slice(0, summedCountMax)
    .sort((a, b) => a - b)
    .map((column) => {
      const isPlain = plain === 'all' || plain.includes(column);
      return { column, sign: isPlain ? '.' : signOf(layout, column) };
    });
}

/** The decimal separator of the first unambiguous number in a column. */
function signOf({ rows, dataFrom }: TableLayout, column: number): DecimalSign {
  for (const row of rows.slice(dataFrom)) {
    const read = readDecimal(row[column] ?? '');
    if (read !== null && (read['.'] === null || read[','] === null))
      return read['.'] === null ? ',' : '.';
  }
  return '.';
}

function isEmpty(record: Uint8Array): boolean {
  for (const byte of record) if (byte !== tab && byte !== blank) return false;
  return true;
}

function cellsIn(record: Uint8Array): string[] {
  return cellsOf(new TextDecoder().decode(record));
}
