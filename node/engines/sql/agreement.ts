/**
 * Warns about a query without a named dialect, unless both dialects are shown to give the same result.
 *
 * They agree if both lower the query to the same statement. Otherwise, the query runs in both on this
 * computer, if its tables are small. Neither step has a list of differences that could be incomplete.
 */
import type { AstNode, SortedColumn } from 'sqlite3-parser';
import { nullIfError } from '../../../protocol/errors.ts';
import { SqlError } from '../../base/sql-error.ts';
import type { QueryTables } from './choose-run.ts';
import { plannerFeatures } from './features.ts';
import { checkColumns, type DescribedTable } from './job.ts';
import type { LoadedTable } from './load-tables.ts';
import { functionName } from './planner/allowed-functions.ts';
import { type LoweredQuery, lowerQuery } from './planner/lower.ts';
import { joinBits, joinType } from './planner/names.ts';
import { parseQuery } from './planner/parse.ts';
import { bare, findNode, isCall } from './planner/syntax.ts';
import { readSqlResult, type SqlResult, type SqlValue } from './result.ts';
import type { SqlTable } from './table.ts';
import type { VersionedQuery } from './versions.ts';

/** Two runs over this many bytes of rows take a few seconds. */
export const comparedBytesMax = 32 * 2 ** 20;

type ReadQuery = VersionedQuery & {
  readonly tables: readonly (SqlTable & Partial<DescribedTable>)[];
};

/** The warning, if the query cannot be run for a comparison. */
export function plannedDialectWarning(request: ReadQuery): readonly string[] {
  const { query, tables, options } = request;
  if (!plannerFeatures(request).settings || query.settings.dialect !== undefined) return [];
  const own = lowerQuery(query, tables, options, request);
  try {
    const other = asDuckdb(request);
    const lowered = lowerQuery(other.query, tables, other.options, other);
    checkColumns(lowered.uses, tables, options);
    if (outline(own, request) === outline(lowered, request)) return [];
  } catch (error) {
    return refusalWarning(error);
  }
  return warning('DuckDB may give another result', own.differences[0]);
}

/** @param run - Returns the result of a query, or null if it takes too much fuel. @throws SqlError */
export async function dialectWarning<Request extends QueryTables<LoadedTable>>(
  request: Request,
  run: (request: Request) => Promise<Uint8Array | null>,
): Promise<readonly string[]> {
  const { query, tables, options } = request;
  const planned = plannedDialectWarning(request);
  if (planned.length === 0 || tables.reduce((sum, { bytes }) => sum + bytes, 0) > comparedBytesMax)
    return planned;
  let theirs: Uint8Array | null;
  try {
    theirs = await run(asDuckdb(request));
  } catch (error) {
    return refusalWarning(error);
  }
  // The real run reports a failure of this query.
  const ours = theirs && (await run(request).catch(nullIfError(SqlError)));
  if (ours === null || theirs === null) return planned;
  const column = differingColumn(readSqlResult(ours), readSqlResult(theirs));
  if (column === undefined) return [];
  const { differences } = lowerQuery(query, tables, options, request);
  return warning(
    `DuckDB gives another result in the column ${JSON.stringify(column)}`,
    differences[0],
  );
}

function asDuckdb<Request extends VersionedQuery>(request: Request): Request {
  const other = { ...request, options: { ...request.options, dialect: 'duckdb', asWritten: true } };
  return { ...other, query: parseQuery(request.query.text, other) };
}

function warning(finding: string, detail: string | undefined): readonly string[] {
  const advice = 'choose with --dialect duckdb or --dialect sqlite';
  return [
    `the query has SQLite's meaning, and ${finding}; ${advice}${detail ? `. Note: ${detail}` : ''}`,
  ];
}

function refusalWarning(error: unknown): readonly string[] {
  if (!(error instanceof SqlError)) throw error;
  return warning('the DuckDB dialect refuses it', error.message);
}

/** The syntax tree without parentheses, without the names of results, and without NULLS LAST where it is idle. */
function outline({ select, names }: LoweredQuery, { tables }: ReadQuery): string {
  const hasOuterJoin = findNode(
    select,
    (node) =>
      node.type === 'JoinedSelectTable' &&
      (joinType(node) & (joinBits.left | joinBits.right)) !== 0,
  );
  const isNeverNull = (term: SortedColumn): boolean => {
    const place = names.places.get(term.expr);
    if (place !== undefined && (select.compounds || !select.orderBy?.includes(term))) return false;
    const output = names.outputs.all[place ?? -1];
    const expr = bare(output?.expr ?? term.expr);
    if (isCall(expr)) return functionName(expr) === 'count';
    const { column } = output ?? names.fields.get(expr) ?? {};
    const { read, rowCount } = tables[column?.table ?? -1] ?? {};
    return (
      !hasOuterJoin &&
      rowCount !== undefined &&
      read?.reader.valueCount?.(column!.index) === rowCount
    );
  };
  return JSON.stringify(select, (key, node: AstNode | undefined) => {
    if (key === 'span' || node == null) return undefined;
    if (node.type === 'SortedColumn')
      return [node.expr, node.order, isNeverNull(node) ? null : node.nulls];
    if (node.type === 'ExprResultColumn') return [node.expr];
    return node.type === 'ParenthesizedExpr' ? bare(node) : node;
  });
}

/** Reals may differ in their last digits, because one dialect can compute with decimals instead. */
function isSameCell(a: SqlValue | undefined, b: SqlValue | undefined): boolean {
  if (a === b) return true;
  if (typeof a === 'number' && typeof b === 'number') return Math.abs(a / b - 1) < 1e-14;
  const [real, other] = typeof a === 'number' ? [a, b] : [b, a];
  return Number.isInteger(real) && BigInt(real!) === other;
}

function differingColumn(ours: SqlResult, theirs: SqlResult): string | undefined {
  if (ours.rows.length !== theirs.rows.length || ours.columns.length !== theirs.columns.length)
    return ours.columns[0];
  return ours.columns.find((_, at) =>
    ours.rows.some((cells, row) => !isSameCell(cells[at], theirs.rows[row]![at])),
  );
}
