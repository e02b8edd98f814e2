/** Treats an object, a prefix or a pattern of a store as a list of files. */
import { posix } from 'node:path';
import { InputError } from '../../../protocol/input/error.ts';
import { itemCountMax } from '../../../protocol/params.ts';
import { wholeOf } from '../../base/async.ts';
import { type ObjectStore, type StoredObject, StoreError } from '../../object-store/client.ts';
import { isInaccessible } from '../../object-store/error.ts';
import { isPassedOver } from '../../program/find-files.ts';
import { fewNotes, type InputFile } from '../../program/input.ts';
import { DataError } from './error.ts';

/** The name is the path below the prefix, as in a local copy. */
export type NamedObject = StoredObject & { readonly name: string };

export type ListingUser = {
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
};

/**
 * Lists the files in the order of a local copy, without hidden files and receipts.
 * @param to - A prefix whose objects are left out.
 * @throws StoreError, DataError DATA_SET_SOURCE
 */
export async function listObjects(
  store: ObjectStore,
  { source, to }: { readonly source: string; readonly to: string | null },
  { signal, warn }: ListingUser,
): Promise<readonly NamedObject[]> {
  const { folder, objects } = await findObjects(store, source, signal);
  const files: NamedObject[] = [];
  const notes: string[] = [];
  const taken = new Set(objects.map(({ url }) => url.slice(folder.length)));
  for (const object of objects) {
    const { url } = object;
    if (!url.startsWith(folder)) {
      files.push({ ...object, name: url.slice(url.lastIndexOf('/') + 1).normalize('NFC') });
      continue;
    }
    if (to !== null && url.startsWith(to)) continue;
    const key = url.slice(folder.length);
    if (/(^|\/)(\.\.?(\/|$)|$)/.test(key))
      notes.push(
        `skipped ${url}: its key ends with / or has . or .. as a path segment. Rename it to read it`,
      );
    else if (!key.split('/').some(isPassedOver)) {
      // Keys such as a/b and a//b are different objects, and must not get the same name.
      const name = taken.has(localName(key)) ? key : localName(key);
      taken.add(name);
      files.push({ ...object, name });
    }
  }
  for (const note of fewNotes(notes)) warn(note);
  if (files.length === 0) throw new DataError('DATA_SET_SOURCE', `there is no file in ${source}`);
  if (files.length > itemCountMax)
    throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
  return files.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function localName(key: string): string {
  return key.split('/').filter(Boolean).join('/').normalize('NFC');
}

/** As on disk, a name is a pattern only if nothing has exactly that name. */
async function findObjects(
  store: ObjectStore,
  given: string,
  signal: AbortSignal,
): Promise<{ readonly folder: string; readonly objects: readonly StoredObject[] }> {
  const source = given.replace(/^S3:/, 's3:');
  const patternAt = source.startsWith('s3:') ? source.search(/[*?[{]/) : -1;
  try {
    return { folder: source.replace(/\/?$/, '/'), objects: await store.list(given, signal) };
  } catch (error) {
    if (patternAt < 0 || !isInaccessible(error)) throw error;
  }
  const folder = source.slice(0, source.lastIndexOf('/', patternAt) + 1);
  const pattern = localName(source.slice(folder.length).replace(/\/$/, '/**'));
  const objects = (await store.startingWith(source.slice(0, patternAt), signal)).filter(({ url }) =>
    posix.matchesGlob(localName(url.slice(folder.length)), pattern),
  );
  if (objects.length > 0) return { folder, objects };
  throw new StoreError('OBJECT_MISSING', source, 'no object matches this pattern');
}

/** An object that was listed for `source`, as job input. Reading it fails if it has changed. */
export function objectFile(
  store: ObjectStore,
  object: NamedObject,
  source: string,
  signal: AbortSignal,
): InputFile {
  const { url, name, bytes } = object;
  return {
    path: url,
    name,
    bytes,
    isFound: url !== source,
    open: (own = signal) => store.read(object, own),
    slice: (start, end) =>
      wholeOf(store.read(object, signal, { start, end: Math.min(end, bytes) })),
  };
}
