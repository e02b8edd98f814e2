/** The files of a synchronized folder. Nothing outside of it is written, and no link is followed. */
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { chmod, lstat, mkdir, open, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { CollectionError } from '../../protocol/replication/error.ts';
import { systemCode } from '../system-error.ts';

/** In the folder: what was last synchronized, and drafts of files. */
export const ownFolder = '.anwansi';
/** Far longer than a run waits for its store or its disk. */
const draftIdleMsMax = 10 * 60_000;

/** A file of git can make it run a program. Some systems ignore case, marks, and dots at the end. */
const isReserved = (name: string): boolean =>
  /^(\.anwansi|\.git|git~1)?[. ]*$/i.test(name.replace(/\p{Cf}/gu, ''));

export function isSyncedPath(path: unknown): path is string {
  if (typeof path !== 'string' || path.length > 4_096 || !path.isWellFormed()) return false;
  const forbidden = process.platform === 'win32' ? /[\0\\:]/ : /\0/;
  return !forbidden.test(path) && !path.split('/').some(isReserved);
}

export const skipped = (reason: string): CollectionError =>
  new CollectionError('FOLDER_UNUSABLE', reason);

/** The paths of all but folders, with slashes. */
export async function listFiles(
  root: string,
  failed: (path: string, error: unknown) => void,
): Promise<string[]> {
  const [folders, files]: [string[], string[]] = [[''], []];
  for (const folder of folders)
    try {
      for (const entry of await readdir(join(root, folder), { withFileTypes: true })) {
        const path = folder + entry.name;
        if (entry.name === ownFolder || entry.name === '.git') continue;
        if (isReserved(entry.name)) failed(path, skipped('its name is reserved on some systems'));
        else if (entry.name.includes('\ufffd')) failed(path, skipped('its name is not UTF-8'));
        else if (entry.isDirectory()) folders.push(`${path}/`);
        else files.push(path);
      }
    } catch (error) {
      failed(folder, error);
    }
  return files;
}

export type FileLook = {
  /** Changes when the file does, unless that happens within a tick of the clock. */
  readonly stamp: string;
  readonly changedMs: number;
  readonly executable: boolean;
};

/** Null where there is no file. @throws if a link is at the path or above it */
export async function lookAt(root: string, path: string): Promise<FileLook | null> {
  const names = path.split('/');
  for (let depth = 1; ; depth++) {
    const found = await lstat(join(root, ...names.slice(0, depth)), { bigint: true }).catch(
      (error: unknown) =>
        ['ENOENT', 'ENOTDIR'].includes(systemCode(error)) ? null : Promise.reject(error),
    );
    if (found === null) return null;
    if (!found.isFile() && !found.isDirectory())
      throw skipped('links and special files are not synchronized');
    if (depth < names.length) continue;
    if (found.isDirectory()) return null;
    const { ino, size, mtimeNs, ctimeNs, ctimeMs, mode } = found;
    const stamp = `${ino} ${size} ${mtimeNs} ${ctimeNs}`;
    return { stamp, changedMs: Number(ctimeMs), executable: (mode & 0o100n) !== 0n };
  }
}

export async function* readFileAt(root: string, path: string): AsyncGenerator<Uint8Array> {
  const file = await open(join(root, path), constants.O_RDONLY | constants.O_NOFOLLOW);
  yield* file.createReadStream({ highWaterMark: 1024 * 1024 });
}

/** @throws if the file is no longer as it was seen */
export async function checkUnchanged(
  root: string,
  path: string,
  seen: FileLook | null,
): Promise<void> {
  if ((await lookAt(root, path))?.stamp !== seen?.stamp) throw skipped('it is being changed');
}

/** Replaces a file wholly or not at all. It keeps who may read and write it. */
export async function replaceFile(
  root: string,
  path: string,
  seen: FileLook | null,
  content: AsyncIterable<Uint8Array>,
  executable: boolean,
): Promise<void> {
  const [draft, target] = [join(root, ownFolder, `${randomUUID()}.draft`), join(root, path)];
  const access = seen === null ? 0o666 : (await lstat(target)).mode & 0o666;
  const mode = executable ? access | ((access & 0o444) >> 2) : access;
  try {
    await writeFile(draft, content, { flag: 'wx', mode, flush: true });
    // The umask applies to new files only. Some disks have no modes.
    if (seen !== null) await chmod(draft, mode).catch(() => {});
    await checkUnchanged(root, path, seen);
    await mkdir(dirname(target), { recursive: true });
    await rename(draft, target);
  } finally {
    await rm(draft, { force: true });
  }
}

/** Those that killed runs have left. Another run may be writing the others, or removing these. */
export async function removeOldDrafts(root: string): Promise<void> {
  for (const name of await readdir(join(root, ownFolder))) {
    const path = join(root, ownFolder, name);
    const found = name.endsWith('.draft') ? await lstat(path).catch(() => null) : null;
    if (found !== null && found.mtimeMs < Date.now() - draftIdleMsMax)
      await rm(path).catch(() => {});
  }
}

/** Also removes the folders that become empty. */
export async function removeFile(root: string, path: string, seen: FileLook): Promise<void> {
  await checkUnchanged(root, path, seen);
  await rm(join(root, path));
  for (let folder = dirname(path); folder !== '.'; folder = dirname(folder))
    await rmdir(join(root, folder)).catch(() => {});
}
