/** The files of a synchronized folder. Nothing outside of it is written, and no link is followed. */
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import {
  access,
  lstat,
  open,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  rmdir,
  stat,
  writeFile,
} from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { CollectionError } from '../../../protocol/replication/error.ts';
import { flushFolder, makeFolder } from '../../folders.ts';
import { isMissing, systemCode, systemReason } from '../../system-error.ts';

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

export const stateFileOf = (root: string, id: string): string =>
  join(root, ownFolder, `${id}.json`);

/** Also makes the folder. Other users cannot read the names and the drafts in its own one. */
export async function makeOwnFolder(root: string): Promise<void> {
  try {
    await makeFolder(root);
    await makeFolder(join(root, ownFolder), 0o700);
  } catch (error) {
    throw skipped(`${root}: ${systemReason(error)}`);
  }
}

/** Files that have gone with their folder or its disk were not removed. */
export function checkPresent(root: string): Promise<void> {
  return access(join(root, ownFolder)).catch(() => {
    throw skipped(`${root} was moved or removed while it was being synchronized`);
  });
}

/** Paths have slashes; that of a folder ends with one. */
export type FolderListing = {
  /** All but folders. */
  readonly files: ReadonlySet<string>;
  /** The folders that are other file systems, outer ones first. */
  readonly mounts: readonly string[];
};

export async function listFiles(
  root: string,
  isLeftOut: (path: string) => boolean,
  failed: (path: string, error: unknown) => void,
): Promise<FolderListing> {
  const files = new Set<string>();
  const mounts = new Set<string>();
  const folders: (readonly [path: string, deviceAbove: number | null])[] = [['', null]];
  const mounted = await mountsBelow(root);
  for (const [folder, deviceAbove] of folders)
    try {
      const entries = await readdir(join(root, folder), { withFileTypes: true });
      const { dev } = await stat(join(root, folder));
      if (dev !== (deviceAbove ?? dev) || mounted.has(folder)) mounts.add(folder);
      for (const entry of entries) {
        const path = folder + entry.name;
        if (entry.name === ownFolder || entry.name === '.git') continue;
        if (isLeftOut(entry.isDirectory() ? `${path}/` : path)) continue;
        if (isReserved(entry.name)) failed(path, skipped('its name is reserved on some systems'));
        else if (entry.name.includes('\ufffd')) failed(path, skipped('its name is not UTF-8'));
        else if (entry.isDirectory()) folders.push([`${path}/`, dev]);
        else files.add(path);
      }
    } catch (error) {
      failed(folder, error);
    }
  return { files, mounts: [...mounts] };
}

/** As Linux lists them. A bind mount can have the device of the folder above it. */
async function mountsBelow(root: string): Promise<Set<string>> {
  const [table, top] = await Promise.all([
    readFile('/proc/self/mountinfo', 'utf8'),
    realpath(root),
  ]).catch(() => ['', '']);
  const points = table
    .split('\n')
    .map((line) =>
      (line.split(' ')[4] ?? '').replace(/\\([0-7]{3})/g, (_all, octal) =>
        String.fromCharCode(Number.parseInt(octal, 8)),
      ),
    );
  return new Set(
    points
      .filter((point) => point.startsWith(`${top}/`))
      .map((point) => `${point.slice(top.length + 1)}/`),
  );
}

export type FileLook = {
  /** Changes when the file does, unless that happens within a tick of the clock. */
  readonly stamp: string;
  readonly changedMs: number;
  readonly modifiedMs: number;
  readonly executable: boolean;
  /** Permission bits, and those of the folders in its path. */
  readonly mode: number;
  readonly folderModes: readonly number[];
};

/** Null where there is no file. @throws if a link is at the path or above it */
export async function lookAt(root: string, path: string): Promise<FileLook | null> {
  const names = path.split('/');
  const modes: number[] = [];
  for (let depth = 1; ; depth++) {
    const found = await lstat(join(root, ...names.slice(0, depth)), { bigint: true }).catch(
      (error: unknown) =>
        ['ENOENT', 'ENOTDIR'].includes(systemCode(error)) ? null : Promise.reject(error),
    );
    if (found === null) return null;
    if (!found.isFile() && !found.isDirectory())
      throw skipped('links and special files are not synchronized');
    modes.push(Number(found.mode & 0o777n));
    if (depth < names.length) continue;
    if (found.isDirectory()) return null;
    const { ino, size, mtimeNs, ctimeNs, ctimeMs, mtimeMs } = found;
    const mode = modes.pop()!;
    return {
      stamp: `${ino} ${size} ${mtimeNs} ${ctimeNs}`,
      changedMs: Number(ctimeMs),
      modifiedMs: Number(mtimeMs),
      executable: (mode & 0o100) !== 0,
      mode,
      folderModes: modes,
    };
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

export type FileMetadata = {
  /** Without it, a file gets the mode of new files. */
  readonly mode?: number | undefined;
  readonly executable: boolean;
  readonly modifiedMs?: number | undefined;
  /** For the folders that have to be made. */
  readonly folderModes?: readonly number[] | undefined;
};

/** Replaces a file wholly or not at all, and durably. Returns the mode that it has got. */
export async function replaceFile(
  { root, mounts }: { readonly root: string; readonly mounts: readonly string[] },
  path: string,
  seen: FileLook | null,
  content: AsyncIterable<Uint8Array>,
  { mode, executable, modifiedMs, folderModes }: FileMetadata,
): Promise<number> {
  // A rename does not lead from one file system to another.
  const disk = mounts.findLast((mount) => path.startsWith(mount)) ?? '';
  const draft = join(root, disk, ownFolder, `${randomUUID()}.draft`);
  const target = join(root, path);
  const emptyFolders = seen === null ? await emptyFoldersAt(target) : [];
  const file = await open(draft, 'wx', mode ?? (executable ? 0o777 : 0o666));
  try {
    await writeFile(file, content);
    // Some disks have no modes, or take no times.
    if (mode !== undefined) await file.chmod(mode).catch(() => {});
    if (modifiedMs !== undefined)
      await file.utimes(new Date(), new Date(modifiedMs)).catch(() => {});
    await file.sync();
    const written = await file.stat();
    await file.close();
    await checkUnchanged(root, path, seen);
    for (const [depth, { index }] of [...path.matchAll(/\//g)].entries())
      if (seen === null)
        await makeFolder(join(root, path.slice(0, index)), (folderModes?.[depth] ?? 0o777) | 0o700);
    for (const folder of emptyFolders) await rmdir(folder);
    await rename(draft, target);
    await flushFolder(dirname(target));
    return written.mode & 0o777;
  } finally {
    await file.close();
    await rm(draft, { force: true });
  }
}

/** Inner ones first; none if there is no folder. @throws if it has anything but folders */
async function emptyFoldersAt(path: string): Promise<string[]> {
  const folders = (await lstat(path).catch(() => null))?.isDirectory() ? [path] : [];
  for (const folder of folders)
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      const inner = join(folder, entry.name);
      if (entry.isDirectory()) folders.push(inner);
      else
        throw skipped(
          `a folder of this name is in its way, with ${relative(path, inner)} in it; rename one of them`,
        );
    }
  return folders.reverse();
}

/** Returns the mode that the file has got. */
export async function changeMode(
  root: string,
  path: string,
  seen: FileLook,
  mode: number,
): Promise<number> {
  await checkUnchanged(root, path, seen);
  const file = await open(join(root, path), constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    await file.chmod(mode).catch(() => {});
    return (await file.stat()).mode & 0o777;
  } finally {
    await file.close();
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
  // Another removal may have taken the folder along.
  await flushFolder(dirname(join(root, path))).catch((error: unknown) => {
    if (!isMissing(error)) throw error;
  });
  for (let folder = dirname(path); folder !== '.'; folder = dirname(folder))
    await rmdir(join(root, folder)).catch(() => {});
}
