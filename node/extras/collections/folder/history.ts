/** Lists and restores earlier versions of the files in a folder. */
import { hostname } from 'node:os';
import { stampsPerMs } from '../../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../../protocol/collections/error.ts';
import { blobId, putBlob, streamBlob } from '../blobs.ts';
import type { Collection } from '../collection.ts';
import { blockingMount, compareDisks } from './disks.ts';
import {
  listFiles,
  lookAt,
  makeOwnFolder,
  readFileAt,
  replaceFile,
  skipped,
  stateFileOf,
} from './files.ts';
import { folderSpelling } from './names.ts';
import {
  type FileVersion,
  fileVersions,
  keepVersions,
  keptVersions,
  storedFiles,
  storedMsOf,
  withExecutable,
} from './versions.ts';

/** One stored version of a file in a synced folder. */
export type StoredVersion = Omit<FileVersion, 'lineage'> & {
  readonly storedMs: number;
  /**
   * Whether this is the file's current version in the collection. A removed file has no current version.
   */
  readonly isCurrent: boolean;
};
/**
 * The stored versions of one file.
 * The versions are sorted newest first.
 */
export type FileHistory = { readonly path: string; readonly versions: readonly StoredVersion[] };

/** All current and former files of the collection, sorted by their NFC-normalized paths. */
export async function folderHistory(collection: Collection): Promise<FileHistory[]> {
  const files = new Map<string, Map<string, StoredVersion>>();
  const note = (path: string, { lineage, ...version }: FileVersion, isCurrent: boolean): void => {
    const versions = files.get(path.normalize()) ?? new Map<string, StoredVersion>();
    files.set(path.normalize(), versions);
    for (const [at, [name, blob]] of lineage.entries()) {
      const itself = { ...version, blob, storedMs: storedMsOf(name), isCurrent };
      if (at === 0) versions.set(name, itself);
      else if (!versions.has(name)) versions.set(name, { ...itself, device: '', isCurrent: false });
    }
  };
  for await (const [path, version] of keptVersions(collection)) note(path, version, false);
  for await (const [path, held] of storedFiles(collection))
    for (const version of fileVersions(held)) note(path, version, true);
  return [...files.keys()].sort().map((path) => {
    const byName = files.get(path)!;
    const all = [...byName.keys()].sort().map((name) => byName.get(name)!);
    // Omit versions that differ only in their mode.
    const versions = all.filter((one, at) => one.isCurrent || one.blob !== all[at + 1]?.blob);
    return { path, versions: versions.reverse() };
  });
}

/**
 * Restores each file to the first of its listed versions that differs from the content on disk. Content
 * that was never stored is first saved as a version. The next sync stores the change.
 * @param isMissingOnly - Whether to skip files that exist.
 * @throws CollectionError FOLDER_UNUSABLE, COLLECTION_BLOB_MISSING
 */
export async function* restoreFiles(
  collection: Collection,
  root: string,
  files: readonly FileHistory[],
  isMissingOnly = false,
): AsyncGenerator<{ readonly path: string; readonly version: StoredVersion }> {
  await makeOwnFolder(root);
  const listing = await listFiles(
    root,
    () => false,
    () => {},
  );
  const stateFile = stateFileOf(root, collection.id);
  const disks = await compareDisks({
    root,
    stateFile,
    lastRunMs: 0,
    listing,
    synced: [],
    accept: false,
  });
  const spelled = new Map([...listing.files].map((path) => [path.normalize(), path]));
  const placeOf = folderSpelling(listing.files);
  for (const { path, versions } of files) {
    const place = spelled.get(path) ?? placeOf(path);
    if (isMissingOnly && listing.files.has(place)) continue;
    try {
      const mount = blockingMount(disks, place);
      if (mount !== undefined) throw skipped(`the disk at ${mount} is not mounted`);
      const look = await lookAt(root, place);
      const present = look && (await blobId(readFileAt(root, place)));
      const version = versions.find(({ blob }) => blob !== present);
      if (version === undefined) continue;
      if (look !== null && !(await isListed(collection, path, present!))) {
        const blob = await putBlob(collection, readFileAt(root, place));
        const name = (Date.now() * stampsPerMs).toString(16).padStart(16, '0') + blob.slice(0, 8);
        await keepVersions(collection, path, [
          { ...look, blob, device: hostname(), lineage: [[name, blob]] },
        ]);
      }
      // If the file was private in that version, or is private now, it stays private.
      const mode =
        look === null
          ? version.mode
          : withExecutable(look.mode & (version.mode ?? 0o777), version.executable);
      const metadata = { ...version, mode, modifiedMs: undefined };
      await replaceFile(
        { root, ...listing },
        place,
        look,
        streamBlob(collection, version.blob),
        metadata,
      );
      yield { path: place, version };
    } catch (error) {
      if (!(error instanceof CollectionError)) throw error;
      throw new CollectionError(error.detail.code, `${place}: ${error.message}`);
    }
  }
}

async function isListed(collection: Collection, path: string, blob: string): Promise<boolean> {
  const file = (await folderHistory(collection)).find((one) => one.path === path);
  return file?.versions.some((version) => version.blob === blob) === true;
}
