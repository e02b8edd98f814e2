/** One small interface over SQLite and PostgreSQL. Values are always parameters, never part of a statement. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { SQLInputValue, StatementSync } from 'node:sqlite';
import { sqlite } from '../base/sqlite.ts';
import { TableError } from '../verifier/tables/error.ts';
import { openPostgres } from './postgres.ts';
import type { PostgresCaller } from './postgres-url.ts';
import { type MirrorFile, mirrorFile, openForReading } from './sqlite-file.ts';

/** A statement inserts a power of two of rows, up to this many, so that few distinct ones are prepared. */
const insertedCountMax = 512;
const lockMsMax = 10_000;
/** SQLite's cache. Reading all rows in order would fill it without any gain. */
const cacheKib = { usual: 131_072, scan: 2_048 };
/** A mirror that is behind flushes its log at 256 MiB. At the default of 4 MiB, it would after each version. */
const logPageCountMax = 65_536;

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
  caller: PostgresCaller = { environment: process.env, resolvePath: resolve },
): Promise<MirrorDatabase> {
  if (isPostgresUrl(target)) return openPostgres(target, access, caller);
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
    file.exec(
      `pragma cache_size = -${cacheKib.usual}; pragma wal_autocheckpoint = ${logPageCountMax}`,
    );
    const prepared = new Map<string, StatementSync>();
    const query = async <Row>(
      sql: string,
      values: readonly MirrorValue[] = [],
    ): Promise<readonly Row[]> => {
      try {
        // SQLite applies some pragmas when it prepares them.
        if (!prepared.has(sql) || sql.startsWith('pragma')) prepared.set(sql, file.prepare(sql));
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

/** Runs work that reads a whole SQL table once. */
export async function scanning<T>(database: MirrorDatabase, work: () => Promise<T>): Promise<T> {
  if (database.dialect !== 'sqlite') return work();
  await database.query(`pragma cache_size = -${cacheKib.scan}`);
  const result = await work();
  await database.query(`pragma cache_size = -${cacheKib.usual}`);
  return result;
}

/** After an error, the caller closes the database, which rolls the transaction back. */
export async function inTransaction<T>(
  database: MirrorDatabase,
  access: 'read' | 'write',
  work: () => Promise<T>,
): Promise<T> {
  const modes = {
    sqlite: { read: '', write: 'immediate' },
    postgres: { read: 'isolation level repeatable read', write: 'isolation level read committed' },
  };
  await database.query(`begin ${modes[database.dialect][access]}`);
  const result = await work();
  await database.query('commit');
  return result;
}
