/** Reads and writes output files under a prefix of an object store, with the user's credentials. */
import { buffer } from 'node:stream/consumers';
import { nullIfError } from '../../../protocol/errors.ts';
import { valueBytesMax } from '../../../protocol/params.ts';
import { mapLimit } from '../../base/async.ts';
import { hashedFile, type OutputCopy } from '../../engines/outputs/compare.ts';
import { type FileSink, isPlainPath } from '../../engines/outputs/files.ts';
import { type ObjectStore, openStore } from '../../object-store/client.ts';
import { EmptyPrefixError } from '../../object-store/error.ts';
import type { InputFile } from '../../program/input.ts';

type StoreUser = {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
};

/** Maximum number of concurrent requests for one folder or one value. */
const requestsAtOnce = 6;

const asPrefix = (url: string): string => url.replace(/\/?$/, '/');

/** Lists one object, or the objects under a prefix with names relative to it. */
async function storedFiles(store: ObjectStore, url: string, signal: AbortSignal) {
  return (await store.list(url, signal)).map(
    (object): InputFile => ({
      path: object.url,
      name: object.url.slice(object.url === url ? url.lastIndexOf('/') + 1 : asPrefix(url).length),
      bytes: object.bytes,
      open: () => store.read(object, signal),
      slice: (start, end) =>
        buffer(store.read(object, signal, { start, end: Math.min(end, object.bytes) })),
    }),
  );
}

/** Hashes an object, or all objects under a prefix. @throws StoreError */
export async function storedCopy(url: string, user: StoreUser): Promise<OutputCopy> {
  const found = await storedFiles(await openStore(url, user), url, user.signal);
  const files = await mapLimit(found, requestsAtOnce, (file) => hashedFile(file));
  return { name: url, isFolder: found[0]!.path !== url, files };
}

/** Lists the prefix first, so that bad credentials fail before anything is written. @throws StoreError */
export async function storeSink(url: string, user: StoreUser): Promise<FileSink> {
  const prefix = asPrefix(url);
  const store = await openStore(prefix, user);
  const found = await storedFiles(store, prefix, user.signal).catch(nullIfError(EmptyPrefixError));
  const there = new Map(found?.map((file) => [file.name, file]));
  return {
    width: requestsAtOnce,
    has: async ({ place, digest }) => {
      const file = there.get(place);
      if (file === undefined || file.bytes! > valueBytesMax) return false;
      return (await hashedFile(file)).digest === digest;
    },
    write: async ({ place }, bytes) => {
      if (!isPlainPath(place)) return `it contains the invalid path ${JSON.stringify(place)}`;
      await store.put(`${prefix}${place}`, bytes, user.signal);
      return null;
    },
  };
}
