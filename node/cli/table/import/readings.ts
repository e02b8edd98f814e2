/** The ways in which the cells of a column can become values, in the order of preference. */

import { tryOrNull } from '../../../../protocol/errors.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { isBlank } from '../../../client/typed/import/check.ts';
import { type BigintPlaces, fromDigits } from '../../../definition/bigints.ts';
import { readMoment } from '../../../engines/reader/cells/dates.ts';
import { readBoolean } from '../../../engines/reader/cells/words.ts';
import type { ReportLoss } from '../../../engines/reader/losses.ts';
import { quoted, type TableError } from '../../../verifier/tables/error.ts';
import { roundedNumber } from '../../../verifier/tables/json-file.ts';

/** Undefined leaves the field out. @throws TableError TABLE_FILE */
export type CellReading = (cell: unknown, line: number) => unknown;

/** A column has one reading for its values, one for its empty strings, and one for its nulls. */
export const cellKinds = ['value', 'empty', 'null'] as const;
export type ImportCellKind = (typeof cellKinds)[number];
/** The index of the reading for each kind of cell. */
export type ReadingChoice = Readonly<Record<ImportCellKind, number>>;

export const firstChoice: ReadingChoice = { value: 0, empty: 0, null: 0 };

export type ImportColumn = {
  readonly field: string;
  readonly kindOf: (cell: unknown, line: number) => ImportCellKind;
  readonly readings: Readonly<Record<ImportCellKind, readonly CellReading[]>>;
  /** Why the cells have no type of their own. It is thrown unless the schema settles the matter. */
  readonly doubt?: TableError | undefined;
  /** Returns the reading of all cells, which warns about the first that it changes. */
  readonly settle: (choice: ReadingChoice) => CellReading;
};

/** Undefined if the value does not have this form. */
export type Conversion = (value: unknown) => unknown;

export const toBoolean: Conversion = (value) =>
  typeof value === 'object' ? undefined : (readBoolean(`${value}`.trim()) ?? undefined);

const toInteger: Conversion = (value) =>
  typeof value === 'string' && /^-?\d+$/.test(value) && Number.isSafeInteger(+value)
    ? +value
    : undefined;

export const toNested: Conversion = (value) => {
  if (typeof value !== 'string' || !/^[[{]/.test(value)) return undefined;
  return tryOrNull(() => parseJson(value)) ?? undefined;
};

/** For a field whose schema has a `bigint`, perhaps inside a list or an object. */
export function toBigints(places: BigintPlaces): Conversion {
  return (value) => fromDigits(toNested(value) ?? value, places);
}

/** As `toISOString` writes it, but with all digits of a longer fraction. */
function toTimestamp(value: unknown): string | undefined {
  if (typeof value !== 'string' || !/^\d{4}-\d\d-\d\d/.test(value)) return undefined;
  const key = readMoment(value.trim())?.keys.ymd;
  if (key === undefined || key === 'infinity') return undefined;
  const [date, time = '00:00:00', fraction = ''] = key.split(/[ .]/);
  return `${date}T${time}.${fraction.padEnd(3, '0')}Z`;
}

const toMilliseconds: Conversion = (value) => {
  const text = toTimestamp(value);
  return text && Date.parse(`${text.slice(0, 23)}Z`);
};

export const momentConversions: readonly Conversion[] = [toTimestamp, toMilliseconds];
export const allConversions = [toInteger, toBoolean, ...momentConversions, toNested];

export type ColumnSource = Pick<ImportColumn, 'field' | 'doubt'> & {
  /** The reading without a schema. */
  readonly read: CellReading;
  /** The cell as a string, unless it is null or its spelling is unknown. */
  readonly written: CellReading;
  /** False for a cell that surely has a value. */
  readonly mayBeBlank: (cell: unknown) => boolean;
  /** Whether the values may stay as written. */
  readonly allowsWritten: boolean;
  readonly conversions: readonly Conversion[];
  /** Is called if `read` is chosen. */
  readonly onRead?: () => void;
  readonly placeOf: (line: number) => string;
  readonly note: (text: string) => void;
  readonly lose: ReportLoss;
};

/** @param resultOf - What the warning says that a cell becomes, or null if the cell needs none. */
function warningOnce(
  reading: CellReading,
  { field, written, placeOf, note }: ColumnSource,
  resultOf: (value: unknown, cell: unknown, line: number) => string | null,
): CellReading {
  let hasWarned = false;
  return (cell, line) => {
    const value = reading(cell, line);
    const result = hasWarned ? null : resultOf(value, cell, line);
    if (result === null) return value;
    hasWarned = true;
    const text = quoted(`${written(cell, line)}`);
    note(
      `${placeOf(line)} has ${text} in the column ${quoted(field)}, which is stored as ${result}`,
    );
    return value;
  };
}

function convertedText(value: unknown, convert: Conversion): string {
  if (convert === toNested) return 'parsed JSON';
  const zone = momentConversions.includes(convert) ? ' in UTC' : '';
  return `${JSON.stringify(value)}${zone}`;
}

/** Whether a conversion that fits a text drops some of its digits. */
function isRounded(text: string, convert: Conversion): boolean {
  if (convert === toNested) return roundedNumber(text) !== undefined;
  return convert === toMilliseconds && /\.\d{3}0*[1-9]/.test(toTimestamp(text)!);
}

export function columnOf(source: ColumnSource, own: readonly Conversion[] = []): ImportColumn {
  const { field, doubt, read, written, mayBeBlank } = source;
  const conversions = [...own, ...source.conversions];
  const plain = source.allowsWritten ? [read, written] : [read];
  // A cell that a conversion does not fit stays as it is, so the schema refuses only its row.
  const converted = conversions.map(
    (convert): CellReading =>
      (cell, line) => {
        const value = read(cell, line);
        return convert(value) ?? value;
      },
  );
  const blanks = [read, () => undefined, () => null, written];
  const readings = { value: [...plain, ...converted], empty: blanks, null: blanks };
  const kindOf = (cell: unknown, line: number): ImportCellKind => {
    const value = mayBeBlank(cell) ? read(cell, line) : true;
    return value === '' ? 'empty' : value == null ? 'null' : 'value';
  };
  const settled = (choice: ReadingChoice, kind: ImportCellKind): CellReading => {
    const reading = readings[kind][choice[kind]]!;
    // The reader has its own warnings for its own reading.
    if (choice.value === 0) return reading;
    if (kind !== 'value')
      return warningOnce(reading, source, (value, cell, line) =>
        isBlank(value) && !isBlank(written(cell, line)) ? 'a missing value' : null,
      );
    const convert = conversions[choice.value - plain.length];
    if (convert === undefined) return reading;
    const exact: CellReading = (cell, line) => {
      const given = read(cell, line);
      const value = convert(given) ?? given;
      if (value !== given && isRounded(`${given}`, convert))
        source.lose(
          'rounding',
          `${source.placeOf(line)} has ${quoted(`${given}`)} in the column ${quoted(field)}, which is rounded to match the schema`,
        );
      return value;
    };
    return warningOnce(exact, source, (value, cell, line) =>
      value === read(cell, line) ? null : `${convertedText(value, convert)} to match the schema`,
    );
  };
  const settle = (choice: ReadingChoice): CellReading => {
    if (choice.value === 0) source.onRead?.();
    const chosen = Object.fromEntries(cellKinds.map((kind) => [kind, settled(choice, kind)]));
    return (cell, line) => chosen[kindOf(cell, line)]!(cell, line);
  };
  return { field, doubt, kindOf, readings, settle };
}

/** The key is the row's id. It is a field too only if the schema needs that. */
export function keyColumn(field: string): ImportColumn {
  const asField = [(id: unknown) => id, toInteger, ...momentConversions, toNested];
  const value: CellReading[] = [
    () => undefined,
    ...asField.map((to) => (id: unknown) => to(id) ?? id),
  ];
  return {
    field,
    kindOf: () => 'value',
    readings: { value, empty: [], null: [] },
    settle: (choice) => value[choice.value]!,
  };
}
