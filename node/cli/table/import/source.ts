/** Opens the file of an import as rows whose cells are not converted yet. */
import { isBlank } from '../../../client/typed/import/check.ts';
import { missingWord } from '../../../engines/reader/cells/words.ts';
import { lossCheck } from '../../../engines/reader/losses.ts';
import { emptyString, unescapeCell } from '../../../engines/reader/rows.ts';
import { isTemporal } from '../../../engines/reader/tally.ts';
import type { InputFile } from '../../../program/input.ts';
import type { Streamed, TableRow } from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { jsonRowsIn, startOf } from '../../../verifier/tables/rows-file.ts';
import { converterFor, type SourceColumn } from '../../../verifier/tables/stored-column.ts';
import {
  keyNamesOf,
  openTabular,
  type RowFileOptions,
} from '../../../verifier/tables/tabular-file.ts';
import {
  allConversions,
  type CellReading,
  type ColumnSource,
  type Conversion,
  columnOf,
  type ImportColumn,
  momentConversions,
  toBoolean,
  toNested,
} from './readings.ts';

export type ImportSource = {
  /** The values are objects of cells, by column. In JSON, they can be anything. */
  readonly rows: () => Streamed<TableRow>;
  /** Empty if the file has pairs of a key and a value. The key of several columns is a JSON list. */
  readonly keyNames: readonly string[];
  /** Cells of one class have the same type, and are either all blank or all not. */
  readonly classOf: (cell: unknown) => string;
  /** `own` has the conversions that suit only this column's field. */
  readonly column: (
    name: string,
    isExport: boolean,
    own: readonly Conversion[],
  ) => Promise<ImportColumn>;
};

/** The length of the JSON of the rows that are kept in memory, which take several times as much there. */
const keptLengthMax = 2 ** 23;

/** An import passes over its rows several times. They are read only once, unless there are too many to keep. */
export function readOnce<Row>(open: () => AsyncIterable<Row>): () => Streamed<Row> {
  let kept: Row[] | undefined;
  let length = 0;
  async function* keeping(): AsyncGenerator<Row> {
    const rows: Row[] = [];
    for await (const row of open()) {
      if (length <= keptLengthMax) {
        rows.push(row);
        length += JSON.stringify(row).length;
      }
      yield row;
    }
    if (length <= keptLengthMax) kept = rows;
  }
  return () => kept ?? keeping();
}

/** The digits of a whole number are the only spelling that a typed value is sure to have. */
const digitsOf = (value: unknown): unknown => (Number.isSafeInteger(value) ? `${value}` : value);

function jsonSource(file: InputFile, options: RowFileOptions): ImportSource {
  const cells = { read: (cell: unknown) => cell, written: digitsOf, mayBeBlank: isBlank };
  return {
    rows: readOnce(() => jsonRowsIn(file, options)),
    keyNames: options.key === undefined ? [] : keyNamesOf(options),
    classOf: (cell) => (isBlank(cell) ? `${cell}` : typeof cell),
    column: async (field, _, own) =>
      columnOf(
        {
          ...cells,
          field,
          allowsWritten: true,
          conversions: allConversions,
          placeOf: (line) => `line ${line}`,
          note: options.note,
          lose: lossCheck(file.path, options.accept, options.note),
        },
        own,
      ),
  };
}

function mayBeBlank({ nulls }: SourceColumn, cell: string): boolean {
  if (cell === '' || nulls.has(cell)) return true;
  const text = unescapeCell(cell).trim();
  return text === '' || missingWord.test(text);
}

function writtenCell({ nulls, isDeclared }: SourceColumn, cell: string): string | null {
  if (cell === '') return isDeclared ? null : '';
  return cell !== emptyString && nulls.has(cell) ? null : unescapeCell(cell);
}

type CellsSource = Omit<ColumnSource, 'field' | 'mayBeBlank' | 'placeOf' | 'note' | 'lose'>;

/** The reader's warnings describe its own reading, so they wait until that is chosen. */
async function inferredCells(column: SourceColumn): Promise<CellsSource> {
  const { given, evidence, isDeclared } = column;
  const { declaredBoolean, real, localDate } = evidence.examples;
  const asText: CellReading = (cell) => writtenCell(column, cell as string);
  const held: string[] = [];
  let note = (text: string): void => void held.push(text);
  const onRead = (): void => {
    note = column.note;
    for (const text of held) note(text);
  };
  try {
    const read = (await converterFor({ ...column, note: (text) => note(text) })) as CellReading;
    const isSpelled = !declaredBoolean && !(isDeclared && real);
    const written: CellReading = isSpelled ? asText : (cell, line) => digitsOf(read(cell, line));
    if (given.type === undefined)
      return { read, written, onRead, allowsWritten: true, conversions: allConversions };
    const forms = isTemporal(given.type) ? momentConversions : [];
    return { read, written, onRead, allowsWritten: false, conversions: forms };
  } catch (doubt) {
    const isInstructed = given.type !== undefined || (given.order !== undefined && localDate);
    if (!(doubt instanceof TableError) || isInstructed) throw doubt;
    return {
      read: asText,
      written: asText,
      onRead: () =>
        column.note(
          `the column ${quoted(column.name)} is given to the schema as written, in strings`,
        ),
      doubt,
      allowsWritten: false,
      conversions: [toBoolean, toNested],
    };
  }
}

/** An export writes everything but a string as JSON. */
function exportedValue(text: string): unknown {
  if (text === 'true' || text === 'false') return text === 'true';
  return Number.isFinite(+text) && `${+text}` === text ? +text : (toNested(text) ?? text);
}

/** Undoes `export-formats.ts`. Other collections share the column, so nothing is inferred from its cells. */
function exportedCells(column: SourceColumn): CellsSource {
  const { isDeclared, evidence, note } = column;
  const { declaredString, declaredBoolean, number } = evidence.examples;
  const hasOnlyStrings = isDeclared && declaredString && !number && !declaredBoolean;
  const written: CellReading = (cell) => {
    const text = writtenCell(column, cell as string);
    if (isDeclared || text === null || !/^'(\s*[=+\-@＝＋－＠]|[\t\r])/.test(text)) return text;
    note(`the column ${quoted(column.name)} loses the ' that an export puts before a formula`);
    return text.slice(1);
  };
  const read: CellReading = (cell, line) => {
    if (cell === '') return undefined;
    const text = written(cell, line) as string | null;
    if (text === null || hasOnlyStrings) return text;
    if (declaredBoolean && !number && /^[01]$/.test(text)) return text === '1';
    // The reader writes the double 5 as 5.0.
    return exportedValue(isDeclared ? text.replace(/^(-?\d+)\.0$/, '$1') : text);
  };
  return { read, written, allowsWritten: true, conversions: allConversions };
}

export async function openSource(
  file: InputFile,
  options: RowFileOptions,
): Promise<ImportSource | null> {
  const start = await startOf(file, options);
  if (start === 'json') return jsonSource(file, options);
  const opened = await openTabular(file, options, start === 'parquet');
  if (opened === null) return null;
  const { names, columns, keys, read } = opened;
  return {
    rows: readOnce(() => read((_, cell) => cell)),
    keyNames: keys.map((index) => names[index]!),
    classOf: (cell) =>
      mayBeBlank(columns[keys[0]!]!, cell as string)
        ? `${cell}`
        : typeof exportedValue(unescapeCell(`${cell}`)),
    column: async (name, isExport, own) => {
      const column = columns[names.indexOf(name)]!;
      const cells =
        isExport && !column.given.type ? exportedCells(column) : await inferredCells(column);
      const field = isExport ? name.replace(/^value_(?=key$)/i, '') : name;
      return columnOf(
        {
          ...cells,
          field,
          mayBeBlank: (cell) => mayBeBlank(column, cell as string),
          placeOf: (line) => column.example('', line).place.replace(` of ${file.path}`, ''),
          note: options.note,
          lose: lossCheck(file.path, options.accept, options.note),
        },
        own,
      );
    },
  };
}
