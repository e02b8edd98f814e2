/** The tables, columns and aliases that are visible at a place in a query. */

import type { ReadOptions } from '../../../reader/options.ts';
import type { SqlTable } from '../../table.ts';
import { elementColumn } from '../allowed-functions.ts';
import { folded, quoted } from '../syntax.ts';
import { emit, type FragmentPiece, type SqlFragment, sequence, termsOf } from './fragment.ts';
import type { TokenCursor } from './tokens.ts';

/** Null if they depend on a file that has not been read. */
export type KnownColumns = readonly string[] | null;

export type TranslatedSelect = { readonly sql: SqlFragment; readonly columns: KnownColumns };

export type SourceTable = {
  alias?: string;
  sql: FragmentPiece;
  columns: KnownColumns;
  qualifiers: readonly string[];
};

export type VisibleTable = {
  /** The names for it, in lower case. */
  readonly qualifiers: readonly string[];
  readonly columns: KnownColumns;
  /** The columns by their names in lower case. */
  readonly keys: ReadonlyMap<string, string>;
  /** Those that USING or NATURAL merges into an earlier table. */
  readonly merged: Set<string>;
  /** Whether it is `unnest` of a column, whose own column has another name in the engine. */
  readonly isLateral: boolean;
};

export type DialectScope = {
  readonly cursor: TokenCursor;
  readonly files: readonly SqlTable[];
  /** Collects the options of each mention of a file that may be delimited text. */
  readonly readings: { readonly options: ReadOptions; readonly offset: number }[];
  /** Collects the sheet of each `read_xlsx`; null if the sheets become part of the tables' names. */
  readonly sheets: (string | undefined)[] | null;
  readonly readSelect: (scope: DialectScope) => TranslatedSelect;
  readonly outer?: DialectScope | undefined;
  readonly common: ReadonlyMap<string, KnownColumns>;
  /** The names in the translation of WITH tables that would hide another table from SQLite. */
  readonly renamed: ReadonlyMap<string, string | undefined>;
  /** Collects the names of all tables in FROM, in lower case. */
  readonly mentions: string[];
  readonly sources: VisibleTable[];
  readonly aliases: Map<string, SqlFragment>;
  /** Whether NULL sorts last by default, as in DuckDB. */
  readonly hasNullsLast: boolean;
  /** Collects the arguments of `unnest` in a select list; null elsewhere. */
  readonly unnested: SqlFragment[] | null;
};

/** Whether SQLite may find something else under this name than an alias of the same SELECT. */
export function mayBeColumn(scope: DialectScope, name: string): boolean {
  const key = folded(name);
  for (let at: DialectScope | undefined = scope; at; at = at.outer) {
    scope.cursor.spend(1 + at.sources.length);
    if (at.sources.some(({ columns, keys }) => columns === null || keys.has(key))) return true;
    if (at !== scope && at.aliases.has(key)) return true;
  }
  return key === 'true' || key === 'false';
}

/** @param key - A name in lower case; undefined for any table. */
export function isCalled({ qualifiers }: VisibleTable, key: string | undefined): boolean {
  return key === undefined || qualifiers.includes(key);
}

/**
 * Replaces aliases with their expressions, because SQLite does not see aliases in a select list.
 * @param isAfterGrouping - Whether the alias of an aggregate hides a column of the same name.
 */
export function withoutAliases(
  fragment: SqlFragment,
  scope: DialectScope,
  isAfterGrouping = false,
): SqlFragment {
  const { column, role } = fragment;
  if (role === 'subquery' || column?.isQualified || scope.aliases.size === 0) return fragment;
  if (column !== undefined) {
    const meant = scope.aliases.get(folded(column.name));
    if (meant === undefined) return fragment;
    if (isAfterGrouping) scope.cursor.spend(meant.size);
    const hides = isAfterGrouping && termsOf(meant).some((term) => term.role === 'aggregate');
    // In DuckDB, an alias comes before the names of an enclosing query.
    const visible = scope.cursor.syntax.isDuckdb ? { ...scope, outer: undefined } : scope;
    return hides || !mayBeColumn(visible, column.name) ? emit` (${meant})` : fragment;
  }
  const parts = fragment.parts.map((part) =>
    typeof part !== 'string' && 'parts' in part
      ? withoutAliases(part, scope, isAfterGrouping && role !== 'aggregate')
      : part,
  );
  return { ...sequence(parts), offset: fragment.offset, role };
}

/** The column of `unnest` under this alias. */
export function elementIn(alias: string): string {
  return ` ${quoted(alias)}.${quoted(elementColumn)}`;
}

/** Repeats each row of the preceding FROM once for each number. `elementIn(alias)` is that number. */
export function repeatRows(count: number, alias: string): string {
  return ` cross join unnest("range"(${count})) as ${quoted(alias)}`;
}

/** The `unnest` of a column that a name refers to, if it does. */
export function lateralSource(
  scope: DialectScope,
  name: string,
  table: string | undefined,
): VisibleTable | undefined {
  for (let at: DialectScope | undefined = scope; at; at = at.outer) {
    scope.cursor.spend(1 + at.sources.length);
    const owners = at.sources.filter((one) => isCalled(one, table) && one.keys.has(folded(name)));
    const lateral = owners.find(({ isLateral }) => isLateral);
    if (lateral !== undefined && owners.length > 1)
      scope.cursor.refuse(
        `several tables have a column ${name}; write the table's name before it`,
        scope.cursor.peek(-1),
        'SQL_UNKNOWN_NAME',
      );
    // A file that has not been read may have the column, and must then be read for it.
    if (
      at.sources.some((one) => isCalled(one, table) && one.columns === null) &&
      scope.files.length === 0
    )
      return undefined;
    if (owners.length > 0) return lateral;
  }
  return undefined;
}
