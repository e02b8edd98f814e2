/** Declares the routes for tables, their transitions, rows and pages. */

import { z } from '@hono/zod-openapi';
import { utf8 } from '../../../protocol/bytes.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { pageLimits } from '../../../protocol/table/encoding/page.ts';
import { rowKeyBytesMax } from '../../../protocol/table/row.ts';
import { offerBytesMax } from '../../../protocol/table/trie/pages.ts';
import { queriesCodec } from '../../../protocol/table/trie/witness.ts';
import { adminLogQuery, adminLogSchema } from '../admin-log-view.ts';
import { callIdLengthMax } from '../order-proofs.ts';
import { orderResultType } from '../order-result.ts';
import { scheduleRowsSchema } from '../schedule-views.ts';
import { bytesType, cborType, latestPageOf, pageOf } from '../schemas.ts';
import {
  isTag,
  restoreSchema,
  tableHoldingSchema,
  tablePageSchema,
  tableRowSchema,
  tableSchema,
  transitionCostSchema,
  transitionSchema,
} from '../table-views.ts';
import { requestSpanCountMax, watchRequestCodec } from '../watched-spans.ts';
import {
  bytesContent,
  cborBody,
  cborContent,
  cidText,
  countText,
  heldMsMax,
  hex32,
  jsonAnswer,
  numberText as number,
  type RouteDeclarations,
} from './declaration.ts';

const ofTable = z.strictObject({ address: hex32 });
const ofTransition = z.strictObject({ address: hex32, number });
const ofVersion = z.strictObject({ address: hex32, version: number });
const ofOrder = z.strictObject({
  address: hex32,
  writer: hex32,
  tag: z.string().refine(isTag, 'a whole number below 2^64'),
});
/** Milliseconds that a request may wait for an order: less than the timeout of clients. */
const waitMsMax = 20_000;

function isKey(key: string): boolean {
  return key !== '' && key.isWellFormed() && utf8(key).length <= rowKeyBytesMax;
}

const rowKey = z.string().refine(isKey, `a string of 1 to ${rowKeyBytesMax} bytes`);

/** A client reads two versions to verify each change. */
export const rowChangeCountMax = 10;
const rowChangesSchema = z
  .object({
    /** The numbers of the transitions that changed the row, the latest first. */
    changes: z.array(z.number().int().min(0)).max(rowChangeCountMax),
    /** The lowest number that was searched, or `before` if none was. */
    reached: z.number().int().min(0),
    end: z.enum(['limit', 'creation', 'expiry']),
  })
  .openapi('RowChanges');
export type RowChangesView = z.infer<typeof rowChangesSchema>;

/** Neither the node nor the explorer searches a larger batch or log for the messages of a row. */
export const searchedInputBytesMax = 4 * 1024 * 1024;
const rowMessagesSchema = z
  .object({
    /** The numbers of completed transitions, the latest first. */
    candidates: rowChangesSchema.shape.changes,
    reached: rowChangesSchema.shape.reached,
    /** The number of transitions on the way that the journal lacks. */
    missing: z.number().int().min(0),
    end: rowChangesSchema.shape.end,
  })
  .openapi('RowMessages');
export type RowMessagesView = z.infer<typeof rowMessagesSchema>;

/** A client downloads the log of each candidate. */
export const callCandidateCountMax = 32;
const callCandidatesSchema = z
  .object({
    /** The numbers of completed transitions, the earliest first. */
    candidates: z.array(z.number().int().min(0)).max(callCandidateCountMax),
    /** Up to this many transitions are missing from the archive, or are incomplete. */
    incomplete: z.number().int().min(0),
  })
  .openapi('CallCandidates');

const watchNoticeSchema = z
  .object({
    /** True if the table has another program, or was deleted. The spans are then not compared. */
    program: z.boolean(),
    /** The positions of the request's spans whose rows differ, from 0. */
    spans: z.array(z.number().int().min(0)).max(requestSpanCountMax),
  })
  .openapi('WatchNotice');
export type WatchNotice = z.infer<typeof watchNoticeSchema>;

/** An owner rarely signs more than one change for a block. */
export const decisionCountMax = 16;
const decisionsSchema = z
  .object({
    /** Signed transactions in hexadecimal. The ledger may have refused them. */
    data: z
      .array(
        z
          .string()
          .max(16_384)
          .regex(/^(?:[0-9a-f]{2})+$/),
      )
      .max(decisionCountMax),
  })
  .openapi('TableDecisions');

const restoreAnswers = jsonAnswer(
  '`available` if a node still has it; otherwise `restored` if the body matches its id, or `lost`.',
  restoreSchema,
);

export const tableDeclarations = {
  tables: {
    method: 'get',
    path: '/v1/tables',
    summary: 'Tables that are not deleted, in the order of their addresses',
    query: z.strictObject({
      cursor: z.string().max(64).default(''),
      limit: countText(100, 100),
      owner: hex32.optional(),
    }),
    answers: jsonAnswer('A page of tables.', latestPageOf(tableSchema)),
    problems: [],
  },
  table: {
    method: 'get',
    path: '/v1/tables/{address}',
    summary: 'A table: its head, the transition that is under way, and its queue',
    params: ofTable,
    answers: jsonAnswer('The table, even if it was deleted.', tableSchema),
    problems: [404],
  },
  tableDefinition: {
    method: 'get',
    path: '/v1/tables/{address}/definition/{cid}',
    summary: 'The installed program of a table, if it was built from a definition',
    params: z.strictObject({ address: hex32, cid: cidText }),
    answers: { 200: { description: 'The program.', content: bytesContent } },
    problems: [404, 503],
  },
  tableSchedule: {
    method: 'get',
    path: '/v1/tables/{address}/schedule',
    summary: 'The scheduled calls, requested scans and failure records of a table (not verified)',
    params: ofTable,
    answers: jsonAnswer('The number of each, and the first five.', scheduleRowsSchema),
    problems: [404, 503],
  },
  tableHoldings: {
    method: 'get',
    path: '/v1/tables/{address}/holdings',
    summary: 'Asks each holder of a table how many of its pages it has, or buckets in format 2',
    params: ofTable,
    answers: jsonAnswer('The counts that the holders report.', pageOf(tableHoldingSchema)),
    problems: [404, 503],
  },
  tableChanges: {
    method: 'get',
    path: '/v1/tables/{address}/changes',
    summary:
      'Creations, deletions and changes of the program or the writers, newest first (not verified)',
    params: ofTable,
    query: adminLogQuery,
    answers: jsonAnswer('A page of changes, and the first indexed height.', adminLogSchema),
    problems: [404],
  },
  tableDecisions: {
    method: 'get',
    path: '/v1/tables/{address}/decisions/{height}/{account}',
    summary: 'The signed transactions in one block with which an account configures a table',
    params: z.strictObject({ address: hex32, height: number, account: hex32 }),
    answers: jsonAnswer('The transactions that have no other action.', decisionsSchema),
    problems: [404],
  },
  transitions: {
    method: 'get',
    path: '/v1/tables/{address}/transitions',
    summary: 'Transitions that have ended, the latest first',
    params: ofTable,
    query: z.strictObject({
      cursor: number.optional(),
      limit: countText(1_000, 100),
      since: number.optional(),
      writer: hex32.optional(),
      tag: z.string().max(20).optional(),
      version: number.optional(),
    }),
    answers: jsonAnswer(
      'A page of transitions from number `since`, filtered by writer, tag and previous version.',
      latestPageOf(transitionSchema),
    ),
    problems: [404],
  },
  transitionReceipt: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/receipt',
    summary: 'The receipt of a transition, which can be verified offline',
    params: ofTransition,
    answers: { 200: { description: 'The receipt.', content: cborContent } },
    problems: [404, 503],
  },
  transitionCost: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/cost',
    summary: 'What the writer of a recent transition paid (not verified)',
    params: ofTransition,
    answers: jsonAnswer('The cost in tokens.', transitionCostSchema),
    problems: [404],
  },
  transitionRefusals: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/refusals',
    summary: 'The messages of a batch that its program has refused',
    params: ofTransition,
    answers: {
      200: {
        description:
          'Lines of `[key, line, reason]`. A group has no such list, so ask for that of each order.',
        content: bytesContent,
      },
    },
    problems: [404, 503],
  },
  transitionBatch: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/batch',
    summary: 'The batch of a transition, or the log of a group of orders',
    params: ofTransition,
    answers: { 200: { description: 'The bytes that the record names.', content: bytesContent } },
    problems: [404, 503],
  },
  transitionProgram: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/program',
    summary: 'The program that a completed transition ran',
    params: ofTransition,
    answers: { 200: { description: 'The bytes that the record names.', content: bytesContent } },
    problems: [404, 503],
  },
  transitionOrders: {
    method: 'get',
    path: '/v1/tables/{address}/transitions/{number}/orders',
    summary: 'The proofs of all orders that a completed group ran',
    params: ofTransition,
    answers: {
      200: {
        description:
          'The list `[receipt, entries]`: the receipt of the group, and `[value, mapProof]` for each order, by place. With these two fields and the key and path of the order, the state proof in the receipt becomes that of the order.',
        content: cborContent,
      },
    },
    problems: [404, 429, 503],
  },
  tableCalls: {
    method: 'get',
    path: '/v1/tables/{address}/calls',
    summary: 'The transitions that may have a call with an id; only on an archive (not verified)',
    params: ofTable,
    query: z.strictObject({ id: z.string().max(callIdLengthMax) }),
    answers: jsonAnswer(
      `At most ${callCandidateCountMax} candidates. If there are more, the node chooses the earliest calls that took effect, then their repeats, and then refused calls.`,
      callCandidatesSchema,
    ),
    problems: [404, 409, 503],
  },
  orderReceipt: {
    method: 'get',
    path: '/v1/tables/{address}/orders/{writer}/{tag}',
    summary: 'The receipt of an order; waits up to waitMs for the order to end',
    params: ofOrder,
    query: z.strictObject({
      waitMs: z.coerce.number().int().min(0).max(waitMsMax).default(waitMsMax),
    }),
    answers: {
      200: {
        description: `The receipt. If \`Accept\` lists \`${orderResultType}\`, the node may respond with that type instead: the list \`[receipt, outcomes]\`, whose second item is the body of the route for outcomes. Both are bytes.`,
        content: { ...cborContent, [orderResultType]: cborContent[cborType] },
      },
      204: { description: 'The order is still waiting or running.' },
    },
    problems: [404, 503],
  },
  orderRefusals: {
    method: 'get',
    path: '/v1/tables/{address}/orders/{writer}/{tag}/refusals',
    summary: 'The messages of an order that its program has refused',
    params: ofOrder,
    answers: {
      200: {
        description: 'Lines of `[key, line, reason]`. Transactions have outcomes instead.',
        content: bytesContent,
      },
    },
    problems: [404, 503],
  },
  orderOutcomes: {
    method: 'get',
    path: '/v1/tables/{address}/orders/{writer}/{tag}/outcomes',
    summary: 'The messages of a successful order of transactions, and the outcome of each',
    params: ofOrder,
    answers: {
      200: {
        description:
          'The list `[lines, outcomes]`. Both are bytes, with one line for each message. The receipt has their Merkle root.',
        content: cborContent,
      },
    },
    problems: [404, 429, 503],
  },
  tableRow: {
    method: 'get',
    // The key is a query parameter, because a key such as `..` would not survive in a path.
    path: '/v1/tables/{address}/row',
    summary: 'A row by its key, optionally as a proof of it or of its absence',
    params: ofTable,
    query: z.strictObject({
      key: rowKey,
      proof: z.enum(['true', 'false'], 'true or false').default('false'),
    }),
    answers: {
      200: {
        description: 'The row; with `proof=true` the bytes of its proof.',
        content: { 'application/json': tableRowSchema, ...cborContent },
      },
    },
    problems: [404, 503],
  },
  rowChanges: {
    method: 'get',
    path: '/v1/tables/{address}/row/changes',
    summary: 'The transitions below the number `before` that changed a row (not verified)',
    params: ofTable,
    query: z.strictObject({ key: rowKey, before: number.optional() }),
    answers: jsonAnswer(
      'The search ends at the `creation` of the table, at the `expiry` of earlier versions, or at the `limit` of one request. To continue, pass `reached` as `before`.',
      rowChangesSchema,
    ),
    problems: [404, 429, 503],
  },
  rowMessages: {
    method: 'get',
    path: '/v1/tables/{address}/row/messages',
    summary:
      'The transitions in the journal, below the number `before`, that may have a message or an edit for a row (not verified)',
    params: ofTable,
    query: z.strictObject({ key: rowKey, before: number.optional() }),
    answers: jsonAnswer(
      'A transition whose input is lost or larger than 4 MiB is always among the `candidates`. `missing` counts the transitions that the journal lacks, and `expiry` is the end of the journal. To continue after a `limit`, pass `reached` as `before`.',
      rowMessagesSchema,
    ),
    problems: [404, 429],
  },
  tablePageList: {
    method: 'get',
    path: '/v1/tables/{address}/versions/{version}/list',
    summary:
      'The list of the pages of a version, whose content id is its root; only in table format 1',
    params: ofVersion,
    answers: { 200: { description: 'The list.', content: cborContent } },
    problems: [404, 409, 503],
  },
  tablePages: {
    method: 'get',
    path: '/v1/tables/{address}/versions/{version}/pages',
    summary: 'The pages of a version, and which of them are new',
    params: ofVersion,
    query: z.strictObject({ cursor: number.optional(), limit: countText(4_096, 100) }),
    answers: jsonAnswer('A part of the list.', pageOf(tablePageSchema)),
    problems: [404, 503],
  },
  tablePage: {
    method: 'get',
    path: '/v1/tables/{address}/versions/{version}/pages/{index}',
    summary: 'A page of a version, by its index in the list',
    params: ofVersion.extend({ index: number }),
    answers: { 200: { description: 'Lines of `[key, value]`.', content: bytesContent } },
    problems: [404, 503],
  },
  tableWitness: {
    method: 'post',
    path: '/v1/tables/{address}/versions/{version}/witness',
    summary: 'A part of a version in table format 2, which can be checked against its root',
    params: ofVersion,
    body: cborBody(queriesCodec),
    changesNothing: true,
    answers: {
      200: {
        description:
          'A witness for the queries. It ends after about 1 MiB; ask again for the rest.',
        content: cborContent,
      },
    },
    problems: [404, 409, 429, 503],
  },
  tableWatch: {
    method: 'post',
    path: '/v1/tables/{address}/watch',
    summary: 'Waits until some rows or the program of a table in format 2 change (not verified)',
    params: ofTable,
    body: cborBody(watchRequestCodec),
    changesNothing: true,
    answers: jsonAnswer(
      `What differs in the latest version. After ${heldMsMax / 1_000} s, the node responds even if nothing does.`,
      watchNoticeSchema,
    ),
    problems: [404, 429, 503],
  },
  restoreTableList: {
    method: 'post',
    path: '/v1/tables/{address}/versions/{version}/list/restore',
    summary: 'Restore the list of pages if it is lost; an empty body only checks',
    params: ofVersion,
    body: { types: [bytesType], bytesMax: listBlobBytesMax },
    answers: restoreAnswers,
    problems: [404, 429, 507],
  },
  restoreTableWitness: {
    method: 'post',
    path: '/v1/tables/{address}/versions/{version}/witness/restore',
    summary:
      'Restore a page in table format 2 if it is lost, from a witness of the buckets and that page',
    params: ofVersion,
    body: { types: [bytesType], bytesMax: offerBytesMax },
    answers: restoreAnswers,
    problems: [404, 429, 507],
  },
  restoreTablePage: {
    method: 'post',
    path: '/v1/tables/{address}/versions/{version}/pages/{index}/restore',
    summary: 'Restore a page if it is lost; an empty body only checks',
    params: ofVersion.extend({ index: number }),
    body: { types: [bytesType], bytesMax: pageLimits.bytes },
    answers: restoreAnswers,
    problems: [404, 429, 503, 507],
  },
} as const satisfies RouteDeclarations;
