/** The routes that the explorer needs beyond those of the commands. Their responses are not verified. */
import { z } from '@hono/zod-openapi';
import { digestText, pageOf } from '../schemas.ts';
import { countText, hex32, jsonAnswer, type RouteDeclarations } from './declaration.ts';

const searchResultSchema = z
  .object({
    kind: z.enum(['block', 'transaction', 'job', 'account', 'machine', 'table', 'row', 'range']),
    /** A hash, a key or an address. For a row or a range, it is the address of its table. */
    id: digestText,
    /** The height of a block or a transaction. */
    height: z.number().int().optional(),
    /** The name and the owners of the table, and the key of the row or the prefix of the range. */
    name: z.string().optional(),
    owners: z.array(digestText).optional(),
    key: z.string().optional(),
  })
  .openapi('SearchResult');
export type SearchResult = z.infer<typeof searchResultSchema>;

const blockTransactionSchema = z
  .object({
    id: digestText,
    account: digestText,
    /** Why none of its actions was applied. Absent if this node does not know the outcome. */
    failure: z.string().nullable().optional(),
    /** Each has a `kind`. An owner's change of a table has its id in `decision`. */
    actions: z.array(z.record(z.string(), z.unknown())),
  })
  .openapi('BlockTransaction');
export type BlockTransaction = z.infer<typeof blockTransactionSchema>;

export const explorerDeclarations = {
  search: {
    method: 'get',
    path: '/v1/search',
    summary: 'What a height, the first digits of an id, a name or the key of a row can refer to',
    query: z.strictObject({
      text: z
        .string()
        .max(200, 'at most 200 characters')
        .default('')
        .openapi({ description: 'Without it, the most recently changed tables.' }),
    }),
    answers: jsonAnswer(
      'The matches. `isPartial` is true if some tables were not searched for the key.',
      z.object({ data: z.array(searchResultSchema), isPartial: z.boolean() }),
    ),
    problems: [429],
  },
  blockTransactions: {
    method: 'get',
    path: '/v1/blocks/{block}/transactions',
    summary: 'The transactions of a final block, with their actions',
    params: z.strictObject({ block: z.string().regex(/^[1-9]\d{0,14}$/, 'a height') }),
    query: z.strictObject({
      id: hex32
        .optional()
        .openapi({ description: 'The id of a transaction, or of a decision in one.' }),
      cursor: z
        .string()
        .regex(/^\d{1,9}$/, 'the `next` of an earlier page')
        .optional(),
      limit: countText(50, 20),
    }),
    answers: jsonAnswer('A page of transactions.', pageOf(blockTransactionSchema)),
    problems: [404, 429],
  },
} as const satisfies RouteDeclarations;
