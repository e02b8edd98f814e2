/** Finds the files of the tables that the library's `sql` reads. */

import { SqlError } from '../../../base/sql-error.ts';
import type { SqlSource } from '../../../engines/sql/job.ts';
import { isSameTable } from '../../../engines/sql/table.ts';
import type { EngineContext } from '../../jobs/engine.ts';
import { listOf } from '../../jobs/library.ts';
import { type JobFile, openFiles } from '../../jobs/open-files.ts';

export async function sourcesOf(
  names: readonly string[],
  tables: Readonly<Record<string, JobFile | readonly JobFile[]>> | undefined,
  { host }: EngineContext,
): Promise<readonly SqlSource[]> {
  const given = Object.entries(tables ?? {});
  const sources: SqlSource[] = [];
  for (const name of names) {
    const own = given.filter(([table]) => isSameTable(name, table));
    // A name in the query is never a path, because the query may come from an untrusted user.
    const files = own.flatMap(([, source]) => listOf(source));
    if (files.length === 0)
      throw new SqlError(
        'SQL_TABLE',
        `the query reads ${name}, for which the option tables has no file`,
      );
    sources.push({ name, files: await openFiles(files, name, host.findTable) });
  }
  return sources;
}
