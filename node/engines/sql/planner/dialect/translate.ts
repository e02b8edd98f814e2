/**
 * Translates the syntax of DuckDB and PostgreSQL to that of SQLite.
 *
 * A recursive-descent parser copies the user's tokens into a tree of *fragments*, and generates text
 * only for the constructs that SQLite lacks. A query without any of them stays exactly as it is.
 *
 *     x::int, a // b                    cast(x as strict int), divide(a, b)
 *     extract(year from day)            date_part('year', day)
 *     day + interval 3 month            day + to_months(3)
 *     group by all                      group by 1, 2
 *     qualify …, distinct on (…)        a query around the SELECT (`row-filters.ts`)
 *     rollup, pivot, summarize          joins with a series (`grouping-sets.ts`, `reshape.ts`)
 *
 * In the DuckDB dialect, it also spells out DuckDB's precedence and its order of NULL.
 *
 * This pass knows the names of columns, but not their types. `types/` then gives the casts and
 * functions their meaning. A query is translated twice: without its files, to check it and to find the
 * files, and then with their columns. Only the second translation is run.
 *
 * The parser is not the judge of SQLite's syntax. Where it fails, `parse.ts` asks SQLite's parser.
 */

import type { Span } from 'sqlite3-parser';
import { SqlError } from '../../../../base/sql-error.ts';
import type { ReadOptions } from '../../../reader/options.ts';
import type { SqlTable } from '../../table.ts';
import { commonReading } from './file-functions.ts';
import { printFragment } from './fragment.ts';
import type { DialectScope } from './scope.ts';
import { readSelect } from './select.ts';
import { type QuerySyntax, TokenCursor } from './tokens.ts';

export type QueryTranslation = {
  readonly text: string;
  /** The options of `read_csv`. */
  readonly reading: ReadOptions;
  /** The place in the user's text for an offset in the translation. Absent if nothing has changed. */
  readonly locate?: (offset: number) => Span;
};

/** @param files - Empty if they have not been read. @throws SyntaxMismatch, SqlError */
export function translateQuery(
  query: string,
  files: readonly SqlTable[],
  syntax: QuerySyntax,
  sheets: DialectScope['sheets'] = [],
): QueryTranslation {
  const cursor = new TokenCursor(query, syntax);
  const scope: DialectScope = {
    cursor,
    files,
    readSelect,
    readings: [],
    sheets,
    common: new Map(),
    renamed: new Map(),
    mentions: [],
    sources: [],
    aliases: new Map(),
    hasNullsLast: false,
    unnested: null,
  };
  const { sql } = readSelect(scope);
  while (cursor.sees(';')) cursor.next();
  if (cursor.peek().kind !== 'end') cursor.mismatch();
  const unused = [...(syntax.params?.keys() ?? [])].find(
    (name) => !cursor.usedParams.includes(name),
  );
  if (unused !== undefined)
    throw new SqlError(
      'SQL_UNKNOWN_NAME',
      `the query has no parameter ${JSON.stringify(`$${unused}`)}; in a shell, put the query in single quotes, or write \\$`,
    );
  // A sheet that all files share is an option of the reader. Otherwise each sheet is a table.
  const named =
    sheets && new Set([...sheets, ...scope.readings.map(({ options }) => options.sheet)]);
  if (syntax.hasSheets && named && named.size > 1)
    return translateQuery(query, files, syntax, null);
  const reading = commonReading(scope);
  if (!sql.isChanged) return { text: query, reading };
  const { text, origins } = printFragment(sql);
  return { text, reading, locate: (offset) => cursor.spanAt(origins[offset] ?? query.length) };
}
