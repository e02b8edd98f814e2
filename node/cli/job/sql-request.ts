/** Converts the options of `sql` to a request for the engine of queries, and runs it where they say. */

import { stat } from 'node:fs/promises';
import { parameterBytesMax } from '../../../protocol/params.ts';
import { readBounded } from '../../base/files.ts';
import { savedText } from '../../base/saved-text.ts';
import { type QueryRequest, queryWork } from '../../client/engines/engines.ts';
import type { EngineContext } from '../../client/jobs/engine.ts';
import { describedQuery } from '../../engines/sql/describe.ts';
import { ClientError } from '../../program/error.ts';
import { toCliError } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkApart, readableFiles, standardInput } from '../frame/files.ts';
import { paramsOf } from '../frame/options.ts';
import { acceptOf, readOptionsOf } from '../frame/read-options.ts';
import { engineContext, runJobCommand } from './job-command.ts';
import type { JobNetworks } from './job-options.ts';
import { jobPrinter } from './print-events.ts';
import type { SqlValues } from './sql-local.ts';
import { presenter } from './sql-output.ts';
import { hasFiles, sourcesOf, targetsOf } from './sql-sources.ts';

type GivenValues = SqlValues & {
  readonly file: boolean;
  readonly local: boolean;
  readonly explain: boolean;
};

const named = { program: 'sql', input: [], params: undefined };

export async function runQuery(
  given: GivenValues,
  context: Context,
  networks: JobNetworks,
): Promise<void> {
  const values = given.file ? { ...given, query: await readQuery(given, context) } : given;
  const described = describedQuery(values.query);
  if (values.head !== undefined && (described === null || !/^[1-9]\d{0,5}$/.test(values.head)))
    throw usageError(
      '--head takes DESCRIBE and a number from 1 to 999999',
      `Write: anwansi sql "describe 'a.csv'" --head 5`,
    );
  if (values.abi !== undefined && (!values.local || values.explain || described !== null))
    throw usageError(
      '--abi needs a query with --local',
      'For a receipt, pass --abi to `anwansi attest`.',
    );
  const request = requestOf({ ...values, query: described ?? values.query }, context);
  if (described === null && !values.local && !values.explain) {
    const prepare = (engine: EngineContext) => queryWork(request, engine);
    const present = await presenter(values, context);
    return runJobCommand(context, values, { named, prepare, present }, networks);
  }
  const run =
    described !== null
      ? (await import('./sql-local.ts')).describeTable
      : values.explain
        ? (await import('./sql-explain.ts')).explainQuery
        : (await import('./sql-local.ts')).runLocalQuery;
  const engine = engineContext(values, jobPrinter(named, context).emit, context);
  return run({ request, values, engine }, context).catch(async (error: unknown) => {
    throw await toCliError(error);
  });
}

/** The longest query, at four bytes for each character. */
const fileBytesMax = 4 * parameterBytesMax;

async function readQuery(values: SqlValues, context: Context): Promise<string> {
  const { query: name, table } = values;
  if (name === standardInput && table.some((pair) => pair.endsWith(`=${standardInput}`)))
    throw usageError(
      '--file and --table both name standard input, which can be read only once',
      'Put one of them into a file.',
    );
  const path = name === standardInput ? name : context.resolvePath(name);
  const file = (await readableFiles([{ what: '--file', path }], context))[0]!;
  await checkApart(targetsOf(values), [{ what: '--file', path: file }]);
  const isFolder = (await stat(file).catch(() => null))?.isDirectory();
  if (isFolder) throw usageError(`--file ${file} is a folder`, 'Name the file with the query.');
  const bytes = await readBounded(file, fileBytesMax);
  if (bytes === null) throw new ClientError({ code: 'INPUT_NOT_FOUND', path: file });
  const text = bytes === 'too-long' ? null : savedText(bytes);
  if (text !== null) return text.trimEnd();
  throw usageError(
    `--file ${file}: expected a query of at most ${parameterBytesMax} characters, in UTF-8`,
    "--file is the file with the query. Name data files in the query, as in FROM 'sales.csv'.",
  );
}

function requestOf(values: SqlValues, context: Context): QueryRequest {
  const isPair = (text: string): boolean => text.includes('=');
  const ofFiles = { ...values, table: values.table.filter(isPair) };
  return {
    query: values.query,
    reading: readOptionsOf(values),
    accept: acceptOf(values),
    dialect: values.dialect,
    params: paramsOf(values.param),
    sqlVersion: values.sqlVersion === undefined ? undefined : 3,
    since: values.since,
    data: values.data,
    networkTables: values.table.filter((text) => !isPair(text)),
    hasFiles: (name) => hasFiles(name, ofFiles.table, context),
    filesOf: (tables) => sourcesOf(tables, ofFiles, context),
  };
}
