/** Reads the rows of a new table from a CSV or JSON file. */

import { cellsOf } from '../../../protocol/input/csv.ts';
import { peeked } from '../../program/decompress.ts';
import type { InputFile } from '../../program/input.ts';
import { jsonTestBytes, startsLikeJson } from '../../sql/legacy/json.ts';
import {
  filledCount,
  type RecordWalk,
  recordBatches,
  tooManyCells,
  withoutByteOrderMark,
} from '../../sql/legacy/record-walk.ts';
import type { TableRow } from './batch.ts';
import { quoted } from './error.ts';
import { keyIn, messagesIn, objectsOf, type ReadingOptions, refuse, textOf } from './json-file.ts';

export type RowFileOptions = ReadingOptions & {
  /** The column or JSON field that contains the keys. */
  readonly key?: string | undefined;
  /** Columns that are kept as strings. */
  readonly text?: readonly string[];
  readonly headerLine?: number | undefined;
};

const lineFeed = 0x0a;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Reads a table once to infer its column types, and returns a function that reads its rows. */
export async function rowsIn(
  file: InputFile,
  options: RowFileOptions,
): Promise<() => AsyncIterable<TableRow>> {
  const text = textOf(file, options);
  const [start] = await peeked(text, jsonTestBytes);
  await text.return();
  const { key } = options;
  if (!startsLikeJson(start)) return delimitedRows(file, options);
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
  readonly header: Cells;
  readonly rows: readonly (readonly [cells: Cells, line: number])[];
};

/** Yields the data records in batches, each record with the number of its first line. */
async function* recordsOf(file: InputFile, options: RowFileOptions): AsyncGenerator<DataRecords> {
  const { key = 'key', headerLine = null, note } = options;
  let isShort = false;
  /** The cells of a data record; null for an empty record or a repeated header row. */
  const dataCells = (record: string, { names, line, isPadded }: RecordWalk): Cells | null => {
    const cells = record.includes('\\') ? cellsOf(record) : record.split('\t');
    const filled = filledCount(cells);
    if (filled > names.length) refuse(file, line, tooManyCells(filled, names.length));
    if (filled === 0) return null;
    if (
      names.length > 1 &&
      names.every((name, at) => name === withoutByteOrderMark(cells[at] ?? ''))
    ) {
      note(`line ${line} repeats the header row and is skipped`);
      return null;
    }
    if (cells.length === 1 && names.length > 1)
      refuse(file, line, `has no separator, so it is not a row: ${quoted(cells[0]!)}`);
    if (cells.length < names.length && !isShort)
      note(
        `line ${line} is the first with fewer cells than the header row; the missing cells are empty`,
      );
    isShort ||= cells.length < names.length;
    return isPadded ? cells.map((cell) => cell.trim()) : cells;
  };
  const batches = recordBatches(textOf(file, options), {
    headerLine,
    names: [key],
    receiver: 'table',
  });
  let lastWalk: RecordWalk | undefined;
  for await (const [walk, records] of batches) {
    const rows: DataRecords['rows'][number][] = [];
    const texts = decoder.decode(records).split('\n');
    let at = 0;
    walk.forEach(records, (start) => {
      const record = texts[at++]!;
      const cells = walk.index < walk.layout.dataFrom ? null : dataCells(record, walk);
      if (cells !== null) rows.push([cells, walk.line]);
      return records.indexOf(lineFeed, start);
    });
    lastWalk = walk;
    yield { header: walk.names, rows };
  }
  for (const message of lastWalk?.finish() ?? []) note(message);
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
  let header: Cells = [];
  for await (const some of recordsOf(file, options)) {
    ({ header } = some);
    while (tallies.length < header.length)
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
  if (header.length === 0) refuse(file, null, 'is empty');
  const names = header.map((cell, at) => cell.trim().normalize('NFC') || `column${at + 1}`);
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
