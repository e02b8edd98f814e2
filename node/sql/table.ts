/**
 * The table format that the SQL engine receives, whatever the format of the source file.
 *
 * A *row* is a line of UTF-8 that ends with a line feed, with tabs between its cells. In a cell, `\t`,
 * `\n` and `\\` stand for a tab, a line feed and a backslash. An empty cell is NULL, and so are the
 * cells that a short row lacks. The cell `\e` is the empty string. An empty line is a row of NULLs. A
 * job needs at least one item, so a table without rows is the single line `\z`, which is not a row.
 *
 * In a numeric column, a cell without a digit (`NA`, `-`) is NULL. Any other cell is a plain number,
 * `-?digits[.digits][e[+-]digits]` with `e` in either case. In an `integer` column it is `-?digits`
 * within 64 bits.
 */

export const sqlTypes = ['integer', 'real', 'text'] as const;
export type SqlType = (typeof sqlTypes)[number];

export type SqlColumn = { readonly name: string; readonly type: SqlType };

/** `name` is the name in the query, such as `'flights.csv'` without its quotes. */
export type SqlTable = { readonly name: string; readonly columns: readonly SqlColumn[] };

/** A small table that is linked into the program, with all its rows. */
export type LinkedTable = SqlTable & { readonly rows: Uint8Array };
