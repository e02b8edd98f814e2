/** Runs a query like the library's `sql`, but always in stages, and with smaller items and partitions. */
import { runVerified, type VerifiedResult } from '../../../node/client/jobs/library.ts';
import type { QueryOptions } from '../../../node/client/jobs/sql/library.ts';
import { sourcesOf } from '../../../node/client/jobs/sql/library-sources.ts';
import { queryWork } from '../../../node/client/jobs/sql/work.ts';
import { readSqlResult, type SqlResult } from '../../../node/sql/result.ts';

/** @param shrink - The factor by which size targets are divided. */
export async function sqlInStages(
  query: string,
  options: QueryOptions,
  shrink: number,
): Promise<VerifiedResult & SqlResult> {
  const verified = await runVerified(options, ['tables'], (context) => {
    const filesOf = (names: readonly string[]) => sourcesOf(names, options.tables, context);
    return queryWork({ query, reading: {}, data: [], networkTables: [], filesOf, shrink }, context);
  });
  return { ...verified, ...readSqlResult(verified.result) };
}
