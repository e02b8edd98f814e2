/** The schemas of the requests about which blobs a node has, and about object stores. */
import { z } from '@hono/zod-openapi';

/** Maximum number of content ids or object names in one request. */
export const askedCountMax = 1_024;
/** Large enough for that many names of maximum length. */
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
  .openapi('Lacking', { description: 'Zero-based indexes into the request.' });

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
