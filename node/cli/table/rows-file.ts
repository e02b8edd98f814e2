/** Reads the rows of a new table from a CSV or JSON file. */

import { RecordFilter, titleCount } from '../../../protocol/input/records.ts';
import { escapedLineEnds, TableReader } from '../../../protocol/input/table.ts';
import { type TableLayout, tableLayout } from '../../../protocol/input/table-layout.ts';
import type { TableRow } from '../../client/tables/batch.ts';
import { quoted } from '../../client/tables/error.ts';
import {
  keyIn,
  messagesIn,
  objectsOf,
  type ReadingOptions,
  refuse,
  textOf,
} from '../../client/tables/json-file.ts';
import type { InputFile } from '../../program/input.ts';
import { peeked } from '../../program/unpack.ts';

export type RowFileOptions = ReadingOptions & {
  /** The column or JSON field that contains the keys. */
  readonly key?: string | undefined;
  /** Columns that are kept as strings. */
  readonly text?: readonly string[];
  readonly headerLine?: number | undefined;
};

/** Only small files are checked for totals rows, because those occur in spreadsheets. */
const totalsBytesMax = 2 * 1024 * 1024;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Reads a table once to infer its column types, and returns a function that reads its rows. */
export async function rowsIn(
  file: InputFile,
  options: RowFileOptions,
): Promise<() => AsyncIterable<TableRow>> {
  const text = textOf(file, options);
  const [start] = await peeked(text, 4_096);
  await text.return();
  const { key } = options;
  if (!/^\s*(\[\s*(\{|\]|$)|\{\s*["}])/.test(decoder.decode(start.subarray(0, 4_096))))
    return delimitedRows(file, options);
  if (key === undefined) return () => messagesIn(file, 'value', options);
  return async function* () {
    for await (const some of objectsOf(file, options))
      for (const [object, line] of some) {
        const { [key]: _, ...value } = object;
        yield { key: keyIn(file, object, key, line), value, line };
      }
  };
}

type Cells = readonly string[];
type DataRecords = {
  readonly titles: Cells;
  readonly rows: readonly (readonly [cells: Cells, line: number])[];
};

const escaped: Readonly<Record<string, string>> = { t: '\t', n: '\n' };
const cellsOf = (record: string): string[] =>
  record.includes('\\')
    ? record.split('\t').map((cell) => cell.replace(/\\(.)/g, (_, sign) => escaped[sign] ?? sign))
    : record.split('\t');

/** Yields the data records in batches, each record with the number of its first line. */
async function* recordsOf(file: InputFile, options: RowFileOptions): AsyncGenerator<DataRecords> {
  const { key = 'key', headerLine = null, note } = options;
  const reader = new TableReader(() => ({ columns: [], dataFrom: 0 }));
  let layout: TableLayout | undefined;
  let totals = null as RecordFilter | null;
  let titles: Cells = [];
  let index = 0;
  let line = 0;
  let bytes = 0;
  let isShort = false;
  const take = (records: Uint8Array): DataRecords => {
    const rows: DataRecords['rows'][number][] = [];
    if (records.length === 0) return { titles, rows };
    if (layout === undefined) {
      layout = tableLayout(reader.head()!, { headerLine, names: [key], needsTitles: true });
      totals = new RecordFilter(layout, {
        action: 'report',
        plain: [],
        keepsTotals: false,
        receiver: 'table',
      });
      const header = layout.header === null ? [] : layout.rows[layout.header]!;
      titles = Array.from({ length: titleCount(layout) }, (_, at) => header[at] ?? '');
      line = layout.lines[0]!;
    }
    bytes += records.length;
    if (bytes > totalsBytesMax) totals = null;
    totals?.push(records);
    const isPadded = titles.length > 1 && titles.slice(1).every((title) => title.startsWith(' '));
    for (const record of decoder.decode(records).split('\n').slice(0, -1)) {
      const own = line;
      line += 1 + (record.includes('\\') ? escapedLineEnds(Buffer.from(record)) : 0);
      if (index++ < layout.dataFrom) continue;
      const cells = cellsOf(record);
      const filled = cells.findLastIndex((cell) => cell.trim() !== '') + 1;
      if (filled > titles.length)
        refuse(
          file,
          own,
          `has ${filled} cells, and the table ${titles.length} titles: put a cell with a separator in quotes, or name the line of the titles with --header-line`,
        );
      if (filled === 0) continue;
      if (titles.length > 1 && titles.every((title, at) => title === unmarked(cells[at]))) {
        note(`line ${own} repeats the column titles, and is left out`);
        continue;
      }
      if (cells.length === 1 && titles.length > 1)
        refuse(file, own, `has no separator, and so is no row: ${quoted(cells[0]!)}`);
      if (cells.length < titles.length && !isShort)
        note(`line ${own} is the first with fewer cells than titles; those it lacks are empty`);
      isShort ||= cells.length < titles.length;
      rows.push([isPadded ? cells.map((cell) => cell.trim()) : cells, own]);
    }
    return { titles, rows };
  };
  for await (const text of textOf(file, options)) yield take(reader.push(text));
  yield take(reader.finish());
  totals?.finish();
  for (const message of totals?.notes() ?? []) note(message);
}

/** Strips a byte-order mark. Concatenated files have one before each header row. */
function unmarked(cell = ''): string {
  return cell[0] === '\ufeff' ? cell.replace(/^\ufeff(?:"([^"]*)")?/, '$1') : cell;
}

/**
 * What a column's cells contain. A *code* is a string of digits, such as `007`, that would change if
 * it were converted to a number.
 */
type CellKinds = {
  wholes: number;
  others: number;
  code: readonly [cell: string, line: number] | null;
  other: readonly [cell: string, line: number] | null;
};

async function delimitedRows(file: InputFile, options: RowFileOptions) {
  const tallies: CellKinds[] = [];
  let titles: Cells = [];
  for await (const some of recordsOf(file, options)) {
    ({ titles } = some);
    while (tallies.length < titles.length)
      tallies.push({ wholes: 0, others: 0, code: null, other: null });
    for (const [cells, line] of some.rows)
      for (const [at, tally] of tallies.entries()) {
        // In a column with missing values, pandas writes 5 as 5.0.
        const cell = cells[at]?.trim().replace(/(?<=\d)\.0$/, '') ?? '';
        if (cell === '') continue;
        if (!/^-?\d+$/.test(cell)) {
          tally.others++;
          tally.other ??= [cell, line];
        } else if (Number.isSafeInteger(Number(cell)) && `${Number(cell)}` === cell) tally.wholes++;
        else tally.code ??= [cell, line];
      }
  }
  if (titles.length === 0) refuse(file, null, 'is empty');
  const names = titles.map((title, at) => title.trim().normalize('NFC') || `column${at + 1}`);
  const twice = names.find((name, at) => names.indexOf(name) < at);
  if (twice !== undefined) refuse(file, null, `has two columns ${quoted(twice)}: rename one`);
  const placeOf = (requested: string, option: string): number => {
    const loose = (name: string): string => name.trim().normalize('NFC').toLowerCase();
    const exact = names.indexOf(requested);
    const at = exact >= 0 ? exact : names.findIndex((name) => loose(name) === loose(requested));
    const all = names.slice(0, 20).map(quoted).join(', ');
    if (at < 0)
      refuse(file, null, `has no column ${quoted(requested)}: ${option} takes one of ${all}`);
    return at;
  };
  const key = placeOf(options.key ?? 'key', '--key');
  const texts = [key, ...(options.text ?? []).map((name) => placeOf(name, '--text'))];
  const columns = names
    .map((name, at) => ({
      name,
      at,
      isNumber: !texts.includes(at) && isWhole(file, name, tallies[at]!, options.note),
    }))
    .filter(({ at }) => at !== key);
  return async function* (): AsyncGenerator<TableRow> {
    for await (const { rows } of recordsOf(file, options))
      for (const [cells, line] of rows) {
        const fields = columns.map(({ name, at, isNumber }) => {
          const cell = cells[at] ?? '';
          return [name, !isNumber ? cell : cell.trim() === '' ? null : Number(cell)];
        });
        yield { key: cells[key]?.trim() ?? '', value: Object.fromEntries(fields), line };
      }
  };
}

/**
 * Whether a column contains integers. A single typo must not silently turn all amounts into strings,
 * which a program would concatenate instead of adding.
 */
function isWhole(
  file: InputFile,
  name: string,
  { wholes, others, code, other }: CellKinds,
  note: RowFileOptions['note'],
): boolean {
  const odd = other ?? code;
  if (odd === null) return wholes > 0;
  const message = `has ${quoted(odd[0])} in the column ${quoted(name)}`;
  if (other !== null && wholes >= others)
    refuse(
      file,
      odd[1],
      `${message}, where others have whole numbers: correct it, or keep the column as text with --text`,
    );
  if (
    other === null ||
    wholes > 0 ||
    /^[-+(\p{Sc}\s]*\d[\d.,' \u00a0eE+-]*[)%\p{Sc}\s]*$/u.test(odd[0])
  )
    note(`line ${odd[1]} ${message}, so all of it stays text`);
  return false;
}
