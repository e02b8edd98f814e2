/**
 * Finds rows of totals among the records of delimited text or of a sheet.
 *
 * Comparing each row with the sums above it triples the reading time, so only the start of a large file
 * gets that test, and `subtotals.ts` searches the rest.
 * The last rows of every file get a second one, which also finds rounded totals and means.
 */
import { joinBytes, lineFeed } from '../../../protocol/bytes.ts';
import { shownCells, type TableLayout } from '../../../protocol/input/header-row.ts';
import { RecordFilter, summedColumns } from '../../../protocol/input/records.ts';
import { rowLabels } from '../../../protocol/input/totals.ts';
import { plainNumber, readNumber } from './cells/numbers.ts';
import type { CsvReading } from './csv/scanner.ts';
import { splitRows } from './rows.ts';
import { SubtotalSearch } from './subtotals.ts';

/** A file up to this size is summed from start to end. */
const wholeBytesMax = 2 * 1024 * 1024;
/** The size of the start and of the end of a larger file that are searched. */
const sampleBytes = 64 * 1024;
/** A total may be followed by a mean, empty lines and a footnote. */
const endRowCount = 6;
/** A total of unrounded values differs from the sum of the rounded cells by less than this share. */
const tolerance = 0.002;

export type TotalsRequest = Pick<CsvReading, 'note' | 'lose'> & {
  /** What receives the rows, as the notes about totals call it. */
  readonly receiver: 'query' | 'table' | 'program';
};

type RecordCells = readonly string[];

export class TotalsSearch {
  readonly #layout: TableLayout;
  readonly #request: TotalsRequest;
  readonly #subtotals: SubtotalSearch;
  readonly #head: Uint8Array[] = [];
  #tail: Uint8Array = new Uint8Array();
  #bytes = 0;

  constructor(layout: TableLayout, request: TotalsRequest) {
    this.#layout = layout;
    this.#request = request;
    this.#subtotals = new SubtotalSearch(summedColumns(layout, []));
  }

  /** Takes whole records. */
  push(records: Uint8Array): void {
    if (this.#bytes <= wholeBytesMax) this.#head.push(records);
    this.#bytes += records.length;
    this.#subtotals.push(records, (start, end) => {
      const above = splitRows(tailAfter(this.#tail, records.subarray(0, start)));
      const [row] = splitRows(records.subarray(start, end + 1));
      return summedCells(row!, above).some(({ value, size }) => Math.abs(value) > size);
    });
    this.#tail = tailAfter(this.#tail, records);
  }

  /** @param placed - Adapts a text that begins with a line number. @throws SqlError INPUT_LOSS */
  finish(placed = (text: string): string => text): void {
    const { receiver, note, lose } = this.#request;
    const head = joinBytes(this.#head);
    const whole = this.#bytes <= wholeBytesMax ? head : null;
    const rule = { action: 'report', plain: [], keepsTotals: false, receiver } as const;
    const filter = new RecordFilter(this.#layout, rule);
    filter.push(whole ?? head.subarray(0, head.lastIndexOf(lineFeed, sampleBytes) + 1));
    if (whole !== null) filter.finish();
    const findings = filter.findings();
    for (const { kind, text } of findings)
      if (kind === 'total') lose('totals', placed(text));
      else note(placed(text));
    if (findings.some(({ kind }) => kind === 'total')) return;
    const subtotal = whole === null ? this.#subtotals.finish() : null;
    const row = subtotal === null ? this.#finalTotal(whole) : splitRows(subtotal)[0]!;
    if (row === null) return;
    const text = `the row "${shownCells(row)}" ${subtotal ? '' : 'at the end '}looks like a total of the rows above: delete it from the file`;
    lose('totals', placed(text));
  }

  /** A row at the end that is the first with the label of a total, or the first without a name. */
  #finalTotal(whole: Uint8Array | null): RecordCells | null {
    const { dataFrom } = this.#layout;
    const from = this.#tail.length === this.#bytes ? dataFrom : 0;
    const rows = splitRows(this.#tail);
    const labels = rowLabels(this.#tail);
    const isLabeled = (at: number): boolean =>
      labels.get(at)?.isExact === true && labels.get(at)!.kind !== 'weak';
    const lacksName = (at: number): boolean => rows[at]![0] === '' && rows[at]!.join('') !== '';
    for (const test of [isLabeled, lacksName]) {
      const at = rows.findIndex((_, index) => index >= from && test(index));
      if (at < Math.max(0, rows.length - endRowCount)) continue;
      const above = whole ? splitRows(whole).slice(dataFrom, at - rows.length) : rows.slice(0, at);
      const fits = ({ value, sum, count }: Summed): boolean => {
        // Only the last rows of a large file are summed, so its label is enough.
        if (whole === null) return test === isLabeled || value > Math.abs(sum);
        const expected = labels.get(at)?.kind === 'mean' ? sum / count : sum;
        return Math.abs(value - expected) <= tolerance * Math.abs(expected);
      };
      if (summedCells(rows[at]!, above).some(fits)) return rows[at]!;
    }
    return null;
  }
}

/** The last records, once `records` follow `tail`. */
function tailAfter(tail: Uint8Array, records: Uint8Array): Uint8Array {
  const all = records.length > sampleBytes ? records : joinBytes([tail, records]);
  const extra = all.length - sampleBytes;
  return all.subarray(extra > 0 ? all.lastIndexOf(lineFeed, extra) + 1 : 0);
}

/** A number, with the sum, the sum of the absolute values, and the count of the numbers above it. */
type Summed = Readonly<Record<'value' | 'sum' | 'size' | 'count', number>>;

/** Tries both decimal separators, and leaves out what matches by chance, such as zeros and row numbers. */
function summedCells(row: RecordCells, above: readonly RecordCells[]): readonly Summed[] {
  return (['.', ','] as const).flatMap((sign) =>
    row.flatMap((cell, column) => {
      const value = amountOf(cell, sign);
      if (!value) return [];
      const values = above.flatMap((cells) => amountOf(cells[column], sign) ?? []);
      const sum = values.reduce((all, one) => all + one, 0);
      const size = values.reduce((all, one) => all + Math.abs(one), 0);
      const isChance = values.length < 2 || value === values.at(-1)! + 1;
      return isChance ? [] : { value, sum, size, count: values.length };
    }),
  );
}

function amountOf(cell: string | undefined, sign: '.' | ','): number | undefined {
  const number = readNumber(cell?.trim() ?? '');
  return number === null ? undefined : Number(plainNumber(number, sign));
}
