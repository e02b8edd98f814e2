/** Entry point of `anwansi/replicate/merge`: three-way merges, and documents that use them. */

import { utf8 } from '../../../protocol/bytes.ts';
import { guessOf } from '../../../protocol/collections/algebras.ts';
import type { NamedEntry } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { exactJson } from '../../../protocol/collections/json.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { parseJson } from '../../../protocol/json.ts';
import { blobId, getBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import {
  documentDepthMax,
  type MergeConflict,
  type Merged,
  mergeThreeWay,
} from './merge-values.ts';
import {
  commonBlob,
  lineageOf,
  replaceVersions,
  type Version,
  versionName,
  versionsOf,
} from './versions.ts';

export type { MergeConflict, Merged };
export { mergeThreeWay };

const documentBytesMax = 64 * 1024 * 1024;
const attemptCountMax = 16;

/** Returns null for bytes, and for anything else that JSON cannot represent. */
function jsonBytes(value: unknown): Uint8Array | null {
  return unlessThrown(CollectionError, () => utf8(exactJson(value, documentDepthMax)));
}

/** What `put`, `add` or `patchValue` wrote under a key, as a version without ancestors. */
async function plainVersion({ algebra }: Collection, held: readonly NamedEntry[]) {
  const plain = held.filter((entry) => versionsOf([entry]).length === 0);
  const guess = guessOf(algebra, plain);
  if (guess === undefined) return null;
  const bytes = jsonBytes(guess.value);
  const blob = await blobId(bytes ?? new Uint8Array());
  const version: Version = { blob, fields: {}, lineage: [[versionName(plain.at(-1)!), blob]] };
  return { version, bytes };
}

/** `isComplete` is false if the key holds something that `value` lacks. */
async function readVersions<T>(collection: Collection, key: string) {
  const held = await collection.replicator.read(key);
  const plain = await plainVersion(collection, held);
  const nameOf = ({ lineage }: Version): string => lineage[0]![0];
  const versions = [...versionsOf(held), ...(plain?.bytes ? [plain.version] : [])].sort((a, b) =>
    nameOf(a) < nameOf(b) ? -1 : Number(nameOf(a) > nameOf(b)),
  );
  const read = async (id: string | undefined): Promise<T | undefined> => {
    if (id === undefined) return undefined;
    const bytes =
      (id === plain?.version.blob && plain.bytes) ||
      (await getBlob(collection, id, documentBytesMax));
    if (bytes === null)
      throw new CollectionError('COLLECTION_BLOB_MISSING', `a version of ${key} has not arrived`);
    try {
      const value = parseJson(new TextDecoder().decode(bytes)) as never;
      // Values to be merged must be exact JSON: no 1e999, and no excessive nesting.
      if (versions.length > 1) exactJson(value, documentDepthMax);
      return value;
    } catch {
      return undefined; // Any writer can store any bytes.
    }
  };
  let value: T | undefined;
  let isComplete = plain?.bytes !== null;
  const conflicts: MergeConflict[] = [];
  for (const [at, version] of versions.entries()) {
    const next = await read(version.blob);
    const { blob: _, ancestors, ...others } = version.fields;
    // A document that a writer filled with invalid bytes may be replaced, but a stored file may not.
    if (Object.keys(others).length > 0 || (next === undefined && ancestors === undefined))
      isComplete = false;
    if (value === undefined) value = next;
    else if (next !== undefined) {
      const base = await read(commonBlob(lineageOf(versions.slice(0, at)), version.lineage));
      const merged = mergeThreeWay<T>(base, value, next);
      value = merged.value;
      conflicts.push(...merged.conflicts);
    }
  }
  return { held, versions, value, conflicts, isComplete, plainBytes: plain?.bytes ?? null };
}

/** The versions under a key, merged. @throws CollectionError COLLECTION_BLOB_MISSING */
export async function readDocument<T>(
  collection: Collection,
  key: string,
): Promise<Merged<T | undefined>> {
  const { value, conflicts } = await readVersions<T>(collection, key);
  return { value, conflicts };
}

/**
 * Edits the document under a key.
 * Replaces the merged versions, or the JSON that `put` wrote. `change` is called again if another
 * version arrives in the meantime.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if `change` returns a value that is not JSON;
 * COLLECTION_OTHER_KIND if the key holds bytes or a file
 */
export async function editDocument<T>(
  collection: Collection,
  key: string,
  change: (merged: Merged<T | undefined>) => T,
): Promise<void> {
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const { held, versions, value, conflicts, isComplete, plainBytes } = await readVersions<T>(
      collection,
      key,
    );
    if (!isComplete)
      throw new CollectionError(
        'COLLECTION_OTHER_KIND',
        `${key} holds bytes or a file, which an edit would replace`,
      );
    const bytes = utf8(exactJson(change({ value, conflicts }), documentDepthMax));
    if (bytes.length > documentBytesMax)
      throw new CollectionError(
        'COLLECTION_ENTRY_INVALID',
        `a document can have at most ${documentBytesMax} bytes`,
      );
    // Store the plain value too, because it is the common ancestor if another peer also edits it.
    if (plainBytes !== null) await putBlob(collection, plainBytes);
    const blob = await putBlob(collection, bytes);
    if (await replaceVersions(collection, key, held, { blob, ancestors: lineageOf(versions) }))
      return;
  }
  throw new CollectionError('COLLECTION_FULL', `${key} changes faster than it can be edited`);
}
