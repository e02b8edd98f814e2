/** The statement DESCRIBE, which lists the columns of a table instead of running a query. */
import { utf8 } from '../../protocol/bytes.ts';
import { SqlError } from '../base/sql-error.ts';
import { parseQuery } from './planner/parse.ts';
import { findNode } from './planner/syntax.ts';
import type { SqlTable } from './table.ts';

const comments = /^(\s+|--.*|\/\*[\s\S]*?\*\/)*/;
const keywords = /^desc(ribe)?\b\s*(table\b|(select\s*\*\s*)?from\b)?\s*/i;

/**
 * The query that reads all columns of the described table; null for any other statement.
 * @throws SqlError unless DESCRIBE is followed by one table
 */
export function describedQuery(text: string): string | null {
  const statement = text.replace(comments, '');
  if (!keywords.test(statement)) return null;
  const table = statement.replace(keywords, '');
  if (!/^($|[(;]|(select|with|values)\b)/i.test(table)) {
    const query = `select * from ${table}`;
    const { tables, select } = parseQuery(query);
    if (tables.length === 1 && !findNode(select, ({ type }) => type === 'JoinedSelectTable'))
      return query;
  }
  throw new SqlError('SQL_UNSUPPORTED', "DESCRIBE takes one table, as in DESCRIBE 'sales.csv'");
}

/** The columns of a table, in the format of a query's result. */
export function describedColumns({ columns }: SqlTable): Uint8Array {
  const rows = columns.map(({ name, type }) => `\n${JSON.stringify([name, type])}`);
  return utf8(`{"columns":["column_name","column_type"],"rows":[${rows.join(',')}\n]}\n`);
}
