/** Runs a query like the library's `sql`, but always in stages, and with smaller items and partitions. */

import type { QueryOptions } from '../../../node/client/engines/sql/library.ts';
import { sourcesOf } from '../../../node/client/engines/sql/library-sources.ts';
import { queryWork } from '../../../node/client/engines/sql/work.ts';
import { runVerified, type VerifiedResult } from '../../../node/client/jobs/library.ts';
import { readSqlResult, type SqlResult } from '../../../node/engines/sql/result.ts';

/** @param shrink - The factor by which size targets are divided. */
export async function sqlInStages(
  query: string,
  options: QueryOptions,
  shrink: number,
): Promise<VerifiedResult & SqlResult> {
  const verified = await runVerified(options, ['tables'], (context) => {
    const filesOf = (names: readonly string[]) => sourcesOf(names, options.tables, context);
    const sources = { data: [], networkTables: [], hasFiles: () => true, filesOf };
    return queryWork({ query, reading: {}, ...sources, shrink }, context);
  });
  return { ...verified, ...readSqlResult(verified.result) };
}
