/** Tracks disks mounted in a synchronized folder, so that unmounting one does not remove its files. */
import { randomUUID } from 'node:crypto';
import { lstat, readdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tryOrNull } from '../../../../protocol/errors.ts';
import { writeWhole } from '../../../base/files.ts';
import { makeFolder } from '../../../base/folders.ts';
import { type FolderListing, ownFolder, removeOldDrafts } from './files.ts';

/** Paths are spelled as on disk. A folder's path ends with a slash. */
export type FolderDisks = {
  /** By mount point: the reason why everything below it is skipped. */
  readonly blocked: ReadonlyMap<string, string>;
  /**
   * Mount points that have a different disk from now on. The recorded state of their files is invalid.
   */
  readonly replaced: readonly string[];
  /** Records the disks for the next run. */
  readonly save: () => Promise<void>;
};

export type DiskQuestion = {
  readonly root: string;
  /** The state file of the last run. The list of disks is stored next to it. */
  readonly stateFile: string;
  /** When the state file was last written. */
  readonly lastRunMs: number;
  readonly listing: FolderListing;
  /** The files that existed at the last run. */
  readonly synced: readonly string[];
  /** Whether the user has accepted the disks as they are now. */
  readonly accept: boolean;
};

/** The id of a disk that was not mounted when the disks were first recorded. */
const unknownDisk = '';

export async function compareDisks(options: DiskQuestion): Promise<FolderDisks> {
  const { root, stateFile, listing, synced, accept } = options;
  const file = stateFile.replace(/json$/, 'disks');
  const before = await readFile(file, 'utf8').catch(() => '');
  const known = tryOrNull(() => new Map<string, string>(JSON.parse(before)));
  const noted = known ?? (await uncovered(options));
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
    // All of its files are present, for example because they were copied to a new disk.
    const isWhole = count === below.length && (count > 0 || now !== undefined);
    if (isFirstSeen || isWhole || accept) {
      if (!isFirstSeen) replaced.push(mount);
      if (now === undefined) noted.delete(mount);
      else noted.set(mount, now);
    } else {
      const reason =
        now === undefined ? 'its disk is not mounted' : 'another disk is mounted there';
      blocked.set(
        mount,
        `${reason}; if this is permanent, use --accept-disks to write its files again`,
      );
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

/**
 * The mount point that keeps a path from being synchronized. A file cannot replace a mount point either.
 */
export function blockingMount({ blocked }: FolderDisks, path: string): string | undefined {
  return [...blocked.keys()].find(
    (mount) => path.startsWith(mount) || mount.startsWith(`${path}/`),
  );
}

/**
 * Device numbers change between mounts, so a disk is identified by a marker file, unless it is
 * read-only.
 */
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
 * Infers the mount points of unmounted disks when no disks have been recorded. Such a folder is empty,
 * and has not changed since a run at which it had files. Deleting the files would have changed it.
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
