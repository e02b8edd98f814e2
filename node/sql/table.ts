/**
 * Tables as the SQL engine gets them, whatever file they came from.
 *
 * A *row* is a line of UTF-8 that ends with a line feed, with tabs between its cells. In a cell, `\t`,
 * `\n` and `\\` stand for a tab, a line feed and a backslash. An empty cell is NULL, and so are the
 * cells that a short row lacks; the cell `\e` is the empty text. An empty line is a row of NULLs.
 * A job needs an item, so a table without rows is the one line `\z`, which is no row.
 *
 * In a column of numbers, a cell without a digit (`NA`, `-`) is NULL. Any other is a plain number,
 * `-?digits[.digits][e[+-]digits]` with `e` in either case; in an `integer` column it is `-?digits`
 * within 64 bits.
 */

export const sqlTypes = ['integer', 'real', 'text'] as const;
export type SqlType = (typeof sqlTypes)[number];

export type SqlColumn = { readonly name: string; readonly type: SqlType };

/** `name` is what the query calls it: `'flights.csv'` without its quotes. */
export type SqlTable = { readonly name: string; readonly columns: readonly SqlColumn[] };

/** A small table that is linked into the program, with all its rows. */
export type LinkedTable = SqlTable & { readonly rows: Uint8Array };
