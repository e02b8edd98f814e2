/** Lists the keys of a bucket with ListObjectsV2. A listing is complete, or it fails. */
import type { IncomingMessage } from 'node:http';
import { z } from 'zod';
import { StoreError } from './error.ts';
import { escaped } from './names.ts';
import { answerText, exchange, type StoreTarget, TransientFailure } from './requests.ts';

/** Maximum objects in a listing, which is held in memory, and maximum size of one listing page. */
const listedCountMax = 4 * 1024 * 1024;
export const pageBytesMax = 16 * 1024 * 1024;
/** Maximum pages in a listing. A store may send empty pages while it skips deleted objects. */
const pageCountMax = 65_536;

const entrySchema = z.object({
  Key: z.string(),
  Size: z.coerce.number().int().min(0).optional(),
  ETag: z.string().optional(),
  LastModified: z.string().optional(),
});

const pageSchema = z.object({
  IsTruncated: z.string().trim().pipe(z.stringbool()).optional(),
  NextContinuationToken: z.string().optional(),
  EncodingType: z.string().trim().optional(),
  Contents: z.array(entrySchema).default([]),
});

export type ListedKey = z.infer<typeof entrySchema>;
type ListingPage = z.infer<typeof pageSchema>;

/** Returns all keys with a prefix, in byte order. @param bucket - Has the address of the bucket. */
export async function listKeys(
  bucket: StoreTarget,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly ListedKey[]> {
  const malformed = (reason: string) => new StoreError('OBJECT_ANSWER', bucket.url, reason);
  const entries = new Map<string, ListedKey>();
  const tokens = new Set<string>();
  for (let token: string | undefined; ; ) {
    const page = await listPage(bucket, prefix, token, signal);
    for (const entry of page.Contents) entries.set(entry.Key, entry);
    if (entries.size > listedCountMax)
      throw malformed(`it has more than ${listedCountMax} objects: name a longer prefix`);
    token = page.NextContinuationToken;
    if (!(page.IsTruncated ?? token)) break;
    if (!token || tokens.has(token) || tokens.size >= pageCountMax)
      throw malformed('its listing is truncated, and the store does not return the rest');
    tokens.add(token);
  }
  return [...entries.values()]
    .map((entry) => ({ order: Buffer.from(entry.Key), entry }))
    .sort((a, b) => a.order.compare(b.order))
    .map(({ entry }) => entry);
}

export async function listPage(
  bucket: StoreTarget,
  prefix: string,
  token: string | undefined,
  signal: AbortSignal,
): Promise<ListingPage> {
  const { XMLParser } = await import('fast-xml-parser');
  const parser = new XMLParser({
    parseTagValue: false,
    trimValues: false,
    htmlEntities: true,
    isArray: (name) => name === 'Contents',
  });
  const more = token === undefined ? '' : `&continuation-token=${escaped(token)}`;
  // XML cannot carry every character of a key.
  const address = `${bucket.address}?list-type=2&encoding-type=url&prefix=${escaped(prefix)}${more}`;
  const text = await exchange({ ...bucket, address }, {}, signal, completeText);
  try {
    const page = pageSchema.parse(parser.parse(text).ListBucketResult);
    if (page.EncodingType === 'url')
      for (const entry of page.Contents)
        entry.Key = decodeURIComponent(entry.Key.replaceAll('+', ' '));
    return { ...page, Contents: page.Contents.filter(({ Key }) => Key.startsWith(prefix)) };
  } catch (cause) {
    const reason = `${new URL(address).host} did not send an S3 listing: is the endpoint right?`;
    throw new StoreError('OBJECT_ANSWER', bucket.url, reason, cause);
  }
}

/** A store that fails after it has sent the status 200 ends the document early, or adds an error. */
async function completeText(response: IncomingMessage): Promise<string> {
  const text = (await answerText(response, pageBytesMax)) ?? '';
  const isUnclosed = text.includes('<ListBucketResult') && !text.includes('</ListBucketResult>');
  if (isUnclosed || text.includes('<Error>'))
    throw new TransientFailure('its listing was interrupted');
  return text;
}
