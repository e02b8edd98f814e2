/**
 * Keeps a copy of a table in SQLite or PostgreSQL, from its verified feed: `anwansi table mirror`.
 *
 * Each version is one database transaction, which also moves the checkpoint, so a version is stored once
 * whenever the process is killed. The rows determine the root. A start therefore rebuilds the version from
 * the database, which also detects any change that the mirror did not make.
 *
 * The evidence that is stored is a state proof of each version and of each order, and a proved head every hour.
 */

import { sameBytes } from '../../protocol/bytes.ts';
import { type Cid, formatCid, parseCid } from '../../protocol/merkle/cid.ts';
import { formatOf } from '../../protocol/table/encoding/format.ts';
import { linesOfBytes } from '../../protocol/table/row.ts';
import { backoffMs, wait } from '../base/async.ts';
import {
  type FeedOptions,
  type FeedVersion,
  followFeed,
  unknownRecord,
} from '../client/feed/feed.ts';
import { type FeedHead, type FeedSource, isGap, nodeSource } from '../client/feed/source.ts';
import { positionAt } from '../client/feed/start.ts';
import { messagesOf } from '../client/feed/watch.ts';
import { idOfCall } from '../client/tables/read/prove-call.ts';
import type { TableSession } from '../client/tables/session.ts';
import { TableError } from '../verifier/tables/error.ts';
import { currentLines, damaged, type MirroredVersion, rebuild, rowCount } from './archive.ts';
import { forRows, inTransaction, type MirrorDatabase, type MirrorValue } from './database.ts';
import {
  destinationOf,
  type MirrorDestination,
  otherVersionError,
  storedVersion,
  watchDestination,
} from './destination.ts';
import { type GroupProofs, OrderProofFetcher, packProofs } from './order-proofs.ts';
import {
  detailGaps,
  type MirrorEntry,
  openEntry,
  storedText,
  storeGap,
  storeSeparator,
} from './schema.ts';
import { StoredReplica } from './stored-replica.ts';
import { StoredTries } from './stored-tries.ts';
import { type ViewEvents, viewUpdater } from './views.ts';

/** Milliseconds of chain time between two stored heads, which prove the dates of a quiet table. */
const headPauseMs = 3_600_000;
const behindPauseMs = 1_000;
const reconnectMs = { first: 250, most: 15_000 };
/** The pauses between these tries add up to half a minute, which covers a usual failover. */
const tryCountMax = 8;
/** The number of changes or messages that are held in memory as rows of the database. */
const chunkCount = 4_096;

export type MirrorProgress = {
  readonly prefix: string;
  /** The last stored version, or -1, and the latest that the node has proved. */
  readonly version: number;
  readonly latest: number;
  /** The chain time up to which the mirror is known to be complete, if any. */
  readonly timeMs: number | null;
  /** The version from which the mirror has the changes of each call. */
  readonly callsSince: number;
};

type SharedOptions = Pick<FeedOptions, 'once' | 'skipGaps'> & ViewEvents;
export type MirrorOptions = SharedOptions & {
  readonly open: () => Promise<MirrorDatabase>;
  /** The first version of a new mirror. Default: the latest. */
  readonly since?: number | undefined;
  /** Called before any progress, and again if the names have changed after an outage. */
  readonly onDestination?: ((destination: MirrorDestination) => void) | undefined;
  /** Called if an existing mirror begins after `since`. */
  readonly onLaterStart?: ((first: number) => void) | undefined;
  readonly onProgress?: ((progress: MirrorProgress) => void) | undefined;
  /** Called with the first of consecutive groups for which the node lacks the proofs of the orders. */
  readonly onMissingProofs?: ((version: number) => void) | undefined;
  /** Called if `once` ends while another connection keeps rows out of the SQLite file. */
  readonly onUnflushed?: (() => void) | undefined;
  /** Called before the database is opened again. */
  readonly onOutage?: ((error: TableError, pauseMs: number) => void) | undefined;
  /** Waits between two tries. Default: a timer. */
  readonly pause?: typeof wait | undefined;
};

/** What a run remembers when it opens the database again. */
type MirrorMemory = {
  /** The number of tries that have failed since the mirror last stored a version or was up to date. */
  failures: number;
  prefix: string | undefined;
  /** The first stored version. If the database loses everything, the history begins there again. */
  first: number | undefined;
};

/** Runs until the session's signal fires, or with `once` until the mirror has caught up. */
export async function runMirror(
  session: TableSession,
  table: Uint8Array,
  options: MirrorOptions,
): Promise<MirrorProgress> {
  const { once, pause = wait } = options;
  const source = nodeSource(session, table);
  // A wrong name must not create a database.
  await source.head();
  // An outage at the start can be a wrong address. A single run then fails at once, and any other after its
  // tries, because a service manager gives up on a program that keeps failing quickly.
  let database: MirrorDatabase | undefined = once ? await options.open() : undefined;
  let waitsForever = false;
  const memory: MirrorMemory = { failures: 0, prefix: undefined, first: undefined };
  for (;;) {
    let outage: TableError;
    const tries = new StoredTries(session.signal);
    try {
      database ??= await options.open();
      waitsForever = !once;
      return await follow({ session, table, source, database, tries, memory }, options);
    } catch (thrown) {
      const error = tries.damageBehind(thrown) ?? thrown;
      if (!(error instanceof TableError) || error.code !== 'MIRROR_UNREACHABLE') throw error;
      outage = error;
    } finally {
      await tries.close();
      await database?.close();
      database = undefined;
    }
    memory.failures++;
    if (!waitsForever && memory.failures >= tryCountMax) throw outage;
    const pauseMs = backoffMs(memory.failures, reconnectMs.first, reconnectMs.most);
    options.onOutage?.(outage, pauseMs);
    await pause(pauseMs, session.signal);
  }
}

type MirrorDeps = {
  readonly session: TableSession;
  readonly table: Uint8Array;
  readonly source: FeedSource;
  readonly database: MirrorDatabase;
  readonly tries: StoredTries;
  readonly memory: MirrorMemory;
};

async function follow(
  { session, table, source, database, tries, memory }: MirrorDeps,
  options: MirrorOptions,
): Promise<MirrorProgress> {
  const { once, skipGaps, pause = wait } = options;
  const { head } = await source.head();
  const entry = await openEntry(database, table, head);
  const { prefix } = entry;
  if (prefix !== memory.prefix) options.onDestination?.(destinationOf(entry));
  memory.prefix = prefix;
  const confirm = await watchDestination(database, entry);
  let progress: MirrorProgress = {
    prefix,
    version: entry.version,
    latest: head.version,
    timeMs: null,
    callsSince: ((await detailGaps(database, entry)).at(-1)?.last ?? 0) + 1,
  };
  const report = async (change: Partial<MirrorProgress>): Promise<void> => {
    progress = { ...progress, ...change };
    await confirm(progress.version);
    options.onProgress?.(progress);
  };
  // A node that is behind the mirror cannot confirm the mirror's version yet.
  for (
    let latest = head.version;
    latest < entry.version;
    latest = (await source.head()).head.version
  ) {
    await report({ latest });
    if (once) return progress;
    await wait(behindPauseMs, session.signal);
  }
  const after = await inTransaction(database, 'read', () =>
    checkpointOf(database, tries, entry, source),
  );
  progress = { ...progress, version: after?.version ?? -1 };
  const since = memory.first ?? options.since;
  if (after !== undefined && memory.first === undefined) {
    const [first] = await database.query<Pick<MirroredVersion, 'version'>>(
      `select version from ${prefix}_versions order by version limit 1`,
    );
    memory.first = first!.version;
    if (since !== undefined && memory.first > since) options.onLaterStart?.(memory.first);
  }
  let savedMs = -Infinity;
  const updateViews = viewUpdater(session, database, { table, prefix }, options);
  const onCurrent = async ({ head: current, timeMs, proof }: FeedHead): Promise<void> => {
    const { version, isDeleted } = current;
    await updateViews(current, timeMs);
    if (!isDeleted && timeMs >= savedMs + headPauseMs) {
      const row = [version, new Date(timeMs).toISOString(), proof];
      await database.query(
        `insert into ${prefix}_heads values (?, ?, ?) on conflict do nothing`,
        row,
      );
      savedMs = timeMs;
    }
    const isFlushed = (await database.file?.flush()) ?? true;
    if (once && !isFlushed) options.onUnflushed?.();
    await report({ timeMs });
    memory.failures = 0;
  };
  const snapshot = after || since === undefined ? undefined : await positionAt(source, since);
  const onHead = ({ head: { version } }: FeedHead): Promise<void> => report({ latest: version });
  const fetcher = new OrderProofFetcher(
    source,
    (ms) => pause(ms, session.signal),
    options.onMissingProofs,
  );
  for await (const next of followFeed(session, table, fetcher.source, {
    after,
    snapshot,
    makeTries: (_, blobs) => new StoredReplica(tries, source, blobs),
    once,
    skipGaps,
    onHead,
    onCurrent,
  })) {
    const { version, kind, separator } = next;
    const proofs = kind === 'orders' ? await fetcher.take(progress.latest) : [];
    await inTransaction(database, 'write', async () => {
      await store(database, { ...entry, version: progress.version }, next, proofs);
      if (formatOf(next) === 2 && ['snapshot', 'delete', 'conversion'].includes(kind))
        await storeSeparator(database, prefix, version, separator);
    });
    memory.first ??= version;
    const callsSince = kind === 'snapshot' ? version + 1 : progress.callsSince;
    await report({ version, timeMs: next.timeMs ?? progress.timeMs, callsSince });
    memory.failures = 0;
  }
  return progress;
}

async function checkpointOf(
  database: MirrorDatabase,
  tries: StoredTries,
  { address, prefix }: MirrorEntry,
  source: FeedSource,
): Promise<FeedOptions['after']> {
  const [last] = await database.query<MirroredVersion>(
    `select * from ${prefix}_versions order by version desc limit 1`,
  );
  const stored = await storedVersion(database, address);
  if (stored !== (last?.version ?? -1))
    throw damaged(`${prefix}_versions does not end with the last version that the mirror stored`);
  if (last === undefined) {
    if ((await rowCount(database, prefix)) === 0) return undefined;
    throw damaged(`${prefix}_rows has rows, although the mirror has stored none`);
  }
  const built = await rebuild(database, tries, prefix, currentLines(database, prefix), last);
  const { version } = last;
  const root = parseCid(last.root)!;
  // Without a record of this version, the feed meets the same gap, and can only replace all rows that differ.
  const proved = await positionAt(source, version).catch((error: unknown) =>
    isGap(error) ? null : Promise.reject(error),
  );
  // An empty version that has no proof may have had any separator.
  const isEmptyTrie = built.format === 2 && built.trie.top === null;
  const isSame =
    proved === null || sameBytes(proved.root, root) || (proved.proof === null && isEmptyTrie);
  if (!isSame) throw damaged(`the rows are not those of version ${version}`);
  return { version, root, next: proved?.next ?? unknownRecord, built };
}

function* chunksOf<T>(all: Iterable<T>): Generator<readonly T[]> {
  let chunk: T[] = [];
  for (const one of all) {
    if (chunk.push(one) < chunkCount) continue;
    yield chunk;
    chunk = [];
  }
  yield chunk;
}

async function store(
  database: MirrorDatabase,
  { address, prefix, version: last }: MirrorEntry,
  next: FeedVersion,
  proofs: GroupProofs,
): Promise<void> {
  const { version, kind, timeMs, orders } = next;
  const [moved] = await database.query(
    'update anwansi_mirrors set version = ? where address = ? and version = ? returning version',
    [version, address, last],
  );
  if (moved === undefined) throw otherVersionError(await storedVersion(database, address), last);
  const insert = (
    name: string,
    rows: readonly (readonly MirrorValue[])[],
    conflict = '',
  ): Promise<void> =>
    forRows(
      database,
      rows,
      (tuples) => `insert into ${prefix}_${name} values ${tuples} ${conflict}`,
    );
  const time = timeMs === null ? null : new Date(timeMs).toISOString();
  const writer = orders.length === 1 ? orders[0]!.writer : null;
  const evidence = [formatCid(next.root as Cid), next.proof, Number(next.uncheckedScan ?? 0)];
  await insert('versions', [[version, kind, time, writer, ...evidence]]);
  if (proofs?.length !== 0)
    await insert('order_proofs', [[version, proofs && packProofs(proofs, next.proof!)]]);
  if (kind === 'snapshot' && version > 0)
    await storeGap(database, prefix, { first: Math.max(last + 1, 1), last: version, reason: kind });
  if (last < 0 && kind === 'snapshot' && database.dialect === 'sqlite')
    return storeSorted(database, prefix, next);
  for (const chunk of chunksOf(messageRows(next))) await insert('messages', chunk);
  if (kind === 'delete') {
    await database.query(
      `insert into ${prefix}_changes select ?, 0, key, null, 0 from ${prefix}_rows`,
      [version],
    );
    await database.query(`delete from ${prefix}_rows`);
  }
  const { lastLines, others } = callWrites(next);
  await insert('other_writes', others);
  for (const chunk of chunksOf(next.changes)) {
    const changes = chunk.map(({ key, after, place }) => {
      const line = lastLines.get(place)?.get(key) ?? 0;
      return [version, place ?? 0, storedText(key), after, line] as const;
    });
    await insert('changes', changes);
    const values = [...new Map(changes.map(([, , key, value]) => [key, value]))];
    await insert(
      'rows (key, value, version)',
      values.flatMap(([key, value]) => (value === null ? [] : [[key, value, version]])),
      'on conflict (key) do update set value = excluded.value, version = excluded.version',
    );
    const deleted = values.flatMap(([key, value]) => (value === null ? [[key]] : []));
    await forRows(database, deleted, (keys) => `delete from ${prefix}_rows where key in (${keys})`);
  }
}

/** The first rows arrive in the order of their hashes, which is very slow once an index outgrows the cache. */
async function storeSorted(
  database: MirrorDatabase,
  prefix: string,
  { version, changes }: FeedVersion,
): Promise<void> {
  await database.query('create temp table unsorted (key text, value text)');
  for (const chunk of chunksOf(changes)) {
    const rows = chunk.map(({ key, after }) => [storedText(key), after]);
    await forRows(database, rows, (tuples) => `insert into temp.unsorted values ${tuples}`);
  }
  await database.query(
    `insert into ${prefix}_rows (key, value, version) select key, value, ? from temp.unsorted order by key`,
    [version],
  );
  await database.query('drop table temp.unsorted');
  await database.query(
    `insert into ${prefix}_changes select version, 0, key, value, 0 from ${prefix}_rows`,
  );
}

/**
 * `_changes` has the net change of each order and row, with the line of the last call that changed the row.
 * The *other* writes are the earlier ones, and all of those that leave a row as the order found it.
 */
function callWrites({ version, orders }: FeedVersion) {
  const lastLines = new Map<number | null, ReadonlyMap<string, number>>();
  const others: (readonly MirrorValue[])[] = [];
  for (const { place, callChanges } of orders) {
    const writes = (callChanges ?? []).flatMap((changes, at) =>
      changes.map((change) => ({ ...change, line: at + 1 })),
    );
    const lines = new Map<string, number>();
    for (const [key, ofRow] of Map.groupBy(writes, (write) => write.key)) {
      if (ofRow[0]!.before !== ofRow.at(-1)!.after) lines.set(key, ofRow.pop()!.line);
      for (const { after, line } of ofRow)
        others.push([version, place, storedText(key), after, line]);
    }
    lastLines.set(place, lines);
  }
  return { lastLines, others };
}

function* messageRows({ version, orders }: FeedVersion): Generator<readonly MirrorValue[]> {
  for (const order of orders) {
    const { place, writer, tag, entry, failure, callChanges } = order;
    // A proof needs the exact line of each transaction, which a writer need not send in canonical form.
    const sent = callChanges === null ? [] : linesOfBytes(order.lines!);
    for (const { line, key, message, refusal, cause, reply } of messagesOf(order)) {
      const name = key && storedText(key);
      const id = entry === 'transact' ? idOfCall(message) : null;
      const text = sent[line - 1] ?? null;
      yield [
        version,
        place,
        line,
        writer,
        tag,
        name,
        message,
        failure,
        refusal && storedText(refusal),
        entry,
        cause,
        reply,
        id && storedText(id),
        text === `["${name}",${message}]` ? null : text,
      ];
    }
  }
}
