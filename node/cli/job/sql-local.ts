/** Answers `sql --local` and DESCRIBE on this computer, without a job or a receipt. */

import { availableParallelism } from 'node:os';
import { type LocalSession, localTables } from '../../client/engines/sql/local.ts';
import { openQuery, type QueryRequest } from '../../client/engines/sql/open-query.ts';
import { comparedDialects, localResult } from '../../client/engines/sql/trial-runs.ts';
import { readReported } from '../../client/engines/sql/upload-tables.ts';
import type { EngineContext } from '../../client/jobs/engine.ts';
import { privateJob, stagedPlan } from '../../engines/sql/choose-run.ts';
import { describedColumns, firstRows, isPlainTable } from '../../engines/sql/describe.ts';
import { checkTables, readingLine } from '../../engines/sql/job.ts';
import { tableInputs } from '../../engines/sql/load-tables.ts';
import type { QuerySettings } from '../../engines/sql/settings.ts';
import { folderFiles } from '../../program/files.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import { resultDocument } from '../../verifier/document.ts';
import { scratchFolder } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';
import type { ReadValues } from '../frame/read-options.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import type { JobValues } from './job-options.ts';
import { type OutputValues, presenter } from './sql-output.ts';

export type SqlValues = JobValues &
  ReadValues &
  OutputValues &
  Pick<QuerySettings, 'dialect'> & {
    readonly table: readonly string[];
    readonly param: readonly string[];
    readonly abi: string | undefined;
    readonly head: string | undefined;
    readonly sqlVersion: string | undefined;
  };

export type LocalCommand = {
  readonly request: QueryRequest;
  readonly values: SqlValues;
  readonly engine: EngineContext;
};

/** Starts a sandbox and scratch space, which end with the command. */
export async function localSession(
  { host, emit, signal }: EngineContext,
  context: Context,
): Promise<LocalSession> {
  const folder = scratchFolder(context);
  const scratch = await host.openScratch();
  context.onExit(scratch.close);
  const executor = await createExecutor({ readable: [folder] });
  context.onExit(() => executor.close());
  // One more item than cores, so that no core waits for the next item to be written.
  return {
    executor,
    files: folderFiles(folder),
    scratch,
    emit,
    signal,
    width: availableParallelism() + 1,
  };
}

export async function runLocalQuery(
  { request, values, engine }: LocalCommand,
  context: Context,
): Promise<void> {
  const { output } = context;
  const print = await resultPrinter('--local', values, context);
  const opened = await openQuery(request, engine);
  const session = await localSession(engine, context);
  const query = { ...opened, tables: await localTables(opened, session) };
  const run = (await privateJob(query)) ?? stagedPlan(query);
  run.reading.split('\n').forEach(output.detail);
  run.notes.forEach(output.warn);
  const ran = await localResult(run, query, session);
  (await comparedDialects(query, session, engine.host.openScratch)).forEach(output.warn);
  output.note(
    'Computed on this computer only. The result is not verified, and there is no receipt.',
  );
  if (values.abi === undefined) return print(ran.result);
  const { localQuery } = await import('../../client/engines/sql/local-ids.ts');
  const { contractIds } = await import('./sql-ids.ts');
  return print(
    ran.result,
    contractIds(await localQuery(run, ran, query), ran.result, values, context),
  );
}

export async function describeTable(
  { request, values, engine }: LocalCommand,
  context: Context,
): Promise<void> {
  const { output } = context;
  // Its rows are not written back to a table, so they need no warnings about that.
  const print = await resultPrinter('DESCRIBE', { ...values, table: [] }, context);
  const opened = await openQuery({ ...request, listsCollections: true }, engine);
  if (values.head !== undefined) {
    if (
      !/^select \* from ('[^']*'|"[^"]*"|\w+\(.*\)|\S*[^\s;]|;)[\s;]*$/is.test(request.query) ||
      !isPlainTable(opened.query)
    )
      throw usageError(
        '--head takes one table, not a query',
        'For the first rows of a query, use ORDER BY and LIMIT with --local.',
      );
    return print(await firstRows(opened, opened.sources[0]!, Number(values.head), engine.signal));
  }
  // DESCRIBE computes nothing from the rows, so a loss is only a warning.
  const inputs = tableInputs({ ...opened, accept: undefined }, opened.sources);
  await readReported(
    inputs.map((input) => [input, async () => undefined]),
    engine,
  );
  const tables = inputs.map((input) => input.described());
  const unused = { uses: [], warnings: [] };
  for (const table of tables) output.note(readingLine(unused, table, table.rowCount));
  checkTables(unused, tables, opened.options).forEach(output.warn);
  return print(describedColumns(opened, tables));
}

/** Checks the options before anything is read, and returns the function that prints the result. */
async function resultPrinter(
  mode: string,
  values: SqlValues,
  context: Context,
): Promise<(result: Uint8Array, ids?: Readonly<Record<string, string>>) => Promise<void>> {
  const needsJob = (['receipt', 'since', 'detach', 'upload'] as const).find((name) => values[name]);
  if (needsJob !== undefined)
    throw usageError(
      `--${needsJob} needs a job, and ${mode} submits none`,
      `Leave out --${needsJob}.`,
    );
  const { out = null } = values;
  const present = await presenter(values, context);
  if (out !== null) await checkTarget(out);
  return async (result, ids) => {
    const { shown, fields } = await present(result, null);
    if (out !== null) await writeTarget(out, shown);
    const document = {
      job: null,
      state: 'local',
      result: resultDocument(shown, out),
      receipt: null,
    };
    const text = ids ? table(Object.entries(ids)) : out === null ? shown : `result ${out}`;
    context.output.result({ ...document, ...fields, ...(ids && { ids }) }, text);
  };
}
