/** Declares the routes for machines, and the entries of machines and accounts. */

import { z } from '@hono/zod-openapi';
import { adminLogQuery, adminLogSchema } from '../admin-log-view.ts';
import {
  entrySchema,
  holderSchema,
  latestPageOf,
  machineSchema,
  machineTurnSchema,
  waitingSchema,
} from '../schemas.ts';
import { hex32, jsonAnswer, type RouteDeclarations } from './declaration.ts';

/** Maximum time that a request waits for a message. It is below the response deadline. */
const waitMsMax = 20_000;

const name = z.string().max(256);
const paging = {
  cursor: name.optional(),
  limit: z.coerce.number().int().min(1).max(1_000).default(100),
};
const params = z.strictObject({ address: hex32 });

export const machineDeclarations = {
  machines: {
    method: 'get',
    path: '/v1/machines',
    summary: 'Machines, in the order of their addresses',
    query: z.strictObject(paging),
    answers: jsonAnswer('A page of machines.', latestPageOf(machineSchema)),
    problems: [],
  },
  machine: {
    method: 'get',
    path: '/v1/machines/{address}',
    summary: 'A machine: its program, tokens, inbox and turn',
    params,
    answers: jsonAnswer('The machine.', machineSchema),
    problems: [404],
  },
  machineHolders: {
    method: 'get',
    path: '/v1/machines/{address}/holders',
    summary: 'Entries with a capability to use or administer a machine',
    params,
    query: z.strictObject(paging),
    answers: jsonAnswer('A page of holders.', latestPageOf(holderSchema)),
    problems: [],
  },
  machineInbox: {
    method: 'get',
    path: '/v1/machines/{address}/inbox',
    summary: 'Batches queued for a machine, oldest first',
    params,
    query: z.strictObject(paging),
    answers: jsonAnswer('A page of batches.', latestPageOf(waitingSchema)),
    problems: [404],
  },
  machineChanges: {
    method: 'get',
    path: '/v1/machines/{address}/changes',
    summary: 'Administrative changes to a machine, newest first (not verified)',
    params,
    query: adminLogQuery,
    answers: jsonAnswer('A page of changes, and the first indexed height.', adminLogSchema),
    problems: [404],
  },
  machineTurns: {
    method: 'get',
    path: '/v1/machines/{address}/turns',
    summary: 'Recent turns of a machine, newest first',
    params,
    query: z.strictObject(paging),
    answers: jsonAnswer('A page of turns.', latestPageOf(machineTurnSchema)),
    problems: [404],
  },
  accountEntries: {
    method: 'get',
    path: '/v1/accounts/{key}/entries',
    summary: 'Entries of an account or a machine, in the order of their keys',
    params: z.strictObject({ key: hex32 }),
    query: z.strictObject({ ...paging, prefix: name.default('') }),
    answers: jsonAnswer('A page of entries.', latestPageOf(entrySchema)),
    problems: [],
  },
  accountInbox: {
    method: 'get',
    path: '/v1/accounts/{key}/inbox',
    summary: 'Messages to an account, the oldest first; waits up to waitMs if there is none',
    params: z.strictObject({ key: hex32 }),
    query: z.strictObject({
      ...paging,
      cursor: z
        .string()
        .regex(/^\d{1,16}$/)
        .optional(),
      context: name.optional(),
      from: hex32.optional(),
      waitMs: z.coerce.number().int().min(0).max(waitMsMax).default(0),
    }),
    answers: jsonAnswer(
      'A page of entries inbox/N. The cursor is the lowest N to return.',
      latestPageOf(entrySchema),
    ),
    problems: [],
  },
} as const satisfies RouteDeclarations;
