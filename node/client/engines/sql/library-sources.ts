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
    // With `tables`, a query from an untrusted user cannot name other files of this computer.
    const files = tables === undefined ? [name] : own.flatMap(([, source]) => listOf(source));
    if (files.length === 0)
      throw new SqlError('SQL_TABLE', `the query reads ${name}, for which no file is given`);
    sources.push({ name, files: await openFiles(files, name, host.findTable) });
  }
  return sources;
}
