/** The HTTP API's schema for the limits of a network, and for the votes to change them. */
import { z } from '@hono/zod-openapi';
import { bigText, digestText } from './schemas.ts';

const count = z.number().int().min(0);

const limitChangeSchema = z
  .discriminatedUnion('kind', [
    z.object({ kind: z.literal('space'), bytes: count }),
    z.object({ kind: z.literal('issue'), to: digestText, tokens: bigText }),
    z.object({ kind: z.literal('fee'), tokens: bigText }),
  ])
  .openapi('LimitChange');

export const limitsSchema = z
  .object({
    /** The maximum total size of all tables. */
    tableBytes: count,
    /** The minimum fee while no jobs are open, in tokens per million units of fuel. */
    leastFee: bigText,
    /** The tokens that motions have issued. */
    issued: bigText,
    /** Missing before rules 7, under which the limits cannot change. */
    motions: z
      .object({
        /** The number of the motion that is open for votes. All lower numbers have passed. */
        next: count,
        /** The change of the last motion that passed. */
        last: limitChangeSchema.nullable(),
        /** How many seats a motion needs. */
        needed: count,
        /** The changes that have votes, and the seats of their voters. */
        proposals: z.array(z.object({ change: limitChangeSchema, seats: count })),
      })
      .optional(),
    /** Height of the final block that this view is based on. */
    at: count,
  })
  .openapi('Limits');
/** The limits of a network that its owners can change, as reported by a node. */
export type LimitsView = z.infer<typeof limitsSchema>;
