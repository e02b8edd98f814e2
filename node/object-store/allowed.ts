/** The stores that an operator has allowed: their settings, and which store an object name selects. */
import { resolve } from 'node:path';
import { z } from 'zod';
import { bareDigits } from '../base/saved-text.ts';
import { defaultRetryPolicy, type StoreAccess } from './access.ts';
import { fileKeys } from './credentials.ts';
import { StoreError } from './error.ts';
import {
  below,
  bucketAddress,
  defaultRegion,
  escaped,
  isEndpoint,
  isRegion,
  type ObjectName,
  placeableName,
} from './names.ts';
import type { StoreTarget } from './requests.ts';

export type { StoreAccess };

/** A prefix matches whole segments: `s3://lake/logs` does not allow `s3://lake/logs-secret`. */
function parsePrefix(text: string): ObjectName | null {
  const name = placeableName(`${text.replace(/\/$/, '')}/-`);
  return name && { ...name, segments: name.segments.slice(0, -1) };
}

export function prefixText({ origin, segments }: ObjectName): string {
  return `${[origin, ...segments].join('/')}/`;
}

/** Parses sizes such as `2TiB`, `500 GB` and `1.5g`. Anything else is left for the schema to check. */
function byteCount(value: unknown): unknown {
  const [, count, unit, binary] = /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i)?)?b?$/i.exec(`${value}`) ?? [];
  if (typeof value !== 'string' || count === undefined) return value;
  const power = unit === undefined ? 0 : 'kmgtp'.indexOf(unit.toLowerCase()) + 1;
  return Math.round(Number(count) * (binary === undefined ? 1_000 : 1_024) ** power);
}

const prefixMessage =
  'expected s3://BUCKET/FOLDER/ or https://HOST/FOLDER/, without .. % ; \\ or a query';
const accountMessage = 'expected the 64 hexadecimal digits of an account';

const storeSchema = z.strictObject({
  prefix: z.string(prefixMessage).refine((text) => parsePrefix(text) !== null, prefixMessage),
  endpoint: z.string().refine(isEndpoint, 'expected https://HOST of the server').optional(),
  region: z.string().refine(isRegion, 'expected a region such as eu-west-1').optional(),
  credentials_file: z.string().min(1).optional(),
  submitters: z
    .array(
      z.preprocess(
        (key) => bareDigits(`${key}`),
        z.string().regex(/^[\da-f]{64}$/, accountMessage),
      ),
    )
    .optional(),
  bytes_per_job: z
    .preprocess(byteCount, z.int('expected a number of bytes, or a size such as "2TiB"').min(1))
    .optional(),
});

export type StoreSettings = z.infer<typeof storeSchema>;

/** The `[[stores]]` tables of a worker, which runs anything that its seat has allowed. */
export const storesSchema = z
  .array(storeSchema, 'expected tables: write [[stores]] above each')
  .max(256)
  .refine((stores) => {
    const prefixes = stores.map(({ prefix }) => parsePrefix(prefix));
    return new Set(prefixes.map((one) => one && prefixText(one))).size === stores.length;
  }, 'two stores have the same prefix')
  .default([]);

/**
 * The stricter schema for a node: anyone who may name ranges of private objects can learn their content.
 */
export const seatStoresSchema = storesSchema.refine(
  (stores) => stores.every((one) => one.credentials_file === undefined || one.submitters),
  'a store with credentials_file needs submitters: the accounts that may read all of it',
);

/**
 * Builds the stores from validated settings.
 * @param folder - The base for relative paths: the folder of the settings file.
 * @throws StoreError OBJECT_CREDENTIALS
 */
export async function allowedStores(
  settings: readonly StoreSettings[],
  folder: string,
): Promise<readonly StoreAccess[]> {
  const stores = settings.map((one): StoreAccess => {
    const prefix = parsePrefix(one.prefix)!;
    const { region = defaultRegion, credentials_file: file } = one;
    return {
      prefix,
      region,
      address: prefixAddress(prefix, one.endpoint ?? null, region),
      keys: file === undefined ? async () => null : fileKeys(resolve(folder, file)),
      submitters: one.submitters ?? null,
      bytesPerJob: one.bytes_per_job ?? Number.POSITIVE_INFINITY,
      retryPolicy: defaultRetryPolicy,
    };
  });
  for (const { keys } of stores) await keys();
  return stores;
}

/** An endpoint names the server, but may also include the bucket and the rest of the prefix. */
export function prefixAddress(prefix: ObjectName, endpoint: string | null, region: string): string {
  const { origin, bucket, segments } = prefix;
  const path = segments.map((segment) => `${escaped(segment)}/`).join('');
  if (endpoint === null)
    return (bucket === null ? `${origin}/` : bucketAddress(bucket, region)) + path;
  const { origin: server, pathname } = new URL(endpoint);
  const given = pathname.replace(/(?<!\/)\/*$/, '/');
  const rest = bucket === null ? path : `${bucket}/${path}`;
  if (given.endsWith(`/${rest}`)) return server + given;
  return server + given + (bucket !== null && given.endsWith(`/${bucket}/`) ? path : rest);
}

export type SelectedStore = { readonly store: StoreAccess; readonly target: StoreTarget };

/**
 * Selects the store with the longest prefix of a name. This is the only way in which a name in a job
 * becomes a network address.
 * @param submitter - The account whose job names the object; null if that has already been checked.
 */
export function selectStore(
  stores: readonly StoreAccess[],
  url: string,
  submitter: string | null,
): SelectedStore | StoreError {
  const name = placeableName(url);
  if (name === null) {
    const reason =
      'validators refuse names that contain % ; \\ or a query, or a path segment that is empty or only dots';
    return new StoreError('OBJECT_NAME', url, reason);
  }
  const [store] = stores
    .filter(({ prefix }) => below(prefix, name) !== null)
    .sort((a, b) => b.prefix.segments.length - a.prefix.segments.length);
  if (store === undefined)
    return new StoreError('OBJECT_NOT_ALLOWED', url, 'no [[stores]] prefix matches this name');
  if (submitter !== null && store.submitters?.includes(submitter) === false) {
    const reason = `account ${submitter} is not among the submitters of its [[stores]]`;
    return new StoreError('OBJECT_NOT_ALLOWED', url, reason);
  }
  const { region, keys, retryPolicy } = store;
  const address = store.address + below(store.prefix, name)!.map(escaped).join('/');
  return { store, target: { url, address, region, keys, retryPolicy } };
}
