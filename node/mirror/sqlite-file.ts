/**
 * The file of a SQLite mirror, which people copy, move and archive.
 *
 * The file is in WAL mode, so that readers and the mirror never wait for each other. A commit then goes to
 * the *log*, `FILE-wal`, and reaches the file only when the log is flushed.
 */
import { realpathSync, statSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { sqlite } from '../base/sqlite.ts';
import { TableError } from '../verifier/tables/error.ts';

/** SQLITE_READONLY and SQLITE_CANTOPEN. */
const unwritableCodes: readonly number[] = [8, 14];

/** Call these outside of a transaction. */
export type MirrorFile = {
  /** @throws TableError MIRROR_DATABASE if the path no longer leads to the open file. */
  readonly confirm: () => Promise<void>;
  /** Moves the log into the file. Returns false, without waiting, if another connection prevents that. */
  readonly flush: () => Promise<boolean>;
};

const logPathOf = (path: string): string => `${realpathSync(path)}-wal`;
const isEmpty = (path: string): boolean => !statSync(path, { throwIfNoEntry: false })?.size;

/** Even a reader creates files beside a database in WAL mode, unless it calls the database immutable. */
export function openForReading(path: string, timeout: number): DatabaseSync {
  const { DatabaseSync } = sqlite();
  const connection = new DatabaseSync(path, { timeout, readOnly: true });
  try {
    connection.exec('pragma schema_version');
    return connection;
  } catch (error) {
    connection.close();
    if (!unwritableCodes.includes(Object(error).errcode % 256)) throw error;
  }
  // An immutable database ignores its log, and would show an earlier version as the last one.
  if (!isEmpty(logPathOf(path)))
    throw new Error(
      'its latest rows are in its -wal file, which cannot be read here; copy both files to a writable folder',
    );
  return new DatabaseSync(`${pathToFileURL(path).href}?immutable=1`, { readOnly: true });
}

/** @param query - Uses a connection that has just opened `path` for writing, with this lock timeout. */
export function mirrorFile(
  path: string,
  query: <Row>(sql: string) => Promise<readonly Row[]>,
  timeout: number,
): MirrorFile {
  const logPath = logPathOf(path);
  const opened = statSync(path, { bigint: true });
  let knownNs = opened.ctimeNs;
  const changedNs = (): bigint => {
    const now = statSync(path, { bigint: true, throwIfNoEntry: false });
    if (now?.dev === opened.dev && now.ino === opened.ino) return now.ctimeNs;
    throw new TableError(
      'MIRROR_DATABASE',
      `${path} was deleted, moved or replaced while the mirror was running`,
    );
  };
  return {
    confirm: async () => {
      const nowNs = changedNs();
      if (nowNs === knownNs || !isEmpty(logPath)) return;
      // SQLite does not notice that `cp` has overwritten the file, and would answer from its cache.
      knownNs = nowNs;
      await query('pragma shrink_memory');
    },
    flush: async () => {
      if (isEmpty(logPath)) return true;
      await query('pragma busy_timeout = 0');
      const [frames] = await query<{ readonly log: number; readonly checkpointed: number }>(
        'pragma wal_checkpoint(truncate)',
      );
      await query(`pragma busy_timeout = ${timeout}`);
      knownNs = changedNs();
      return frames!.log >= 0 && frames!.checkpointed === frames!.log;
    },
  };
}
