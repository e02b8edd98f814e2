/** The S3 and HTTPS client for commands: lists, reads and writes the objects that the user names. */
import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { defaultRetryPolicy, type StoreRetryPolicy } from './access.ts';
import { prefixAddress, type StoreAccess } from './allowed.ts';
import type { StoreEnvironment } from './credentials.ts';
import { EmptyPrefixError, isInaccessible, StoreError } from './error.ts';
import { listKeys, listPage, pageBytesMax } from './listing.ts';
import { defaultRegion, escaped, isEndpoint, isRegion, nameOf } from './names.ts';
import { answerText, exchange, readRange, type StoreTarget } from './requests.ts';
import { userSettings } from './user-settings.ts';

export { StoreError } from './error.ts';
export { isPlaceable, isStoreUrl } from './names.ts';

export type StoredObject = {
  readonly url: string;
  readonly bytes: number;
  /** Changes with the content: the ETag, otherwise `@` and the modification time, otherwise empty. */
  readonly etag: string;
};

/** A bucket or a web server. All methods reject with a {@link StoreError} or the signal's reason. */
export type ObjectStore = {
  /** Lists one object, or all objects under a prefix in key order. The result is never empty. */
  readonly list: (url: string, signal: AbortSignal) => Promise<StoredObject[]>;
  /** Lists the objects whose `s3://` names begin with this text, if there are any. */
  readonly startingWith: (url: string, signal: AbortSignal) => Promise<StoredObject[]>;
  /** The first names below a prefix; none if it may not be listed. */
  readonly peek: (url: string, signal: AbortSignal) => Promise<string[]>;
  /** Resumes after a broken connection; throws if the object has changed. The range end is exclusive. */
  readonly read: (
    object: StoredObject,
    signal: AbortSignal,
    range?: { readonly start: number; readonly end: number },
  ) => AsyncIterable<Uint8Array>;
  readonly put: (url: string, bytes: Uint8Array, signal: AbortSignal) => Promise<void>;
  /** Access to the whole store, for the seats of an embedded network. */
  readonly access: StoreAccess;
};

export type OpenStoreOptions = {
  /** The server of `s3://` names, such as `https://s3.example.org`. */
  readonly endpoint?: string | undefined;
  readonly credentialsFile?: string | undefined;
  readonly environment: StoreEnvironment;
  readonly retryPolicy?: StoreRetryPolicy;
};

/**
 * Opens the store for a name, without connecting yet. The user's S3 keys are never sent to a web server.
 * @throws StoreError OBJECT_NAME, OBJECT_CREDENTIALS
 */
export async function openStore(url: string, options: OpenStoreOptions): Promise<ObjectStore> {
  const access = await userAccess(url, options);
  const { region, keys, retryPolicy, prefix } = access;
  const targetOf = (url: string): StoreTarget => {
    const { origin, bucket, segments } = nameOf(url);
    if (origin !== prefix.origin)
      throw new StoreError('OBJECT_NAME', url, `expected an object of ${prefix.origin}`);
    if (bucket !== null && segments.some((one) => one === '.' || one === '..'))
      throw new StoreError(
        'OBJECT_NAME',
        url,
        'a key with . or .. as a path segment cannot be requested',
      );
    const address = bucket === null ? url : access.address + segments.map(escaped).join('/');
    return { url, address, region, keys, retryPolicy, environment: options.environment };
  };
  const bucketOf = (url: string): StoreTarget => ({ ...targetOf(url), address: access.address });
  const keyOf = (url: string): string => nameOf(url).segments.join('/');
  const startingWith: ObjectStore['startingWith'] = async (start, signal) => {
    const objects: StoredObject[] = [];
    for (const entry of await listKeys(bucketOf(start), keyOf(start), signal)) {
      const url = `${prefix.origin}/${entry.Key}`;
      // Web consoles create an empty object for each folder.
      if (url.endsWith('/') && !entry.Size) continue;
      const bytes = entry.Size ?? (await describe(targetOf(url), signal)).bytes;
      objects.push({ url, bytes, etag: tagOf(entry.ETag, entry.LastModified) });
    }
    return objects;
  };
  return {
    access,
    startingWith,
    peek: async (url, signal) => {
      const key = keyOf(url);
      const page = await ifAccessible(listPage(bucketOf(url), key, undefined, signal));
      return page?.Contents.map(({ Key }) => Key.slice(key.length)) ?? [];
    },
    list: async (url, signal) => {
      const target = targetOf(url);
      if (prefix.bucket === null) return [await describe(target, signal)];
      if (keyOf(url) === '' || url.endsWith('/')) {
        const objects = await startingWith(url, signal);
        if (objects.length === 0) throw new EmptyPrefixError(url);
        return objects;
      }
      const described = describe(target, signal);
      // Some tools mark a folder with an empty object that has the folder's name.
      const hasContent = ((await ifAccessible(described))?.bytes ?? 0) > 0;
      const below = hasContent ? null : await ifAccessible(startingWith(`${url}/`, signal));
      return below?.length ? below : [await described];
    },
    read: (object, signal, { start, end } = { start: 0, end: object.bytes }) => {
      const check = (response: IncomingMessage, bytes: number | null): void => {
        if ((bytes ?? object.bytes) !== object.bytes || !hasTag(response, object.etag))
          throw new StoreError('OBJECT_CHANGED', object.url, 'it has changed since it was listed');
      };
      const range = { start, end, skippedMax: Infinity, isToEnd: end === object.bytes, check };
      return readRange(targetOf(object.url), range, signal);
    },
    put: async (url, body, signal) => {
      if (prefix.bucket === null)
        throw new StoreError('OBJECT_NAME', url, 'only s3:// can be written to');
      const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
      await exchange(targetOf(url), { method: 'PUT', headers, body }, signal, (response) =>
        answerText(response, pageBytesMax),
      );
    },
  };
}

function ifAccessible<T>(request: Promise<T>): Promise<T | null> {
  return request.catch((error: unknown) => (isInaccessible(error) ? null : Promise.reject(error)));
}

async function userAccess(url: string, options: OpenStoreOptions): Promise<StoreAccess> {
  const prefix = { ...nameOf(url), segments: [] };
  const user =
    prefix.bucket === null
      ? null
      : await userSettings(options.environment, options.credentialsFile);
  const endpoint = user && (options.endpoint ?? user.endpoint ?? null);
  const region = user?.region ?? defaultRegion;
  if (endpoint !== null && !isEndpoint(endpoint))
    throw new StoreError('OBJECT_NAME', endpoint, 'expected an endpoint such as https://HOST');
  if (!isRegion(region))
    throw new StoreError('OBJECT_NAME', region, 'expected a region such as eu-west-1');
  return {
    prefix,
    region,
    address: prefixAddress(prefix, endpoint, region),
    keys: user?.keys ?? (async () => null),
    submitters: null,
    bytesPerJob: Number.POSITIVE_INFINITY,
    retryPolicy: options.retryPolicy ?? defaultRetryPolicy,
  };
}

function tagOf(etag: string | undefined, modified: string | undefined): string {
  const ms = Date.parse(modified ?? '');
  return etag?.replace(/^W\/|"/g, '') || (Number.isNaN(ms) ? '' : `@${ms}`);
}

/** A server may date an object's header from the start of its upload, and its listing from the end. */
const uploadMsMax = 60_000;

function hasTag({ headers }: IncomingMessage, tag: string): boolean {
  if (!tag.startsWith('@')) return tag === '' || ['', tag].includes(tagOf(headers.etag, undefined));
  // A listing has milliseconds, but the header does not. Without the header this is NaN.
  const newerMs = Date.parse(headers['last-modified'] ?? '') - Number(tag.slice(1));
  return !(newerMs >= 1_000 || newerMs < -uploadMsMax);
}

/** Uses GET, because a refused HEAD carries no reason, and a signed URL is valid for only one method. */
function describe(target: StoreTarget, signal: AbortSignal): Promise<StoredObject> {
  return exchange(target, {}, signal, async (response) => {
    const { etag, 'last-modified': modified, 'content-length': length } = response.headers;
    let bytes = Number(length ?? 0);
    if (length === undefined) for await (const chunk of response) bytes += (chunk as Buffer).length;
    response.destroy();
    return { url: target.url, bytes, etag: tagOf(etag, modified) };
  });
}
