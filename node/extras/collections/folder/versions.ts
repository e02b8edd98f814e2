/** File versions in a collection: the current ones, keyed by path, and the history of replaced ones. */
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { latest, unpackValue } from '../../../../protocol/collections/algebras.ts';
import {
  entryKeyBytesMax,
  type NamedEntry,
  stampsPerMs,
} from '../../../../protocol/collections/entry.ts';
import type { CollectionError } from '../../../../protocol/collections/error.ts';
import { recordKey } from '../../../../protocol/collections/records.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import type { Collection } from '../collection.ts';
import {
  type Ancestor,
  commonAncestor,
  isAncestor,
  replaceVersions,
  versionsOf,
} from '../versions.ts';
import { isSyncedPath, skipped } from './files.ts';

export type FileVersion = {
  readonly blob: string;
  readonly executable: boolean;
  readonly device: string;
  readonly lineage: readonly Ancestor[];
  /** Permission bits. Not every peer stores this field or the next two. */
  readonly mode?: number | undefined;
  readonly modifiedMs?: number | undefined;
  /** The modes of the folders in its path. */
  readonly folderModes?: readonly number[] | undefined;
};

export const keyOf = (path: string): string =>
  utf8(path).length < entryKeyBytesMax ? `/${path}` : hex(sha256(utf8(path)));

/**
 * The modes that a version without a mode is compatible with: writable by the owner, readable by all.
 */
const isDefaultMode = (mode: number | undefined): boolean => ((mode ?? 0o644) & 0o644) === 0o644;

export const isSameContent = (a: FileVersion | undefined, b: FileVersion | undefined): boolean =>
  a?.blob === b?.blob && a?.executable === b?.executable;

export function isSameMode(a: FileVersion | undefined, b: FileVersion | undefined): boolean {
  if (a?.executable !== b?.executable) return false;
  if (a?.mode !== undefined && b?.mode !== undefined) return a.mode === b.mode;
  return isDefaultMode(a?.mode) && isDefaultMode(b?.mode);
}

export const isSame = (a: FileVersion | undefined, b: FileVersion | undefined): boolean =>
  a?.blob === b?.blob && isSameMode(a, b);

/**
 * Sets or clears the execute bits. When a file becomes executable, everyone who can read it can run it.
 */
export function withExecutable(mode: number, executable: boolean): number {
  if (((mode & 0o100) !== 0) === executable) return mode;
  return executable ? mode | 0o100 | ((mode & 0o044) >> 2) : mode & 0o666;
}

/** When a version with this name was stored. */
export const storedMsOf = (name: string): number =>
  Math.floor(Number.parseInt(name.slice(0, 16), 16) / stampsPerMs);

const isMode = (mode: unknown): mode is number =>
  typeof mode === 'number' && mode === (mode & 0o777);

/** Validates the fields, because a writer can store anything. */
function parseVersion(
  lineage: readonly Ancestor[],
  fields: Readonly<Record<string, unknown>>,
): FileVersion {
  const { device, mode, modifiedMs, folderModes } = fields;
  const executable = fields.executable === true;
  const isTime = typeof modifiedMs === 'number' && !Number.isNaN(new Date(modifiedMs).getTime());
  return {
    blob: lineage[0]![1],
    lineage,
    executable,
    device: typeof device === 'string' ? device : '',
    mode: isMode(mode) ? withExecutable(mode, executable) : undefined,
    modifiedMs: isTime ? modifiedMs : undefined,
    folderModes: Array.isArray(folderModes) && folderModes.every(isMode) ? folderModes : undefined,
  };
}

export function fileVersions(held: readonly NamedEntry[]): FileVersion[] {
  return versionsOf(held).map(({ lineage, fields }) => parseVersion(lineage, fields));
}

/** The paths that have a current version, with their entries. */
export async function* storedFiles({
  replicator,
}: Collection): AsyncGenerator<readonly [path: string, held: readonly NamedEntry[]]> {
  for await (const held of replicator.places()) {
    const paths = versionsOf(held).map(({ fields }) => fields.path);
    const path = paths.filter(isSyncedPath).find((one) => keyOf(one) === held[0]!.key);
    if (path !== undefined) yield [path, held];
  }
}

/** Stores a version or a removal that replaces the entries in `held`. */
export async function storeVersion(
  collection: Collection,
  path: string,
  held: readonly NamedEntry[],
  version: FileVersion | undefined,
): Promise<void> {
  await keepVersions(collection, path, fileVersions(held));
  const { lineage: ancestors = [], blob = '', executable, device } = version ?? {};
  const { mode, modifiedMs, folderModes } = version ?? {};
  const value = { path, blob, executable, device, mode, modifiedMs, folderModes, ancestors };
  if (!(await replaceVersions(collection, keyOf(path), held, version ? value : null)))
    throw skipped('another version has just arrived');
}

const keptPrefix = '$file/';
const keptKey = (path: string, name: string): string =>
  `${keptPrefix}${hex(sha256(utf8(path))).slice(0, 32)}/${name}`;

/**
 * Records versions and their ancestors under permanent keys, because replaced entries are deleted. A
 * peer that has no write permission or no space continues without recording them.
 */
export async function keepVersions(
  { replicator }: Collection,
  path: string,
  versions: readonly FileVersion[],
): Promise<void> {
  const writes = versions.flatMap(({ lineage, executable, mode, device, folderModes }) =>
    lineage.map(([name, blob], at) => {
      const fields = { path, blob, executable, mode, folderModes, device: at === 0 ? device : '' };
      const value = (held: readonly NamedEntry[]): string | undefined =>
        held.length > 0 ? undefined : JSON.stringify(fields);
      return replicator.write({ key: keptKey(path, name), verb: 'add', value });
    }),
  );
  await Promise.all(writes).catch((error: CollectionError) => {
    if (!['COLLECTION_NOT_WRITER', 'COLLECTION_FULL'].includes(error.code)) throw error;
  });
}

/** The newest common ancestor of two versions, if it was recorded. */
export async function commonVersion(
  { replicator }: Collection,
  path: string,
  a: FileVersion,
  b: FileVersion,
): Promise<FileVersion | undefined> {
  const common = commonAncestor(a.lineage, b.lineage);
  const [entry] = common === undefined ? [] : await replicator.read(keptKey(path, common[0]));
  return entry && parseVersion([common!], Object(unpackValue<unknown>(latest, entry.value)));
}

/** The versions that {@link keepVersions} has recorded. */
export async function* keptVersions({
  replicator,
}: Collection): AsyncGenerator<readonly [path: string, version: FileVersion]> {
  for (let after: string | null = null; ; ) {
    const places = (await replicator.transact(async (_scope, { scan }) =>
      scan(recordKey('place', keptPrefix), after),
    )) as NamedEntry[][];
    if (places.length === 0) return;
    for (const { key, value } of places.flat()) {
      const fields = Object(unpackValue<unknown>(latest, value));
      const itself = [key.slice(key.lastIndexOf('/') + 1), fields.blob];
      if (isSyncedPath(fields.path) && isAncestor(itself))
        yield [fields.path, parseVersion([itself], fields)];
      after = recordKey('place', key);
    }
  }
}
