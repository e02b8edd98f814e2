/** Parses a query, finds its tables, and selects the version of the engine. */
import { bundleBytesMax, claimedJob } from '../../../../protocol/receipt/job/bundle.ts';
import { programManifest } from '../../../../protocol/wasm/manifest.ts';
import { admittedProgram } from '../../../program/admitted.ts';
import type { Program } from '../../../program/program.ts';
import type { ReadOptions } from '../../../reader/options.ts';
import { sqlEngine } from '../../../sql/engine.ts';
import {
  currentVersions,
  pickVersions,
  readerFeatures,
  type SqlVersions,
} from '../../../sql/features.ts';
import { checkSources, type SqlJob, sqlJob } from '../../../sql/job.ts';
import { withoutTables } from '../../../sql/linked-tables.ts';
import { parseQuery } from '../../../sql/planner/parse.ts';
import { knownEngine, type VersionedQuery } from '../../../sql/versions.ts';
import type { EngineContext, JobWork } from '../../jobs/engine.ts';
import { type SourceRequest, type TableSources, tableSources } from './table-sources.ts';

export type QueryRequest = SourceRequest & {
  readonly query: string;
  readonly reading: ReadOptions;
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
  const query = parseQuery(request.query);
  const { sources, proof } = await tableSources(query.tables, request, context);
  checkSources(sources);
  const engine = request.engine ?? (await sqlEngine(await versionsFor(request.since, context)));
  const versions = pickVersions(knownEngine(engine) ?? currentVersions);
  const hasDataSet =
    readerFeatures(versions).projection && sources.some(({ data }) => data !== undefined);
  const options = hasDataSet ? { ...request.reading, allColumns: true as const } : request.reading;
  return { query, ...versions, options, sources, proof, engine };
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
  { engine, query, sources, options }: OpenedQuery,
  obstacle: string,
  signal: AbortSignal,
): Promise<Pick<JobWork, 'program' | 'data'> & Pick<SqlJob, 'input' | 'explanation'>> {
  const job = await sqlJob(engine, query, sources, options, signal, obstacle);
  return {
    ...job,
    program: engineProgram(job.program),
    data: sources.find(({ name }) => name === job.inputName)?.data,
  };
}

/** A file of receipts continues with the engine, planner and reader that began it. */
async function versionsFor(
  since: string | undefined,
  { host, emit }: EngineContext,
): Promise<SqlVersions> {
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
  return versions;
}
