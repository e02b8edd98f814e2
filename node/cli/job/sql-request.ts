/** Converts the options of `sql` to a request for the engine of queries, and runs or explains it. */

import { utf8 } from '../../../protocol/bytes.ts';
import type { EngineContext } from '../../client/jobs/engine.ts';
import { type QueryRequest, queryWork } from '../../client/jobs/sql/work.ts';
import { formatResult, type ResultFormat } from '../../sql/format.ts';
import { readSqlResult } from '../../sql/result.ts';
import { type SqlType, sqlTypes } from '../../sql/table.ts';
import { oneLine } from '../../text.ts';
import { toldError } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { engineContext, runJobCommand } from './job-command.ts';
import type { JobNetworks, JobValues } from './job-options.ts';
import { jobPrinter } from './print-events.ts';
import type { Present } from './print-run.ts';
import { pairsOf, sourcesOf } from './sql-sources.ts';

export type SqlValues = JobValues & {
  readonly query: string;
  readonly format: ResultFormat | undefined;
  readonly table: readonly string[];
  readonly type: readonly string[];
  readonly headerLine: number | undefined;
  readonly decimal: 'point' | 'comma' | undefined;
};

const named = { program: 'sql', input: [], params: undefined };

export function runQuery(
  values: SqlValues,
  context: Context,
  networks: JobNetworks,
): Promise<number> {
  const prepare = (engine: EngineContext) => queryWork(requestOf(values, context), engine);
  const present = presenter(values, context);
  return runJobCommand(context, values, { named, prepare, present }, networks);
}

function presenter(values: SqlValues, context: Context): Present {
  const { out } = values;
  const defaultFormat =
    out === undefined
      ? context.isTerminal
        ? 'table'
        : 'csv'
      : /\.json$/i.test(out)
        ? 'json'
        : 'csv';
  return async (bytes) => {
    const result = readSqlResult(bytes);
    // JSON has no 64-bit integers.
    const exact = (cell: unknown) =>
      typeof cell === 'bigint' && Number.isSafeInteger(Number(cell)) ? Number(cell) : cell;
    const rows = context.output.json ? result.rows.map((row) => row.map(exact)) : [];
    const fields = { query: values.query, columns: result.columns, rows };
    return { shown: utf8(formatResult(result, values.format ?? defaultFormat)), fields };
  };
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
  const types = pairsOf('--type', values.type, 'COLUMN=TYPE', 'last').map(([column, type]) => {
    if (sqlTypes.includes(type.toLowerCase() as SqlType))
      return [column, type.toLowerCase() as SqlType] as const;
    throw usageError(`--type ${column}=${type}: no such type`, `Use ${sqlTypes.join(', ')}.`);
  });
  const reading = {
    ...(types.length > 0 && { types: Object.fromEntries(types) }),
    ...(values.headerLine !== undefined && { headerLine: values.headerLine }),
    ...(values.decimal !== undefined && {
      decimal: values.decimal === 'point' ? ('.' as const) : (',' as const),
    }),
  };
  const isPair = (text: string): boolean => text.includes('=');
  const ofFiles = { ...values, table: values.table.filter(isPair) };
  return {
    query: values.query,
    reading,
    data: values.data,
    networkTables: values.table.filter((text) => !isPair(text)),
    filesOf: (tables) => sourcesOf(tables, ofFiles, context),
  };
}
