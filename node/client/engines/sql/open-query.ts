/** Parses a query, finds its tables, and selects the version of the engine. */

import { bundleBytesMax, claimedJob } from '../../../../protocol/receipt/job/bundle.ts';
import { programManifest } from '../../../../protocol/wasm/manifest.ts';
import { SqlError } from '../../../base/sql-error.ts';
import type { LossKind } from '../../../engines/reader/losses.ts';
import type { ReadOptions } from '../../../engines/reader/options.ts';
import { plannedDialectWarning } from '../../../engines/sql/agreement.ts';
import { sqlEngine } from '../../../engines/sql/engine.ts';
import {
  currentVersions,
  pickVersions,
  plannerFeatures,
  readerFeatures,
  type SqlVersions,
} from '../../../engines/sql/features.ts';
import { type SqlJob, sqlJob, withInput } from '../../../engines/sql/job.ts';
import { withoutTables } from '../../../engines/sql/linked-tables.ts';
import { parseQuery } from '../../../engines/sql/planner/parse.ts';
import {
  pickSettings,
  type QueryChoices,
  type QuerySettings,
} from '../../../engines/sql/settings.ts';
import { knownEngine, type VersionedQuery } from '../../../engines/sql/versions.ts';
import { admittedProgram } from '../../../program/admitted.ts';
import type { Program } from '../../../program/program.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type SourceRequest, type TableSources, tableSources } from './table-sources.ts';

export type QueryRequest = SourceRequest &
  QueryChoices & {
    readonly query: string;
    readonly reading: ReadOptions;
    /** Default: no loss is accepted. */
    readonly accept?: readonly LossKind[];
    /** The file of earlier receipts that this run continues. */
    readonly since?: string | undefined;
    /** SQLite as a program. Default: it is linked from its package, which needs Node. */
    readonly engine?: Uint8Array | undefined;
  };

export type OpenedQuery = VersionedQuery & TableSources & { readonly engine: Uint8Array };

/** @throws SqlError, JobError, ClientError */
export async function openQuery(
  request: QueryRequest,
  context: EngineContext,
): Promise<OpenedQuery> {
  const versions = pickVersions(
    request.engine
      ? (knownEngine(request.engine) ?? currentVersions)
      : await versionsFor(request, context),
  );
  const reading = { ...request.reading, ...settingsFor(request, versions, context) };
  const query = parseQuery(request.query, { ...versions, options: reading });
  const { sources: named, tableWork } = await tableSources(query.tables, request, context);
  const sources: typeof named = withInput(named, versions);
  const engine = request.engine ?? (await sqlEngine(versions));
  const hasDataSet =
    readerFeatures(versions).projection && sources.some(({ data }) => data !== undefined);
  const options = hasDataSet ? { ...reading, allColumns: true as const } : reading;
  return { query, ...versions, options, accept: request.accept ?? [], sources, tableWork, engine };
}

/** The earlier versions have only SQLite's dialect, and do not record it. */
function settingsFor(
  request: QueryRequest,
  versions: SqlVersions,
  { option }: EngineContext,
): QuerySettings {
  const settings = pickSettings(request);
  if (plannerFeatures(versions).settings) return settings;
  if (settings.dialect !== 'duckdb' && settings.params === undefined) return {};
  throw new SqlError(
    'SQL_UNSUPPORTED',
    `this run uses SQL version ${versions.version}, which has no parameters and only ${option('dialect')} sqlite`,
  );
}

/** Admitting a program rewrites all its code. A released engine is known to pass, so it skips that. */
export function engineProgram(bytes: Uint8Array): Program {
  if (knownEngine(bytes) === undefined) return admittedProgram(bytes);
  const manifest = programManifest(bytes);
  const exports = { generates: false, render: true, check: false, sample: false };
  return { name: manifest.name, bundled: false, bytes, exports, manifest };
}

/**
 * One job with linked tables, for a query that cannot run in stages.
 * @param obstacle - What rules out stages, such as `--detach`.
 */
export async function linkedWork(
  { engine, query, sources, options, accept }: OpenedQuery,
  obstacle: string,
  signal: AbortSignal,
): Promise<Pick<JobWork, 'program' | 'data'> & Pick<SqlJob, 'input' | 'explanation'>> {
  const job = await sqlJob(
    engine,
    query,
    sources,
    { ...options, accept },
    signal,
    obstacle,
    plannedDialectWarning,
  );
  return {
    ...job,
    program: engineProgram(job.program),
    data: sources.find(({ name }) => name === job.inputName)?.data,
  };
}

/** A file of receipts continues with the engine, planner and reader that began it. */
async function versionsFor(
  { since, sqlVersion }: QueryRequest,
  { host, emit, option }: EngineContext,
): Promise<SqlVersions> {
  if (sqlVersion !== undefined) {
    if (sqlVersion === currentVersions.version) return currentVersions;
    throw new SqlError(
      'SQL_UNSUPPORTED',
      `${option('sqlVersion')} must be ${currentVersions.version}, which is the version of this release`,
    );
  }
  const read = (path: string) => host.readFile(path, bundleBytesMax);
  const earlier =
    since === undefined ? null : ((await read(since)) ?? (await read(`${since}.part`)));
  const program = earlier instanceof Uint8Array ? claimedJob(earlier, [])?.program : undefined;
  const parts = program && withoutTables(program);
  const versions = (parts && knownEngine(parts.engine)) ?? currentVersions;
  if (!readerFeatures(versions).typedColumns)
    emit({
      kind: 'warning',
      text: `${since} continues with reader version ${versions.reader}, which compares dates and booleans as strings and adds decimals in floating point; start a new file to use the current reader`,
    });
  else if (!readerFeatures(versions).typedCells)
    emit({
      kind: 'warning',
      text: `${since} continues with SQL version ${versions.reader}, which has known faults: for example, it can misread the numbers of a workbook, and its exports lose their types. Start a new file to use the current version`,
    });
  return versions;
}
