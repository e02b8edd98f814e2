/**
 * The tables of a query.
 *
 * Their rows have the format of `node/engines/reader/rows.ts`. A job needs at least one
 * item, so a table without rows is the single line `\z`, which is not a row.
 */
import type { TypedColumn } from '../reader/column-type.ts';

/** The types that SQLite has. They are the only ones in version 1. */
export const sqlTypes = ['integer', 'real', 'text'] as const;
export type SqlType = (typeof sqlTypes)[number];

export type SqlTable = {
  /** The name in the query, such as `'flights.csv'` without its quotes. */
  readonly name: string;
  readonly columns: readonly TypedColumn[];
  /** The escaped cells that are NULL. Absent in version 1. */
  readonly nulls?: readonly string[] | undefined;
};

/** A small table that is linked into the program, with all its rows. */
export type LinkedTable = SqlTable & { readonly rows: Uint8Array };

const sheetMark = ' (sheet: ';

/** In a query that reads different sheets, each is a table with a name like `a.xlsx (sheet: Orders)`. */
export function sheetTable(path: string, sheet: string): string {
  return `${path}${sheetMark}${sheet})`;
}

/** The part of a table's name that selects its files. */
export function tablePath(table: string): string {
  return table.endsWith(')') ? table.split(sheetMark, 1)[0]! : table;
}

export function tableSheet(table: string): string | undefined {
  return table.slice(tablePath(table).length + sheetMark.length, -1) || undefined;
}

/** Whether two names of tables are the same for SQLite. */
export function isSameTable(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}
