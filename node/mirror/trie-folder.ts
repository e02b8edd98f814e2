/** The temporary folder of a mirror's trie. A process that is killed leaves it, and the next one deletes it. */
import { accessSync, constants, existsSync } from 'node:fs';
import { lstat, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tryLockFile } from '../base/file-lock.ts';
import { removeTemporaryFolder, temporaryFolder } from '../base/temporary.ts';

const purpose = 'mirror-trie';

export type TrieFolder = {
  /** The folder for the store, which does not exist yet. */
  readonly path: string;
  /** The folder for temporary files that it is in. */
  readonly parent: string;
  readonly remove: () => Promise<void>;
};

/** Many systems keep /tmp in memory, but not /var/tmp. */
function parentFolder(): string {
  if (process.env.TMPDIR) return tmpdir();
  try {
    accessSync('/var/tmp', constants.W_OK);
    return '/var/tmp';
  } catch {
    return tmpdir();
  }
}

const storeIn = (folder: string): string => join(folder, 'tries');
const lockIn = (folder: string): string => join(folder, 'lock');

async function removeIfAbandoned(folder: string): Promise<void> {
  const found = await lstat(folder);
  const isOwn = found.isDirectory() && found.uid === (process.getuid?.() ?? found.uid);
  // A mirror that has no store yet may be about to take its lock.
  const lock = isOwn && existsSync(storeIn(folder)) ? tryLockFile(lockIn(folder)) : null;
  if (lock === null) return;
  await lock.release();
  await rm(folder, { recursive: true, force: true });
}

/** @throws TEMPORARY_FOLDER */
export async function openTrieFolder(parent: string = parentFolder()): Promise<TrieFolder> {
  // A folder that cannot be deleted must not stop this mirror.
  for (const name of await readdir(parent).catch(() => []))
    if (name.startsWith(`anwansi-${purpose}-`))
      await removeIfAbandoned(join(parent, name)).catch(() => undefined);
  const folder = temporaryFolder(purpose, parent);
  const lock = tryLockFile(lockIn(folder));
  const remove = async (): Promise<void> => {
    await lock?.release();
    await removeTemporaryFolder(folder);
  };
  return { path: storeIn(folder), parent, remove };
}
