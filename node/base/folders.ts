/** Creates folders, and makes changes to their entries survive a power failure. */
import { mkdir, open, readdir, rmdir, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { trackFlush } from './flushes.ts';
import { nullIfMissing, systemCode, systemError } from './system-error.ts';

/**
 * Durably creates a folder and its missing parents. An existing folder is left unchanged. This avoids
 * Node's recursive `mkdir`, which never returns if an existing parent reports ENOENT, as /proc does.
 * @throws a system error, suitable for `systemReason` and `systemRefusal`
 */
export async function makeFolder(path: string, mode = 0o777): Promise<void> {
  const folder = resolve(path);
  if (await makeInParent(folder, mode)) return;
  if (dirname(folder) !== folder) await makeFolder(dirname(folder), mode);
  if (!(await makeInParent(folder, mode))) throw systemError('ENOFOLDERS', 'mkdir', folder);
}

/** @returns false if the system says that the parent is missing. */
async function makeInParent(folder: string, mode: number): Promise<boolean> {
  try {
    await mkdir(folder, mode);
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT') return false;
    // Some systems report a read-only disk or a missing permission for a folder that exists.
    const found = await stat(folder).catch(systemCode);
    if (typeof found !== 'string') {
      if (found.isDirectory()) return true;
      throw systemError('ENOTDIR', 'mkdir', folder);
    }
    if (code !== 'EEXIST') throw error;
    throw systemError(found === 'ENOENT' ? 'EDEADLINK' : found, 'mkdir', folder);
  }
  await flushFolder(dirname(folder)).catch(async (error: unknown) => {
    // Otherwise a retry would find the folder, and succeed without a flush.
    await rmdir(folder).catch(() => {});
    throw error;
  });
  return true;
}

/** Errors that mean a folder cannot be flushed: on network and shared disks, or if we cannot list it. */
const notFlushable: readonly string[] = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EACCES', 'EPERM'];

/** Makes a rename, link or removal in a folder survive a power failure, where the system can. */
export async function flushFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return; // Windows cannot open folders.
  const handle = await open(path, 'r').catch(nullIfNotFlushable);
  if (handle === null) return;
  await trackFlush(path, handle.sync().catch(nullIfNotFlushable)).finally(() => handle.close());
}

function nullIfNotFlushable(error: unknown): null {
  if (notFlushable.includes(systemCode(error))) return null;
  throw error;
}

/** The names in a folder; none if the folder does not exist. */
export async function namesInFolder(folder: string): Promise<string[]> {
  return (await readdir(folder).catch(nullIfMissing)) ?? [];
}
