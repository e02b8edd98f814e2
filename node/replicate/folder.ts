/** Synchronizes a folder with a collection: a key for each file, its contents as blobs. */
import { access, appendFile, mkdir, readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join, posix } from 'node:path';
import { hex, utf8 } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { latest } from '../../protocol/replication/algebras.ts';
import {
  entryKeyBytesMax,
  type NamedEntry,
  stampsPerMs,
} from '../../protocol/replication/entry.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import { writeWhole } from '../operator/files.ts';
import { systemReason, systemRefusal } from '../system-error.ts';
import { getBlob, putBlob, streamBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import {
  checkUnchanged,
  isSyncedPath,
  listFiles,
  lookAt,
  ownFolder,
  readFileAt,
  removeFile,
  removeOldDrafts,
  replaceFile,
  skipped,
} from './folder-files.ts';
import { mergeThreeWay } from './merge-values.ts';
import {
  type Ancestor,
  commonBlob,
  lineageOf,
  replaceVersions,
  versionName,
  versionsOf,
} from './versions.ts';

/** The algebra of a collection that holds a folder. */
export const files = { ...latest, name: 'files' };

export type FolderEvent = {
  readonly kind: 'stored' | 'written' | 'removed' | 'merged' | 'conflict' | 'skipped';
  readonly path: string;
  /** Why it was skipped, or the path of the conflicting copy. */
  readonly detail?: string;
};

type FileVersion = {
  readonly blob: string;
  readonly executable: boolean;
  readonly device: string;
  readonly lineage: readonly Ancestor[];
};
/** A file as it was when folder and collection last agreed on it. */
type SyncedFile = FileVersion & { readonly stamp: string };

type FolderRun = {
  readonly collection: Collection;
  readonly root: string;
  readonly device: string;
  readonly synced: Map<string, SyncedFile>;
  /** The files that were listed, by their paths in lower case and composed form. */
  readonly listed: Map<string, readonly string[]>;
  readonly events: FolderEvent[];
  readonly signal: AbortSignal | undefined;
};

const mergedBytesMax = 8 * 1024 * 1024;
/** Files that are handled at once, so that their writes share transactions. */
const atOnce = 32;
/** The coarsest clock of a file system: a file that changed more recently is read again. */
const tickMs = 2_000;

const keyOf = (path: string): string =>
  utf8(path).length < entryKeyBytesMax ? `/${path}` : hex(sha256(utf8(path)));
const folded = (path: string): string => path.normalize().toLowerCase();
const isSame = (a: FileVersion | undefined, b: FileVersion | undefined): boolean =>
  a?.blob === b?.blob && a?.executable === b?.executable;

/**
 * Stores what has changed in a folder, and writes what has changed in the collection. Texts that
 * changed on both sides are merged; where that fails, both files stay. A change wins over a removal.
 * @throws CollectionError FOLDER_UNUSABLE; errors of the store
 */
export async function syncFolder(
  collection: Collection,
  root: string,
  { device = hostname(), signal }: { readonly device?: string; readonly signal?: AbortSignal } = {},
): Promise<FolderEvent[]> {
  const stateFile = join(root, ownFolder, `${collection.id}.json`);
  await mkdir(join(root, ownFolder), { recursive: true }).catch((error: unknown) => {
    throw skipped(`${root}: ${systemReason(error)}`);
  });
  await removeOldDrafts(root);
  // Without it, files that differ become conflicts, and none is lost.
  const before = await readFile(stateFile, 'utf8').catch(() => '[]');
  const synced = parseState(before);
  const run: FolderRun = {
    collection,
    root,
    device,
    synced,
    listed: new Map(),
    events: [],
    signal,
  };
  const failed = (path: string, error: unknown): void => {
    const isOfFile =
      systemRefusal(error)?.code.startsWith('FILE_') && !(error instanceof ProtocolError);
    if (!isOfFile && !(error instanceof CollectionError)) throw error;
    const detail = error instanceof CollectionError ? error.message : systemReason(error);
    run.events.push({ kind: 'skipped', path, detail });
  };
  // After a killed run, a file that is put back as it was must count as edited.
  const syncAndNote = async (path: string): Promise<void> => {
    const last = synced.get(path);
    await syncFile(run, path);
    const now = synced.get(path);
    if (!isSame(last, now)) await appendFile(stateFile, `\n${JSON.stringify([[path, now]])}`);
  };
  const syncAll = async (paths: Iterable<string>): Promise<void> => {
    const queue = [...paths].values();
    const work = async (): Promise<void> => {
      for (const path of queue) {
        signal?.throwIfAborted();
        await syncAndNote(path).catch(async (error: unknown) => {
          await checkPresent(root);
          failed(path, error);
        });
      }
    };
    const ends = await Promise.allSettled(Array.from({ length: atOnce }, work));
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  };
  try {
    const stored = new Set<string>();
    for await (const held of collection.replicator.places())
      for (const { fields } of versionsOf(held))
        if (isSyncedPath(fields.path) && keyOf(fields.path) === held[0]!.key)
          stored.add(fields.path);
    const found = await listFiles(root, failed);
    for (const [name, paths] of Map.groupBy(found, folded)) run.listed.set(name, paths);
    const here = new Set([...found, ...synced.keys()]);
    // Removals come first: a file may take the place of a folder.
    await syncAll([...here].filter((path) => !stored.has(path)));
    await syncAll(stored);
    await syncAll(run.events.flatMap(({ kind, detail }) => (kind === 'conflict' ? [detail!] : [])));
  } finally {
    const after = JSON.stringify([...synced]);
    if (after !== before) {
      await checkPresent(root);
      await writeWhole(stateFile, after);
    }
  }
  return run.events;
}

/** Each line lists paths with their files, or with null where they were removed. */
function parseState(text: string): Map<string, SyncedFile> {
  const synced = new Map<string, SyncedFile>();
  for (const line of text.split('\n'))
    try {
      for (const [path, file] of JSON.parse(line))
        if (file === null) synced.delete(path);
        else synced.set(path, file);
    } catch {
      // A killed run can leave a part of a line.
    }
  return synced;
}

/** Files that have gone with their folder or their disk were not removed. */
function checkPresent(root: string): Promise<void> {
  return access(join(root, ownFolder)).catch(() => {
    throw skipped(`${root} was moved or removed while it was being synchronized`);
  });
}

async function syncFile(run: FolderRun, path: string): Promise<void> {
  const { collection, root, device, synced, events, signal } = run;
  const key = keyOf(path);
  const look = await lookAt(root, path);
  const held = await collection.replicator.read(key);
  const theirs = fileVersions(held);
  // A disk that ignores case finds one file under two paths: removing one would remove both.
  const spellings = run.listed.get(folded(path)) ?? [path];
  if (look !== null && !spellings.includes(path)) {
    if (theirs.length > 0) throw skipped(`on this disk it is the same file as ${spellings[0]}`);
    synced.delete(path);
    return;
  }
  // A store that was restored or lost knows less than the folder did.
  const last = synced.get(path);
  const lastName = last?.lineage[0]?.[0] ?? '';
  const known = held.some((one) => versionName(one) >= lastName) ? last : undefined;
  if (look === null && last !== undefined) await checkPresent(root);
  let mine: FileVersion | undefined;
  if (look !== null) {
    const blob =
      look.stamp === known?.stamp
        ? known.blob
        : await putBlob(collection, until(signal, readFileAt(root, path)));
    await checkUnchanged(root, path, look);
    const executable = process.platform === 'win32' ? known?.executable === true : look.executable;
    mine = { blob, executable, device, lineage: known?.lineage ?? [] };
  }
  // A later version than the known one is here if the last run ended before it noted that.
  const isReceived = lineageOf(theirs).some(
    ([name, blob]) => blob === mine?.blob && known !== undefined && name > lastName,
  );
  const isEdited = !isSame(mine, known) && !(isReceived && mine?.blob !== known?.blob);
  const sides = isEdited ? [...theirs.filter((one) => !isSame(one, known)), mine] : theirs;
  const result = await combined(
    run,
    path,
    sides.filter((one) => one !== undefined),
  );
  let lineage: readonly Ancestor[] = lineageOf(theirs);
  const isStored = theirs.length > 0 ? theirs.every((one) => isSame(one, result)) : !result;
  if (!isStored) {
    await store(collection, path, held, result && { ...result, lineage });
    const now = fileVersions(await collection.replicator.read(key));
    lineage = now.find((one) => isSame(one, result))?.lineage ?? lineage;
    events.push({ kind: 'stored', path });
  }
  if (result === undefined) {
    if (look !== null) {
      await removeFile(root, path, look);
      events.push({ kind: 'removed', path });
    }
    synced.delete(path);
    return;
  }
  if (!isSame(mine, result)) {
    const content = until(signal, streamBlob(collection, result.blob));
    await replaceFile(root, path, look, content, result.executable);
    events.push({ kind: 'written', path });
  }
  const isSettled = isSame(mine, result) && look!.changedMs < Date.now() - tickMs;
  synced.set(path, { ...result, lineage, stamp: isSettled ? look!.stamp : '' });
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

function fileVersions(held: readonly NamedEntry[]): FileVersion[] {
  return versionsOf(held).map(({ blob, lineage, fields: { executable, device } }) => ({
    blob,
    lineage,
    executable: executable === true,
    device: typeof device === 'string' ? device : '',
  }));
}

async function store(
  collection: Collection,
  path: string,
  held: readonly NamedEntry[],
  version: FileVersion | undefined,
): Promise<void> {
  const { lineage: ancestors = [], blob = '', ...rest } = version ?? {};
  const value = version === undefined ? null : { path, blob, ...rest, ancestors };
  if (!(await replaceVersions(collection, keyOf(path), held, value)))
    throw skipped('another version has just arrived');
}

/** One version for several. Those that cannot be merged into a later one are stored as copies. */
async function combined(
  { collection, events }: FolderRun,
  path: string,
  sides: readonly FileVersion[],
): Promise<FileVersion | undefined> {
  let kept = sides.at(-1);
  for (const other of sides.slice(0, -1).reverse()) {
    const { blob, executable } = kept!;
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
        await store(collection, copy, held, { ...other, lineage: [] });
      events.push({ kind: 'conflict', path, detail: copy });
    } else {
      if (other.blob !== blob) events.push({ kind: 'merged', path });
      kept = { ...kept!, blob: merged, executable: executable || other.executable, lineage };
    }
  }
  return kept;
}

/** The blob of two texts, merged over their base; null if they are none, or conflict. */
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
    // Byte for byte, so that each encoding with ASCII's line ends stays as it is.
    texts.push(Buffer.from(bytes).toString('latin1'));
  }
  const { value, conflicts } = mergeThreeWay(texts[0], texts[1]!, texts[2]!);
  return conflicts.length > 0 ? null : putBlob(collection, Buffer.from(value, 'latin1'));
}

/** The same on each peer that meets the conflict. */
function conflictPath(path: string, { blob, device, lineage }: FileVersion): string {
  const { dir, name, ext } = posix.parse(path);
  const stamp = Number.parseInt(lineage[0]?.[0].slice(0, 16) ?? '0', 16);
  const day = new Date(stamp / stampsPerMs).toISOString().slice(0, 10);
  const mark = `conflict, ${device.replace(/[^\w.-]/g, '').slice(0, 24)}, ${day}, ${blob.slice(0, 8)}`;
  const short = (text: string, bytes: number): string =>
    text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
  return posix.join(dir, `${short(name, 160)} (${mark})${short(ext, 24)}`);
}
