/** The schemas of the questions about what a node has, and about object stores. */
import { z } from '@hono/zod-openapi';

/** Content ids, or names of objects, in one request. */
export const askedCountMax = 1_024;
/** Room for as many of the longest names. */
export const storeCheckBytesMax = 4 * 1024 * 1024;

export const lackingSchema = z
  .object({
    lacking: z.array(
      z
        .int()
        .min(0)
        .max(askedCountMax - 1),
    ),
  })
  .openapi('Lacking', { description: 'Places in the request, from 0.' });

export const storeCheckSchema = z.object({
  submitter: z.string().regex(/^[\da-f]{64}$/),
  urls: z.array(z.string()).max(askedCountMax),
});

export const storeRefusalSchema = z
  .object({ refusal: z.string().nullable() })
  .openapi('StoreRefusal');

export const storeFailuresSchema = z
  .object({
    data: z.array(
      z.object({
        cause: z.string().openapi({ description: 'not-allowed, denied, unreachable or changed' }),
        url: z.string(),
      }),
    ),
  })
  .openapi('StoreFailures');
export type StoreFailureView = z.infer<typeof storeFailuresSchema>['data'][number];
