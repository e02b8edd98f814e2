/** One small interface over SQLite and PostgreSQL. Values are always parameters, never part of a statement. */
import { existsSync } from 'node:fs';
import type { SQLInputValue, StatementSync } from 'node:sqlite';
import { sqlite } from '../../base/sqlite.ts';
import { systemCode } from '../../base/system-error.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { type MirrorFile, mirrorFile, openForReading } from './sqlite-file.ts';

/** A statement inserts a power of two of rows, up to this many, so that few distinct ones are prepared. */
const insertedCountMax = 512;
const connectMsMax = 10_000;
const lockMsMax = 10_000;

export type MirrorValue = string | number | Uint8Array | null;

export type MirrorDatabase = {
  readonly dialect: 'sqlite' | 'postgres';
  /** Parameters are written as `?`. @throws TableError MIRROR_UNREACHABLE, MIRROR_DATABASE */
  readonly query: <Row>(sql: string, values?: readonly MirrorValue[]) => Promise<readonly Row[]>;
  readonly close: () => Promise<void>;
  /** Only for SQLite, and only for writing. */
  readonly file?: MirrorFile;
};

export const isPostgresUrl = (target: string): boolean => /^postgres(ql)?:\/\//i.test(target);

/** @param target - A `postgres://` URL, or the path of a SQLite file. */
export async function openDatabase(
  target: string,
  access: 'read' | 'write',
): Promise<MirrorDatabase> {
  if (isPostgresUrl(target)) return openPostgres(target);
  if (access === 'read' && !existsSync(target))
    throw new TableError('MIRROR_DATABASE', `there is no file ${target}`);
  const failed = (cause: unknown): TableError => {
    // SQLITE_BUSY: an analyst's own write has the lock.
    const code = Object(cause).errcode % 256 === 5 ? 'MIRROR_UNREACHABLE' : 'MIRROR_DATABASE';
    return new TableError(code, `${target}: ${(cause as Error).message}`, {}, { cause });
  };
  try {
    const file =
      access === 'read'
        ? openForReading(target, lockMsMax)
        : new (sqlite().DatabaseSync)(target, { timeout: lockMsMax });
    if (access === 'write') file.exec('pragma journal_mode = wal; pragma synchronous = normal');
    file.exec('pragma cache_size = -131072');
    const prepared = new Map<string, StatementSync>();
    const query = async <Row>(
      sql: string,
      values: readonly MirrorValue[] = [],
    ): Promise<readonly Row[]> => {
      try {
        if (!prepared.has(sql)) prepared.set(sql, file.prepare(sql));
        return prepared.get(sql)!.all(...(values as SQLInputValue[])) as Row[];
      } catch (cause) {
        throw failed(cause);
      }
    };
    return {
      dialect: 'sqlite',
      query,
      close: async () => file.close(),
      ...(access === 'write' && { file: mirrorFile(target, query, lockMsMax) }),
    };
  } catch (cause) {
    throw failed(cause);
  }
}

async function openPostgres(url: string): Promise<MirrorDatabase> {
  const { Client, types } = await import('pg').catch(() => {
    throw new TableError('MIRROR_DATABASE', 'the optional package pg is not installed');
  });
  // A URL that does not parse can put its password into the host or the path, which messages quote.
  const parsed = URL.parse(url);
  if (parsed === null || `${parsed.pathname}${parsed.search}${parsed.hash}`.includes('@'))
    throw new TableError(
      'MIRROR_DATABASE',
      'the database URL is malformed; percent-encode its user name and password',
    );
  // The cause is left out, because the error of a library can carry the settings of its connection.
  const failed = (cause: unknown): TableError => {
    const { severity, code, message } = cause as {
      severity?: string;
      code?: string;
      message: string;
    };
    // These classes of SQLSTATE are lost connections, rolled back transactions, locks, and a server that stops.
    const isLasting =
      severity === undefined
        ? /SASL|SSL|certificate/.test(`${code} ${message}`)
        : !/^(08|40|53|55P03|57)/.test(code!);
    const text = `PostgreSQL at ${parsed.host}${parsed.pathname}: ${message || systemCode(cause)}`;
    return new TableError(isLasting ? 'MIRROR_DATABASE' : 'MIRROR_UNREACHABLE', text);
  };
  const getTypeParser = (id: number) =>
    id === types.builtins.INT8 ? Number : types.getTypeParser(id);
  const client = new Client({
    connectionString: url,
    connectionTimeoutMillis: connectMsMax,
    keepAlive: true,
    keepAliveInitialDelayMillis: connectMsMax,
    lock_timeout: lockMsMax,
    types: { getTypeParser },
  });
  // The next query reports a connection that has broken while it was idle.
  client.on('error', () => undefined);
  await client.connect().catch((cause: unknown) => Promise.reject(failed(cause)));
  const query = async <Row>(
    sql: string,
    values: readonly MirrorValue[] = [],
  ): Promise<readonly Row[]> => {
    let count = 0;
    const text = sql.replaceAll('?', () => `$${++count}`);
    return (
      await client.query(text, [...values]).catch((cause: unknown) => Promise.reject(failed(cause)))
    ).rows;
  };
  return { dialect: 'postgres', query, close: () => client.end().catch(() => undefined) };
}

/** Runs a statement for all rows. `sql` gets the placeholders for some of them. */
export async function forRows(
  database: MirrorDatabase,
  rows: readonly (readonly MirrorValue[])[],
  sql: (tuples: string) => string,
): Promise<void> {
  for (let at = 0; at < rows.length; ) {
    const count = Math.min(insertedCountMax, 2 ** Math.floor(Math.log2(rows.length - at)));
    const tuple = `(${rows[0]!.map(() => '?').join()})`;
    await database.query(
      sql(new Array(count).fill(tuple).join()),
      rows.slice(at, at + count).flat(),
    );
    at += count;
  }
}

/** After an error, the caller closes the database, which rolls the transaction back. */
export async function inTransaction<T>(
  database: MirrorDatabase,
  access: 'read' | 'write',
  work: () => Promise<T>,
): Promise<T> {
  const modes = {
    sqlite: { read: '', write: 'immediate' },
    postgres: { read: 'isolation level repeatable read', write: '' },
  };
  await database.query(`begin ${modes[database.dialect][access]}`);
  const result = await work();
  await database.query('commit');
  return result;
}
