/**
 * Makes the mock store behave like Amazon S3: it checks Signature Version 4 and Content-MD5, and lists in
 * pages. It shares no code with the client's signer.
 */
import { createHash, createHmac } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { type Misbehaviour, type MockStore, refuses } from './mock-store.ts';
import { s3Keys } from './s3.ts';

type Request = Pick<IncomingMessage, 'method' | 'url' | 'headers'>;

const pageKeyCount = 3;
const sha256 = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex');

function uriEncode(text: string): string {
  return Buffer.from(text)
    .toString('latin1')
    .replace(
      /[^\w.~-]/g,
      (byte) => `%${Buffer.from(byte, 'latin1').toString('hex').toUpperCase()}`,
    );
}

export function signatureOf(request: Request, signed: readonly string[], secret: string): string {
  const { method, url, headers } = request;
  const [path, query] = url!.split('?');
  const parameters = new URLSearchParams(query);
  parameters.sort();
  const canonical = [
    method,
    decodeURIComponent(path!.replaceAll('+', ' ')).split('/').map(uriEncode).join('/'),
    [...parameters].map((pair) => pair.map(uriEncode).join('=')).join('&'),
    ...signed.map((name) => `${name}:${`${headers[name]}`.trim().replace(/ +/g, ' ')}`),
    '',
    signed.join(';'),
    headers['x-amz-content-sha256'],
  ];
  const scope = scopeOf(request);
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, sha256(canonical.join('\n'))];
  return [...scope.split('/'), text.join('\n')]
    .reduce(
      (key, part) => createHmac('sha256', key).update(part).digest(),
      Buffer.from(`AWS4${secret}`),
    )
    .toString('hex');
}

function scopeOf({ headers }: Request): string {
  return `${headers['x-amz-date']?.slice(0, 8)}/us-east-1/s3/aws4_request`;
}

/** Amazon's error code for a request; null if the request is accepted. */
export function faultOf(request: Request, body: Buffer): string | null {
  const { headers } = request;
  const form = /^AWS4-HMAC-SHA256 Credential=(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)$/;
  const [, credential, names = '', signature] = form.exec(headers.authorization ?? '') ?? [];
  const signed = names.split(';').sort();
  const required = Object.keys(headers).filter((name) => /^(host$|x-amz-|content-md5$)/.test(name));
  if (required.some((name) => !signed.includes(name))) return 'AccessDenied';
  if (credential !== `${s3Keys.accessKeyId}/${scopeOf(request)}`) return 'InvalidAccessKeyId';
  if (signature !== signatureOf(request, signed, s3Keys.secretAccessKey))
    return 'SignatureDoesNotMatch';
  if (!['UNSIGNED-PAYLOAD', sha256(body)].includes(`${headers['x-amz-content-sha256']}`))
    return 'XAmzContentSHA256Mismatch';
  if (request.method === 'PUT' && !('content-length' in headers)) return 'MissingContentLength';
  const md5 = createHash('md5').update(body).digest('base64');
  return (headers['content-md5'] ?? md5) === md5 ? null : 'BadDigest';
}

export function strictS3({ objects }: MockStore): Misbehaviour {
  return async (request, response, serve) => {
    const body = await buffer(request);
    const fault = faultOf(request, body);
    if (fault !== null) return refuses(403, fault)(request, response, serve);
    const [path, query] = request.url!.slice(1).split('?');
    if (query !== undefined)
      return void response.end(listing(objects, path!, new URLSearchParams(query)));
    if (request.method !== 'PUT') return serve();
    objects.set(decodeURIComponent(path!), body);
    response.end();
  };
}

function listing(objects: MockStore['objects'], bucket: string, query: URLSearchParams): string {
  const all = [...objects].filter(([name]) => name.startsWith(bucket + query.get('prefix')));
  const start = Number.parseInt(query.get('continuation-token') ?? '0', 10);
  const end = start + pageKeyCount;
  const isEncoded = query.get('encoding-type') === 'url';
  const entries = all.slice(start, end).map(([name, { length }]) => {
    const key = name.slice(bucket.length);
    const text = isEncoded ? uriEncode(key).replaceAll('%20', '+') : key;
    return `<Contents><Key>${text}</Key><Size>${length}</Size></Contents>`;
  });
  return [
    `<ListBucketResult><IsTruncated>${end < all.length}</IsTruncated>`,
    end < all.length ? `<NextContinuationToken>${end}+/=</NextContinuationToken>` : '',
    isEncoded ? '<EncodingType>url</EncodingType>' : '',
    `${entries.join('')}</ListBucketResult>`,
  ].join('');
}

/** The variables that make a client use the mock. */
export function mockEnvironment({ endpoint }: MockStore): Record<string, string> {
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: s3Keys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: s3Keys.secretAccessKey,
    AWS_SESSION_TOKEN: 'made-up/token+==',
  };
}
