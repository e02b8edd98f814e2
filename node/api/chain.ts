/** The API routes for the chain: genesis, trust file, headers, blocks, and entries of the state. */
import { z } from '@hono/zod-openapi';
import { hex, unhex } from '../../protocol/bytes.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { jobId } from '../../protocol/job/job.ts';
import { type BlockItem, blockItemCodec, type ItemOf } from '../../protocol/ledger/block.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { type Header, headerHash } from '../../protocol/ledger/header.ts';
import { mapGet } from '../../protocol/merkle/map.ts';
import { genesisHeader } from '../../protocol/receipt/trust/genesis-header.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../protocol/receipt/trust/trust.ts';
import {
  type BlockView,
  blockSchema,
  cborType,
  type HeaderView,
  headerSchema,
  pageOf,
  type StateEntry,
  stateEntrySchema,
} from '../api-schema/schemas.ts';
import type { AnwansiNode, FinalBlock } from '../runtime/node-interface.ts';
import { places } from './body.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { bytesResponse, cborContent, countText, json, type Route, route } from './route.ts';

/** Maximum number of concurrent block listings. Each one reads whole blocks. */
const listCountMax = 4;
/** Maximum length of a state key in a request. */
const keyBytesMax = 128;

const forever = { 'cache-control': 'public, max-age=31536000, immutable' };

const blockName = z
  .string()
  .regex(/^(final|0|[1-9]\d{0,14}|[0-9a-f]{64})$/, 'a height, a hash, or "final"');
const blockParams = z.strictObject({ block: blockName });

/** The routes of the chain. */
export function chainRoutes(parts: ApiParts): readonly Route[] {
  return [...networkRoutes(parts), ...blockRoutes(parts), stateRoute(parts)];
}

function networkRoutes({ node }: ApiParts): readonly Route[] {
  const { genesis } = node.rules;
  const bytes = genesisCodec.encode(genesis);
  const trust = formatTrust(checkpointOf(genesis, devPolicy));
  return [
    route({
      method: 'get',
      path: '/v1/genesis',
      summary: 'The genesis; its hash identifies the network',
      answers: { 200: { description: 'The encoded genesis.', content: cborContent } },
      problems: [],
      handle: () => bytesResponse(bytes, cborType),
    }),
    route({
      method: 'get',
      path: '/v1/trust',
      summary: 'A trust file for this network; compare it with another source before you use it',
      answers: {
        200: { description: 'The trust file.', content: { 'application/json': z.looseObject({}) } },
      },
      problems: [],
      handle: () => new Response(trust, { headers: { 'content-type': 'application/json' } }),
    }),
  ];
}

function blockRoutes({ node }: ApiParts): readonly Route[] {
  const lists = places(listCountMax, 'lists of blocks');
  return [
    route({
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
      answers: {
        200: {
          description: 'A page; `next` is the `from` of the next one.',
          content: { 'application/json': pageOf(blockSchema) },
        },
      },
      problems: [429],
      handle: ({ query: { from, limit } }) =>
        lists(async () => {
          const top = node.state().final.header.height;
          let height = Math.min(from ?? top, top);
          const data: BlockView[] = [];
          // A node that started from a later block does not have the earlier ones.
          for (; height > 0 && data.length < limit; height--) {
            const block = await node.block(height);
            if (block === null) return json({ data, next: null });
            data.push(blockView(block));
          }
          return json({ data, next: height > 0 ? String(height) : null });
        }),
    }),
    route({
      method: 'get',
      path: '/v1/blocks/{block}',
      summary: 'A final block by its height or hash, or the last one',
      params: blockParams,
      answers: {
        200: { description: 'The block.', content: { 'application/json': blockSchema } },
      },
      problems: [404],
      handle: async ({ params }) => json(blockView(await finalBlock(node, params.block))),
    }),
    route({
      method: 'get',
      path: '/v1/headers/{block}',
      summary: 'The header of a final block; that of height 0 is derived from the genesis',
      params: blockParams,
      answers: {
        200: { description: 'The header.', content: { 'application/json': headerSchema } },
      },
      problems: [404],
      handle: async ({ params }) => {
        const header = await finalHeader(node, params.block);
        return json(headerView(header), 200, params.block === 'final' ? {} : forever);
      },
    }),
  ];
}

async function heightOf(node: AnwansiNode, block: string): Promise<number> {
  if (block === 'final') return node.state().final.header.height;
  const height = block.length === 64 ? await node.heightOf(unhex(block)!) : Number(block);
  if (height === null) throw new ApiServerError({ code: 'API_BLOCK_UNKNOWN', block });
  return height;
}

async function finalBlock(node: AnwansiNode, block: string): Promise<FinalBlock> {
  const height = await heightOf(node, block);
  const found = height === 0 ? null : await node.block(height);
  if (found === null) throw new ApiServerError({ code: 'API_BLOCK_UNKNOWN', block });
  return found;
}

async function finalHeader(node: AnwansiNode, block: string): Promise<Header> {
  const { header } = node.state().final;
  if (block === 'final') return header;
  const first = genesisHeader(node.rules.genesis);
  if (block === '0' || block === headerView(first).hash) return first;
  return (await finalBlock(node, block)).block.header;
}

function stateRoute({ node, stateProof }: ApiParts): Route {
  return route({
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
    handle: async ({ params, query }) => {
      const key = unhex(params.key)!;
      if (query.proof === 'false') return json(stateEntry(node, key));
      return bytesResponse(await stateProof(key), cborType);
    },
  });
}

// Conversion of headers, blocks and state entries to JSON.

export function headerView(header: Header): HeaderView {
  const { height, view, epoch, proposer, timeMs } = header;
  return {
    height,
    hash: hex(headerHash(header)),
    parent: hex(header.parent),
    view,
    epoch,
    proposer,
    time: new Date(timeMs).toISOString(),
    timeMs,
    beacon: hex(header.beacon),
    itemsRoot: hex(header.itemsRoot),
    historyRoot: hex(header.historyRoot),
    stateRoot: hex(header.stateRoot),
    seatSetHash: hex(header.seatSetHash),
    ...(header.version === undefined ? {} : { version: header.version }),
  };
}

export function blockView({ block, certificate }: FinalBlock): BlockView {
  return {
    header: headerView(block.header),
    signers: certificate === null ? null : [...certificate.seats],
    items: block.items.map(itemView),
  };
}

type ItemView = BlockView['items'][number];

/** What an item is about, for each kind of item. */
const subjects: {
  readonly [K in BlockItem['kind']]: (item: ItemOf<K>) => Omit<ItemView, 'bytes'>;
} = {
  job: ({ signed }) => ({ kind: 'job', job: hex(jobId(signed.job)), seat: null, lane: null }),
  statement: ({ signed: { statement } }) => {
    const { kind, job, seat, lane } = statement;
    return { kind, job: hex(job), seat, lane };
  },
  transaction: () => ({ kind: 'transaction', job: null, seat: null, lane: null }),
  switch: () => ({ kind: 'switch', job: null, seat: null, lane: null }),
};

function itemView(encoded: Uint8Array): ItemView {
  const item = tryDecode(blockItemCodec, encoded);
  const bytes = encoded.length;
  if (item === null) return { kind: 'unknown', job: null, seat: null, lane: null, bytes };
  return { ...(subjects[item.kind] as (item: BlockItem) => Omit<ItemView, 'bytes'>)(item), bytes };
}

/** The entry of the final state under a key. */
export function stateEntry(node: AnwansiNode, key: Uint8Array): StateEntry {
  const { map, header } = node.state().final;
  const value = mapGet(map, key);
  return {
    key: hex(key),
    value: value === null ? null : hex(value),
    height: header.height,
    stateRoot: hex(header.stateRoot),
  };
}
