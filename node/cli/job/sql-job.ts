/** The job behind `sql`: finds the files of a query, and shows its result or how it is split. */

import { utf8 } from '../../../protocol/bytes.ts';
import type { JobFailure } from '../../../protocol/receipt/job/audit.ts';
import { admittedProgram } from '../../client/jobs/run.ts';
import { findFiles } from '../../program/find-files.ts';
import { sqlEngine } from '../../sql/engine.ts';
import { formatResult, type ResultFormat } from '../../sql/format.ts';
import { type SqlJob, type SqlSource, sqlFuel, sqlJob } from '../../sql/job.ts';
import { parseQuery } from '../../sql/query.ts';
import { readSqlResult } from '../../sql/result.ts';
import { type SqlType, sqlTypes } from '../../sql/table.ts';
import { dataFiles } from '../../sql/table-files.ts';
import { oneLine } from '../../text.ts';
import type { JobData } from '../data/open.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { checkApart, readableFiles, standardInput } from '../frame/files.ts';
import { type ReadJob, runAgain } from './failed-item.ts';
import type { JobWork } from './job-command.ts';
import { type JobNetworks, runJobCommand } from './job-command.ts';
import type { Present } from './print-run.ts';
import type { TableInputValues } from './table-input.ts';

export type SqlValues = TableInputValues & {
  readonly query: string;
  readonly format: ResultFormat | undefined;
  readonly table: readonly string[];
  readonly data: readonly string[];
  readonly type: readonly string[];
  readonly headerLine: number | undefined;
  readonly decimal: 'point' | 'comma' | undefined;
  readonly out: string | undefined;
  readonly receipt: string | undefined;
};

/** Runs the job, and reports a failure of the SQL engine as a failure of the query. */
export async function runQuery(
  values: SqlValues & Parameters<typeof runJobCommand>[1],
  context: Context,
  networks: JobNetworks,
): Promise<number> {
  let work: SqlWork | undefined;
  const prepare = async () => (work = await sqlWork(values, context));
  return runJobCommand(context, values, prepare, networks).catch(async (error: unknown) => {
    if (!(error instanceof CliError) || error.detail.exitCode !== exitCodes.jobFailed) throw error;
    throw await failedQuery(error, work!, context);
  });
}

type SqlWork = JobWork & ReadJob;

async function failedQuery(error: CliError, work: SqlWork, context: Context): Promise<CliError> {
  const { code, cause, message, detail } = error;
  const index = code === 'JOB_ITEM_FAILED' ? (cause as JobFailure & { item: number }).item : null;
  const again = index === null ? null : await runAgain(index, work, context);
  const said = /trapped: (.*?)\)?$/s.exec(again?.said ?? message)?.[1];
  const isPaid = !detail.hint.startsWith('Nothing was submitted');
  if (said === undefined && (code !== 'COMBINE_FAILED' || !isPaid)) return error;
  const why =
    said ?? 'its rows or groups together take more than 16 MiB, or more fuel than a job may give';
  const paid = isPaid ? 'The job was paid for.' : 'Nothing was submitted, and nothing is paid.';
  const hint = `${paid}\nMore: anwansi explain SQL_FAILED`;
  return new CliError(
    { ...detail, code: 'SQL_FAILED', message: `the query failed: ${why}`, hint },
    { cause: error },
  );
}

async function sqlWork(values: SqlValues, context: Context): Promise<SqlWork> {
  const { program, input, data, tables } = await jobOf(values, context);
  const { out } = values;
  const named = { program: 'sql', input: [], params: undefined };
  const defaultFormat =
    out === undefined
      ? context.isTerminal
        ? 'table'
        : 'csv'
      : /\.json$/i.test(out)
        ? 'json'
        : 'csv';
  const present: Present = async (bytes) => {
    const result = readSqlResult(bytes);
    // JSON has no 64-bit integers.
    const exact = (cell: unknown) =>
      typeof cell === 'bigint' && Number.isSafeInteger(Number(cell)) ? Number(cell) : cell;
    const rows = context.output.json ? result.rows.map((row) => row.map(exact)) : [];
    const fields = { query: values.query, columns: result.columns, rows };
    return { shown: utf8(formatResult(result, values.format ?? defaultFormat)), fields };
  };
  return {
    program: admittedProgram(program),
    parameters: '',
    input,
    data,
    tables,
    isLawful: true,
    freeFuel: sqlFuel,
    named,
    present,
  };
}

export async function explainQuery(values: SqlValues, context: Context): Promise<number> {
  const { output, signal } = context;
  const { program, input, explanation } = await jobOf(values, context);
  let items = 0;
  const { notes, reading } = await input.read(
    { program, parameters: new Uint8Array(), signal },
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

async function jobOf(
  values: SqlValues,
  context: Context,
): Promise<SqlJob & Pick<JobWork, 'data' | 'tables'>> {
  const query = parseQuery(values.query);
  const types = pairsOf('--type', values.type, 'COLUMN=TYPE', 'last').map(([column, type]) => {
    if (sqlTypes.includes(type.toLowerCase() as SqlType))
      return [column, type.toLowerCase() as SqlType] as const;
    throw usageError(`--type ${column}=${type}: no such type`, `Use ${sqlTypes.join(', ')}.`);
  });
  const options = {
    ...(types.length > 0 && { types: Object.fromEntries(types) }),
    ...(values.headerLine !== undefined && { headerLine: values.headerLine }),
    ...(values.decimal !== undefined && {
      decimal: values.decimal === 'point' ? ('.' as const) : (',' as const),
    }),
  };
  const sets = await dataSources(query.tables, values.data, context);
  const isKept = (text: string): boolean => !text.includes('=');
  const others = query.tables.filter((table) => sets.every(({ name }) => name !== table));
  const kept = await keptSources(others, values.table.filter(isKept), values, context);
  const tables = others.filter((table) => kept.sources.every(({ name }) => name !== table));
  const ofFiles = { ...values, table: values.table.filter((text) => !isKept(text)) };
  const sources = [...sets, ...kept.sources, ...(await sourcesOf(tables, ofFiles, context))].sort(
    (a, b) => query.tables.indexOf(a.name) - query.tables.indexOf(b.name),
  );
  const job = await sqlJob(await sqlEngine(), query, sources, options, context.signal);
  return {
    ...job,
    tables: kept.saved,
    data: sets.find(({ files }) => files === job.input.files)?.data,
  };
}

const isSame = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

/** Opens the data sets. Each one provides the table with the same name. */
async function dataSources(tables: readonly string[], names: readonly string[], context: Context) {
  const unused = names.find((name) => !tables.some((table) => isSame(table, name)));
  if (unused !== undefined)
    throw usageError(
      `--data ${unused}: the query reads no such table`,
      `Write FROM "${unused}". It reads ${tables.join(', ')}.`,
    );
  const sources: (SqlSource & { readonly data: JobData })[] = [];
  for (const name of tables.filter((table) => names.some((one) => isSame(table, one)))) {
    const data = await (await import('../data/open.ts')).openData(name, context);
    const files = dataFiles(data.files);
    sources.push({ name, files: files.length > 0 ? files : data.files, data });
  }
  return sources;
}

/** Opens tables that are stored on the network. The query refers to each one by its name. */
async function keptSources(
  tables: readonly string[],
  names: readonly string[],
  values: SqlValues,
  context: Context,
): Promise<{ readonly sources: readonly SqlSource[]; readonly saved?: Uint8Array }> {
  if (names.length === 0) return { sources: [] };
  const { openInputTables } = await import('./table-input.ts');
  const { rowsFile } = await import('../../client/tables/input.ts');
  const { versions, saved } = await openInputTables(names, values, context);
  const sources = versions.flatMap((version, at) => {
    const own = tables.filter((table) => isSame(table, version.name));
    if (versions.slice(0, at).some(({ name }) => isSame(name, version.name)))
      throw usageError(
        `--table ${names[at]}: another table has the same name`,
        'Give one of them.',
      );
    if (own.length > 0) return own.map((name) => ({ name, files: [rowsFile(version)] }));
    throw usageError(
      `--table ${names[at]}: the query reads no such table`,
      `Write FROM "${oneLine(version.name)}". It reads ${tables.join(', ')}.`,
    );
  });
  return { sources, saved };
}

async function sourcesOf(
  tables: readonly string[],
  values: SqlValues,
  context: Context,
): Promise<SqlSource[]> {
  const given = pairsOf('--table', values.table, 'NAME=PATH', 'first');
  const unused = given.find(([name]) => !tables.some((table) => isSame(table, name)));
  if (unused !== undefined)
    throw usageError(
      `--table ${unused[0]}: the query reads no such table`,
      `It reads ${tables.join(', ')}.`,
    );
  const sources: SqlSource[] = [];
  const named = tables.flatMap((name) => {
    const paths = given.filter(([one]) => isSame(one, name)).map(([, path]) => path);
    return (paths.length > 0 ? paths : [name]).map((path) => ({
      name,
      what: `the table ${name}`,
      path: pathOf(path, context),
    }));
  });
  const readable = await readableFiles(named, context);
  const targets = (['out', 'receipt'] as const).flatMap((name) =>
    values[name] === undefined ? [] : [{ what: `--${name}`, path: values[name] }],
  );
  for (const name of tables) {
    const found = await findFiles(readable.filter((_, at) => named[at]!.name === name));
    const data = dataFiles(found);
    const files = data.length > 0 ? data : found;
    await checkApart(
      targets,
      files.map(({ path }) => ({ what: `the table ${name}`, path })),
    );
    sources.push({ name, files });
  }
  return sources;
}

/** Resolves a path and expands `~`, because the shell does not expand it inside a query. */
function pathOf(path: string, { environment, resolvePath }: Context): string {
  if (path === standardInput) return path;
  return resolvePath(path.replace(/^~(?=\/)/, () => environment.HOME ?? '~'));
}

/** @param sign - Which `=` separates the pair, since column names and paths may contain `=` too. */
function pairsOf(option: string, texts: readonly string[], form: string, sign: 'first' | 'last') {
  return texts.map((text) => {
    const at = sign === 'first' ? text.indexOf('=') : text.lastIndexOf('=');
    if (at > 0 && at < text.length - 1) return [text.slice(0, at), text.slice(at + 1)] as const;
    throw usageError(`${option} ${text}: expected ${form}`, 'See: anwansi sql --help');
  });
}
