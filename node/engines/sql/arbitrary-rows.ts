/**
 * Refuses a query whose result SQLite would take from an arbitrary row, unless the user has named that dialect.
 *
 * A column that is not grouped, or a subquery that is used as a value, is well defined if all its rows
 * agree. Only the data can show that, so the query first runs on this computer with a check in each such place.
 */
import { nullIfError } from '../../../protocol/errors.ts';
import { SqlError } from '../../base/sql-error.ts';
import { comparedBytesMax } from './agreement.ts';
import type { QueryTables } from './choose-run.ts';
import { arbitraryRowError } from './job.ts';
import type { LoadedTable } from './load-tables.ts';
import { mistakeIn } from './planner/job-faults.ts';
import { lowerQuery } from './planner/lower.ts';

/** @param run - Returns the result of a query, or null if it takes too much fuel. @throws SqlError */
export async function checkArbitraryRows<Request extends QueryTables<LoadedTable>>(
  request: Request,
  run: (request: Request) => Promise<Uint8Array | null>,
): Promise<void> {
  const { query, tables, options } = request;
  const lowered = lowerQuery(query, tables, options, request);
  const { arbitrary } = lowered;
  const mistake = mistakeIn(lowered, query.settings);
  if (mistake !== null) throw new SqlError('SQL_UNSUPPORTED', mistake);
  if (arbitrary === undefined) return;
  if (tables.reduce((sum, { bytes }) => sum + bytes, 0) > comparedBytesMax)
    throw arbitraryRowError(arbitrary, 'The tables are too large to check that those rows agree');
  const checked = { ...request, options: { ...options, checksRows: true } };
  if ((await run(checked).catch(nullIfError(SqlError))) !== null) return;
  // A query that also fails without the checks reports its own error.
  await run(request);
  throw arbitraryRowError(arbitrary, 'A trial run did not find that those rows agree');
}
