/** Decides which record of a file is its header row, and where the data begins. */
import { InputError } from '../../../../protocol/input/error.ts';
import {
  shownCells,
  type TableLayout,
  tableLayout,
} from '../../../../protocol/input/header-row.ts';
import { headerWidth } from '../../../../protocol/input/records.ts';
import { readMoment } from '../cells/dates.ts';
import { readNumber } from '../cells/numbers.ts';
import type { ReadOptions } from '../options.ts';
import type { DetectedCsv } from './dialect.ts';

export type CsvHeader = {
  readonly layout: TableLayout;
  /** Empty strings stand for columns without a name. */
  readonly names: readonly string[];
  readonly notes: readonly string[];
};

export const isBlank = (cell: string): boolean => cell.trim() === '';
const isValue = (cell: string): boolean =>
  readMoment(cell.trim()) !== null || /^\P{L}*$/u.test(readNumber(cell.trim())?.currency ?? 'none');

/** @param expected - Column names that help to recognize the header row. @throws InputError */
export function findHeader(
  sample: DetectedCsv,
  options: ReadOptions,
  expected: readonly string[],
): CsvHeader {
  const { headerLine = null } = options;
  if (options.delimiter === undefined) refuseLoneNumbers(sample);
  const hasRowNames = headerLine !== 0 && lacksFirstName(sample);
  const lines = [sample.skipped.lines + 1];
  for (const row of sample.rows) lines.push(lines.at(-1)! + row.join('').split('\n').length);
  const rows = sample.rows.map((row, at) => {
    if (at === 0) return hasRowNames ? ['', ...row] : row;
    return options.comment === undefined && row.length !== sample.width && row[0]!.startsWith('# ')
      ? ['']
      : row;
  });
  const inferred = tableLayout({ rows, lines }, { headerLine, names: expected, needsTitles: true });
  const layout =
    headerLine !== null || inferred.isNamed ? inferred : correctedLayout(inferred, sample.width);
  const header = layout.header === null ? [] : rows[layout.header]!;
  const line = lines[layout.header ?? 0]!;
  const notes: string[] = [];
  if (hasRowNames)
    notes.push('the header row has no name for the first column, which is called column1');
  if (headerLine === null) {
    if (mayBeData(layout))
      notes.push(
        `line ${line} ("${shownCells(header)}") is read as the header row; if it is data, add --header-line 0`,
      );
    else if (layout.dataFrom > 1)
      notes.push(
        `line ${line} is the header row, and the data begins in line ${lines[layout.dataFrom]}; ` +
          'to choose another, use --header-line',
      );
  }
  if (
    options.quote === undefined &&
    rows
      .slice(0, 2)
      .some(
        (row) =>
          row.some((cell) => /^'.+'$/.test(cell)) &&
          row.every((cell) => /^('.*'|[\d.-]*)$/.test(cell)),
      )
  )
    notes.push(
      `single quotes are read as part of the cells; if they enclose cells, add --quote "'"`,
    );
  return {
    layout,
    names: Array.from({ length: headerWidth(layout) }, (_, at) => header[at] ?? ''),
    notes,
  };
}

/** Whether the inferred header row could also be a row of data. */
export function mayBeData({ doubtful, numeric, header, rows }: TableLayout): boolean {
  return (
    doubtful !== null || (numeric.length === 0 && header !== null && rows[header]!.some(isValue))
  );
}

/** Below a complete row of distinct names, every row is data, even if its numbers look like years. */
export function correctedLayout(layout: TableLayout, width: number): TableLayout {
  const { rows, header, dataFrom, numeric } = layout;
  if (header === null) return layout;
  // Database shells underline the header row.
  if (dataFrom === header + 1 && /^(?=.*---)[-+ ]+$/.test(rows[dataFrom]?.join(' ') ?? ''))
    return { ...layout, dataFrom: dataFrom + 1 };
  const names = rows[header]!.slice(0, headerWidth(layout));
  const isComplete =
    !names.slice(1).some(isBlank) &&
    new Set(names).size === names.length &&
    names.length >= width - 1;
  if (!isComplete) return layout;
  const isUnits = (row: readonly string[]): boolean =>
    isBlank(row[0]!) &&
    !numeric.some((at) => isValue(row[at] ?? '')) &&
    !row.some((cell) => /^([+-]?inf(inity)?|\\N|<NA>)$/i.test(cell));
  let from = header + 1;
  while (from < dataFrom && isUnits(rows[from]!)) from++;
  return { ...layout, dataFrom: from };
}

/** R writes the names of its rows as a first column that has no cell in the header row. */
function lacksFirstName({ rows: [header, ...all], quoting, dialect }: DetectedCsv): boolean {
  const rows = all.filter((row) => !row.every(isBlank));
  if (header === undefined || header.some(isBlank) || rows.length === 0) return false;
  // With commas, the additional cell could be half a number. A single cell could be a title.
  if (quoting === 'minimal' && dialect.delimiter === ',') return false;
  if (!rows[0]!.some(isValue) && (header.length === 1 || rows.some((row) => row.some(isValue))))
    return false;
  return (
    rows.every(({ length }) => length === header.length + 1) &&
    rows.some((row) => !isBlank(row.at(-1)!)) &&
    new Set(rows.map(([name]) => name)).size === rows.length
  );
}

/** Below a header row of one cell, `21,50` may be one number or two. */
function refuseLoneNumbers({ rows, dialect, skipped }: DetectedCsv): void {
  const [first, ...rest] = rows.filter((row) => !row.every(isBlank));
  const split = rest.filter(({ length }) => length > 1);
  if (dialect.delimiter !== ',' || first?.length !== 1 || split.length === 0) return;
  if (!split.flat().every((cell) => /^[\s+\u2212-]*\d/.test(cell))) return;
  throw new InputError({
    code: 'INPUT_NUMBERS',
    line: skipped.lines + 1 + rows.indexOf(split[0]!),
    text: split[0]!.join(','),
    reason: "one number with a decimal comma (then add --delimiter ';'), or several cells",
  });
}
