/**
 * Decides how the cells of a column become JSON values.
 *
 * Stored rows are final, and any program may use them in any way. So a column that has several readings is
 * refused, even where a query would only get a warning.
 */

import { shellWord } from '../../base/text.ts';
import { resemblesDate } from '../../engines/reader/cells/dates.ts';
import { readNumber } from '../../engines/reader/cells/numbers.ts';
import type { DecidedColumn } from '../../engines/reader/column-type.ts';
import type { ReadOptions } from '../../engines/reader/options.ts';
import { emptyString, unescapeCell } from '../../engines/reader/rows.ts';
import { type ExampleCell, isNumeric, isTemporal } from '../../engines/reader/tally.ts';
import { cellValue } from '../../engines/reader/values.ts';
import { quoted, TableError } from './error.ts';
import { keepsDigits } from './exact-number.ts';

/** A column of a file that has been read once. Its cells are escaped. */
export type SourceColumn = DecidedColumn & {
  readonly path: string;
  readonly options: ReadOptions;
  readonly nulls: ReadonlySet<string>;
  /** Whether the file declares its strings and NULLs, as Parquet does. */
  readonly isDeclared: boolean;
  readonly note: (text: string) => void;
  readonly example: (cell: string, line: number) => ExampleCell;
  /** Reads the file again, up to the first cell that passes the test. */
  readonly find: (test: (cell: string) => boolean) => Promise<ExampleCell | undefined>;
};

export type CellConverter = (cell: string, line: number) => string | number | boolean | null;

function describe({ name }: SourceColumn, { place, text }: ExampleCell, reason: string): string {
  return `${place} has ${quoted(text)} in the column ${quoted(name)}, ${reason}`;
}

function warnAbout(column: SourceColumn, cell: ExampleCell | undefined, reason: string): void {
  if (cell)
    column.note(
      describe(column, { ...cell, place: cell.place.replace(` of ${column.path}`, '') }, reason),
    );
}

function refuseAny(column: SourceColumn, cell: ExampleCell | undefined, reason: string): void {
  if (cell === undefined) return;
  throw new TableError('TABLE_FILE', describe(column, cell, reason), { line: cell.line || null });
}

const typeOption = ({ name }: SourceColumn, type: string): string =>
  `--type ${shellWord(name)}=${type}`;
const textAdvice = ({ name }: SourceColumn): string =>
  `to keep the column as written, add --text ${shellWord(name)}`;

/** Refuses a column whose cells are in doubt even as strings. @throws TableError TABLE_FILE */
export function checkReadable(column: SourceColumn): void {
  const { unreadable, irregularQuotes } = column.evidence.examples;
  if (unreadable)
    throw new TableError(
      'TABLE_FILE',
      `the column ${quoted(column.name)} of ${unreadable.place} ${unreadable.text}`,
    );
  refuseAny(
    column,
    irregularQuotes,
    'whose quotes are irregular: add --quote none if quotes are ordinary characters, or --escape with the character that precedes a quote inside a cell',
  );
}

/** This function and the converter throw TableError TABLE_FILE. */
export async function converterFor(column: SourceColumn): Promise<CellConverter> {
  const { type, given, notation, evidence } = column;
  if (given.type === 'text' || isDeclaredText(column)) return stringConverter(column);
  if (type === 'text') {
    checkStrings(column);
    return stringConverter(column);
  }
  if (notation === 'letters') {
    await checkLetters(column);
    return stringConverter(column);
  }
  if (await hasLongIds(column)) return stringConverter(column);
  const { marker, infinite } = evidence.examples;
  refuseAny(
    column,
    infinite,
    `which a row cannot hold: declare it a missing value with --null; ${textAdvice(column)}`,
  );
  if (marker?.text.trim())
    warnAbout(column, marker, `which is stored as a missing value; ${textAdvice(column)}`);
  if (isNumeric(type)) return numberConverter(column);
  if (isTemporal(type)) return reportingChanges(column, await momentConverter(column));
  const convert: CellConverter = (cell) => cellValue(cell, column, column.nulls);
  return notation === 'digits' ? convert : reportingChanges(column, convert);
}

/** Parquet's own dates arrive in ISO 8601, so cells in any other form were declared as strings. */
function isDeclaredText({ isDeclared, type, given, evidence }: SourceColumn): boolean {
  const { number, declaredBoolean, localDate } = evidence.examples;
  if (!isDeclared || given.type || number || declaredBoolean) return false;
  return localDate ? given.order === undefined : !isTemporal(type);
}

function checkStrings(column: SourceColumn): void {
  const { obstacle, evidence } = column;
  const { text, number, fraction, formatted, booleanWord, localDate } = evidence.examples;
  if (obstacle) {
    const { spelledText, declaredPoint, huge } = evidence.examples;
    const isCode =
      obstacle.kind === 'code' && !(spelledText ? declaredPoint : fraction) && !formatted;
    // The reader's advice for codes is about queries.
    const reason =
      obstacle.kind === 'code'
        ? `which may be a code, so the column is text: for numbers, add ${typeOption(column, fraction || huge ? 'decimal' : 'integer')}; ${textAdvice(column)}`
        : obstacle.reason;
    (isCode ? warnAbout : refuseAny)(column, obstacle.cell, reason);
  } else if (text && resemblesDate(text.text))
    refuseAny(
      column,
      text,
      `which is not a date in a known form: write it as 2024-12-31; ${textAdvice(column)}`,
    );
  else if (text && /[.,\p{Sc}]/u.test(text.text) && readNumber(text.text.trim()))
    refuseAny(
      column,
      text,
      `which may be an amount: add ${typeOption(column, 'decimal')}; ${textAdvice(column)}`,
    );
  else if (
    number ||
    booleanWord ||
    localDate ||
    /^[-+(\p{Sc}\s]*\d[\d.,'\s+-]*[)%\p{Sc}]*$/u.test(text?.text ?? '')
  )
    warnAbout(column, text, 'so the whole column is stored as strings');
}

/** Y and N, T and F, and PostgreSQL's t or f may be booleans. Other letters are likely to be codes. */
async function checkLetters(column: SourceColumn): Promise<void> {
  const { booleanLetter, booleanWord } = column.evidence.examples;
  // Yes and No beside other answers stay strings, as in a query.
  if (booleanLetter === undefined) return;
  const letter = booleanLetter.text.trim();
  const opposite = { y: 'n', n: 'y', t: 'f', f: 't' }[letter.toLowerCase()];
  const advice = `for booleans, add ${typeOption(column, 'boolean')}`;
  if (
    booleanWord ||
    /[tf]/.test(letter) ||
    (await column.find((cell) => cell.trim().toLowerCase() === opposite))
  )
    refuseAny(
      column,
      booleanLetter,
      `which may be a boolean or a code: ${advice}; ${textAdvice(column)}`,
    );
  warnAbout(column, booleanLetter, `which is stored as a string; ${advice}`);
}

/** Whether a column of plain digits exceeds the range of a row's numbers. Warns if it does. */
async function hasLongIds(column: SourceColumn): Promise<boolean> {
  const { long, veryLong, formatted } = column.evidence.examples;
  if (column.type !== 'integer' || column.given.type || formatted || !(long ?? veryLong))
    return false;
  const found = await column.find((cell) => Math.abs(Number(cell)) > Number.MAX_SAFE_INTEGER);
  warnAbout(column, found, 'which is beyond 2^53, so the whole column is stored as strings');
  return found !== undefined;
}

function stringConverter(column: SourceColumn): CellConverter {
  const { nulls, options, given, isDeclared } = column;
  const keepsMarkers = given.type === 'text' && options.nulls === undefined;
  if (!keepsMarkers && options.nulls === undefined && column.evidence.examples.null?.text)
    warnAbout(
      column,
      column.evidence.examples.null,
      `which is stored as null; ${textAdvice(column)}`,
    );
  let isSpaceReported = false;
  let isJsonReported = given.type === 'text';
  return (cell, line) => {
    if (cell === '') return isDeclared ? null : '';
    if (!keepsMarkers && cell !== emptyString && nulls.has(cell)) return null;
    const text = unescapeCell(cell);
    if (!isSpaceReported && text !== text.trim()) {
      isSpaceReported = true;
      warnAbout(
        column,
        column.example(cell, line),
        'whose surrounding spaces are kept, unlike those of a key; if it names a row, remove them',
      );
    }
    if (!isJsonReported && /^(\[.*\]|\{.*\})$/s.test(text)) {
      isJsonReported = true;
      warnAbout(
        column,
        column.example(cell, line),
        'which is stored as a string; for lists and objects, use JSON Lines',
      );
    }
    return text;
  };
}

function numberConverter(column: SourceColumn): CellConverter {
  const { given, nulls, options } = column;
  if (given.type === undefined && options.decimal === undefined)
    refuseAny(
      column,
      column.evidence.examples.mayBeList,
      `which may be a number or a list: add --decimal comma; ${textAdvice(column)}`,
    );
  if (given.type === undefined)
    warnAbout(
      column,
      column.evidence.examples.numberAsText,
      `which is in a text cell but is stored as a number; ${textAdvice(column)}`,
    );
  let isReported = given.type === 'real';
  return (cell, line) => {
    const plain = cellValue(cell, column, nulls);
    if (typeof plain !== 'string') return null;
    const value = Number(plain);
    if (!(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
      refuseAny(
        column,
        column.example(cell, line),
        `but numbers in a row must be within ±(2^53 - 1): ${textAdvice(column)}`,
      );
    if (given.type !== 'real' && !keepsDigits(plain))
      refuseAny(
        column,
        column.example(cell, line),
        `which would be rounded to ${value}: to allow that, add ${typeOption(column, 'real')}; ${textAdvice(column)}`,
      );
    // In a column with missing values, pandas writes 5 as 5.0.
    if (!isReported && !/^\s*-?\d+(\.0)?\s*$/.test(cell)) {
      isReported = true;
      const caution =
        column.type === 'integer'
          ? ''
          : '; programs compute in floating point, so calculate money in whole cents';
      warnAbout(
        column,
        column.example(cell, line),
        `which is stored as the number ${value}${caution}; ${textAdvice(column)}`,
      );
    }
    return value;
  };
}

const isoDateLength = 10;
/** Parsing a date is expensive, and most columns repeat a few thousand days. */
const cachedMomentsMax = 20_000;

async function momentConverter(column: SourceColumn): Promise<CellConverter> {
  const { type, given, nulls } = column;
  const { examples } = column.evidence;
  if (given.order === undefined) {
    refuseAny(
      column,
      examples.shortYear,
      `whose year has two digits: for years from 1969 to 2068, add --date-format ${column.notation ?? 'dmy'}; ${textAdvice(column)}`,
    );
    if (!examples['not-mdy'] && !examples['not-dmy'])
      refuseAny(
        column,
        examples.customaryDate,
        'and no cell shows the order of day and month: add --date-format dmy or --date-format mdy',
      );
  }
  if (given.type === undefined && examples.offset)
    refuseAny(
      column,
      examples.noOffset,
      `which has no offset, unlike other cells: to take it as UTC, add ${typeOption(column, type)}; ${textAdvice(column)}`,
    );
  const cache = new Map<string, string>();
  const keyOf = (cell: string): string => {
    // The reader has validated every cell, so the commonest forms need no parsing.
    if (
      /^\d{4}-(?!00)\d\d-\d\d([ T]([01]\d|2[0-3]):\d\d:[0-5]\dZ?)?$/.test(cell) &&
      !nulls.has(cell)
    )
      return cell.length === isoDateLength
        ? cell
        : cell.slice(0, 19).replace('T', ' ').replace(' 00:00:00', '');
    const key = cache.get(cell) ?? `${cellValue(cell, column, nulls) ?? ''}`;
    if (cache.size < cachedMomentsMax) cache.set(cell, key);
    return key;
  };
  // Spreadsheets and data frames export dates as timestamps at midnight.
  const hasTimes =
    type === 'timestamp' &&
    (given.type ?? (await column.find((cell) => keyOf(cell).length > isoDateLength)));
  if (!hasTimes) return keyOf;
  return (cell) => {
    const key = keyOf(cell);
    return key.length === isoDateLength ? `${key} 00:00:00` : key;
  };
}

/** Warns about the first cell that an inferred type stores in another spelling, or as a boolean. */
function reportingChanges(column: SourceColumn, convert: CellConverter): CellConverter {
  let isReported = column.given.type !== undefined;
  const zone = column.evidence.examples.offset ? ' in UTC' : '';
  return (cell, line) => {
    const value = convert(cell, line);
    // Among dates, a declared NULL becomes the empty string.
    const isChanged =
      value === '' ? column.isDeclared && cell !== emptyString : value !== null && value !== cell;
    if (!isReported && isChanged) {
      isReported = true;
      warnAbout(
        column,
        column.example(cell === '' ? 'NULL' : cell, line),
        `which is stored as ${JSON.stringify(value)}${zone}; ${textAdvice(column)}`,
      );
    }
    return value;
  };
}
