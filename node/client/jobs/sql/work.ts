/**
 * The engine of SQL queries: finds the tables that a query reads, and makes a job of them.
 *
 * Each table of a query is one of these, in this order of precedence (`table-sources.ts`):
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

import { bundleBytesMax, claimedJob } from '../../../../protocol/receipt/job/bundle.ts';
import { admittedProgram } from '../../../program/admitted.ts';
import type { ReadOptions } from '../../../reader/options.ts';
import { sqlEngine } from '../../../sql/engine.ts';
import { type SqlJob, sqlFuel, sqlJob } from '../../../sql/job.ts';
import { withoutTables } from '../../../sql/linked-tables.ts';
import { parseQuery } from '../../../sql/parse.ts';
import { currentSqlVersion, type SqlVersion } from '../../../sql/table.ts';
import { knownEngine } from '../../../sql/versions.ts';
import type { EngineContext, Explanation, JobFault, JobWork } from '../engine.ts';
import { trapOf } from '../explain-failure.ts';
import { type SourceRequest, tableSources } from './table-sources.ts';

export type QueryRequest = SourceRequest & {
  readonly query: string;
  readonly reading: ReadOptions;
  /** The file of earlier receipts that this run continues. */
  readonly since?: string | undefined;
  /** SQLite as a program. Default: it is linked from its package, which needs Node. */
  readonly engine?: Uint8Array | undefined;
};

export type QueryWork = JobWork & Pick<SqlJob, 'input' | 'explanation'>;

/** @throws SqlError, JobError, InputError, ClientError */
export async function queryWork(request: QueryRequest, context: EngineContext): Promise<QueryWork> {
  const query = parseQuery(request.query);
  const { sources, proof } = await tableSources(query.tables, request, context);
  const engine = request.engine ?? (await sqlEngine(await versionFor(request.since, context)));
  const job = await sqlJob(engine, query, sources, request.reading, context.signal);
  return {
    ...job,
    program: admittedProgram(job.program),
    parameters: '',
    isLawful: true,
    freeFuel: sqlFuel,
    data: sources.find(({ name }) => name === job.inputName)?.data,
    tables: proof,
    explain,
  };
}

/** A file of receipts continues with the reader and engine that began it. */
async function versionFor(
  since: string | undefined,
  { host, emit }: EngineContext,
): Promise<SqlVersion> {
  const read = (path: string) => host.readFile(path, bundleBytesMax);
  const earlier =
    since === undefined ? null : ((await read(since)) ?? (await read(`${since}.part`)));
  const program = earlier instanceof Uint8Array ? claimedJob(earlier, [])?.program : undefined;
  const parts = program && withoutTables(program);
  const version = (parts && knownEngine(parts.engine)?.version) ?? currentSqlVersion;
  if (version !== currentSqlVersion)
    emit({
      kind: 'warning',
      text: `${since} continues with reader version ${version}, which compares dates and booleans as strings and adds decimals in floating point; start a new file to use the current reader`,
    });
  return version;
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
