/** Other file systems inside a synchronized folder. Files that are away with their disk were not removed. */
import { randomUUID } from 'node:crypto';
import { lstat, readdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makeFolder } from '../../folders.ts';
import { writeWhole } from '../../operator/files.ts';
import { type FolderListing, ownFolder, removeOldDrafts } from './files.ts';

/** Paths are those on the disk; that of a folder ends with a slash. */
export type FolderDisks = {
  /** By mount point: why all below it is left alone. */
  readonly blocked: ReadonlyMap<string, string>;
  /** Where another disk counts from now on. What was noted of the files there does not hold for it. */
  readonly replaced: readonly string[];
  /** Notes the disks for the next run. */
  readonly save: () => Promise<void>;
};

export type DiskQuestion = {
  readonly root: string;
  /** The file with the notes of the last run. Those of the disks lie beside it. */
  readonly stateFile: string;
  /** When that was last written. */
  readonly lastRunMs: number;
  readonly listing: FolderListing;
  /** The files that were there at the last run. */
  readonly synced: readonly string[];
  /** Whether the user says that the disks are to stay as they are now. */
  readonly accept: boolean;
};

/** A disk that was away when the disks were first noted. */
const unknownDisk = '';

export async function compareDisks(question: DiskQuestion): Promise<FolderDisks> {
  const { root, stateFile, listing, synced, accept } = question;
  const file = stateFile.replace(/json$/, 'disks');
  const before = await readFile(file, 'utf8').catch(() => '');
  const known = parseDisks(before);
  const noted = known ?? (await uncovered(question));
  const present = new Map<string, string>();
  for (const mount of listing.mounts) present.set(mount, await diskId(join(root, mount)));
  const blocked = new Map<string, string>();
  const replaced: string[] = [];
  for (const mount of new Set([...noted.keys(), ...present.keys()])) {
    const was = noted.get(mount);
    const now = present.get(mount);
    if (was === now) continue;
    const below = synced.filter((path) => path.startsWith(mount));
    const count = below.filter((path) => listing.files.has(path)).length;
    const isFirstSeen = (known === null || was === unknownDisk) && now !== undefined && count > 0;
    // All its files are there, as after they were copied to a new disk.
    const isWhole = count === below.length && (count > 0 || now !== undefined);
    if (isFirstSeen || isWhole || accept) {
      if (!isFirstSeen) replaced.push(mount);
      if (now === undefined) noted.delete(mount);
      else noted.set(mount, now);
    } else {
      const reason =
        now === undefined ? 'its disk is not mounted' : 'another disk is mounted there';
      blocked.set(mount, `${reason}; if that is to stay, --accept-disks writes its files again`);
    }
  }
  const after = JSON.stringify([...noted]);
  return {
    blocked,
    replaced,
    save: async () => {
      if (after !== before) await writeWhole(file, after);
    },
  };
}

/** The mount point that keeps a path from being synchronized; a file cannot take its place either. */
export function blockingMount({ blocked }: FolderDisks, path: string): string | undefined {
  return [...blocked.keys()].find(
    (mount) => path.startsWith(mount) || mount.startsWith(`${path}/`),
  );
}

function parseDisks(text: string): Map<string, string> | null {
  try {
    return new Map(JSON.parse(text));
  } catch {
    return null;
  }
}

/** Numbers of devices change from one mount to the next, so a disk gets a mark, unless it is read-only. */
async function diskId(mount: string): Promise<string> {
  const mark = join(mount, ownFolder, 'disk');
  await makeFolder(join(mount, ownFolder), 0o700)
    .then(() => removeOldDrafts(mount))
    .then(() => writeFile(mark, randomUUID(), { flag: 'wx', flush: true }))
    .catch(() => {});
  const id = await readFile(mark, 'utf8').catch(() => '');
  if (id !== '') return id;
  return statfs(mount).then(
    ({ type, blocks }) => `${type} ${blocks}`,
    () => 'unreadable',
  );
}

/**
 * Without notes of disks: the mount points of those that are away. Such a folder is empty, and has
 * not changed since a run at which it had files; removing them would have changed it.
 */
async function uncovered({
  root,
  lastRunMs,
  listing,
  synced,
}: DiskQuestion): Promise<Map<string, string>> {
  const mounts = new Map<string, string>();
  const folders = synced
    .filter((path) => !listing.files.has(path))
    .flatMap((path) => [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index + 1)));
  for (const folder of new Set(folders)) {
    const path = join(root, folder);
    const [found, names] = await Promise.all([lstat(path), readdir(path)]).catch(() => []);
    if (found && names?.length === 0 && found.ctimeMs < lastRunMs) mounts.set(folder, unknownDisk);
  }
  return mounts;
}
