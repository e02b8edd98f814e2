/** File operations in a synchronized folder. They never write outside it and never follow links. */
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
import { CollectionError } from '../../../../protocol/collections/error.ts';
import { flushFolder, makeFolder } from '../../../base/folders.ts';
import { nullIfMissing, systemReason } from '../../../base/system-error.ts';

/** The subfolder that holds the sync state and temporary files (drafts). */
export const ownFolder = '.anwansi';
/** Far longer than a run waits for its store or its disk. */
const draftIdleMsMax = 10 * 60_000;

/**
 * Reserved names. Files in .git can make git run a program, and some systems ignore case, invisible
 * characters and trailing dots in a name.
 */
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

/**
 * Also creates the root. The subfolder is private, so other users cannot read its file names or drafts.
 */
export async function makeOwnFolder(root: string): Promise<void> {
  try {
    await makeFolder(root);
    await makeFolder(join(root, ownFolder), 0o700);
  } catch (error) {
    throw skipped(`${root}: ${systemReason(error)}`);
  }
}

/** Throws if the folder or its disk has disappeared, so that its files do not count as removed. */
export function checkPresent(root: string): Promise<void> {
  return access(join(root, ownFolder)).catch(() => {
    throw skipped(`${root} was moved or removed while it was being synchronized`);
  });
}

/** Paths use forward slashes. A folder's path ends with one. */
export type FolderListing = {
  /** Everything except folders. */
  readonly files: ReadonlySet<string>;
  /** The mount points of other file systems, outermost first. */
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

/** The mount points that Linux lists. A bind mount can have the same device number as its parent. */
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
  /** Changes whenever the file does, unless the change happens within the same clock tick. */
  readonly stamp: string;
  readonly changedMs: number;
  readonly modifiedMs: number;
  readonly executable: boolean;
  /** The permission bits of the file, and of the folders in its path. */
  readonly mode: number;
  readonly folderModes: readonly number[];
};

/** Returns null if there is no file. @throws if the path or one of its parents is a link */
export async function lookAt(root: string, path: string): Promise<FileLook | null> {
  const names = path.split('/');
  const modes: number[] = [];
  for (let depth = 1; ; depth++) {
    const found = await lstat(join(root, ...names.slice(0, depth)), { bigint: true }).catch(
      nullIfMissing,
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

/** @throws if the file has changed since `seen` */
export async function checkUnchanged(
  root: string,
  path: string,
  seen: FileLook | null,
): Promise<void> {
  if ((await lookAt(root, path))?.stamp !== seen?.stamp) throw skipped('it is being changed');
}

export type FileMetadata = {
  /** If omitted, the file gets the default mode for new files. */
  readonly mode?: number | undefined;
  readonly executable: boolean;
  readonly modifiedMs?: number | undefined;
  /** The modes for any folders that have to be created. */
  readonly folderModes?: readonly number[] | undefined;
};

/** Replaces a file atomically and durably. Returns its resulting mode. */
export async function replaceFile(
  { root, mounts }: { readonly root: string; readonly mounts: readonly string[] },
  path: string,
  seen: FileLook | null,
  content: AsyncIterable<Uint8Array>,
  { mode, executable, modifiedMs, folderModes }: FileMetadata,
): Promise<number> {
  // A rename cannot cross file systems, so write the draft on the target's disk.
  const disk = mounts.findLast((mount) => path.startsWith(mount)) ?? '';
  const draft = join(root, disk, ownFolder, `${randomUUID()}.draft`);
  const target = join(root, path);
  const emptyFolders = seen === null ? await emptyFoldersAt(target) : [];
  const file = await open(draft, 'wx', mode ?? (executable ? 0o777 : 0o666));
  try {
    await writeFile(file, content);
    // Some file systems do not support setting modes or times.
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

/**
 * The folder tree at a path, innermost first; empty if it is not a folder. @throws if it contains a file
 */
async function emptyFoldersAt(path: string): Promise<string[]> {
  const folders = (await lstat(path).catch(() => null))?.isDirectory() ? [path] : [];
  for (const folder of folders)
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      const inner = join(folder, entry.name);
      if (entry.isDirectory()) folders.push(inner);
      else
        throw skipped(
          `a folder with the same name exists and contains ${relative(path, inner)}; rename the file or the folder`,
        );
    }
  return folders.reverse();
}

/** Returns the file's resulting mode. */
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

/**
 * Removes drafts left by killed runs. A concurrent run may be writing newer drafts or removing old ones.
 */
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
  // A concurrent removal may already have deleted the folder.
  await flushFolder(dirname(join(root, path))).catch(nullIfMissing);
  for (let folder = dirname(path); folder !== '.'; folder = dirname(folder))
    await rmdir(join(root, folder)).catch(() => {});
}
