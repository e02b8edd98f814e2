/** Reads earlier versions from a mirror, without a node. Nothing in the database is believed without a proof. */
import { sameBytes, unhex } from '../../protocol/bytes.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { textEnd } from '../../protocol/json.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { formatOf } from '../../protocol/table/encoding/format.ts';
import { InvalidRow } from '../../protocol/table/row.ts';
import { type BuiltVersion, buildVersion } from '../client/feed/replica.ts';
import { pagedVersion } from '../client/tables/legacy/paged-version.ts';
import { type ManyRows, type ProvableVersion, proveRows } from '../client/tables/read/many-rows.ts';
import { trieVersion } from '../client/tables/read/trie-version.ts';
import type { OpenedPages } from '../client/tables/read/version.ts';
import type { TableSession } from '../client/tables/session.ts';
import { StorageError } from '../validator/storage/error.ts';
import { TableError } from '../verifier/tables/error.ts';
import { type MirrorDatabase, scanning } from './database.ts';
import { findEntry, storedSeparator } from './schema.ts';
import { StoredTries } from './stored-tries.ts';

/** The number of rows that one query returns. */
const readCount = 4_096;

/** A row of `_versions`. PostgreSQL returns a time as a Date. */
export type MirroredVersion = {
  readonly version: number;
  readonly kind: string;
  readonly time: string | Date | null;
  readonly root: string;
  readonly proof: Uint8Array | null;
};
type StoredChange = {
  readonly key: string;
  readonly value: string | null;
  readonly version: number;
  readonly place: number;
};

export const damaged = (what: string): TableError => new TableError('MIRROR_DAMAGED', what);
const unknown = (what: string): TableError => new TableError('TABLE_VERSION_UNKNOWN', what);

/** The root covers only the line, so the boundary between its key and its value must not have moved. */
function lineOf({ key, value }: StoredChange): string {
  const line = `["${key}",${value}]`;
  if (textEnd(line, 1) !== key.length + 3) throw damaged('a key is not escaped correctly');
  return line;
}

export async function rowCount(database: MirrorDatabase, prefix: string): Promise<number> {
  const sql = `select count(*) as count from ${prefix}_rows`;
  return (await database.query<{ readonly count: number }>(sql))[0]!.count;
}

/** The caller has begun a transaction. The count reveals rows that reading in the order of keys skips. */
export async function* currentLines(
  database: MirrorDatabase,
  prefix: string,
): AsyncGenerator<readonly string[]> {
  const sql = `select key, value from ${prefix}_rows where key > ? order by key limit ${readCount}`;
  let last = '';
  for (let left = await rowCount(database, prefix); left > 0; ) {
    const rows = await database.query<StoredChange>(sql, [last]);
    if (rows.length === 0) throw damaged(`${prefix}_rows has a row with an empty or repeated key`);
    yield rows.map(lineOf);
    left -= rows.length;
    last = rows.at(-1)!.key;
  }
}

/** The last change of each key up to a version. Stored changes never change, so this needs no transaction. */
async function* linesAt(
  database: MirrorDatabase,
  prefix: string,
  version: number,
): AsyncGenerator<readonly string[]> {
  const sql = `select * from ${prefix}_changes where (key, version, place) > (?, ?, ?) and version <= ?
    order by key, version, place limit ${readCount}`;
  let last: StoredChange = { key: '', value: null, version: 0, place: 0 };
  for (;;) {
    const changes = await database.query<StoredChange>(sql, [
      last.key,
      last.version,
      last.place,
      version,
    ]);
    const lines: string[] = [];
    for (const change of changes) {
      if (change.key !== last.key && last.value !== null) lines.push(lineOf(last));
      last = change;
    }
    if (changes.length === 0) return yield last.value === null ? [] : [lineOf(last)];
    yield lines;
  }
}

/** A version of format 2 is added to `tries`. @throws TableError MIRROR_DAMAGED */
export async function rebuild(
  database: MirrorDatabase,
  tries: StoredTries,
  prefix: string,
  lines: AsyncIterable<readonly string[]>,
  { version, root }: MirroredVersion,
): Promise<BuiltVersion> {
  const build = async (cid: Uint8Array | null): Promise<BuiltVersion | null> => {
    if (cid === null || formatOf({ root: cid }) === 1) return cid && buildVersion(lines, cid, null);
    const added = await tries.add(lines, await storedSeparator(database, prefix, version));
    return sameBytes(added, cid) ? { format: 2, trie: tries.view(cid) } : null;
  };
  const built = await scanning(database, () => build(parseCid(root))).catch((error: unknown) => {
    if (error instanceof InvalidRow || error instanceof SyntaxError) return null;
    const isOfDisk = error instanceof StorageError || Object(error).code === 'TEMPORARY_FOLDER';
    if (error instanceof TableError || isOfDisk || !(error instanceof ProtocolError)) throw error;
    return null;
  });
  if (built === null) throw damaged(`the rows do not match the root of version ${version}`);
  return built;
}

async function readerOf(built: BuiltVersion, tries: StoredTries): Promise<OpenedPages> {
  if (built.format === 2)
    return trieVersion(async (_, view) => view ?? tries.view(built.trie.root));
  const { blobs, pages } = built;
  const page = async (index: number) => blobs.get(pages[index]!.cid) ?? new Uint8Array(0);
  return pagedVersion({ pages, page });
}

/** A version whose root is proved. `prove` can be called for any number of rows. */
export type ArchivedVersion = ProvableVersion & {
  readonly root: string;
  readonly prove: (keys: readonly string[]) => Promise<ManyRows>;
};

export type ArchiveRequest = Pick<TableSession, 'trust' | 'suite'> & {
  readonly table: string;
  /** Default: the last version. */
  readonly at: number | 'before' | Date | undefined;
};

/**
 * The rows of format 2 are kept in a temporary folder until the process ends.
 * @throws TableError TABLE_UNKNOWN, TABLE_VERSION_UNKNOWN, MIRROR_DAMAGED, or the code of a failed audit
 */
export async function openArchived(
  database: MirrorDatabase,
  request: ArchiveRequest,
): Promise<ArchivedVersion> {
  const { at } = request;
  const { address, prefix, name, owner, version: last } = await findEntry(database, request.table);
  const select = async (
    rest: string,
    ...values: (string | number)[]
  ): Promise<MirroredVersion | undefined> =>
    (await database.query<MirroredVersion>(`select * from ${prefix}_${rest} limit 1`, values))[0];
  const numbered = (version: number) => select('versions where version = ?', version);
  const date = at instanceof Date ? at.toISOString() : null;
  const wanted = at === 'before' ? last - 1 : (at ?? last);
  const stored = await (date === null
    ? numbered(wanted as number)
    : select('versions where time <= ? order by version desc', date));
  if (stored === undefined)
    throw unknown(`the mirror has no version ${date === null ? wanted : `from before ${date}`}`);
  const { version, root } = stored;
  // After a gap or a deletion, the next row does not show when this version ended.
  const next = await numbered(version + 1);
  const following =
    next && ['orders', 'batch', 'edit', 'conversion'].includes(next.kind) ? next : undefined;
  const later = following ?? (await select('heads where version = ? order by time desc', version));
  if (date !== null && (later === undefined || new Date(later.time!) < at!))
    throw unknown(`the mirror has no proof that version ${version} was still current at ${date}`);
  const state = stored.proof ?? later?.proof;
  if (!state)
    throw unknown(`the mirror has no proof of version ${version}, in which the table is empty`);

  const tries = new StoredTries(new AbortController().signal);
  const built = await rebuild(database, tries, prefix, linesAt(database, prefix, version), stored);
  const states = [state, later?.proof].flatMap((proof) => (proof ? [new Uint8Array(proof)] : []));
  const table = unhex(address) ?? new Uint8Array(0);
  const opened = { ...(await readerOf(built, tries)), table, version, states };
  const prove = async (keys: readonly string[]): Promise<ManyRows> => {
    const { proved, ...rows } = await proveRows(request, opened, keys);
    const { entry, fromMs, untilMs } = proved;
    const isCovered =
      date === null || (fromMs !== null && untilMs !== null && fromMs <= +at! && +at! <= untilMs);
    const isNamed = entry.name === name && Buffer.from(entry.owner).toString('hex') === owner;
    if (!isCovered || !isNamed || rows.root !== root)
      throw damaged(`the proofs do not match what is stored about version ${version}`);
    return rows;
  };
  // Any key will do to verify the root.
  await prove(['-']);
  return { ...opened, root, prove };
}
