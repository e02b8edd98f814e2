/** Formats the result of a query as a human-readable table, as CSV, or as JSON. */
import { SqlError } from '../reader/error.ts';
import { readSqlResult, type SqlResult } from './result.ts';

export type ResultFormat = 'table' | 'csv' | 'json';

type Cell = SqlResult['rows'][number][number];

/** Returns null if the bytes are not a query result. */
export function tableOf(result: Uint8Array): SqlResult | null {
  try {
    return readSqlResult(result);
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}

/** The text ends with a line feed. */
export function formatResult(result: SqlResult, format: ResultFormat): string {
  const lines = { table: tableLines, csv: csvLines, json: jsonLines }[format](result);
  return `${lines.join('\n')}\n`;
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

export function tableLines({ columns, rows }: SqlResult): string[] {
  const texts = [columns, ...rows].map((row) => row.map(cellText));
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

function csvLines({ columns, rows }: SqlResult): string[] {
  return [columns, ...rows].map((row) => row.map(csvCell).join(','));
}

function csvCell(cell: Cell): string {
  if (typeof cell !== 'string') return cell === null ? '' : numberText(cell);
  // Prevent formula injection. A spreadsheet runs a formula even in quotes, or after splitting at
  // another separator.
  const isHarmless = /^(-|[+-]?\d+(\.\d+)?)$/.test(cell);
  const text = isHarmless ? cell : cell.replace(/^\s*[=+\-@＝＋－＠]|^[\t\r]/, "'$&");
  return /^$|[",;\t\r\n]|^ | $/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function jsonLines({ columns, rows }: SqlResult): string[] {
  const taken = new Set<string>();
  const keys = columns.map((title, at) => {
    let name = title;
    while (taken.has(name)) name = `${name}_${at + 1}`;
    taken.add(name);
    return JSON.stringify(name);
  });
  const value = (cell: Cell): string =>
    cell === null || typeof cell === 'string' ? JSON.stringify(cell) : numberText(cell);
  const objects = rows.map(
    (row) => `{${row.map((cell, at) => `${keys[at]}:${value(cell)}`).join(',')}}`,
  );
  return [`[${objects.join(',\n')}]`];
}
