/** Finds the table in a sheet, and turns its typed cells into rows. */
import { utf8 } from '../../../protocol/bytes.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { shownCells, type TableLayout, tableLayout } from '../../../protocol/input/header-row.ts';
import { headerWidth } from '../../../protocol/input/records.ts';
import type { CsvRequest } from './csv/csv.ts';
import { correctedLayout, isBlank, mayBeData } from './csv/header.ts';
import { escapeCell } from './rows.ts';
import type { RowChunks } from './source.ts';
import { TotalsSearch } from './totals.ts';
import { columnName, type SheetCells } from './workbook/cells.ts';

/** The number of rows from which the header row is inferred. */
const sampleRowCount = 200;
const chunkLength = 65_536;

/** Gives one warning for all the places that have the same remark. */
class SheetRemarks {
  readonly #found = new Map<string, { readonly place: string; count: number }>();

  add(place: string, what: string): void {
    if (!this.#found.has(what)) this.#found.set(what, { place, count: 0 });
    this.#found.get(what)!.count++;
  }

  notes(): readonly string[] {
    return [...this.#found].map(
      ([what, { place, count }]) =>
        `${place}${count > 1 ? ` (and ${count - 1} more)` : ''} ${what}`,
    );
  }
}

const usedWidth = (row: readonly string[]): number =>
  row.findLastIndex((cell) => !isBlank(cell)) + 1;

/** A leading `#` never marks a comment in a sheet, because errors such as `#N/A` begin with it. */
function isComment([first = '']: readonly string[], { options }: CsvRequest): boolean {
  return !!options.comment && first[0] !== '#' && first.startsWith(options.comment);
}

/** The `lines` of the layout are row numbers. @throws InputError INPUT_HEADER */
function sheetLayout(sheet: SheetCells, request: CsvRequest): TableLayout {
  const { options, expected, note } = request;
  const { headerLine = null } = options;
  if (headerLine && usedWidth(sheet.row(headerLine)) === 0) {
    const reason = `${sheet.address(headerLine)} is empty; choose another row with --header-line`;
    throw new InputError({ code: 'INPUT_HEADER', reason });
  }
  const above = headerLine ? sheet.texts.slice(0, sheet.ends[headerLine - 1]) : [];
  if (above.some((text) => /[\r\n]/.test(text)))
    note(
      `${sheet.address(headerLine!)} ("${shownCells(sheet.row(headerLine!))}") is read as the header row; --header-line counts rows, not the line breaks in the cells above it`,
    );
  const first = Math.max(1, headerLine ?? sheet.ends.findIndex((end) => end > 0));
  const length = Math.min(sampleRowCount, sheet.height - first + 1);
  const lines = Array.from({ length: length + 1 }, (_, at) => first + at);
  const rows = lines
    .slice(0, -1)
    .map((line) => sheet.row(line))
    .map((row) => (isComment(row, request) ? [''] : row));
  const inferred = tableLayout({ rows, lines }, { headerLine, names: expected, needsTitles: true });
  if (headerLine !== null || inferred.header === null) return inferred;
  // The median, so that a note in the margin does not widen the table.
  const widths = rows
    .map(usedWidth)
    .filter(Boolean)
    .sort((a, b) => a - b);
  const layout = inferred.isNamed
    ? inferred
    : correctedLayout(inferred, widths[widths.length >> 1]!);
  const place = sheet.address(lines[inferred.header]!);
  if (mayBeData(layout))
    note(
      `${place} ("${shownCells(rows[inferred.header]!)}") is read as the header row; if it is data, add --header-line 0`,
    );
  else if (layout.dataFrom > 1)
    note(
      `${place} is the header row, and the data begins in row ${lines[layout.dataFrom]}; to choose another, use --header-line`,
    );
  return layout;
}

/** The columns to the right of the header row that have values, and the first row in which each has one. */
function marginColumns(sheet: SheetCells, firstRow: number, width: number): [number, number][] {
  const found = new Map<number, number>();
  const { ends, columns, texts } = sheet;
  for (let row = sheet.height; row >= firstRow; row--)
    for (let at = ends[row]! - 1; at >= ends[row - 1]! && columns[at]! >= width; at--)
      if (!isBlank(texts[at]!)) found.set(columns[at]!, row);
  return [...found].sort(([a], [b]) => a - b);
}

/** Yields the numbers of the rows that are data. */
function* dataRows(
  sheet: SheetCells,
  layout: TableLayout,
  names: readonly string[],
  request: CsvRequest,
  remarks: SheetRemarks,
): Generator<number> {
  const keepsEmptyRows = request.options.nulls?.includes('');
  const mayRepeat = layout.header !== null && layout.doubtful === null && names.length > 1;
  for (let row = layout.lines[layout.dataFrom]!; row <= sheet.height; row++) {
    const texts = sheet.row(row);
    if (isComment(texts, request)) continue;
    if (!keepsEmptyRows && names.every((_, at) => isBlank(texts[at]!)))
      remarks.add(
        sheet.address(row),
        usedWidth(texts) === 0
          ? "is empty and is skipped; to read it as a row of NULLs, add --null ''"
          : "has values only beside the table and is skipped; to read it, add --null ''",
      );
    else if (mayRepeat && names.every((name, at) => name === texts[at]))
      remarks.add(sheet.address(row), 'repeats the header row and is skipped');
    else {
      if (sheet.hiddenRows.has(row))
        remarks.add(
          sheet.address(row),
          'is hidden or filtered out, but is read like any other row',
        );
      yield row;
    }
  }
}

/** @throws SqlError INPUT_LOSS */
function checkTotals(sheet: SheetCells, layout: TableLayout, request: CsvRequest): void {
  const totals = new TotalsSearch(layout, request);
  let records = '';
  // Without line breaks in cells, each row counts as one line.
  const flat = (text: string): string => text && escapeCell(text.replaceAll('\n', ' '));
  for (let row = layout.lines[0]!; row <= sheet.height; row++) {
    const cells = sheet.row(row);
    records += `${isComment(cells, request) ? '' : cells.map(flat).join('\t')}\n`;
    if (records.length < chunkLength && row < sheet.height) continue;
    totals.push(utf8(records));
    records = '';
  }
  totals.finish((text) => `in ${sheet.name}, ${text.replace(/^line/, 'row')}`);
}

/** @throws SqlError SQL_TABLE, INPUT_LOSS; InputError INPUT_HEADER */
export async function* sheetRows(sheet: SheetCells, request: CsvRequest): RowChunks {
  const { columns, onRow, note, lose } = request;
  const layout = sheetLayout(sheet, request);
  const firstRow = layout.lines[layout.dataFrom]!;
  const names =
    layout.header === null
      ? new Array<string>(sheet.width).fill('')
      : layout.rows[layout.header]!.slice(0, headerWidth(layout));
  const margin = marginColumns(sheet, firstRow, names.length);
  const sources = [...names.keys(), ...margin.map(([column]) => column)];
  const indexes = columns.indexesOf(sources.map((at) => names[at] ?? `column${at + 1}`));
  const writers = new Map(sources.map((column, at) => [column, columns.writer(indexes[at]!)]));
  columns.address = (row, index) => sheet.address(row, sources[indexes.indexOf(index ?? -1)]);
  const remarks = new SheetRemarks();
  for (const [column, row] of margin)
    remarks.add(
      sheet.address(row, column),
      `is in a column without a header, which is read as ${columns.names.all[indexes[names.length]!]}`,
    );
  // A range within one row is only a wide cell.
  const merged = sheet.merged.find(
    ({ top, left, bottom }) =>
      bottom > top && bottom >= firstRow && top < sheet.height && writers.has(left),
  );
  if (merged !== undefined)
    lose(
      'merged-cells',
      `${sheet.address(merged.top, merged.left)}:${columnName(merged.right)}${merged.bottom} is merged, so only its first row has the value: unmerge and fill the cells`,
    );
  const cells = new Array<string>(Math.max(-1, ...indexes) + 1);
  let chunk = '';
  for (const row of dataRows(sheet, layout, names, request, remarks)) {
    columns.position = row;
    onRow?.(row);
    cells.fill('');
    for (let at = sheet.ends[row - 1]!; at < sheet.ends[row]!; at++) {
      const writer = writers.get(sheet.columns[at]!);
      if (writer === undefined) continue;
      const text = sheet.texts[at]!;
      const type = sheet.types[at];
      if (type === 'number') cells[writer.index] = writer.number(text);
      else cells[writer.index] = type === 'clock' ? writer.clock(text) : writer.sheetText(text);
    }
    chunk += `${cells.join('\t')}\n`;
    if (chunk.length < chunkLength) continue;
    yield utf8(chunk);
    chunk = '';
  }
  yield utf8(chunk);
  for (const text of remarks.notes()) note(text);
  checkTotals(sheet, layout, request);
}
