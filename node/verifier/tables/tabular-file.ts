/** Reads rows from delimited text, Parquet or Excel: once to decide the types, and then for the values. */

import { SqlError } from '../../base/sql-error.ts';
import { type ColumnNames, nameKey } from '../../engines/reader/column-names.ts';
import { TableColumns } from '../../engines/reader/columns.ts';
import type { ReadOptions } from '../../engines/reader/options.ts';
import { type OpenedFile, readFile } from '../../engines/reader/read-file.ts';
import { decodeText, unescapeCell } from '../../engines/reader/rows.ts';
import type { RowChunks } from '../../engines/reader/source.ts';
import type { ExampleCell } from '../../engines/reader/tally.ts';
import type { InputFile } from '../../program/input.ts';
import type { TableRow } from './batch.ts';
import { quoted, TableError } from './error.ts';
import { type ReadingOptions, refuse, severalKeysAdvice } from './json-file.ts';
import {
  type CellConverter,
  checkReadable,
  converterFor,
  type SourceColumn,
} from './stored-column.ts';

export type RowFileOptions = ReadingOptions &
  ReadOptions & {
    /** The column or JSON field that contains the keys. With `hasIdParts`, commas separate several. */
    readonly key?: string | undefined;
    /** Columns that are kept as strings. */
    readonly text?: readonly string[];
    /** Keeps all columns as strings. */
    readonly isAllText?: boolean;
  };

export function keyNamesOf({ key = 'key', hasIdParts }: RowFileOptions): string[] {
  return hasIdParts ? key.split(',').map((name) => name.trim()) : [key];
}

export function joinedKey(parts: readonly string[]): string {
  return parts.length === 1 ? parts[0]! : JSON.stringify(parts);
}

function openRows(
  file: InputFile,
  options: RowFileOptions,
  onRow: (line: number) => void,
): OpenedFile {
  const { signal, accept } = options;
  const opened = readFile(
    file,
    { names: [], spellings: [] },
    {
      options,
      accept,
      receiver: 'table',
      expected: keyNamesOf(options),
      onRow,
      ...(signal && { signal }),
    },
  );
  async function* rows(): RowChunks {
    try {
      yield* opened.rows;
    } catch (cause) {
      if (!(cause instanceof SqlError && cause.code.startsWith('SQL_'))) throw cause;
      throw new TableError(
        'TABLE_FILE',
        cause.message,
        { line: opened.columns.position || null },
        { cause },
      );
    }
  }
  return { ...opened, rows: rows() };
}

/** Yields batches of rows in the reader's format, and the line on which each starts. */
async function* numberedRows(
  file: InputFile,
  options: RowFileOptions,
): AsyncGenerator<readonly [rows: string[], lines: number[]]> {
  const lines: number[] = [];
  for await (const chunk of openRows(file, options, (line) => lines.push(line)).rows) {
    const rows = decodeText(chunk).split('\n');
    rows.pop();
    yield [rows, lines.splice(0, rows.length)];
  }
}

/** Undoes the suffix that the reader gives a repeated name, since fields are case-sensitive. */
function fieldNames(file: InputFile, { all, spellings }: ColumnNames): readonly string[] {
  const names = all.map((name) => name.replace(/_\d+$/, ''));
  for (const [name, index] of spellings) names[index] = name.trim().normalize('NFC');
  const twice = names.find((name, at) => names.indexOf(name) < at);
  if (twice !== undefined) refuse(file, null, `has two columns ${quoted(twice)}: rename one`);
  return names;
}

/** Checks all column names in the options, and returns the indexes of the key's columns. */
function keyIndexes(file: InputFile, names: readonly string[], options: RowFileOptions): number[] {
  const { text = [], types = {}, dateFormat = {} } = options;
  const indexOf = (requested: string, option: string): number => {
    if (names.includes(requested)) return names.indexOf(requested);
    const [name, another] = names.filter((one) => nameKey(one) === nameKey(requested.trim()));
    if (another !== undefined)
      refuse(file, null, `has ${quoted(name!)} and ${quoted(another)}: give ${option} one of them`);
    if (name !== undefined) return names.indexOf(name);
    const all = names.slice(0, 20).map(quoted).join(', ');
    const advice = option === '--key' ? severalKeysAdvice(requested) : '';
    return refuse(
      file,
      null,
      `has no column ${quoted(requested)}: ${option} takes one of ${all}${advice}`,
    );
  };
  for (const name of text) indexOf(name, '--text');
  for (const name of Object.keys(types)) indexOf(name, '--type');
  if (typeof dateFormat !== 'string')
    for (const name of Object.keys(dateFormat)) indexOf(name, '--date-format');
  return keyNamesOf(options).map((name) => indexOf(name, '--key'));
}

type CellReader = (index: number, cell: string, line: number) => unknown;

/** A file that has been read once, and whose cells are still escaped. */
export type TabularFile = {
  readonly names: readonly string[];
  readonly columns: readonly SourceColumn[];
  /** The indexes of the key's columns. */
  readonly keys: readonly number[];
  readonly read: (cellOf: CellReader) => AsyncIterable<TableRow<Record<string, unknown>>>;
};

/**
 * Null if the file is empty.
 * @param onRow - Receives the line of each row during the first pass.
 */
export async function openTabular(
  file: InputFile,
  given: RowFileOptions,
  isParquet: boolean,
  onRow: (line: number) => void = () => {},
): Promise<TabularFile | null> {
  const texts = (given.text ?? []).map((name) => [name.trim(), 'text'] as const);
  const options = { ...given, types: { ...given.types, ...Object.fromEntries(texts) } };
  const { rows, columns, notes } = openRows(file, options, onRow);
  for await (const _ of rows);
  for (const text of notes) options.note(text.slice(`${file.path}: `.length));
  const table = new TableColumns(options);
  table.add(columns.evidence());
  const names = fieldNames(file, table.names);
  if (names.length === 0) {
    options.note('the file is empty');
    return null;
  }
  const keys = keyIndexes(file, names, options);
  const sourceColumns = table.decided().map((decided, index): SourceColumn => {
    const example = (cell: string, line: number): ExampleCell => ({
      place: columns.place(index, line),
      line,
      text: unescapeCell(cell),
    });
    return {
      ...decided,
      ...(given.isAllText && { given: { ...decided.given, type: 'text' } }),
      path: file.path,
      options,
      nulls: table.nulls,
      isDeclared: isParquet && columns.unit === 'row',
      note: options.note,
      example,
      find: async (test) => {
        for await (const [rows, lines] of numberedRows(file, options)) {
          const cells = rows.map((row) => row.split('\t', index + 1)[index] ?? '');
          const at = cells.findIndex(test);
          if (at >= 0) return example(cells[at]!, lines[at]!);
        }
        return undefined;
      },
    };
  });
  for (const column of sourceColumns) checkReadable(column);
  const fields = [...names.entries()].filter(([index]) => !keys.includes(index));
  // A copy of this object owns all its fields, so that even `__proto__` can be assigned.
  const blank: Record<string, unknown> = Object.fromEntries(fields.map(([, name]) => [name, null]));
  let isTrimReported = false;
  const keyCell = (cell: string, line: number): string => {
    const written = unescapeCell(cell);
    if (!isTrimReported && written !== written.trim()) {
      isTrimReported = true;
      options.note(
        `${columns.unit} ${line} has the key ${quoted(written)}, whose surrounding spaces are removed; to keep them, use JSON Lines`,
      );
    }
    return written.trim();
  };
  const read: TabularFile['read'] = async function* (cellOf) {
    for await (const [rows, lines] of numberedRows(file, options))
      for (let at = 0; at < rows.length; at++) {
        const cells = rows[at]!.split('\t');
        const line = lines[at]!;
        if (cells.length === 1 && names.length > 1 && columns.unit === 'line')
          refuse(
            file,
            line,
            `has no separator, so it is not a row: ${quoted(unescapeCell(cells[0]!))}`,
          );
        const value = { ...blank };
        for (const [index, name] of fields) value[name] = cellOf(index, cells[index] ?? '', line);
        const parts = keys.map((index) => keyCell(cells[index] ?? '', line));
        yield { key: joinedKey(parts), value, line };
      }
  };
  return { names, columns: sourceColumns, keys, read };
}

/** The rows of a file, with the types that its cells suggest. */
export async function tabularRows(
  ...given: Parameters<typeof openTabular>
): Promise<() => AsyncIterable<TableRow<Record<string, unknown>>>> {
  const opened = await openTabular(...given);
  if (opened === null) return async function* () {};
  const converters: CellConverter[] = [];
  for (const [index, column] of opened.columns.entries())
    if (!opened.keys.includes(index)) converters[index] = await converterFor(column);
  return () => opened.read((index, cell, line) => converters[index]!(cell, line));
}
