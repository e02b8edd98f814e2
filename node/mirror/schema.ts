/** The tables of a mirror, and how a table of the network finds its own among them. */
import { hex } from '../../protocol/bytes.ts';
import type { TableHead } from '../../protocol/ledger/tables/store.ts';
import type { DetailGap } from '../client/tables/read/row-history.ts';
import { quoted, TableError } from '../verifier/tables/error.ts';
import { inTransaction, type MirrorDatabase } from './database.ts';

/** Each format adds to the one before it: what tables of format 2 need, and then the detail of each call. */
export const mirrorFormats = { paged: 1, trie: 2, calls: 3 } as const;
/** PostgreSQL's names have up to 63 bytes, including our suffixes. */
const prefixLengthMax = 36;
/** The key of the advisory lock that mirrors take while they look for their tables: "anwansi" in ASCII. */
const creationLock = 0x61_6e_77_61_6e_73_69n;

/** A row of `anwansi_mirrors`. `version` is the last one that is stored, or -1. */
export type MirrorEntry = {
  readonly address: string;
  readonly name: string;
  readonly owner: string;
  /** The start of the names of its tables. */
  readonly prefix: string;
  readonly format: number;
  readonly version: number;
};

/** PostgreSQL's text cannot hold U+0000, so keys and reasons are stored with their JSON escapes. */
export const storedText = (text: string): string => JSON.stringify(text).slice(1, -1);

const dialects = {
  postgres: { key: 'text collate "C"', time: 'timestamptz', bytes: 'bytea', clustered: '' },
  sqlite: { key: 'text', time: 'text', bytes: 'blob', clustered: 'without rowid' },
} as const;

/** The tables of format 1. A new mirror starts with these, and is upgraded like any other. */
function statements({ dialect }: MirrorDatabase, prefix: string): readonly string[] {
  const isPostgres = dialect === 'postgres';
  const { key, time, bytes, clustered } = dialects[dialect];
  // `value` keeps the exact bytes. A cast to jsonb fails on U+0000, so one such row would stop the mirror.
  const data = isPostgres
    ? String.raw`jsonb generated always as (replace(replace(value, E'\\\\', E'\\u005c'), E'\\u0000', E'\\ufffd')::jsonb) stored`
    : 'text generated always as (value) virtual';
  return [
    `table ${prefix}_rows (key ${key} primary key, value text not null, version bigint not null, data ${data}) ${clustered}`,
    `table ${prefix}_changes (version bigint, place integer, key ${key}, value text, primary key (key, version, place)) ${clustered}`,
    `index ${prefix}_changes_version on ${prefix}_changes (version)`,
    `table ${prefix}_messages (version bigint not null, place integer not null, line integer not null,
      writer text not null, tag text not null, key ${key}, message text not null, failure text, refusal text)`,
    `table ${prefix}_versions (version bigint primary key, kind text not null, time ${time}, writer text,
      root text not null, proof ${bytes})`,
    `index ${prefix}_versions_time on ${prefix}_versions (time)`,
    `table ${prefix}_heads (version bigint not null, time ${time} primary key, proof ${bytes} not null)`,
  ];
}

function checked(entry: MirrorEntry): MirrorEntry {
  if (!Object.values<number>(mirrorFormats).includes(entry.format))
    throw new TableError(
      'MIRROR_DATABASE',
      `the mirror has format ${entry.format}, which needs a later release`,
    );
  // It becomes a part of statements.
  if (/^[a-z_]\w*$/.test(entry.prefix)) return entry;
  throw new TableError('MIRROR_DAMAGED', `${quoted(entry.prefix)} is not the name of a mirror`);
}

const entriesOf = (database: MirrorDatabase) =>
  database.query<MirrorEntry>('select * from anwansi_mirrors');

/** In any other encoding, one writer's row could stop the mirror for good. */
async function requireUtf8(database: MirrorDatabase): Promise<void> {
  const [server] = await database.query<{ readonly encoding: string }>(
    "select current_setting('server_encoding') as encoding",
  );
  if (server!.encoding === 'UTF8') return;
  throw new TableError(
    'MIRROR_DATABASE',
    `the database has the encoding ${server!.encoding}, which cannot hold every row; create one with "createdb --encoding UTF8 --template template0"`,
  );
}

/** Finds the mirror of a table and upgrades it, or creates its empty tables. */
export function openEntry(
  database: MirrorDatabase,
  table: Uint8Array,
  { name, owner }: TableHead,
): Promise<MirrorEntry> {
  const isPostgres = database.dialect === 'postgres';
  return inTransaction(database, 'write', async () => {
    // PostgreSQL's `if not exists` fails in parallel, and two mirrors could choose the same prefix.
    if (isPostgres) await database.query(`select pg_advisory_xact_lock(${creationLock})`);
    await database.query(`create table if not exists anwansi_mirrors (address text primary key, name text not null,
      owner text not null, prefix text not null unique, format integer not null, version bigint not null)`);
    const address = hex(table);
    const entries = await entriesOf(database);
    const known = entries.find((entry) => entry.address === address);
    if (known !== undefined) return upgradeMirror(database, checked(known));
    if (isPostgres) await requireUtf8(database);
    const plain = name
      .toLowerCase()
      .replace(/\W/g, '_')
      .replace(/^(?=\d|sqlite_|$)/, '_')
      .slice(0, prefixLengthMax);
    const prefix = entries.some((entry) => entry.prefix === plain)
      ? `${plain}_${address.slice(0, 8)}`
      : plain;
    const entry = {
      address,
      name: storedText(name),
      owner: hex(owner),
      prefix,
      format: mirrorFormats.paged,
      version: -1,
    };
    for (const statement of statements(database, prefix))
      await database.query(`create ${statement}`);
    await database.query(
      'insert into anwansi_mirrors values (?, ?, ?, ?, ?, ?)',
      Object.values(entry),
    );
    return upgradeMirror(database, entry);
  });
}

/** The queries for all writes to rows. `line` is the column that has the line of the call, or 0. */
export function writeTables({ prefix, format }: Pick<MirrorEntry, 'prefix' | 'format'>) {
  const lines =
    format === mirrorFormats.calls
      ? { changes: 'last_line', other_writes: 'line' }
      : { changes: '0' };
  return Object.entries(lines).map(([name, line]) => ({
    line,
    select: `select key, version, place, ${line} as line, value from ${prefix}_${name}`,
  }));
}

/** Joins writes with their calls. The line 0 finds the message of a bulk operation. */
export function historySql(prefix: string, writes: string, moreColumns = ''): string {
  return `select w.key, w.version, w.place, w.line, v.time, v.kind,
      coalesce(m.writer, v.writer, (select writer from ${prefix}_messages
        where version = w.version and place = w.place and line = 1 limit 1)) as writer,
      m.key as operation, m.message, ${moreColumns} w.value
    from (${writes}) as w join ${prefix}_versions as v on v.version = w.version
    left join ${prefix}_messages as m
      on m.version = w.version and m.place = w.place and m.line = w.line and (m.line > 0 or m.key is null)`;
}

/** The statements that add each later format. New names have an underscore, which no collection has. */
function upgrades({ dialect }: MirrorDatabase, prefix: string): Record<number, readonly string[]> {
  const { key, bytes, clustered } = dialects[dialect];
  const writes = writeTables({ prefix, format: mirrorFormats.calls }).map(({ select }) => select);
  return {
    [mirrorFormats.trie]: [
      // If a publication includes a table without a primary key, PostgreSQL otherwise refuses to update it.
      ...(dialect === 'postgres' ? [`alter table ${prefix}_messages replica identity full`] : []),
      `create table if not exists ${prefix}_separators (version bigint primary key, separator text)`,
      `alter table ${prefix}_messages add column entry text not null default 'step'`,
      `alter table ${prefix}_messages add column cause text`,
      `alter table ${prefix}_messages add column reply text`,
      `update ${prefix}_messages set cause = 'refused' where refusal is not null`,
    ],
    [mirrorFormats.calls]: [
      // With the name `line`, a query that joins the changes with the messages would become ambiguous.
      `alter table ${prefix}_changes add column last_line integer not null default 0`,
      `alter table ${prefix}_versions add column unchecked_scan integer not null default 0`,
      `alter table ${prefix}_messages add column id ${key}`,
      `alter table ${prefix}_messages add column sent_as text`,
      `create index ${prefix}_messages_call_id on ${prefix}_messages (id) where id is not null`,
      `create index ${prefix}_messages_position on ${prefix}_messages (version, place, line)`,
      `drop index if exists ${prefix}_messages_version`,
      `create table ${prefix}_other_writes (version bigint, place integer, key ${key}, value text, line integer,
        primary key (key, version, place, line)) ${clustered}`,
      `create table ${prefix}_order_proofs (version bigint primary key, proofs ${bytes})`,
      `create table ${prefix}_detail_gaps (first bigint not null, last bigint primary key, reason text not null)`,
      `create view ${prefix}_row_history as ${historySql(prefix, writes.join(' union all '), 'm.id,')}`,
    ],
  };
}

/** Brings a mirror to the latest format. The caller has begun a transaction. */
export async function upgradeMirror(
  database: MirrorDatabase,
  entry: MirrorEntry,
): Promise<MirrorEntry> {
  const { prefix } = entry;
  const format = mirrorFormats.calls;
  if (entry.format === format) return entry;
  for (let next = entry.format + 1; next <= format; next++)
    for (const statement of upgrades(database, prefix)[next]!) await database.query(statement);
  for (const gap of await detailGaps(database, entry)) await storeGap(database, prefix, gap);
  await database.query('update anwansi_mirrors set format = ? where prefix = ?', [format, prefix]);
  return { ...entry, format };
}

export async function storeGap(
  database: MirrorDatabase,
  prefix: string,
  { first, last, reason }: DetailGap,
): Promise<void> {
  await database.query(`insert into ${prefix}_detail_gaps values (?, ?, ?)`, [first, last, reason]);
}

/** The versions up to the entry's last one whose changes the mirror does not have for each call, in order. */
export async function detailGaps(
  database: MirrorDatabase,
  { prefix, format, version }: MirrorEntry,
): Promise<readonly DetailGap[]> {
  const sql = `select first, last, reason from ${prefix}_detail_gaps where last <= ? order by last`;
  if (format === mirrorFormats.calls) return database.query<DetailGap>(sql, [version]);
  return version > 0 ? [{ first: 1, last: version, reason: 'earlier-release' }] : [];
}

/** The root of format 2 depends on the separator, which a node may no longer know. */
export async function storeSeparator(
  database: MirrorDatabase,
  prefix: string,
  version: number,
  separator: string | null,
): Promise<void> {
  const row = [version, separator && storedText(separator)];
  await database.query(`insert into ${prefix}_separators values (?, ?)`, row);
}

/** Only for a version of format 2. The caller must check it against the root. */
export async function storedSeparator(
  database: MirrorDatabase,
  prefix: string,
  version: number,
): Promise<string | null> {
  const [last] = await database.query<{ readonly separator: string | null }>(
    `select separator from ${prefix}_separators where version <= ? order by version desc limit 1`,
    [version],
  );
  return last?.separator ? JSON.parse(`"${last.separator}"`) : null;
}

/** @param table - NAME, OWNER/NAME with a hexadecimal owner, or an address. */
export async function findEntry(database: MirrorDatabase, table: string): Promise<MirrorEntry> {
  const entries = await entriesOf(database);
  // A name can look like an address, so the form of the text decides what it is compared with.
  const [, key, rest] = /^(?:([\da-f]{64})(?:$|\/))?(.*)$/is.exec(table)!;
  const found = entries.filter(({ address, name, owner }) =>
    key === undefined
      ? name === rest
      : rest === ''
        ? address === key.toLowerCase()
        : owner === key.toLowerCase() && name === rest,
  );
  if (found.length === 1) return checked(found[0]!);
  const known = (found.length > 1 ? found : entries)
    .map(({ name, address }) => `${name} at ${address}`)
    .join(', ');
  const problem = found.length > 1 ? 'several tables' : 'no table';
  throw new TableError(
    'TABLE_UNKNOWN',
    `the mirror has ${problem} ${quoted(table)}; it has ${known || 'none'}`,
  );
}
