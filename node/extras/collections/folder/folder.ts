/**
 * Synchronizes a folder with a collection, using one key per file and blobs for the contents.
 *
 * For each file, a run compares the disk (`files.ts`), the collection (`versions.ts`), and the state in
 * which the two last agreed. Before that, it excludes files that are ignored (`ignore.ts`) or on an
 * unmounted disk (`disks.ts`), and pairs up names that are spelled differently (`names.ts`).
 *
 * - A file's *path* is its name in the collection, and its *place* is its name on the disk.
 * - `identity.ts` determines which collection a folder belongs to.
 * - `history.ts` lists the earlier versions of a file, and restores one.
 * - `../merge-values.ts` merges edits that were made on both sides.
 */
import { appendFile, lstat, readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { posix } from 'node:path';
import { latest } from '../../../../protocol/collections/algebras.ts';
import { CollectionError } from '../../../../protocol/collections/error.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import { writeWhole } from '../../../base/files.ts';
import { systemReason, systemRefusal } from '../../../base/system-error.ts';
import { blobId, getBlob, putBlob, streamBlob } from '../blobs.ts';
import type { Collection } from '../collection.ts';
import { mergeThreeWay } from '../merge-values.ts';
import { type Ancestor, commonBlob, lineageOf, versionName } from '../versions.ts';
import { blockingMount, compareDisks } from './disks.ts';
import {
  changeMode,
  checkPresent,
  checkUnchanged,
  type FileLook,
  type FolderListing,
  listFiles,
  lookAt,
  makeOwnFolder,
  readFileAt,
  removeFile,
  removeOldDrafts,
  replaceFile,
  skipped,
  stateFileOf,
} from './files.ts';
import { ignoreFile, readIgnoreRules } from './ignore.ts';
import { pairPaths } from './names.ts';
import {
  commonVersion,
  type FileVersion,
  fileVersions,
  isSame,
  isSameContent,
  isSameMode,
  keepVersions,
  keyOf,
  storedFiles,
  storedMsOf,
  storeVersion,
  withExecutable,
} from './versions.ts';

/** The algebra of a collection that holds a folder. */
export const files = { ...latest, name: 'files' };

/** An event that is reported while a folder is synced. */
export type FolderEvent = {
  /** A removal is reported as `removed`, whether it was made locally or received from a peer. */
  readonly kind: 'stored' | 'written' | 'removed' | 'merged' | 'conflict' | 'skipped';
  readonly path: string;
  /** Why it was skipped, or the path of the conflicting copy. */
  readonly detail?: string;
};

/** The options of {@link syncFolder}. */
export type FolderOptions = {
  /** Used in the names of conflicting copies. Default: the host name. */
  readonly device?: string;
  /** Patterns in .gitignore syntax, applied after the patterns in the folder's `.anwansiignore`. */
  readonly ignore?: readonly string[];
  /** Accepts the current mounts inside the folder. The files of a missing disk are written again. */
  readonly acceptDisks?: boolean;
  readonly signal?: AbortSignal;
};

/** The state of a file when the folder and the collection last agreed on it. */
type SyncedFile = FileVersion & {
  readonly stamp: string;
  /**
   * The mode on disk. It can differ from the version's mode because of a umask or a disk without modes.
   */
  readonly diskMode?: number;
  /**
   * If the file is missing now, it may have been deleted while ignored, which is not treated as a
   * removal.
   */
  readonly wasIgnored?: true;
};

type FolderRun = FolderListing & {
  readonly collection: Collection;
  readonly root: string;
  readonly stateFile: string;
  readonly device: string;
  readonly synced: Map<string, SyncedFile>;
  /** The listed files, keyed by their lowercased, NFC-normalized paths. */
  readonly listed: ReadonlyMap<string, readonly string[]>;
  readonly events: FolderEvent[];
  readonly signal: AbortSignal | undefined;
};

const mergedBytesMax = 8 * 1024 * 1024;
/** Number of files that are processed concurrently, so that their writes share transactions. */
const concurrency = 32;
/** The coarsest file system timestamp resolution. A file that changed more recently is read again. */
const tickMs = 2_000;

const folded = (path: string): string => path.normalize().toLowerCase();

/**
 * Stores the folder's changes in the collection, and writes the collection's changes to the folder. Text
 * files that changed on both sides are merged; if that fails, both versions are kept. An edit wins over
 * a removal.
 * @throws CollectionError FOLDER_UNUSABLE; errors of the store
 */
export async function syncFolder(
  collection: Collection,
  root: string,
  options: FolderOptions = {},
): Promise<FolderEvent[]> {
  const { device = hostname(), signal } = options;
  const stateFile = stateFileOf(root, collection.id);
  await makeOwnFolder(root);
  await removeOldDrafts(root);
  // Without a state file, files that differ become conflicts, so none is lost.
  let saved = await readFile(stateFile, 'utf8').catch(() => '[]');
  const synced = parseState(saved);
  const save = async (): Promise<void> => {
    const state = JSON.stringify([...synced]);
    if (state === saved) return;
    await checkPresent(root);
    await writeWhole(stateFile, state);
    saved = state;
  };
  const run: FolderRun = {
    collection,
    root,
    stateFile,
    device,
    synced,
    signal,
    files: new Set(),
    mounts: [],
    listed: new Map(),
    events: [],
  };
  try {
    await syncWhole(run, options, save);
  } finally {
    await save();
  }
  return run.events;
}

async function syncWhole(
  start: FolderRun,
  { ignore = [], acceptDisks: accept = false }: FolderOptions,
  save: () => Promise<void>,
): Promise<void> {
  const { collection, root, stateFile, synced, events } = start;
  const lastRunMs = (await lstat(stateFile).catch(() => null))?.mtimeMs ?? 0;
  const stored = new Set<string>();
  for await (const [path] of storedFiles(collection)) stored.add(path);
  let rules = await readIgnoreRules(root, ignore);
  // Sync the ignore file first, so that newly received patterns already apply to this run.
  const hasPatterns = stored.has(ignoreFile) && !rules.isIgnored(ignoreFile);
  if (hasPatterns) {
    await syncAll(start, [[ignoreFile, ignoreFile]]);
    rules = await readIgnoreRules(root, ignore);
  }
  const tracked = new Set([...stored, ...synced.keys()].map((path) => path.normalize()));
  const listing = await listFiles(
    root,
    (path) => (tracked.has(path.normalize()) ? rules.isIgnored(path) : rules.isUnwanted(path)),
    (path, error) => noteFailure(start, path, error),
  );
  await checkPresent(root);
  for (const [path, file] of synced)
    if (rules.isIgnored(path)) synced.set(path, { ...file, wasIgnored: true });
  const wanted = (paths: Iterable<string>): Set<string> =>
    new Set([...paths].filter((path) => !rules.isIgnored(path)));
  const { places, clashes, placeOf } = pairPaths(
    wanted(synced.keys()),
    wanted(stored),
    listing.files,
  );
  if (hasPatterns) places.delete(ignoreFile);
  for (const path of clashes)
    noteFailure(
      start,
      path,
      skipped(
        'another file has the same name in a different Unicode normalization; rename one of them',
      ),
    );

  const wereThere = [...places].filter(([path]) => synced.has(path));
  const disks = await compareDisks({
    root,
    stateFile,
    listing,
    accept,
    lastRunMs,
    synced: wereThere.map(([, place]) => place),
  });
  for (const [path, place] of wereThere)
    if (disks.replaced.some((mount) => place.startsWith(mount))) synced.delete(path);
  if (disks.replaced.length > 0) await save();
  await disks.save();
  const byMount = Map.groupBy(places, ([, place]) => blockingMount(disks, place));
  for (const [mount, reason] of disks.blocked)
    if (byMount.has(mount)) noteFailure(start, mount, skipped(reason));

  const run = { ...start, ...listing, listed: Map.groupBy(listing.files, folded) };
  const byStored = Map.groupBy(byMount.get(undefined) ?? [], ([path]) => stored.has(path));
  // Removals come first, because a file may replace a folder.
  await syncAll(run, byStored.get(false) ?? []);
  await syncAll(run, byStored.get(true) ?? []);
  const copies = events.flatMap(({ kind, detail }) => (kind === 'conflict' ? [detail!] : []));
  await syncAll(
    run,
    [...wanted(copies)].map((path) => [path, placeOf(path)]),
  );
}

/** Records a failure as a skipped file. @throws the error if it is not specific to one file */
function noteFailure({ events }: FolderRun, path: string, error: unknown): void {
  const isOfFile =
    error instanceof ProtocolError
      ? error instanceof CollectionError &&
        !['COLLECTION_CLOSED', 'COLLECTION_STORE_DAMAGED'].includes(error.code)
      : 'syscall' in Object(error) && systemRefusal(error)?.code !== 'SYSTEM_LIMIT';
  if (!isOfFile) throw error;
  events.push({ kind: 'skipped', path, detail: systemReason(error) });
}

async function syncAll(
  run: FolderRun,
  pairs: readonly (readonly [path: string, place: string])[],
): Promise<void> {
  const { root, stateFile, synced, signal } = run;
  const queue = pairs.values();
  const work = async (): Promise<void> => {
    for (const [path, place] of queue) {
      signal?.throwIfAborted();
      const last = synced.get(path);
      await syncFile(run, path, place).catch(async (error: unknown) => {
        await checkPresent(root);
        noteFailure(run, place, error);
      });
      // Log the change now, so that after a killed run a file that the user reverts counts as edited.
      const now = synced.get(path);
      if (!isSame(last, now)) await appendFile(stateFile, `\n${JSON.stringify([[path, now]])}`);
    }
  };
  const ends = await Promise.allSettled(Array.from({ length: concurrency }, work));
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
}

/** Each line lists paths with their file state, or with null if the file was removed. */
function parseState(text: string): Map<string, SyncedFile> {
  const synced = new Map<string, SyncedFile>();
  for (const line of text.split('\n'))
    try {
      for (const [path, file] of JSON.parse(line))
        if (file === null) synced.delete(path);
        else synced.set(path, file);
    } catch {
      // A killed run can leave a partial line.
    }
  return synced;
}

async function syncFile(run: FolderRun, path: string, place: string): Promise<void> {
  const { collection, root, synced, events } = run;
  const look = await lookAt(root, place);
  const held = await collection.replicator.read(keyOf(path));
  const theirs = fileVersions(held);
  // On a case-insensitive disk, two paths can name one file, and removing one would remove both.
  const spellings = run.listed.get(folded(place)) ?? [place];
  if (look !== null && !spellings.includes(place)) {
    if (theirs.length > 0) throw skipped(`on this disk it is the same file as ${spellings[0]}`);
    synced.delete(path);
    return;
  }
  const last = synced.get(path);
  if (look === null && last !== undefined) {
    await checkPresent(root);
    // Its disk may have been unmounted after the disks were compared.
    if (run.files.has(place)) throw skipped('it is being changed');
  }
  // A store that was restored or lost may not have the version that the folder last synchronized.
  const lastName = last?.lineage[0]?.[0] ?? '';
  const isKnown =
    held.some((one) => versionName(one) >= lastName) && !(look === null && last?.wasIgnored);
  const known = isKnown ? last : undefined;
  const mine = look === null ? undefined : await versionOnDisk(run, place, look, known);
  // The disk has a later version than the known one if the last run ended before recording it.
  const isReceived = lineageOf(theirs).some(
    ([name, blob]) => blob === mine?.blob && known !== undefined && name > lastName,
  );
  // A change of the mode alone does not win over a removal.
  const isChanged = !(theirs.length > 0 ? isSame : isSameContent)(mine, known);
  const isEdited = isChanged && !(isReceived && mine?.blob !== known?.blob);
  const sides = isEdited ? [...theirs.filter((one) => !isSame(one, known)), mine] : theirs;
  let result = await combined(
    run,
    path,
    sides.filter((one) => one !== undefined),
  );
  // Keep a private file private after an edit by a peer that does not store modes.
  if (result !== undefined && result.mode === undefined && mine?.mode !== undefined)
    result = {
      ...result,
      mode: withExecutable(mine.mode, result.executable),
      folderModes: mine.folderModes,
    };
  let lineage: readonly Ancestor[] = lineageOf(theirs);
  // The peer that replaced the known version may not have recorded it in the history.
  if (known !== undefined && known.blob !== result?.blob)
    await keepVersions(collection, path, [known]);
  const isStored = theirs.length > 0 ? theirs.every((one) => isSame(one, result)) : !result;
  if (!isStored)
    try {
      await storeVersion(collection, path, held, result && { ...result, lineage });
      const now = fileVersions(await collection.replicator.read(keyOf(path)));
      lineage = now.find((one) => isSame(one, result))?.lineage ?? lineage;
      events.push({ kind: result === undefined ? 'removed' : 'stored', path: place });
    } catch (error) {
      const isOfMode = theirs.length > 0 && theirs.every((one) => isSameContent(one, result));
      if (!isOfMode || !isForbidden(error)) throw error;
    }
  if (result === undefined) {
    if (look !== null) {
      await removeFile(root, place, look);
      events.push({ kind: 'removed', path: place });
    }
    synced.delete(path);
    return;
  }
  const isThere = isSame(mine, result);
  const diskMode = isThere ? look!.mode : await writeVersion(run, place, look, mine, result);
  const stamp = isThere && look!.changedMs < Date.now() - tickMs ? look!.stamp : '';
  const { blob, executable, device, mode } = result;
  synced.set(path, { blob, executable, device, mode, lineage, stamp, diskMode });
}

const isForbidden = (error: unknown): boolean =>
  error instanceof CollectionError && error.code === 'COLLECTION_NOT_WRITER';

async function versionOnDisk(
  { collection, root, device, signal }: FolderRun,
  place: string,
  look: FileLook,
  known: SyncedFile | undefined,
): Promise<FileVersion> {
  const content = (): AsyncGenerator<Uint8Array> => until(signal, readFileAt(root, place));
  const blob =
    look.stamp === known?.stamp
      ? known.blob
      : await putBlob(collection, content()).catch((error: unknown) =>
          // A read-only peer still needs the blob id to detect whether the file has changed.
          isForbidden(error) ? blobId(content()) : Promise.reject(error),
        );
  await checkUnchanged(root, place, look);
  const version = { blob, device, lineage: known?.lineage ?? [], modifiedMs: look.modifiedMs };
  if (process.platform === 'win32')
    return { ...version, executable: known?.executable === true, mode: known?.mode };
  // If no disk mode was recorded, the mode of a file from another device only reflects the local umask.
  const isModeKept =
    known?.diskMode === undefined
      ? known?.executable === look.executable && known.device !== device
      : known.diskMode === look.mode;
  const { executable, mode } = isModeKept ? known! : look;
  const edited = blob === known?.blob ? undefined : withExecutable(look.mode, executable);
  return { ...version, executable, mode: mode ?? edited, folderModes: look.folderModes };
}

/** Returns the file's resulting mode. */
async function writeVersion(
  run: FolderRun,
  place: string,
  look: FileLook | null,
  mine: FileVersion | undefined,
  version: FileVersion,
): Promise<number> {
  // A peer must not be able to make a file world-writable, or unreadable for its owner.
  const given = version.mode === undefined ? undefined : (version.mode & 0o775) | 0o400;
  const present = look === null ? undefined : withExecutable(look.mode, version.executable);
  const mode = isSameMode(mine, version) ? present : (given ?? present);
  const content = until(run.signal, streamBlob(run.collection, version.blob));
  const diskMode =
    mine?.blob === version.blob
      ? await changeMode(run.root, place, look!, mode!)
      : await replaceFile(run, place, look, content, { ...version, mode });
  run.events.push({ kind: 'written', path: place });
  return diskMode;
}

async function* until<T>(
  signal: AbortSignal | undefined,
  chunks: AsyncIterable<T>,
): AsyncGenerator<T> {
  for await (const chunk of chunks) {
    signal?.throwIfAborted();
    yield chunk;
  }
}

/**
 * Merges several versions into one. A version that cannot be merged into a later one is stored as a
 * copy.
 */
async function combined(
  { collection, events }: FolderRun,
  path: string,
  sides: readonly FileVersion[],
): Promise<FileVersion | undefined> {
  let kept = sides.at(-1);
  for (const other of sides.slice(0, -1).reverse()) {
    const { blob } = kept!;
    const lineage = lineageOf([kept!, other]);
    const base = commonBlob(kept!.lineage, other.lineage);
    const merged =
      other.blob === blob || other.blob === base
        ? blob
        : blob === base
          ? other.blob
          : await mergedText(collection, [base, other.blob, blob]);
    if (merged === null) {
      const copy = conflictPath(path, other);
      const held = await collection.replicator.read(keyOf(copy));
      if (fileVersions(held).length === 0)
        await storeVersion(collection, copy, held, { ...other, lineage: [] });
      events.push({ kind: 'conflict', path, detail: copy });
    } else {
      if (other.blob !== blob) events.push({ kind: 'merged', path });
      const { modifiedMs } = [kept!, other].find((one) => one.blob === merged) ?? {
        modifiedMs: Date.now(),
      };
      const modes = combinedModes(
        await commonVersion(collection, path, kept!, other),
        kept!,
        other,
      );
      kept = { ...kept!, ...modes, blob: merged, modifiedMs, lineage };
    }
  }
  return kept;
}

/**
 * Uses the mode of the side that changed it. If both did, keeps the read and write bits that both allow.
 */
function combinedModes(
  base: FileVersion | undefined,
  a: FileVersion,
  b: FileVersion,
): Pick<FileVersion, 'executable' | 'mode'> {
  const changed = [a, b].filter((side) => !isSameMode(side, base));
  if (base !== undefined && changed.length === 1 && changed[0]!.mode !== undefined)
    return { executable: changed[0]!.executable, mode: changed[0]!.mode };
  const executable = a.executable || b.executable;
  const modes = [a.mode, b.mode].filter((mode) => mode !== undefined);
  if (modes.length === 0) return { executable, mode: undefined };
  return { executable, mode: withExecutable(modes[0]! & modes.at(-1)!, executable) };
}

/** Merges two text blobs against their base. Returns null if they are not text, or if they conflict. */
async function mergedText(
  collection: Collection,
  blobs: readonly (string | undefined)[],
): Promise<string | null> {
  const texts: string[] = [];
  for (const id of blobs) {
    if (id === undefined) return null;
    const bytes = await getBlob(collection, id, mergedBytesMax).catch((error: CollectionError) =>
      error.code === 'COLLECTION_ENTRY_INVALID' ? undefined : Promise.reject(error),
    );
    if (bytes === null) throw skipped('its content has not arrived');
    if (bytes === undefined || bytes.includes(0)) return null;
    // Latin-1 maps byte for byte, which preserves any encoding that uses ASCII line endings.
    texts.push(Buffer.from(bytes).toString('latin1'));
  }
  const { value, conflicts } = mergeThreeWay(texts[0], texts[1]!, texts[2]!);
  return conflicts.length > 0 ? null : putBlob(collection, Buffer.from(value, 'latin1'));
}

/** The path of a conflicting copy. Every peer that sees the conflict computes the same path. */
function conflictPath(path: string, { blob, device, lineage }: FileVersion): string {
  const { dir, name, ext } = posix.parse(path);
  const day = new Date(storedMsOf(lineage[0]?.[0] ?? '0')).toISOString().slice(0, 10);
  const mark = `conflict, ${device.replace(/[^\w.-]/g, '').slice(0, 24)}, ${day}, ${blob.slice(0, 8)}`;
  const short = (text: string, bytes: number): string =>
    text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
  return posix.join(dir, `${short(name, 160)} (${mark})${short(ext, 24)}`);
}
