/** The HTTP API's schemas for the administrative changes to a table, a machine or the network. */
import { z } from '@hono/zod-openapi';
import { timeMsMax } from '../../protocol/params.ts';
import { freshnessFields } from './schemas.ts';

const count = z.number().int().min(0);

const adminChangeSchema = z
  .object({
    height: count,
    timeMs: count.max(timeMsMax),
    /** The account or machine that made the change. */
    actor: z.string().regex(/^[0-9a-f]{64}$/),
    action: z.string(),
    details: z.record(z.string(), z.unknown()),
  })
  .openapi('AdminChange');
export type AdminChangeView = z.infer<typeof adminChangeSchema>;

export const adminLogSchema = z.object({
  data: z.array(adminChangeSchema),
  next: z.string().nullable(),
  /** The node knows of no changes below this height. */
  firstHeight: count,
  ...freshnessFields,
});
export type AdminLogPage = z.infer<typeof adminLogSchema>;

export const adminLogQuery = z.strictObject({
  cursor: z
    .string()
    .regex(/^[0-9a-f]{32}$/, 'the `next` of an earlier page')
    .optional(),
  limit: z.coerce.number().int().min(1).max(1_000).default(100),
});
