/** Formats the result of a query as a human-readable table, CSV, TSV, JSON or JSON Lines. */

import { unlessThrown } from '../../../protocol/errors.ts';
import { SqlError } from '../../base/sql-error.ts';
import { readSqlResult, type SqlResult } from './result.ts';
import type { ResultType } from './result-types.ts';
import { booleanOf, isoOf, nestedJsonOf } from './typed-cells.ts';

export type ResultFormat = 'table' | 'csv' | 'tsv' | 'json' | 'jsonl';

export type FormatOptions = {
  /** Turns off the guard that puts `'` before a CSV or TSV cell that looks like a formula. */
  readonly rawStrings?: boolean | undefined;
  /** Whether CSV or TSV begins with a header row. Default: true. */
  readonly header?: boolean | undefined;
  /** Called with each string that the guard changes. */
  readonly onGuarded?: ((cell: string) => void) | undefined;
};

type Cell = SqlResult['rows'][number][number];

/** Returns null if the bytes are not a query result. */
export function tableOf(result: Uint8Array): SqlResult | null {
  return unlessThrown(SqlError, () => readSqlResult(result));
}

/**
 * Formats a query result as text.
 * Every line ends with a line feed.
 */
export function formatResult(
  result: SqlResult,
  format: ResultFormat,
  options: FormatOptions = {},
): string {
  const lines = {
    table: () => tableLines(result),
    csv: () => delimitedLines(result, ',', options),
    tsv: () => delimitedLines(result, '\t', options),
    json: () => [`[${jsonLines(result).join(',\n')}]`],
    jsonl: () => jsonLines(result),
  }[format]();
  return lines.length === 0 ? '' : `${lines.join('\n')}\n`;
}

/** Formats the cells of one row with `textOf`, except for the decimals that a double would round. */
export function rowTexts(
  { columns, rows, decimals }: SqlResult,
  row: number,
  textOf: (cell: Cell, column: number) => string,
): string[] {
  return rows[row]!.map((cell, at) => decimals?.get(row * columns.length + at) ?? textOf(cell, at));
}

/**
 * Formats a number. A real gets the shortest digits that round-trip, and always a point or an exponent.
 */
export function numberText(value: number | bigint): string {
  if (typeof value === 'bigint') return `${value}`;
  if (!Number.isFinite(value)) return `${Math.sign(value)}e999`;
  return /[.e]/.test(`${value}`) ? `${value}` : `${value}.0`;
}

/** Formats a cell for display: on one line, with invisible characters escaped. */
export function cellText(cell: Cell): string {
  if (typeof cell !== 'string') return cell === null ? 'NULL' : numberText(cell);
  return cell.replace(/[\p{C}\u2028\u2029]/gu, (character) =>
    character === '\n'
      ? '\\n'
      : character === '\t'
        ? '\\t'
        : `\\u{${character.codePointAt(0)!.toString(16)}}`,
  );
}

/** Limits padding, so that one long string does not push the other columns off every line. */
const paddedWidthMax = 80;

export function tableLines(result: SqlResult): string[] {
  const { columns, rows } = result;
  const texts = [columns.map(cellText), ...rows.map((_, row) => rowTexts(result, row, cellText))];
  const widths = columns.map((_, at) =>
    texts.reduce((most, row) => Math.max(most, Math.min(widthOf(row[at]!), paddedWidthMax)), 0),
  );
  const areTexts = columns.map((_, at) => rows.some((row) => typeof row[at] === 'string'));
  const [header, ...lines] = texts.map((row) => {
    const cells = row.map((text, at) => {
      const gap = ' '.repeat(Math.max(widths[at]! - widthOf(text), 0));
      return areTexts[at] ? text + gap : gap + text;
    });
    return cells.join('  ').trimEnd();
  });
  return [header!, widths.map((width) => '-'.repeat(width)).join('  '), ...lines];
}

const wide = /[\p{Script=Han}\p{Emoji_Presentation}\u3000-\u30ff\uac00-\ud7a3\uff01-\uff60]/gu;

/** The width in terminal columns, as far as it can be determined without knowing the font. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  return [...text.replace(/\p{Mn}/gu, '').replace(wide, '  ')].length;
}

function delimitedLines(
  result: SqlResult,
  delimiter: string,
  { rawStrings, onGuarded, header = true }: FormatOptions,
): string[] {
  const textOf = (cell: Cell, column: number): string => {
    if (typeof cell !== 'string') return cell === null ? '' : numberText(cell);
    const text = rawStrings ? cell : guarded(cell);
    if (text !== cell) onGuarded?.(cell);
    const needsQuotes =
      /^(NULL|\\N|)$|[",;\t\r\n]|^ | $/.test(text) ||
      (column === 0 && text[0] === '#') ||
      (rawStrings && /^NA$|^['\s]|\s$|\|/.test(text));
    return needsQuotes ? `"${text.replaceAll('"', '""')}"` : text;
  };
  const lines = result.rows.map((cells, row) => {
    // Readers skip a line that has only empty cells.
    const marker = rawStrings && cells.every((cell) => cell === null) ? '\\N' : '';
    return marker + rowTexts(result, row, textOf).join(delimiter);
  });
  return header ? [result.columns.map(textOf).join(delimiter), ...lines] : lines;
}

/** A spreadsheet runs a formula even in quotes, or after splitting at another separator. */
function guarded(cell: string): string {
  const isHarmless = /^(-|[+-]?\d+(\.\d+)?)$/.test(cell);
  return isHarmless ? cell : cell.replace(/^\s*[=+\-@＝＋－＠]|^[\t\r]/, "'$&");
}

/** Gives a repeated column name its position as a suffix. */
export function distinctNames(columns: readonly string[]): string[] {
  const taken = new Set<string>();
  return columns.map((column, at) => {
    let name = column;
    while (taken.has(name)) name = `${name}_${at + 1}`;
    taken.add(name);
    return name;
  });
}

function jsonLines(result: SqlResult): string[] {
  const keys = distinctNames(result.columns).map((name) => JSON.stringify(name));
  // In the SQLite dialect, a recursive query can begin with a boolean and go on counting.
  const hasOthers = (at: number): boolean =>
    result.rows.some((row) => row[at] !== null && booleanOf(row[at]!) === null);
  const types = result.types?.map((type, at) =>
    type.name === 'boolean' && hasOthers(at) ? null : type,
  );
  const textOf = (cell: Cell, at: number): string =>
    jsonText(cell, types?.[at] ?? { name: 'unknown' });
  return result.rows.map((_, row) => {
    const members = rowTexts(result, row, textOf).map((text, at) => `${keys[at]}:${text}`);
    return `{${members.join(',')}}`;
  });
}

function jsonText(cell: Cell, type: ResultType): string {
  const truth = type.name === 'boolean' ? booleanOf(cell) : null;
  if (cell === null || truth !== null) return `${truth}`;
  if (typeof cell !== 'string') return numberText(cell);
  // A cell that is in ISO 8601 already keeps its offset.
  const isIso = /^\d{4}-\d\d-\d\d([T ][\d:.Z+-]+)?$|^\d\d:[\d:.Z+-]+$/.test(cell);
  return nestedJsonOf(cell, type) ?? JSON.stringify(isIso ? cell : (isoOf(cell, type) ?? cell));
}
