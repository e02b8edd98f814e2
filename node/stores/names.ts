/** Names of objects: which ones seats accept, and the address that a name has in a store. */
import { StoreError } from './error.ts';
import { urlBytesMax } from './places.ts';

export type ObjectName = {
  /** `s3://BUCKET` or `https://HOST`. */
  readonly origin: string;
  /** Null for a web address. */
  readonly bucket: string | null;
  /** What follows the origin and a slash; of a web address, decoded. */
  readonly segments: readonly string[];
};

/** Whether a text is meant as an object and not as a file. Plain HTTP is for this machine only. */
export function isStoreUrl(text: string): boolean {
  return /^(s3:\/\/|https:\/\/|http:\/\/(127(\.\d{1,3}){3}|\[::1\]|localhost)(:\d+)?(\/|$))/i.test(
    text,
  );
}

/** Null for what is no name. The path is not normalized, so that `..` is seen. */
export function parseName(url: string): ObjectName | null {
  const [, scheme, host, path = ''] = /^(\w+):\/\/([^/]+)(?:\/(.*))?$/s.exec(url) ?? [];
  if (host === undefined || !isStoreUrl(url) || !url.isWellFormed()) return null;
  if (scheme!.toLowerCase() === 's3') {
    const isBucket = /^[a-z0-9][\w.-]{0,254}$/i.test(host);
    return isBucket ? { origin: `s3://${host}`, bucket: host, segments: path.split('/') } : null;
  }
  const origin = /[@\\?#\s]/.test(host) ? undefined : URL.parse(`${scheme}://${host}`)?.origin;
  if (origin === undefined) return null;
  try {
    const segments = path.replace(/[?#].*/s, '').split('/');
    return { origin, bucket: null, segments: segments.map(decodeURIComponent) };
  } catch {
    return null;
  }
}

/** @throws StoreError OBJECT_NAME */
export function nameOf(url: string): ObjectName {
  const name = parseName(url);
  if (name !== null) return name;
  const expected = 'expected s3://BUCKET/KEY, or https://HOST/PATH without a user';
  throw new StoreError('OBJECT_NAME', url, expected);
}

/**
 * The name, if seats accept it. Refused is whatever a server or a proxy before it might resolve to
 * another object, perhaps after decoding it once more.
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

/** The segments of a name below a prefix; null if it does not lie there. */
export function below(prefix: ObjectName, name: ObjectName): readonly string[] | null {
  const isBelow =
    prefix.origin === name.origin &&
    prefix.segments.length < name.segments.length &&
    prefix.segments.every((segment, at) => segment === name.segments[at]);
  return isBelow ? name.segments.slice(prefix.segments.length) : null;
}

/** Escapes all that S3 escapes in what it signs. */
export function escaped(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

export const defaultRegion = 'us-east-1';

/**
 * The address of a bucket, with a slash at its end.
 * @param endpoint - The server; Amazon's if it is null.
 */
export function bucketAddress(bucket: string, endpoint: string | null, region: string): string {
  if (endpoint !== null) return `${endpoint.replace(/\/+$/, '')}/${bucket}/`;
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  // Amazon's certificates cover one label before the host.
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}/` : `https://${host}/${bucket}/`;
}

export function isEndpoint(text: string): boolean {
  return /^https?:\/\/[^/@?#\s]+(\/[^?#\s]*)?$/i.test(text) && URL.canParse(text);
}

export function isRegion(text: string): boolean {
  return /^[\w-]{1,64}$/.test(text);
}
