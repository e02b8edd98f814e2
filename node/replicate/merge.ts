/** Entry of the package `anwansi/replicate/merge`: three-way merges, and documents that use them. */

import { utf8 } from '../../protocol/brand.ts';
import { parseJson } from '../../protocol/json.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import { exactJson } from '../../protocol/replication/json.ts';
import { getBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import {
  documentDepthMax,
  type MergeConflict,
  type Merged,
  mergeThreeWay,
} from './merge-values.ts';
import { commonBlob, lineageOf, replaceVersions, versionsOf } from './versions.ts';

export type { MergeConflict, Merged };
export { mergeThreeWay };

const documentBytesMax = 64 * 1024 * 1024;
const attemptCountMax = 16;

async function readVersions<T>(collection: Collection, key: string) {
  const held = await collection.replicator.read(key);
  const versions = versionsOf(held);
  const read = async (id: string | undefined): Promise<T | undefined> => {
    if (id === undefined) return undefined;
    const bytes = await getBlob(collection, id, documentBytesMax);
    if (bytes === null)
      throw new CollectionError('COLLECTION_BLOB_MISSING', `a version of ${key} has not arrived`);
    try {
      const value = parseJson(new TextDecoder().decode(bytes)) as never;
      // What is merged must be exact: no 1e999, and not too deep.
      if (versions.length > 1) exactJson(value, documentDepthMax);
      return value;
    } catch {
      return undefined; // Any writer can store any bytes.
    }
  };
  let value: T | undefined;
  const conflicts: MergeConflict[] = [];
  for (const [at, version] of versions.entries()) {
    const next = await read(version.blob);
    if (value === undefined) value = next;
    else if (next !== undefined) {
      const base = await read(commonBlob(lineageOf(versions.slice(0, at)), version.lineage));
      const merged = mergeThreeWay<T>(base, value, next);
      value = merged.value;
      conflicts.push(...merged.conflicts);
    }
  }
  return { held, versions, value, conflicts };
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
 * Replaces the merged versions. `change` is called again if another version arrives meanwhile.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if it returns what JSON does not keep
 */
export async function editDocument<T>(
  collection: Collection,
  key: string,
  change: (merged: Merged<T | undefined>) => T,
): Promise<void> {
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const { held, versions, value, conflicts } = await readVersions<T>(collection, key);
    const bytes = utf8(exactJson(change({ value, conflicts }), documentDepthMax));
    if (bytes.length > documentBytesMax)
      throw new CollectionError(
        'COLLECTION_ENTRY_INVALID',
        `a document has at most ${documentBytesMax} bytes`,
      );
    const blob = await putBlob(collection, bytes);
    if (await replaceVersions(collection, key, held, { blob, ancestors: lineageOf(versions) }))
      return;
  }
  throw new CollectionError('COLLECTION_FULL', `${key} changes faster than it can be edited`);
}
