/** Entry of the package `anwansi/replicate/merge`: three-way merges, and documents that use them. */
import { diff3Merge } from 'node-diff3';
import { utf8 } from '../../protocol/brand.ts';
import { canonicalJson } from '../../protocol/replication/algebras.ts';
import { CollectionError } from '../../protocol/replication/error.ts';
import { getBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import { commonBlob, lineageOf, replaceVersions, versionsOf } from './versions.ts';

/** A place that two sides changed differently. */
export type MergeConflict = {
  readonly path: readonly string[];
  readonly kept: unknown;
  readonly other: unknown;
};
export type Merged<T> = { readonly value: T; readonly conflicts: readonly MergeConflict[] };

/** Pairs of equal elements: diff3 takes more than linear time in them. */
const pairCountMax = 2_000_000;
const documentBytesMax = 64 * 1024 * 1024;
const attemptCountMax = 16;

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Merges two changes of a JSON value: objects by field, lists by element, texts by line. Where
 * they conflict, that of `b` is kept.
 */
export function mergeThreeWay<T>(base: T | undefined, a: T, b: T): Merged<T> {
  const conflicts: MergeConflict[] = [];
  const merge = (sides: readonly unknown[], path: readonly string[]): unknown => {
    const [, other, kept] = sides;
    const [wasText, otherText, keptText] = sides.map((side) => canonicalJson(side));
    if (otherText === keptText || otherText === wasText) return kept;
    if (keptText === wasText) return other;
    if (isRecord(other) && isRecord(kept)) {
      const maps = sides.map((side) => new Map(isRecord(side) ? Object.entries(side) : []));
      const fields = [...new Set([...Object.keys(other), ...Object.keys(kept)])].map((name) => [
        name,
        merge(
          maps.map((map) => map.get(name)),
          [...path, name],
        ),
      ]);
      return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
    }
    const merged = sides.every((side) => typeof side === 'string')
      ? mergeLists(sides.map((text) => text.split(/(?<=\n)/)))?.join('')
      : sides.every(Array.isArray)
        ? mergeLists(sides.map((list) => list.map(canonicalJson)))?.map((one) => JSON.parse(one))
        : undefined;
    if (merged === undefined) conflicts.push({ path, kept, other });
    return merged ?? kept;
  };
  return { value: merge([base, a, b], []) as T, conflicts };
}

/** Of the base and two changes; undefined if they conflict, or would take too long. */
function mergeLists(lists: readonly (readonly string[])[]): string[] | undefined {
  const shortest = Math.min(...lists.map(({ length }) => length));
  const isCommon = (at: number): boolean => lists.every((list) => list.at(at) === lists[0]!.at(at));
  let [head, tail] = [0, 0];
  while (head < shortest && isCommon(head)) head++;
  while (head + tail < shortest && isCommon(-1 - tail)) tail++;
  const [was, a, b] = lists.map((list) => list.slice(head, list.length - tail));
  const counts = new Map<string, number>();
  for (const one of was!) counts.set(one, (counts.get(one) ?? 0) + 1);
  if ([...a!, ...b!].reduce((sum, one) => sum + (counts.get(one) ?? 0), 0) > pairCountMax)
    return undefined;
  const regions = diff3Merge(a!, was!, b!);
  if (regions.some(({ ok }) => ok === undefined)) return undefined;
  const base = lists[0]!;
  const middle = regions.flatMap(({ ok }) => ok!);
  return [...base.slice(0, head), ...middle, ...base.slice(base.length - tail)];
}

async function readVersions<T>(collection: Collection, key: string) {
  const held = await collection.replicator.read(key);
  const versions = versionsOf(held);
  const read = async (id: string | undefined): Promise<T | undefined> => {
    if (id === undefined) return undefined;
    const bytes = await getBlob(collection, id, documentBytesMax);
    if (bytes === null)
      throw new CollectionError('COLLECTION_BLOB_MISSING', `a version of ${key} has not arrived`);
    try {
      return JSON.parse(new TextDecoder().decode(bytes));
    } catch {
      return undefined; // Any writer can store any bytes.
    }
  };
  let value: T | undefined;
  const conflicts: MergeConflict[] = [];
  for (const [at, version] of versions.entries()) {
    const next = await read(version.blob);
    if (value === undefined || next === undefined) value ??= next;
    else {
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

/** Replaces the merged versions. `change` is called again if another version arrives meanwhile. */
export async function editDocument<T>(
  collection: Collection,
  key: string,
  change: (merged: Merged<T | undefined>) => T,
): Promise<void> {
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const { held, versions, value, conflicts } = await readVersions<T>(collection, key);
    const blob = await putBlob(collection, utf8(JSON.stringify(change({ value, conflicts }))));
    if (await replaceVersions(collection, key, held, { blob, ancestors: lineageOf(versions) }))
      return;
  }
  throw new CollectionError('COLLECTION_FULL', `${key} changes faster than it can be edited`);
}
