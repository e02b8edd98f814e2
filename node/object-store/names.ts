/** Object names: which ones seats accept, and how a name maps to an address in a store. */
import { tryOrNull } from '../../protocol/errors.ts';
import { StoreError } from './error.ts';
import { urlBytesMax } from './places.ts';

export type ObjectName = {
  /** `s3://BUCKET` or `https://HOST`. */
  readonly origin: string;
  /** Null for a web address. */
  readonly bucket: string | null;
  /** The path segments after the origin. For a web address they are percent-decoded. */
  readonly segments: readonly string[];
};

/** Whether a string names an object rather than a file. Plain HTTP is only allowed for loopback. */
export function isStoreUrl(text: string): boolean {
  return /^(s3:\/\/|https:\/\/|http:\/\/(127(\.\d{1,3}){3}|\[::1\]|localhost)(:\d+)?(\/|$))/i.test(
    text,
  );
}

/** Returns null for an invalid name. The path is not normalized, so that `..` can be detected. */
export function parseName(url: string): ObjectName | null {
  const [, scheme, host, path = ''] = /^(\w+):\/\/([^/]+)(?:\/(.*))?$/s.exec(url) ?? [];
  if (host === undefined || !isStoreUrl(url) || !url.isWellFormed()) return null;
  if (scheme!.toLowerCase() === 's3') {
    const isBucket = /^[a-z0-9][\w.-]{0,254}$/i.test(host);
    return isBucket ? { origin: `s3://${host}`, bucket: host, segments: path.split('/') } : null;
  }
  const origin = /[@\\?#\s]/.test(host) ? undefined : URL.parse(`${scheme}://${host}`)?.origin;
  if (origin === undefined) return null;
  const encoded = path.replace(/[?#].*/s, '').split('/');
  return tryOrNull(() => ({ origin, bucket: null, segments: encoded.map(decodeURIComponent) }));
}

/** @throws StoreError OBJECT_NAME */
export function nameOf(url: string): ObjectName {
  const name = parseName(url);
  if (name !== null) return name;
  const expected = 'expected s3://BUCKET/KEY, or https://HOST/PATH without a user';
  throw new StoreError('OBJECT_NAME', url, expected);
}

/**
 * The parsed name, if seats accept it. They refuse any name that a server or a proxy might resolve to a
 * different object, possibly after decoding it a second time.
 */
export function placeableName(url: string): ObjectName | null {
  const name = Buffer.byteLength(url) > urlBytesMax ? null : parseName(url);
  if (name === null || (name.bucket === null && /[?#]/.test(url))) return null;
  const isPlain = (segment: string): boolean => !/^[. ]*$|[/\\%;\p{Cc}]/u.test(segment);
  return name.segments.every(isPlain) ? name : null;
}

/** Whether seats would accept this name. */
export function isPlaceable(url: string): boolean {
  return placeableName(url) !== null;
}

/** The segments of a name after a prefix; null if the name is not under that prefix. */
export function below(prefix: ObjectName, name: ObjectName): readonly string[] | null {
  const isBelow =
    prefix.origin === name.origin &&
    prefix.segments.length < name.segments.length &&
    prefix.segments.every((segment, at) => segment === name.segments[at]);
  return isBelow ? name.segments.slice(prefix.segments.length) : null;
}

/** Escapes every character that S3 escapes when it computes a signature. */
export function escaped(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

export const defaultRegion = 'us-east-1';

/** The address of a bucket on Amazon's servers, with a trailing slash. */
export function bucketAddress(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  // Amazon's certificates cover only one label before the host.
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}/` : `https://${host}/${bucket}/`;
}

export function isEndpoint(text: string): boolean {
  return /^https?:\/\/[^/@?#\s]+(\/[^?#\s]*)?$/i.test(text) && URL.canParse(text);
}

export function isRegion(text: string): boolean {
  return /^[\w-]{1,64}$/.test(text);
}
