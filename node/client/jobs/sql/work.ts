/**
 * The engine of SQL queries: finds the tables that a query reads, and makes a job of them.
 *
 * Each table of a query is one of these, in this order of precedence:
 *
 * - a data set with the table's name;
 * - a version of a table of the network with that name;
 * - files, which the caller finds.
 *
 * `node/sql/` does the rest: the largest table becomes the input, the others are linked into SQLite,
 * and the query is split into a part for each item and a part that merges their rows.
 *
 * The program is Anwansi's own, so a failure is reported as a failure of the query, with SQLite's message.
 */
import { admittedProgram } from '../../../program/admitted.ts';
import { invalidOptions } from '../../../program/job-error.ts';
import { sqlEngine } from '../../../sql/engine.ts';
import type { TableOptions } from '../../../sql/input/read-table.ts';
import { type SqlJob, type SqlSource, sqlFuel, sqlJob } from '../../../sql/job.ts';
import { parseQuery } from '../../../sql/parse.ts';
import { dataFiles } from '../../../sql/table-files.ts';
import { oneLine } from '../../../text.ts';
import { rowsFile } from '../../tables/input.ts';
import type { EngineContext, Explanation, JobFault, JobWork } from '../engine.ts';
import { trapOf } from '../explain-failure.ts';
import type { DataSetInput } from '../host.ts';
import { openInputTables } from '../table-input.ts';

export type QueryRequest = {
  readonly query: string;
  readonly reading: TableOptions;
  /** Names of data sets. */
  readonly data: readonly string[];
  /** Tables of the network, as `TABLE` or `TABLE@VERSION`. */
  readonly networkTables: readonly string[];
  /** Finds the files of the remaining tables. */
  readonly filesOf: (tables: readonly string[]) => Promise<readonly SqlSource[]>;
  /** SQLite as a program. Default: it is linked from its package, which needs Node. */
  readonly engine?: Uint8Array | undefined;
};

export type QueryWork = JobWork & Pick<SqlJob, 'input' | 'explanation'>;

/** Whether two names of tables are the same for SQLite. */
export function isSameTable(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** @throws SqlError, JobError, InputError, ClientError */
export async function queryWork(request: QueryRequest, context: EngineContext): Promise<QueryWork> {
  const query = parseQuery(request.query);
  const without = (taken: readonly SqlSource[]): readonly string[] =>
    query.tables.filter((table) => taken.every(({ name }) => name !== table));
  const sets = await dataSources(query.tables, request.data, context);
  const network = await networkSources(without(sets), request.networkTables, context);
  const files = await request.filesOf(without([...sets, ...network.sources]));
  const sources = [...sets, ...network.sources, ...files].sort(
    (a, b) => query.tables.indexOf(a.name) - query.tables.indexOf(b.name),
  );
  const engine = request.engine ?? (await sqlEngine());
  const job = await sqlJob(engine, query, sources, request.reading, context.signal);
  return {
    ...job,
    program: admittedProgram(job.program),
    parameters: '',
    isLawful: true,
    freeFuel: sqlFuel,
    data: sets.find((set) => set.files === job.input.files)?.data,
    tables: network.proof,
    explain,
  };
}

/** The files of a table, without those that other tools put next to the data. */
export function tableSource(name: string, found: SqlSource['files']): SqlSource {
  const files = dataFiles(found);
  return { name, files: files.length > 0 ? files : found };
}

function explain({ code, isPaid, said }: JobFault): Explanation {
  const isTooLarge = code === 'COMBINE_FAILED' && isPaid;
  const why =
    trapOf(said) ??
    (isTooLarge
      ? 'its rows or groups together take more than 16 MiB, or more fuel than a job may give'
      : null);
  return why === null
    ? {}
    : { instead: { code: 'SQL_FAILED', message: `the query failed: ${why}` } };
}

async function dataSources(
  tables: readonly string[],
  names: readonly string[],
  { host, option }: EngineContext,
): Promise<readonly (SqlSource & { readonly data: DataSetInput })[]> {
  const unused = names.find((name) => !tables.some((table) => isSameTable(table, name)));
  if (unused !== undefined)
    throw invalidOptions(
      `${option('data')} ${unused}: the query reads no such table`,
      `Write FROM "${unused}". It reads ${tables.join(', ')}.`,
    );
  const sources = [];
  for (const name of tables.filter((table) => names.some((one) => isSameTable(table, one)))) {
    const data = await host.openDataSet(name);
    sources.push({ ...tableSource(name, data.files), data });
  }
  return sources;
}

async function networkSources(
  tables: readonly string[],
  names: readonly string[],
  context: EngineContext,
): Promise<{ readonly sources: readonly SqlSource[]; readonly proof?: Uint8Array }> {
  if (names.length === 0) return { sources: [] };
  const { versions, proof } = await openInputTables(names, context);
  const sources = versions.flatMap((version, at) => {
    const given = `${context.option('table')} ${names[at]}`;
    const own = tables.filter((table) => isSameTable(table, version.name));
    if (versions.slice(0, at).some(({ name }) => isSameTable(name, version.name)))
      throw invalidOptions(`${given}: another table has the same name`, 'Give one of them.');
    if (own.length > 0) return own.map((name) => ({ name, files: [rowsFile(version)] }));
    throw invalidOptions(
      `${given}: the query reads no such table`,
      `Write FROM "${oneLine(version.name)}". It reads ${tables.join(', ')}.`,
    );
  });
  return { sources, proof };
}
