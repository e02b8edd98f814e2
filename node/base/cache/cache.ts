/**
 * Keeps the results of deterministic work, such as linked engines and rewritten programs.
 *
 * An *entry* (`entries.ts`) is a file that is named by the hash of everything its content depends on.
 * One that is damaged, or that another user could have written, is ignored and made again. Without a
 * usable folder everything still works, only more slowly.
 *
 * - `cached` is for results whose hash is known in advance, so it need not trust the folder.
 * - `memo.ts` is for all other results, and trusts the folder. It uses the folder only after
 *   `enableMemo`, which the commands that submit work call. Verifiers and validators never do, because
 *   anyone who supplied the folder could decide their results.
 *
 * Sandboxes can read the entries of rewritten code, and can write none.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { enableCompileCache } from 'node:module';
import { extname, isAbsolute, join } from 'node:path';
import { makeFolder } from '../folders.ts';
import { digest, entryPath, folderMemo, isPrivate, readEntry, writeEntry } from './entries.ts';
import { installMemo } from './memo.ts';

/**
 * Returns the stored result with this hash, or makes and stores it.
 * @param kind - Starts the entry's file name.
 * @param sha256 - The hash of the result, in hexadecimal.
 */
export async function cached(
  kind: string,
  sha256: string,
  make: () => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const folder = await userFolder();
  if (folder === null) return make();
  const path = entryPath(folder, kind, [sha256]);
  const stored = readEntry(path);
  if (stored !== null && createHash('sha256').update(stored).digest('hex') === sha256)
    return stored;
  const made = await make();
  writeEntry(path, made);
  return made;
}

export async function enableMemo(): Promise<void> {
  const folder = await userFolder();
  if (folder === null) return;
  installMemo(folderMemo(folder, codeVersion()));
  // Node checks these entries itself. A clone already has such a cache, and keeps it.
  const compiled = join(folder, '../compiled');
  if (await isPrivateFolder(compiled)) enableCompileCache(compiled);
}

let version: string | undefined;

/** A hash of the code that links, rewrites and runs programs. Version numbers miss edits in a clone. */
export function codeVersion(): string {
  if (version !== undefined) return version;
  const root = join(import.meta.dirname, '../../..');
  const folders = [
    'protocol',
    'contracts-sim',
    'node/sandbox/executor',
    'node/base/cache',
    'node/program/linker',
  ];
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter(({ name }) => extname(name) === extname(import.meta.filename))
      .map(({ parentPath, name }) => join(parentPath, name)),
  );
  const sqlLinker = join(root, `node/engines/sql/link-engine${extname(import.meta.filename)}`);
  version = digest(
    [join(root, 'package.json'), sqlLinker, ...files.sort()].map((path) => readFileSync(path)),
  );
  return version;
}

/** Creates a folder if necessary, and says whether only this user can write to it. */
export async function isPrivateFolder(folder: string): Promise<boolean> {
  try {
    await makeFolder(folder, 0o700);
    const status = await lstat(folder);
    return status.isDirectory() && isPrivate(status);
  } catch {
    return false;
  }
}

async function userFolder(): Promise<string | null> {
  // Loaded on demand, because it throws if the user has no home folder.
  const loaded = await import('env-paths').catch(() => null);
  if (loaded === null) return null;
  const folder = join(loaded.default('anwansi', { suffix: '' }).cache, 'built');
  return isAbsolute(folder) && (await isPrivateFolder(folder)) ? folder : null;
}
