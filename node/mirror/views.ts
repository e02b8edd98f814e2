/**
 * Keeps a view `PREFIX_COLLECTION` for each collection and counter of a mirror's table, with an index of its ids.
 *
 * The views are a convenience, so a failure here is a warning, and is tried again. Each view and index has a
 * *mark* with a hash of its definition, and an object without a mark belongs to the user.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { separatorOf, type TableHead } from '../../protocol/ledger/tables/store.ts';
import { backoffMs } from '../base/async.ts';
import { plainText, withoutRepeats } from '../base/text.ts';
import type { TableSession } from '../client/tables/session.ts';
import { outlinedProgram } from '../client/typed/program-outline.ts';
import {
  collectionsOf,
  opaqueMigrationText,
  type SqlCollection,
} from '../verifier/tables/collections.ts';
import { quoted, TableError } from '../verifier/tables/error.ts';
import { inTransaction, type MirrorDatabase } from './database.ts';
import { storageOf } from './destination.ts';
import { type ViewObject, viewName, viewObjects } from './view-sql.ts';

/** The pauses after failures, and between two checks that find nothing wrong. */
const pauseMs = { first: 10_000, most: 3_600_000 };
/** Each write evaluates the condition of every index. */
const collectionCountMax = 200;

type MarkedObject = Pick<ViewObject, 'kind' | 'name'> & { readonly mark: string };

/** Returns the reason if the database refuses the statements, which then have no effect. */
async function attempt(
  database: MirrorDatabase,
  statements: readonly string[],
): Promise<string | null> {
  const isPostgres = database.dialect === 'postgres';
  try {
    await inTransaction(database, 'write', async () => {
      // A long query of an analyst locks its view.
      if (isPostgres) await database.query("set local lock_timeout = '1s'");
      for (const statement of statements) await database.query(statement);
    });
    return null;
  } catch (error) {
    const isOutage = !isPostgres && Object(error).code === 'MIRROR_UNREACHABLE';
    if (isOutage || !(error instanceof TableError)) throw error;
    await database.query('rollback');
    return error.message;
  }
}

async function markedObjects(
  database: MirrorDatabase,
  prefix: string,
): Promise<Map<string, MarkedObject>> {
  const found = await database.query<MarkedObject>(
    database.dialect === 'sqlite'
      ? 'select type as kind, name, sql as mark from sqlite_schema where sql is not null'
      : `select case relkind when 'v' then 'view' else 'index' end as kind, relname as name, description as mark
        from pg_class join pg_description on objoid = oid and classoid = 'pg_class'::regclass and objsubid = 0
        where relnamespace = (select relnamespace from pg_class where oid = to_regclass('${prefix}_rows'))`,
  );
  const own = found.filter(
    ({ name, mark }) => /^\w+$/.test(name) && mark.includes(`anwansi:${prefix}:${name}:`),
  );
  return new Map(own.map((one) => [one.name, one]));
}

/** Creates, replaces and drops views and indexes until they are those of the collections. Returns the failures. */
export async function updateViews(
  database: MirrorDatabase,
  prefix: string,
  collections: readonly SqlCollection[],
): Promise<readonly string[]> {
  const isPostgres = database.dialect === 'postgres';
  const earlier = await markedObjects(database, prefix);
  // A view stays with a table that is renamed, even if another one takes its place.
  const [storage] = (await storageOf(database, [`${prefix}_rows`])).values();
  const failures: string[] = [];
  const wanted = collections.flatMap((one) => viewObjects(database.dialect, prefix, one));
  for (const { kind, name, body } of wanted) {
    const mark = `anwansi:${prefix}:${name}:${hex(sha256(utf8(`${storage} ${body}`))).slice(0, 16)}`;
    const old = earlier.get(name);
    earlier.delete(name);
    if (old?.mark.includes(mark)) continue;
    const create = (verb: string): readonly string[] => [
      `${verb} ${kind} ${name} /* ${mark} */ ${body}`,
      ...(isPostgres ? [`comment on ${kind} ${name} is '${mark}'`] : []),
    ];
    // If columns are only added, this keeps the view's grants, and the views that depend on it.
    const mayReplace = isPostgres && old?.kind === 'view';
    if (mayReplace && (await attempt(database, create('create or replace'))) === null) continue;
    const drop = old ? [`drop ${old.kind} ${name}`] : [];
    const reason = await attempt(database, [...drop, ...create('create')]);
    if (reason !== null)
      failures.push(`cannot ${old ? 'update' : 'create'} the ${kind} ${name}: ${reason}`);
  }
  for (const { kind, name } of earlier.values()) {
    const reason = await attempt(database, [`drop ${kind} ${name}`]);
    if (reason !== null) failures.push(`cannot drop the ${kind} ${name}: ${reason}`);
  }
  return failures;
}

/** SQLite converts such a string to a real in any calculation, and no view can prevent that. */
export async function roundingWarnings(
  database: MirrorDatabase,
  prefix: string,
): Promise<readonly string[]> {
  if (database.dialect !== 'sqlite') return [];
  const found = await database.query<{ readonly key: string }>(
    `select key from ${prefix}_rows where key not glob '_*' and value glob '*${'[0-9]'.repeat(19)}"*' and exists (
      select 1 from json_tree(data) where type = 'text' and ltrim(atom, '-') not glob '*[^0-9]*'
        and typeof(atom + 0) = 'real') limit 1`,
  );
  return found.map(
    ({ key }) =>
      `the row ${quoted(key)} has a string of digits beyond 2^63, which SQLite rounds in sum() and in arithmetic; for an exact sum, use decimal_sum() in the sqlite3 shell, a PostgreSQL mirror, or anwansi sql`,
  );
}

export type ViewEvents = {
  /** Called with the names of the collections' views, once they match a program. */
  readonly onViews?: ((names: readonly string[]) => void) | undefined;
  /** Called once with each reason why a view cannot be updated, or can mislead. */
  readonly onViewWarning?: ((text: string) => void) | undefined;
};

/** Follows the program of a table. Call the result when the mirror has the rows of a head. */
export function viewUpdater(
  session: TableSession,
  database: MirrorDatabase,
  { table, prefix }: { readonly table: Uint8Array; readonly prefix: string },
  { onViews, onViewWarning }: ViewEvents,
): (head: TableHead, timeMs: number) => Promise<void> {
  const warn = withoutRepeats((text) => onViewWarning?.(plainText(text, 1_000)));
  let last = { programId: '', dueMs: -Infinity, failureCount: 0 };
  return async (head, timeMs) => {
    const programId = head.program === null ? '' : hex(head.program);
    if (head.isDeleted || (programId === last.programId && timeMs < last.dueMs)) return;
    const all = await collectionsAt(session, table, head).catch((error: Error) => error);
    session.signal.throwIfAborted();
    const collections = all instanceof Error ? [] : all.slice(0, collectionCountMax);
    const failures =
      all instanceof Error
        ? [`cannot update the views: ${all.message}`]
        : await updateViews(database, prefix, collections);
    for (const text of failures) warn(`${text}; the mirror continues, and will try again`);
    for (const one of collections) if (one.hasOpaqueMigration) warn(opaqueMigrationText(one.name));
    if (collectionCountMax in all)
      warn(`only the first ${collectionCountMax} collections have views`);
    if (collections.length > 0) (await roundingWarnings(database, prefix)).forEach(warn);
    const isNew = programId !== last.programId || last.failureCount > 0;
    if (isNew && failures.length === 0 && collections.length > 0)
      onViews?.(collections.map((one) => viewName(prefix, one)));
    const failureCount = failures.length === 0 ? 0 : last.failureCount + 1;
    const dueMs = timeMs + backoffMs(failureCount || Infinity, pauseMs.first, pauseMs.most);
    last = { programId, dueMs, failureCount };
  };
}

async function collectionsAt(session: TableSession, table: Uint8Array, head: TableHead) {
  const found = separatorOf(head) === '/' ? await outlinedProgram(session, table, head) : null;
  return collectionsOf(found?.outline ?? null);
}
