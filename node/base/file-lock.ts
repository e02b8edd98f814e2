/** Locks a file until its process ends, even by a crash. Node has no function for it, so SQLite does it. */
import { truncateSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { sqlite } from './sqlite.ts';

export type FileLock = { readonly release: () => Promise<void> };

/** Keeps locked files referenced, because the garbage collector would close an unreferenced database. */
const lockedFiles = new Set<DatabaseSync>();
/** SQLite's error codes for a locked file, and for a file that is not a database. */
const sqliteBusy = 5;
const sqliteNotDatabase = 26;

const sqliteCode = (error: unknown): number => ((error as { errcode?: number }).errcode ?? 0) % 256;

/**
 * Returns null if the file is locked already. The kernel's lock belongs to the file, across containers.
 * The file remains, always empty, and has no meaning by itself.
 */
export function tryLockFile(path: string): FileLock | null {
  try {
    return tryLockEmptyFile(path);
  } catch (error) {
    if (sqliteCode(error) !== sqliteNotDatabase) throw error;
    // Replacing the file would hide the lock of a process that has repaired it meanwhile.
    truncateSync(path);
    return tryLockEmptyFile(path);
  }
}

function tryLockEmptyFile(path: string): FileLock | null {
  const file = new (sqlite().DatabaseSync)(path, { timeout: 0 });
  try {
    // The write is never committed. Without it, locking a read-only file would have no effect.
    file.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE; PRAGMA user_version = 1');
  } catch (cause) {
    file.close();
    if (sqliteCode(cause) === sqliteBusy) return null;
    throw cause;
  }
  lockedFiles.add(file);
  const release = async (): Promise<void> => {
    if (lockedFiles.delete(file)) file.close();
  };
  return { release };
}
