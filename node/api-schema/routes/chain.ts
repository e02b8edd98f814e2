/** Declares the routes for the chain: genesis, blocks, headers and state. */
import { z } from '@hono/zod-openapi';
import { blockSchema, headerSchema, pageOf, stateEntrySchema } from '../schemas.ts';
import {
  bytesContent,
  cborContent,
  countText,
  jsonAnswer,
  type RouteDeclarations,
} from './declaration.ts';

/** Maximum length of a state key in a request. */
const keyBytesMax = 128;

const blockName = z
  .string()
  .regex(/^(final|0|[1-9]\d{0,14}|[0-9a-f]{64})$/, 'a height, a hash, or "final"');
const blockParams = z.strictObject({ block: blockName });

export const chainDeclarations = {
  genesis: {
    method: 'get',
    path: '/v1/genesis',
    summary: 'The genesis; its hash identifies the network',
    answers: { 200: { description: 'The encoded genesis.', content: cborContent } },
    problems: [],
  },
  trust: {
    method: 'get',
    path: '/v1/trust',
    summary: 'A trust file for this network; compare it with another source before you use it',
    answers: jsonAnswer('The trust file.', z.looseObject({})),
    problems: [],
  },
  blocks: {
    method: 'get',
    path: '/v1/blocks',
    summary: 'Final blocks, highest first',
    query: z.strictObject({
      from: z
        .string()
        .regex(/^[1-9]\d{0,14}$/, 'a height')
        .transform(Number)
        .optional()
        .openapi({ type: 'integer', minimum: 1 }),
      limit: countText(50, 20),
    }),
    answers: jsonAnswer(
      'A page of blocks. Pass `next` as `from` to get the next page.',
      pageOf(blockSchema),
    ),
    problems: [404, 429],
  },
  block: {
    method: 'get',
    path: '/v1/blocks/{block}',
    summary: 'A final block by its height or hash, or the last one',
    params: blockParams,
    answers: jsonAnswer('The block.', blockSchema),
    problems: [404],
  },
  header: {
    method: 'get',
    path: '/v1/headers/{block}',
    summary: 'The header of a final block; that of height 0 is derived from the genesis',
    params: blockParams,
    answers: jsonAnswer('The header.', headerSchema),
    problems: [404],
  },
  snapshot: {
    method: 'get',
    path: '/v1/snapshot/{request}',
    summary: 'A piece of a snapshot; the specification of sync defines the request',
    params: z.strictObject({
      request: z.string().regex(/^([0-9a-f]{2}){1,128}$/, 'bytes in lower-case hexadecimal'),
    }),
    answers: {
      200: { description: 'The piece; empty if the node does not have it.', content: bytesContent },
    },
    problems: [429],
  },
  state: {
    method: 'get',
    path: '/v1/state/{key}',
    summary:
      'An entry of the last final state, optionally with a proof that can be verified offline',
    params: z.strictObject({
      key: z
        .string()
        .max(2 * keyBytesMax, `at most ${keyBytesMax} bytes`)
        .regex(/^([0-9a-f]{2})+$/, 'bytes in lower-case hexadecimal'),
    }),
    query: z.strictObject({
      proof: z.enum(['true', 'false'], 'true or false').default('false'),
    }),
    answers: {
      200: {
        description: 'The entry; with `proof=true` the bytes of its proof.',
        content: { 'application/json': stateEntrySchema, ...cborContent },
      },
    },
    problems: [503],
  },
} as const satisfies RouteDeclarations;
