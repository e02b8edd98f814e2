/** Runs a SQL query on a network, from its tables to the verified rows: `runSql`. */

import { SqlError } from '../../../base/sql-error.ts';
import { acceptedLosses, type LossOptions } from '../../../engines/reader/losses.ts';
import {
  pickReadOptions,
  type ReadOptions,
  readOptionNames,
} from '../../../engines/reader/options.ts';
import type { SqlSource } from '../../../engines/sql/job.ts';
import type { SqlResult } from '../../../engines/sql/result.ts';
import type { QueryChoices } from '../../../engines/sql/settings.ts';
import { type InputData, memoryFile } from '../../../program/input.ts';
import {
  type JobSettings,
  jobEvents,
  type RunEvent,
  type RunOptions,
} from '../../jobs/generator.ts';
import { checkJobCall } from '../../jobs/session.ts';
import type { QueryPreference } from './arrange.ts';
import type { NetworkRequest } from './network-sources.ts';

/** The query, input and settings for {@link runSql}. */
export type SqlRequest = JobSettings &
  ReadOptions &
  LossOptions &
  QueryChoices & {
    /** One SELECT statement. */
    readonly query: string;
    /** The content of the file, or of the files, of each table that the query names. */
    readonly tables: Readonly<Record<string, InputData | readonly InputData[]>>;
    /** In a web page: the bytes that `sqlEngine()` returned in Node. */
    readonly engine?: Uint8Array | undefined;
  };

type EndedEvent = Extract<RunEvent, { readonly kind: 'ended' }>;

/** The events of `runJob`. The last one has the result `table` if its receipt is verified. */
export type SqlEvent =
  | Exclude<RunEvent, EndedEvent>
  | (Extract<EndedEvent, { readonly reason: null }> & { readonly table: SqlResult })
  | (Exclude<EndedEvent, { readonly reason: null }> & { readonly table: null });

/** The program that runs queries: SQLite, linked with Anwansi's part. It needs Node. */
export async function sqlEngine(): Promise<Uint8Array> {
  return (await import('../../../engines/sql/engine.ts')).sqlEngine();
}

/**
 * Runs a query through a node, and yields its progress and its result as events.
 * It is planned as by `sql`, so its receipt reveals only the result. If it runs in stages, each job has its
 * events, and `ended` has the receipt of all of them.
 * @throws SqlError with a code; JobError if a stage fails; the errors of `runJob`
 */
export function runSql(
  request: SqlRequest,
  options: RunOptions,
): AsyncGenerator<SqlEvent, void, undefined> {
  const names = ['query', 'tables', 'engine', 'dialect', 'params', 'sqlVersion', 'accept'];
  checkJobCall('runSql', request, options, [...names, ...readOptionNames]);
  return queryEvents(request, options);
}

/** Like `runSql`, but it can also read tables of the network. */
export async function* queryEvents(
  request: SqlRequest,
  options: RunOptions,
  preference: QueryPreference & Partial<NetworkRequest> = {},
): AsyncGenerator<SqlEvent, void, undefined> {
  // Loaded on demand: most users of this package never parse a query.
  const [{ queryWork }, { readSqlResult }, { contextOf }] = await Promise.all([
    import('./work.ts'),
    import('../../../engines/sql/result.ts'),
    import('../../jobs/library.ts'),
  ]);
  const { query, tables, engine, dialect, params, sqlVersion } = request;
  const sourceOf = (name: string): SqlSource => {
    const files = Object.hasOwn(tables, name) ? [tables[name]!].flat() : [];
    if (files.length === 0)
      throw new SqlError('SQL_TABLE', `the query reads ${name}, for which no file is given`);
    const nameAt = (at: number): string => (files.length === 1 ? name : `${name}[${at}]`);
    return {
      name,
      files: files.map((data, at) =>
        memoryFile(data instanceof File ? data.name : nameAt(at), data),
      ),
    };
  };
  const refuse = (name: string, expected: string): never => {
    throw new RangeError(`${name}: expected ${expected}`);
  };
  const reading = pickReadOptions(request, refuse);
  const accept = acceptedLosses(request.accept, refuse);
  const filesOf = async (names: readonly string[]) => names.map(sourceOf);
  const { signal = new AbortController().signal } = options;
  const work = await queryWork(
    {
      networkTables: [],
      ...preference,
      query,
      reading,
      accept,
      engine,
      dialect,
      params,
      sqlVersion,
      hasFiles: (name) => Object.hasOwn(tables, name) && [tables[name]].flat().length > 0,
      filesOf,
      data: [],
    },
    await contextOf({ ...options, signal }, []),
  );
  for await (const event of jobEvents(work, request, options))
    if (event.kind !== 'ended') yield event;
    else if (event.result === null) yield { ...event, table: null };
    else yield { ...event, table: readSqlResult(event.result) };
}
