/** Opens a version of a table on a network, with its proved root and its installed program. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { blobCid, type Cid, formatCid } from '../../../protocol/merkle/blob.ts';
import type { WatchRequest } from '../../api-schema/watched-spans.ts';
import { wait } from '../../base/async.ts';
import { separator } from '../../definition/keys.ts';
import { definitionRuntime, isDefinitionProgram } from '../../program/kind.ts';
import { carriedOutline } from '../../program/outline-section.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { isUnavailable } from '../feed/source.ts';
import { mismatch } from '../http/blob-transfer.ts';
import { ApiError, isBehind } from '../http/error.ts';
import { anyAge, type Recency } from '../http/proved.ts';
import { checkedAnswer } from '../tables/endpoints.ts';
import { fetchProgram, programOf } from '../tables/entry.ts';
import { earlierVersion, versionGone } from '../tables/read/earlier-version.ts';
import { provedRange } from '../tables/read/range.ts';
import { provedRow } from '../tables/read/read.ts';
import { remoteTrie } from '../tables/read/trie-version.ts';
import { type TableSession, withSignal } from '../tables/session.ts';
import type { OpenedVersion, ReadableVersion } from './access.ts';
import { beforeDeployment } from './errors.ts';
import { holdRequest } from './held-requests.ts';

/** The pause before a node that has too many watchers is asked again. */
const watchLimitPauseMs = 10_000;
/** The least time between two requests of a watcher, even if the node answers at once that nothing has changed. */
const watchPauseMs = 1_000;

function noDefinition(name: string): TableError {
  const message = `the table ${name} needs the program of a definition, and the separator ${separator}`;
  return new TableError('TABLE_NO_DEFINITION', message);
}

/**
 * The scope `read` allows only the route for definitions. That for all blobs is tried next, because the
 * table may have a new program by now.
 */
export async function fetchDefinition(
  session: TableSession,
  table: Uint8Array,
  name: string,
  cid: Uint8Array,
): Promise<Uint8Array> {
  try {
    return await checkedAnswer(session.ask, async ({ definition }) => {
      const bytes = await definition(table, cid);
      if (sameBytes(blobCid(bytes), cid)) return bytes;
      throw mismatch(cid as Cid, formatCid(blobCid(bytes)));
    });
  } catch (refusal) {
    if (!(refusal instanceof ApiError)) throw refusal;
    return fetchProgram(session, cid).catch((error: unknown) => {
      const isOutOfScope = error instanceof ApiError && error.code === 'API_SCOPE_REFUSED';
      if (!isOutOfScope) throw error;
      throw refusal.code === 'API_TABLE_UNKNOWN' ? noDefinition(name) : refusal;
    });
  }
}

async function awaitNotice(
  { ask, signal, advise }: TableSession,
  table: Uint8Array,
  request: WatchRequest,
): Promise<void> {
  try {
    for (;;) {
      const askedMs = performance.now();
      const { program, spans } = await ask.watch(table, request);
      if (program || spans.length > 0) return;
      await wait(Math.max(0, askedMs + watchPauseMs - performance.now()), signal);
    }
  } catch (error) {
    if (!(error instanceof ApiError && error.code === 'API_WATCH_LIMIT')) throw error;
    advise?.(`${error.code}: the node has too many watchers, so live answers will be delayed`);
    await wait(watchLimitPauseMs, signal);
  }
}

export async function openLatest(
  session: TableSession,
  table: Uint8Array,
  recency: Recency,
): Promise<OpenedVersion> {
  const { name, version } = await openRows(session, table, recency);
  if (version.programId === '') throw noDefinition(name);
  return version;
}

function throwAsStale(cause: unknown): never {
  throw isBehind(cause) ? new TableError('TABLE_READ_STALE', cause.message, {}, { cause }) : cause;
}

export async function openEarlier(
  session: TableSession,
  table: Uint8Array,
  at: number | Date,
  maxAgeMs: number | undefined,
): Promise<ReadableVersion> {
  const found = await earlierVersion(session, table, at, maxAgeMs).catch(throwAsStale);
  const { version, timeMs, programs } = found;
  const latest = await openLatest(session, table, anyAge);
  if (!programs.some((one) => one && hex(one) === latest.programId))
    throw beforeDeployment(version);
  const trie = remoteTrie(session.ask, table, found);
  const open: ReadableVersion['open'] = (...given) =>
    trie(...given).catch((error: unknown) => {
      throw isUnavailable(error) ? versionGone(`version ${version}`, error) : error;
    });
  return { ...latest, version, timeMs, open };
}

/** The `programId` is empty if the table has no program. */
export async function openRows(
  session: TableSession,
  table: Uint8Array,
  recency: Recency,
): Promise<{ name: string; version: OpenedVersion; checkDefinition: () => Promise<Uint8Array> }> {
  const latest = await provedRow(session, table, '-', recency).catch(throwAsStale);
  const { head, blockTimeMs } = latest;
  const { name, program } = head;
  if (head.format === 1 || head.separator !== separator) throw noDefinition(name);
  const { createdMs } = head;
  const installed = async () => {
    if (program === null) throw noDefinition(name);
    return programOf(session, program, (shared) => fetchDefinition(shared, table, name, program));
  };
  const checkDefinition = async (): Promise<Uint8Array> => {
    const { bytes } = await installed();
    if (!isDefinitionProgram(bytes)) throw noDefinition(name);
    return bytes;
  };
  const version: OpenedVersion = {
    version: head.version,
    timeMs: blockTimeMs,
    scope: { table: hex(table), createdMs },
    rowCount: head.rows,
    open: remoteTrie(session.ask, table, head),
    proveRange: async (prefix) => (await provedRange(session, table, prefix, {}, latest)).proof,
    runtime: async () => definitionRuntime((await installed()).bytes),
    carriedOutline: async () => carriedOutline((await installed()).bytes),
    programId: program === null ? '' : hex(program),
    age: latest.age,
    awaitChange: async (spans, signal) => {
      if (program === null) throw noDefinition(name);
      const request = { version: head.version, program, spans };
      await holdRequest(session.node.url, signal, (own) =>
        awaitNotice(withSignal(session, own), table, request),
      );
    },
    withProgram: async (use) => {
      const bytes = await checkDefinition();
      const executor = await session.executor();
      const programPath = await executor.files.write(bytes);
      const outline = carriedOutline(bytes);
      const sandbox = { executor, programPath, signal: session.signal, outline };
      return use(sandbox).finally(() => executor.files.remove(programPath));
    },
  };
  return { name, version, checkDefinition };
}

/** Also checks the program, because a plain one could give a meaning of its own to the messages of a definition. */
export async function openDefinition(
  session: TableSession,
  table: Uint8Array,
  recency: Recency,
): Promise<OpenedVersion> {
  const { version, checkDefinition } = await openRows(session, table, recency);
  await checkDefinition();
  return version;
}
