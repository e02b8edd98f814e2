/** The S3 and HTTPS client for commands: lists, reads and writes the objects that the user names. */
import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { z } from 'zod';
import { prefixAddress, type StoreAccess } from './allowed.ts';
import { type StoreEnvironment, userSettings } from './credentials.ts';
import { EmptyPrefixError, StoreError } from './error.ts';
import { defaultRegion, escaped, isEndpoint, isRegion, nameOf } from './names.ts';
import {
  answerText,
  defaultRetryPolicy,
  exchange,
  readRange,
  type StoreRetryPolicy,
  type StoreTarget,
} from './requests.ts';

export type { StoreAccess } from './allowed.ts';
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

/** Maximum objects in a listing, which is held in memory, and maximum size of one listing page. */
const listedCountMax = 4 * 1024 * 1024;
const pageBytesMax = 16 * 1024 * 1024;
/** Maximum pages in a listing. A store may send empty pages while it skips deleted objects. */
const pageCountMax = 65_536;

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
      throw new StoreError('OBJECT_NAME', url, 'a key with . or .. as a part has no address');
    const address = bucket === null ? url : access.address + segments.map(escaped).join('/');
    return { url, address, region, keys, retryPolicy };
  };
  return {
    access,
    list: async (url, signal) => {
      const target = targetOf(url);
      if (prefix.bucket === null) return [await describe(target, signal)];
      const key = nameOf(url).segments.join('/');
      const under = (folder: string) => listBelow(access, target, folder, signal);
      if (key === '' || key.endsWith('/')) return under(key);
      try {
        return [await describe(target, signal)];
      } catch (error) {
        // Without read permission, a missing key is reported as denied.
        if (!(error instanceof StoreError && /MISSING|DENIED/.test(error.code))) throw error;
        return under(`${key}/`).catch((second: unknown) => {
          throw second instanceof StoreError && /MISSING|DENIED/.test(second.code) ? error : second;
        });
      }
    },
    read: (object, signal, { start, end } = { start: 0, end: object.bytes }) => {
      const check = (response: IncomingMessage, bytes: number | null): void => {
        if ((bytes ?? object.bytes) !== object.bytes || !hasTag(response, object.etag))
          throw new StoreError('OBJECT_CHANGED', object.url, 'it has changed since it was listed');
      };
      return readRange(targetOf(object.url), { start, end, skippedMax: Infinity, check }, signal);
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

function hasTag({ headers }: IncomingMessage, tag: string): boolean {
  if (!tag.startsWith('@')) return tag === '' || ['', tag].includes(tagOf(headers.etag, undefined));
  // A listing has milliseconds, but the header does not. Without the header this is NaN.
  const apartMs = Math.abs(Date.parse(headers['last-modified'] ?? '') - Number(tag.slice(1)));
  return !(apartMs >= 1_000);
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

const listingSchema = z.object({
  ListBucketResult: z.object({
    IsTruncated: z.string().optional(),
    NextContinuationToken: z.string().optional(),
    Contents: z
      .array(
        z.object({
          Key: z.string(),
          Size: z.coerce.number().int().min(0).default(0),
          ETag: z.string().optional(),
          LastModified: z.string().optional(),
        }),
      )
      .default([]),
  }),
});

async function listBelow(
  { address, prefix }: StoreAccess,
  target: StoreTarget,
  folder: string,
  signal: AbortSignal,
): Promise<StoredObject[]> {
  const { XMLParser } = await import('fast-xml-parser');
  const parser = new XMLParser({
    parseTagValue: false,
    trimValues: false,
    htmlEntities: true,
    isArray: (name) => name === 'Contents',
  });
  const malformed = (reason: string) => new StoreError('OBJECT_ANSWER', target.url, reason);
  const objects = new Map<string, StoredObject>();
  const tokens = new Set<string>();
  for (let more = ''; ; ) {
    const listing = {
      ...target,
      address: `${address}?list-type=2&prefix=${escaped(folder)}${more}`,
    };
    const text = await exchange(listing, {}, signal, (answer) => answerText(answer, pageBytesMax));
    let page: z.infer<typeof listingSchema>['ListBucketResult'];
    try {
      page = listingSchema.parse(parser.parse(text ?? '')).ListBucketResult;
    } catch {
      throw malformed(`${new URL(address).host} sent no listing of S3: is the endpoint right?`);
    }
    for (const { Key: key, Size: bytes, ETag, LastModified } of page.Contents) {
      // Web consoles create an empty object for each folder.
      if (!key.startsWith(folder) || (key.endsWith('/') && bytes === 0)) continue;
      objects.set(key, { url: `${prefix.origin}/${key}`, bytes, etag: tagOf(ETag, LastModified) });
    }
    if (objects.size > listedCountMax)
      throw malformed(`it has more than ${listedCountMax} objects: name a longer prefix`);
    if (page.IsTruncated?.trim() !== 'true') break;
    const token = page.NextContinuationToken;
    if (!token || tokens.has(token) || tokens.size >= pageCountMax)
      throw malformed('its listing is cut short, and the store does not go on with it');
    tokens.add(token);
    more = `&continuation-token=${escaped(token)}`;
  }
  if (objects.size === 0) throw new EmptyPrefixError(target.url);
  return [...objects]
    .map(([key, object]) => ({ order: Buffer.from(key), object }))
    .sort((a, b) => a.order.compare(b.order))
    .map(({ object }) => object);
}
