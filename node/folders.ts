/** Makes folders, and makes changes of their entries survive a power failure. */
import { mkdir, open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { systemCode, systemError } from './system-error.ts';

/**
 * Makes a folder and its missing parents, durably; a folder that exists is left as it is.
 * Node's recursive `mkdir` never returns where an existing parent answers ENOENT, as /proc does.
 * @throws an error of the system, for `systemReason` and `systemRefusal`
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
  await flushFolder(dirname(folder));
  return true;
}

/** Answers where a folder cannot be flushed: network and shared disks, folders that we cannot list. */
const notFlushable: readonly string[] = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EACCES', 'EPERM'];

/** Makes a rename, link or removal in a folder survive a power failure, where the system can. */
export async function flushFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return; // Its folders cannot be opened.
  try {
    const handle = await open(path, 'r');
    await handle.sync().finally(() => handle.close());
  } catch (error) {
    if (!notFlushable.includes(systemCode(error))) throw error;
  }
}
