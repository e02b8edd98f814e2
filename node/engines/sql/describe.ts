/** The statement DESCRIBE, which lists the columns of a table instead of running a query. */

import { utf8 } from '../../../protocol/bytes.ts';
import { SqlError } from '../../base/sql-error.ts';
import { TableColumns } from '../reader/columns.ts';
import { readFile } from '../reader/read-file.ts';
import { splitRows, unescapeCell } from '../reader/rows.ts';
import { readerFeatures } from './features.ts';
import type { SqlSource } from './job.ts';
import { lowerQuery } from './planner/lower.ts';
import { parseStatement, type SqlQuery } from './planner/parse.ts';
import { typeTitle } from './planner/types/strict.ts';
import type { SqlTable } from './table.ts';
import { openReader, type VersionedQuery } from './versions.ts';

const comments = /^(\s+|--.*|\/\*[\s\S]*?\*\/)*/;
const keywords = /^desc(ribe)?\b\s*(table\b)?\s*/i;

/** The query whose columns are described; null for any other statement. */
export function describedQuery(text: string): string | null {
  const statement = text.replace(comments, '');
  if (!keywords.test(statement)) return null;
  const rest = statement.replace(keywords, '');
  if (/^;?$/.test(rest))
    throw new SqlError(
      'SQL_UNSUPPORTED',
      "DESCRIBE takes a table or a query, as in DESCRIBE 'sales.csv'",
    );
  return /^(\(|(select|from|with|values|(un)?pivot|summarize)(\s|[*('"]))/i.test(rest)
    ? rest
    : `select * from ${rest}`;
}

/** Whether a query selects all columns of one file. */
export function isPlainTable({ select: { select: core, ...clauses } }: SqlQuery): boolean {
  if (core.type !== 'SelectFrom' || (clauses.with ?? clauses.compounds)) return false;
  const { columns, from } = core;
  return (
    columns.length === 1 &&
    columns[0]!.type === 'StarResultColumn' &&
    from?.select?.type === 'TableSelectTable' &&
    !from.joins
  );
}

function resultBytes(
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
): Uint8Array {
  const lines = rows.map((row) => `\n${JSON.stringify(row)}`);
  return utf8(`{"columns":${JSON.stringify(columns)},"rows":[${lines.join(',')}\n]}\n`);
}

/** The columns of a query, in the format of a query's result. */
export function describedColumns(request: VersionedQuery, tables: readonly SqlTable[]): Uint8Array {
  const { query, options } = request;
  const titles = ['column_name', 'column_type'];
  if (isPlainTable({ ...query, ...parseStatement(query, tables, request) }))
    return resultBytes(
      titles,
      tables[0]!.columns.map(({ name, type }) => [name, type]),
    );
  const { names, types } = lowerQuery(query, tables, options, request);
  return resultBytes(
    titles,
    names.outputs.all.map(({ name }, at) => [name, types[at] ? typeTitle(types[at]) : 'unknown']),
  );
}

/** The first rows of a table. Types depend on all rows, so each cell is the string that its file has. */
export async function firstRows(
  request: VersionedQuery,
  { files }: SqlSource,
  count: number,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const options = { ...request.options, ...request.query.reading };
  const table = new TableColumns(options);
  const { typedCells } = readerFeatures(request);
  const rows: string[][] = [];
  for (const file of openReader(request).select(files).files) {
    if (rows.length === count) break;
    const opened = readFile(file, table.layout(), {
      options,
      signal,
      typedCells,
      receiver: 'query',
    });
    for await (const chunk of opened.rows) {
      for (const row of splitRows(chunk).slice(0, count - rows.length)) rows.push(row);
      if (rows.length === count) break;
    }
    table.add(opened.columns.evidence());
  }
  const names = table.names.all;
  const valueOfCell = (cell = ''): string | null =>
    cell === '' || table.nulls.has(cell) ? null : unescapeCell(cell);
  return resultBytes(
    names,
    rows.map((cells) => names.map((_, at) => valueOfCell(cells[at]))),
  );
}
