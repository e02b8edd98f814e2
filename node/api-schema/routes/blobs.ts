/** Declares the routes for uploading and downloading blobs. */
import { z } from '@hono/zod-openapi';
import { listBlobBytesMax, listBlobCodec } from '../../../protocol/merkle/blob.ts';
import { blobBytesMax, cidBytes } from '../../../protocol/params.ts';
import { blobSetBytesMax } from '../blob-set.ts';
import { blobSchema, bytesType, cborType } from '../schemas.ts';
import { askedCountMax, lackingSchema } from '../store-views.ts';
import { bytesContent, cidText, jsonAnswer, type RouteDeclarations } from './declaration.ts';

const stored = {
  201: { description: 'The upload was stored.', content: { 'application/json': blobSchema } },
};

const headers = z.object({
  'Blob-Submitter': z.string().optional().openapi({
    description:
      'The public key of an account, in hex. For an hour, no other account can delete the blobs.',
  }),
});

export const blobDeclarations = {
  putBlob: {
    method: 'post',
    path: '/v1/blobs',
    summary: 'Store a blob',
    headers: headers.extend({
      'Blob-Keep': z.enum(['true', 'false']).optional().openapi({
        description:
          '`true` exempts the blob from `job forget` and the retention time. Without the header, it is exempt only from `job forget`.',
      }),
    }),
    body: { types: [bytesType], bytesMax: blobBytesMax },
    answers: stored,
    problems: [429, 507],
  },
  putBlobSet: {
    method: 'post',
    path: '/v1/blob-sets',
    summary: 'Store many small blobs, each prefixed with its 4-byte big-endian length',
    body: { types: [bytesType], bytesMax: blobSetBytesMax },
    headers,
    answers: stored,
    problems: [429, 507],
  },
  putList: {
    method: 'post',
    path: '/v1/lists',
    summary: 'Store a list of content ids: the input of a job',
    body: { types: [bytesType, cborType], bytesMax: listBlobBytesMax, codecs: [listBlobCodec] },
    headers,
    answers: stored,
    problems: [429, 507],
  },
  checkBlobs: {
    method: 'post',
    path: '/v1/blob-checks',
    summary: 'Find which content ids the node is missing, and renew the blobs that it has',
    body: { types: [bytesType], bytesMax: askedCountMax * cidBytes },
    headers,
    answers: jsonAnswer('What to upload.', lackingSchema),
    problems: [429, 507],
  },
  blob: {
    method: 'get',
    path: '/v1/blobs/{cid}',
    summary: 'Download a blob or a list; HEAD returns only its size',
    servesFiles: true,
    params: z.strictObject({ cid: cidText }),
    query: z.strictObject({ fetch: z.enum(['true', 'false']).optional() }),
    headers: z.object({ Range: z.string().optional(), 'If-None-Match': z.string().optional() }),
    answers: {
      200: { description: 'The whole blob.', content: bytesContent },
      206: { description: 'The bytes of the range.', content: bytesContent },
      304: { description: 'Not modified: the content of an id never changes.' },
    },
    problems: [404, 416, 429, 507],
  },
} as const satisfies RouteDeclarations;
