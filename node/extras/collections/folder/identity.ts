/** Determines which collection a folder belongs to. The folder's name is only a hint. */
import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { hex } from '../../../../protocol/bytes.ts';
import {
  collectionId,
  type Definition,
  keyOfAuthor,
} from '../../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../../protocol/collections/error.ts';
import { writeWhole } from '../../../base/files.ts';
import { blobId } from '../blobs.ts';
import type { Collection } from '../collection.ts';
import { openDefined } from '../host.ts';
import type { LocalPeer } from '../peer.ts';
import { randomBytes } from '../store.ts';
import { listFiles, lookAt, makeOwnFolder, ownFolder, readFileAt, stateFileOf } from './files.ts';
import { files } from './folder.ts';
import { readIgnoreRules } from './ignore.ts';
import { fileVersions, storedFiles } from './versions.ts';

/**
 * Stored in a folder for each of its collections: the definition, and the folder's path at the last run.
 */
type FolderNote = { readonly definition: Definition; readonly path: string };

/** A peer, and its data directory. */
export type FolderPeer = { readonly peer: LocalPeer; readonly data: string };

export type FolderChoice = {
  readonly name: string;
  /** The collection that the folder was synchronized with, if the folder has a note for it. */
  readonly noted: Definition | undefined;
  /** The collection to create if neither the folder nor a peer has one with this name. */
  readonly fresh: Definition;
};

const idOf = (definition: Definition): string => hex(collectionId(definition));
const noteFile = (root: string, id: string): string => join(root, ownFolder, `${id}.folder`);
/** The file with the path of the folder that this peer last synchronized with the collection. */
const claimFile = (data: string, id: string): string => join(data, 'collections', 'folders', id);
const textOf = (file: string): Promise<string | null> => readFile(file, 'utf8').catch(() => null);
const plainDefinition = (name: string): Definition => ({
  name,
  algebra: files.name,
  writers: null,
  order: null,
  salt: '',
});

/**
 * Chooses the collection for a folder. If no name is given, a folder keeps its collection, even after it
 * is moved. No other folder gets that collection, not even a copy. A new collection has a random salt,
 * which distinguishes it from other peers' collections. A folder joins another peer's collection if the
 * folder is empty or has one of the collection's files.
 * @throws CollectionError FOLDER_NAME_TAKEN
 */
export async function chooseCollection(
  here: FolderPeer,
  root: string,
  given: string | undefined,
): Promise<FolderChoice> {
  const base = basename(root)
    .slice(0, 64)
    .replace(/[^\p{L}\p{M}\p{N}_.-]+/gu, '-');
  const notes = await readNotes(root);
  const stored = await here.peer.definitions();
  const storedAs = (name: string): Definition | undefined =>
    stored.find((one) => one.name === name);
  if (given !== undefined) {
    const noted = notes.find(({ definition }) => definition.name === given)?.definition;
    return { name: given, noted: undefined, fresh: noted ?? plainDefinition(given) };
  }
  const own: Definition[] = [];
  for (const note of notes) if (!(await isCopy(root, note))) own.push(note.definition);
  // A folder without a note is recognized by its state file.
  const unnoted = storedAs(base) ?? plainDefinition(base);
  const hasNote = notes.some(({ definition }) => definition.name === base);
  if (!hasNote && (await textOf(stateFileOf(root, idOf(unnoted)))) !== null)
    return { name: base, noted: undefined, fresh: unnoted };
  const names = [...new Set(own.map(({ name }) => name))].sort();
  if (names.length > 1 && !names.includes(base))
    throw taken(`${root} is synchronized with ${names.join(' and ')}: choose one with --name`);
  const name = names.length === 1 ? names[0]! : base;
  const known = storedAs(name);
  const noted = own.find((one) => one.name === name && (!known || idOf(one) === idOf(known)));
  if (noted === undefined && known?.algebra === files.name) {
    const other = await otherFolder(here, root, known, names.includes(name));
    if (other !== null) throw taken(`the collection ${name} belongs to ${other}, not to ${root}`);
  }
  return { name, noted, fresh: noted ?? { ...plainDefinition(name), salt: hex(randomBytes(16)) } };
}

const taken = (reason: string): CollectionError => new CollectionError('FOLDER_NAME_TAKEN', reason);

/**
 * Describes the other folder that a collection belongs to; null if this folder may use the collection.
 */
async function otherFolder(
  { peer, data }: FolderPeer,
  root: string,
  definition: Definition,
  hasNamesake: boolean,
): Promise<string | null> {
  const claim = await textOf(claimFile(data, idOf(definition)));
  const { isUnwanted } = await readIgnoreRules(root, []);
  const { files: found } = await listFiles(root, isUnwanted, () => {});
  if (claim !== null) {
    const isSamePlace = [root, await realpath(root).catch(() => root)].includes(claim);
    if (!isSamePlace) return claim;
    // A folder that was deleted and is now empty gets its files back.
    return found.size === 0 ? null : 'an earlier folder at the same path';
  }
  if (hasNamesake) return 'another folder';
  const key = await peer.publicKey();
  const blobs = new Map<string, string[]>();
  for await (const [path, held] of storedFiles(openDefined(peer, definition))) {
    if (held.some(({ author }) => keyOfAuthor(author) === key)) return 'another folder';
    blobs.set(
      path.normalize(),
      fileVersions(held).flatMap(({ lineage }) => lineage.map(([, blob]) => blob)),
    );
  }
  if (found.size === 0 || blobs.size === 0) return null;
  const empty = await blobId(new Uint8Array());
  for (const path of found) {
    const stored = blobs.get(path.normalize());
    if (stored === undefined || !(await lookAt(root, path).catch(() => null))) continue;
    const blob = await blobId(readFileAt(root, path)).catch(() => empty);
    if (blob !== empty && stored.includes(blob)) return null;
  }
  return 'a folder that has none of these files';
}

/** Whether this folder is a copy: the note was written in a different folder, which still exists. */
async function isCopy(root: string, { definition, path }: FolderNote): Promise<boolean> {
  const [own, first] = await Promise.all(
    [root, path].map((folder) => stat(noteFile(folder, idOf(definition)), { bigint: true })),
  ).catch(() => []);
  return own?.ino !== first?.ino || own?.dev !== first?.dev;
}

async function readNotes(root: string): Promise<FolderNote[]> {
  const notes: FolderNote[] = [];
  for (const name of await readdir(join(root, ownFolder)).catch(() => []))
    try {
      if (!name.endsWith('.folder')) continue;
      const { definition, path } = JSON.parse(await readFile(join(root, ownFolder, name), 'utf8'));
      if (name === `${idOf(definition)}.folder` && typeof path === 'string')
        notes.push({ definition, path });
    } catch {
      // A damaged note is treated as missing, and is written again.
    }
  return notes;
}

/** Whether a folder was ever synchronized with a collection. */
export async function isBound(root: string, definition: Definition): Promise<boolean> {
  const id = idOf(definition);
  return ((await textOf(noteFile(root, id))) ?? (await textOf(stateFileOf(root, id)))) !== null;
}

/** Other collections with the same name that the folder was previously synchronized with. */
export async function earlierCollections(
  root: string,
  { id, definition }: Collection,
): Promise<Definition[]> {
  const all = (await readNotes(root)).map((note) => note.definition);
  return all.filter((one) => one.name === definition.name && idOf(one) !== id);
}

/** Records that a folder and a collection belong together. */
export async function bindFolder(
  data: string,
  root: string,
  { id, definition }: Collection,
): Promise<void> {
  await makeOwnFolder(root);
  const path = await realpath(root);
  for (const [file, text] of [
    [noteFile(root, id), JSON.stringify({ definition, path })],
    [claimFile(data, id), path],
  ] as const)
    if ((await textOf(file)) !== text) await writeWhole(file, text);
}
