/** Converts the options of `sql` to a request for the engine of queries, and runs or explains it. */

import type { EngineContext } from '../../client/jobs/engine.ts';
import { type QueryRequest, queryWork } from '../../client/jobs/sql/work.ts';
import { oneLine } from '../../text.ts';
import { toldError } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { exitCodes } from '../frame/error.ts';
import { type ReadValues, readOptionsOf } from '../frame/read-options.ts';
import { engineContext, runJobCommand } from './job-command.ts';
import type { JobNetworks, JobValues } from './job-options.ts';
import { jobPrinter } from './print-events.ts';
import { type OutputValues, presenter } from './sql-output.ts';
import { sourcesOf } from './sql-sources.ts';

export type SqlValues = JobValues &
  ReadValues &
  OutputValues & { readonly table: readonly string[] };

const named = { program: 'sql', input: [], params: undefined };

export async function runQuery(
  values: SqlValues,
  context: Context,
  networks: JobNetworks,
): Promise<number> {
  const prepare = (engine: EngineContext) => queryWork(requestOf(values, context), engine);
  const present = await presenter(values, context);
  return runJobCommand(context, values, { named, prepare, present }, networks);
}

export async function explainQuery(values: SqlValues, context: Context): Promise<number> {
  const { output, signal } = context;
  const engine = engineContext(values, jobPrinter(named, context).emit, context);
  const { program, input, explanation } = await queryWork(requestOf(values, context), engine).catch(
    async (error: unknown) => {
      throw await toldError(error);
    },
  );
  let items = 0;
  const { notes, reading } = await input.read(
    { program: program.bytes, parameters: new Uint8Array(), signal },
    async () => ++items,
  );
  notes.forEach(output.warn);
  const lines = [`${reading}; ${items} ${items === 1 ? 'item' : 'items'}`, ...explanation()];
  output.result(
    { query: values.query, items, explanation: lines },
    lines.map(oneLine).join('\n'),
    true,
  );
  return exitCodes.done;
}

function requestOf(values: SqlValues, context: Context): QueryRequest {
  const isPair = (text: string): boolean => text.includes('=');
  const ofFiles = { ...values, table: values.table.filter(isPair) };
  return {
    query: values.query,
    reading: readOptionsOf(values),
    since: values.since,
    data: values.data,
    networkTables: values.table.filter((text) => !isPair(text)),
    filesOf: (tables) => sourcesOf(tables, ofFiles, context),
  };
}
