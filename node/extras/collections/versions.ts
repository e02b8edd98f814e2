/** Versions: values that reference a blob and its ancestors, so that siblings can find a common ancestor. */
import { latest, unpackValue } from '../../../protocol/collections/algebras.ts';
import type { NamedEntry } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import type { Replicator } from './replicator.ts';

/** A prefix of an entry's name, which sorts by time, and the entry's blob. */
export type Ancestor = readonly [name: string, blob: string];

export type Version = {
  readonly blob: string;
  /** This version, followed by its ancestors. */
  readonly lineage: readonly Ancestor[];
  /** All fields that its writer stored, not validated. */
  readonly fields: Readonly<Record<string, unknown>>;
};

/** If versions diverge by more edits than this, their common ancestor is forgotten and they conflict. */
const ancestorCountMax = 64;

const isBlobId = (id: unknown): id is string => typeof id === 'string' && /^[0-9a-f]{64}$/.test(id);
export const isAncestor = (one: unknown): one is Ancestor =>
  Array.isArray(one) &&
  one.length === 2 &&
  /^[0-9a-f]{24}$/.test(typeof one[0] === 'string' ? one[0] : '') &&
  isBlobId(one[1]);

export const versionName = ({ name }: NamedEntry): string => name.slice(0, 24);

/** The versions among the entries under a key, oldest first. */
export function versionsOf(held: readonly NamedEntry[]): Version[] {
  return held.flatMap((entry) => {
    const fields = Object(unpackValue<unknown>(latest, entry.value));
    const { blob, ancestors } = fields;
    if (!isBlobId(blob)) return [];
    const name = versionName(entry);
    const older = Array.isArray(ancestors) ? ancestors.filter(isAncestor) : [];
    return [{ blob, fields, lineage: [[name, blob], ...older.filter(([one]) => one < name)] }];
  });
}

/**
 * Throws for a document or a file. Its value only references the content, so changing it would lose the
 * content.
 */
export function refuseVersions(key: string, held: readonly NamedEntry[]): void {
  // Most values are not versions, and need not be parsed.
  const naming = held.filter(
    ({ value }) => typeof value === 'string' && value.includes('"ancestors"'),
  );
  if (versionsOf(naming).some(({ fields }) => Array.isArray(fields.ancestors)))
    throw new CollectionError(
      'COLLECTION_OTHER_KIND',
      `${key} holds a document or a file of a folder`,
    );
}

/** The ancestors of a version that replaces the given versions, newest first. */
export function lineageOf(versions: readonly Pick<Version, 'lineage'>[]): Ancestor[] {
  return [...new Map(versions.flatMap(({ lineage }) => lineage))]
    .sort(([a], [b]) => (a < b ? 1 : -1))
    .slice(0, ancestorCountMax);
}

/** The newest version that is in both lineages. */
export function commonAncestor(
  a: readonly Ancestor[],
  b: readonly Ancestor[],
): Ancestor | undefined {
  return a.find(([name]) => b.some(([other]) => other === name));
}

export function commonBlob(a: readonly Ancestor[], b: readonly Ancestor[]): string | undefined {
  return commonAncestor(a, b)?.[1];
}

/**
 * Writes a version, or a removal for null, unless the key's entries have changed. Returns whether it
 * wrote.
 */
export async function replaceVersions(
  { replicator }: { readonly replicator: Replicator },
  key: string,
  held: readonly NamedEntry[],
  version: { readonly blob: string; readonly ancestors: readonly Ancestor[] } | null,
): Promise<boolean> {
  let isSame = false;
  await replicator.write({
    key,
    verb: 'put',
    value: (now) => {
      isSame = now.length === held.length && now.every(({ name }, at) => name === held[at]!.name);
      return isSame ? version && JSON.stringify(version) : undefined;
    },
  });
  return isSame;
}
