/** Confirms that a running mirror's rows are still in the SQL tables and the file that it has checked. */
import { TableError } from '../verifier/tables/error.ts';
import { inTransaction, type MirrorDatabase } from './database.ts';
import type { MirrorEntry } from './schema.ts';

export type MirrorDestination = {
  readonly prefix: string;
  /** The SQL tables that every mirror has. */
  readonly tables: readonly string[];
  /** The prefix that the table's name suggests, if another table already had it. */
  readonly takenPrefix: string | null;
};

const suffixes = [
  'rows',
  'changes',
  'messages',
  'versions',
  'heads',
  'other_writes',
  'order_proofs',
  'detail_gaps',
];

export function destinationOf({ address, prefix }: MirrorEntry): MirrorDestination {
  const suffix = `_${address.slice(0, 8)}`;
  return {
    prefix,
    tables: suffixes.map((one) => `${prefix}_${one}`),
    takenPrefix: prefix.endsWith(suffix) ? prefix.slice(0, -suffix.length) : null,
  };
}

/** Maps each table that exists to the number of its storage, which stays with it when it is renamed. */
export async function storageOf(
  database: MirrorDatabase,
  tables: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  const each = (placeholder: string): string => tables.map(() => placeholder).join();
  const found = await database.query<{ readonly name: string; readonly storage: number }>(
    database.dialect === 'sqlite'
      ? `select name, rootpage as storage from sqlite_schema where name in (${each('?')})`
      : `select relname as name, relfilenode as storage from pg_class where oid in (${each('to_regclass(?)')})`,
    tables,
  );
  return new Map(found.map(({ name, storage }) => [name, storage]));
}

export async function storedVersion(database: MirrorDatabase, address: string): Promise<number> {
  const [entry] = await database.query<Pick<MirrorEntry, 'version'>>(
    'select version from anwansi_mirrors where address = ?',
    [address],
  );
  return entry?.version ?? -1;
}

/** A database can fall behind unnoticed, because a pooler stays connected while its server crashes. */
export function otherVersionError(stored: number, expected: number): TableError {
  return stored < expected
    ? new TableError('MIRROR_UNREACHABLE', `the database has lost version ${expected}`)
    : new TableError(
        'MIRROR_IN_USE',
        `another process has changed the mirror since version ${expected}`,
      );
}

/**
 * Returns a check that the destination is unchanged, and ends with a given version. The check throws
 * MIRROR_UNREACHABLE if a new start can recover, because a start believes only the database.
 *
 * @throws TableError MIRROR_DATABASE if a table is missing.
 */
export async function watchDestination(
  database: MirrorDatabase,
  entry: MirrorEntry,
): Promise<(version: number) => Promise<void>> {
  const tables = [...destinationOf(entry).tables, 'anwansi_mirrors'];
  const before = await storageOf(database, tables);
  const missing = tables.find((name) => !before.has(name));
  if (missing !== undefined)
    throw new TableError(
      'MIRROR_DATABASE',
      `the SQL table ${missing} is missing; if it was renamed, restore its name`,
    );
  return async (version) => {
    await database.file?.confirm();
    await inTransaction(database, 'read', async () => {
      const now = await storageOf(database, tables);
      const changed = tables.find((name) => now.get(name) !== before.get(name));
      if (changed !== undefined)
        throw new TableError(
          'MIRROR_UNREACHABLE',
          `the SQL table ${changed} was renamed, dropped or rebuilt`,
        );
      const stored = await storedVersion(database, entry.address);
      if (stored !== version) throw otherVersionError(stored, version);
    });
  };
}
