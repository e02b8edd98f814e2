/**
 * Data sets: named groups of files, local or in an object store, that many jobs run on.
 *
 * - A *data set* is a list of files, each with its size and version tag. Only `data update` changes it.
 *   Its name is local to this client (`registry.ts`).
 * - A *manifest* lists the content ids of the items that one input form cuts each file into. It is
 *   created on first use, and afterwards extended only for new files (`manifest.ts`, `items.ts`).
 * - An item that is a byte range of an object stays where it is, and seats get its location. Any other
 *   item is *copied*: compressed into the data set's store, or uploaded to the node (`supply.ts`).
 * - A *segment* is a group of items with its own job, so that a later run can reuse its receipt
 *   (`segments.ts`).
 *
 * A job signs the root of its items, as with any input, so nobody has to trust anything in this folder.
 */
import { stat } from 'node:fs/promises';
import { isStoreUrl, type ObjectStore, openStore } from '../../object-store/client.ts';
import { diskFile, findFiles } from '../../program/find-files.ts';
import type { InputFile } from '../../program/input.ts';
import { DataError } from './error.ts';
import { type ListingUser, listObjects, objectFile } from './stored-files.ts';

/** One version of a file. */
export type DataFile = {
  /** Its URL, or its absolute path. */
  readonly url: string;
  /** Its path relative to the source. */
  readonly name: string;
  readonly bytes: number;
  /** The version tag. For a local file, the time of its last change. */
  readonly etag: string;
};

export type DataSource = {
  /** A file, a folder or a pattern; an object, or the prefix of many. */
  readonly source: string;
  /** The store prefix for compressed copies of items; null to upload the copies to the node instead. */
  readonly to: string | null;
  readonly endpoint: string | null;
  readonly credentialsFile: string | null;
};

export type DataSet = DataSource & {
  readonly name: string;
  readonly files: readonly DataFile[];
  /** When the files were listed, in ISO 8601. */
  readonly listed: string;
};

/** The stores of a data set; each is null if the data set has no such store. */
export type DataStores = { readonly source: ObjectStore | null; readonly to: ObjectStore | null };

export async function openStores(
  { source, to, endpoint, credentialsFile }: DataSource,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<DataStores> {
  const options = {
    ...(endpoint !== null && { endpoint }),
    ...(credentialsFile !== null && { credentialsFile }),
    environment,
  };
  const open = (url: string | null) =>
    url !== null && isStoreUrl(url) ? openStore(url, options) : null;
  return { source: await open(source), to: await open(to) };
}

/** Lists the source's current files, in the order that `--input` would use for a local copy. */
export async function listFiles(
  { source, to }: DataSource,
  stores: DataStores,
  user: ListingUser,
): Promise<readonly DataFile[]> {
  if (stores.source !== null) return listObjects(stores.source, { source, to }, user);
  const files: DataFile[] = [];
  for (const { path, name, bytes } of await findFiles([source], { mayBeEmpty: true })) {
    if (bytes === null)
      throw new DataError(
        'DATA_SET_SOURCE',
        `${path} can be read only once: it is not a regular file`,
      );
    files.push({ url: path, name, bytes, etag: await diskTag(path) });
  }
  return files;
}

/** Includes ctime, because tools that copy a file can preserve its mtime but not its ctime. */
async function diskTag(path: string): Promise<string> {
  const { mtimeNs, ctimeNs } = await stat(path, { bigint: true });
  return `${mtimeNs}-${ctimeNs}`;
}

export type DataChanges = Readonly<Record<'added' | 'changed' | 'removed', readonly string[]>>;

export function changesOf(before: readonly DataFile[], now: readonly DataFile[]): DataChanges {
  const left = new Map(before.map((file) => [file.url, file]));
  const added: string[] = [];
  const changed: string[] = [];
  for (const { url, bytes, etag } of now) {
    const known = left.get(url);
    left.delete(url);
    if (known === undefined) added.push(url);
    else if (known.bytes !== bytes || known.etag !== etag) changed.push(url);
  }
  return { added, changed, removed: [...left.keys()] };
}

export function changedError({ name }: DataSet, what: string): DataError {
  const reason = `${what} since the data set ${name} was listed: anwansi data update ${name}`;
  return new DataError('DATA_SET_CHANGED', reason);
}

/** The files of a data set as job input. Reading a file fails if its version has changed. */
export function inputFiles(
  set: DataSet,
  { source: store }: DataStores,
  signal: AbortSignal,
): readonly InputFile[] {
  return set.files.map((file) => {
    if (store !== null) return objectFile(store, file, set.source, signal);
    const { url, name, bytes } = file;
    const known = { path: url, name, bytes, isFound: url !== set.source };
    const check = async (): Promise<void> => {
      if ((await diskTag(url)) !== file.etag) throw changedError(set, `${url} has changed`);
    };
    const found = async () => diskFile(url, name, await stat(url));
    return {
      ...known,
      open: async function* (own) {
        yield* (await found()).open(own);
        await check();
      },
      slice: async (start, end) => (await found()).slice!(start, end).finally(check),
    };
  });
}
