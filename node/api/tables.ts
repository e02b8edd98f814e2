/** The read-only routes for tables, their transitions, rows and pages. Changes go through transactions. */

import { z } from '@hono/zod-openapi';
import { hex, unhex } from '../../protocol/bytes.ts';
import { parseJson } from '../../protocol/json.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import {
  type TableHead,
  type TableRun,
  type TransitionRecord,
  tableHeadCodec,
  tableKeys,
  tableStore,
  transitionCodec,
} from '../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { issueRowProof, issueTransitionReceipt } from '../../protocol/receipt/table/proof.ts';
import { rowInPage } from '../../protocol/table/page.ts';
import { pathOf, rowKeyBytesMax } from '../../protocol/table/row.ts';
import { bytesType, cborType, pageOf } from '../api-schema/schemas.ts';
import {
  cidView,
  requestView,
  sizeView,
  type TablePageView,
  type TableView,
  type TransitionView,
  tableHoldingSchema,
  tablePageSchema,
  tableRowSchema,
  tableSchema,
  transitionSchema,
  transitionView,
} from '../api-schema/table-views.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import {
  bytesContent,
  bytesResponse,
  cborContent,
  countText,
  hex32,
  json,
  type Route,
  route,
} from './route.ts';
import { oldestRecord, rootOfVersion, tableReader } from './table-pages.ts';

const number = z
  .string()
  .regex(/^\d{1,15}$/, 'a whole number')
  .transform(Number)
  .openapi({ type: 'integer', minimum: 0 });
const ofTable = z.strictObject({ address: hex32 });
const ofTransition = z.strictObject({ address: hex32, number });
const ofVersion = z.strictObject({ address: hex32, version: number });
const answer = (description: string, schema: z.ZodType) => ({
  200: { description, content: { 'application/json': schema } },
});

type Reader = ReturnType<typeof tableReader>;

export function tableRoutes(parts: ApiParts): readonly Route[] {
  const reader = tableReader(parts.node);
  return [
    ...headRoutes(parts),
    ...transitionRoutes(parts, reader),
    rowRoute(parts, reader),
    ...versionRoutes(parts, reader),
  ];
}

function unknown(what: string): never {
  throw new ApiServerError({ code: 'API_TABLE_UNKNOWN', what });
}

/** A table in the last final state. @throws ApiServerError API_TABLE_UNKNOWN */
function tableAt(node: ApiParts['node'], address: string) {
  const { header, map } = node.state().final;
  const cursor = new StateCursor(map);
  const store = tableStore(cursor);
  const table = unhex(address)!;
  const head = store.head(table).get() ?? unknown(`no table at ${address}`);
  return { header, cursor, store, table, head };
}

function headRoutes({ node }: ApiParts): readonly Route[] {
  return [
    route({
      method: 'get',
      path: '/v1/tables',
      summary: 'Tables that are not deleted, in the order of their addresses',
      query: z.strictObject({
        cursor: z.string().max(64).default(''),
        limit: countText(100, 100),
        owner: hex32.optional(),
      }),
      answers: answer('A page of tables.', pageOf(tableSchema)),
      problems: [],
      handle: ({ query: { cursor, limit, owner } }) => {
        const data: TableView[] = [];
        for (const address of node.tables.addresses(cursor, owner)) {
          if (data.length === limit) return json({ data, next: address });
          data.push(tableView(tableAt(node, address)));
        }
        return json({ data, next: null });
      },
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}',
      summary: 'A table: its head, the transition that is under way, and its queue',
      params: ofTable,
      answers: answer('The table; also one that was deleted.', tableSchema),
      problems: [404],
      handle: ({ params }) => json(tableView(tableAt(node, params.address))),
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}/holdings',
      summary: 'Asks each holder of a table how many of its pages it has',
      params: ofTable,
      answers: answer('What the holders say.', pageOf(tableHoldingSchema)),
      problems: [404, 503],
      handle: async ({ params, request }) => {
        const { table, head } = tableAt(node, params.address);
        const data = await node.tables.holdings(table, request.signal);
        if (data !== null) return json({ data, next: null });
        throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(head.root) });
      },
    }),
  ];
}

function tableView({ header, cursor, store, table, head }: ReturnType<typeof tableAt>): TableView {
  const run = store.run(table).get();
  return {
    address: hex(table),
    owner: hex(head.owner),
    name: head.name,
    program: head.program && cidView(head.program),
    writers: head.writers?.map(hex) ?? null,
    loss: `1e-${head.lossExponent}`,
    adversary: head.adversary,
    version: head.version,
    ...sizeView(head),
    deposit: `${head.deposit}`,
    transitions: head.transitions,
    deleted: head.isDeleted,
    run: run && runView(cursor, run),
    queue: (store.queue(table).get() ?? []).map(requestView),
    height: header.height,
    timeMs: header.timeMs,
  };
}

function runView(cursor: StateCursor, run: TableRun): TableView['run'] {
  const { stage, round, messages, refused } = run;
  const front = { ...requestView(run), round, messages, refused };
  if (stage.kind === 'storing')
    return { ...front, stage: 'storing', job: null, parts: null, stored: stage.stored.length };
  const task = machineStore(cursor).task(stage.job).get();
  const parts = task?.kind === 'step' ? task.parts.length : null;
  const job = hex(stage.job);
  return { ...front, stage: parts === null ? 'gather' : 'step', job, parts, stored: null };
}

function transitionRoutes({ node, stateProof }: ApiParts, reader: Reader): readonly Route[] {
  const recordAt = ({ address, number }: z.infer<typeof ofTransition>): TransitionRecord => {
    const { store, table } = tableAt(node, address);
    const record = store.transition(table, number).get();
    return record?.number === number ? record : unknown(`no record of a transition ${number}`);
  };
  return [
    route({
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
      answers: answer(
        'A page of those from the number `since` on, with this writer, tag and version before.',
        pageOf(transitionSchema),
      ),
      problems: [404],
      handle: ({ params, query: { cursor = Infinity, limit, since = 0, ...wanted } }) => {
        const { store, table, head } = tableAt(node, params.address);
        const minNumber = Math.max(since, oldestRecord(head));
        const data: TransitionView[] = [];
        for (let at = Math.min(cursor, head.transitions - 1); at >= minNumber; at--) {
          if (data.length === limit) return json({ data, next: `${at}` });
          const record = store.transition(table, at).get()!;
          const own = { writer: hex(record.writer), tag: `${record.tag}`, version: record.version };
          if (Object.entries(wanted).every(([name, one]) => own[name as keyof typeof own] === one))
            data.push(transitionView(record));
        }
        return json({ data, next: null });
      },
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}/transitions/{number}/receipt',
      summary: 'The receipt of a transition, which can be verified offline',
      params: ofTransition,
      answers: { 200: { description: 'The receipt.', content: cborContent } },
      problems: [404, 503],
      handle: async ({ params }) => {
        const { number } = recordAt(params);
        const state = await stateProof(tableKeys.transition(unhex(params.address)!, number));
        const { value } = stateProofCodec.decode(state);
        // Proofs come from the state on disk, which can be a block behind.
        if (value === null || transitionCodec.decode(value).number !== number)
          throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'storing the record' });
        return bytesResponse(issueTransitionReceipt(state), cborType);
      },
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}/transitions/{number}/refusals',
      summary: 'The messages of a batch that its program has refused',
      params: ofTransition,
      answers: { 200: { description: 'Lines of `[key, line, reason]`.', content: bytesContent } },
      problems: [404, 503],
      handle: async ({ params, request }) => {
        const { refusals } = recordAt(params);
        const bytes = await reader.refusals(unhex(params.address)!, refusals, request.signal);
        return bytesResponse(bytes, bytesType);
      },
    }),
  ];
}

function rowRoute({ node, stateProof }: ApiParts, reader: Reader): Route {
  const isKey = (key: string): boolean =>
    key !== '' && key.isWellFormed() && Buffer.byteLength(key) <= rowKeyBytesMax;
  return route({
    method: 'get',
    // The key is a query parameter, because a key such as `..` would not survive in a path.
    path: '/v1/tables/{address}/row',
    summary: 'A row by its key, optionally as a proof of it or of its absence',
    params: ofTable,
    query: z.strictObject({
      key: z.string().refine(isKey, `a text of 1 to ${rowKeyBytesMax} bytes`),
      proof: z.enum(['true', 'false'], 'true or false').default('false'),
    }),
    answers: {
      200: {
        description: 'The row; with `proof=true` the bytes of its proof.',
        content: { 'application/json': tableRowSchema, ...cborContent },
      },
    },
    problems: [404, 503],
    handle: async ({ params: { address }, query: { key, proof }, request: { signal } }) => {
      const { table, head: latest } = tableAt(node, address);
      const state = proof === 'true' ? await stateProof(tableKeys.head(table)) : null;
      // The page must belong to the proved head, even if a later head is final by now.
      const head = state === null ? latest : headIn(state);
      if (head.isDeleted) unknown(`no table at ${address}: it was deleted`);
      const { pages, find } = await reader.list(table, head.root, signal);
      const index = find(pathOf(key));
      const lines = await reader.page(table, pages[index]!, signal);
      if (state !== null)
        return bytesResponse(issueRowProof({ state, key, pages, index, lines }), cborType);
      const value = parseJson(rowInPage(lines, key) ?? 'null');
      return json({ key, value, version: head.version, root: cidView(head.root) });
    },
  });
}

function headIn(state: Uint8Array): TableHead {
  const { value } = stateProofCodec.decode(state);
  if (value === null) throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'storing the table' });
  return tableHeadCodec.decode(value);
}

/** Timeout in milliseconds for the previous version's list, which only serves to mark changed pages. */
const comparisonMsMax = 2_000;

function versionRoutes({ node }: ApiParts, reader: Reader): readonly Route[] {
  const listOf = async ({ address, version }: z.infer<typeof ofVersion>, signal: AbortSignal) => {
    const { store, table, head } = tableAt(node, address);
    const root = rootOfVersion(store, table, head, version) ?? unknown(`no version ${version}`);
    return reader.list(table, root, signal);
  };
  return [
    route({
      method: 'get',
      path: '/v1/tables/{address}/versions/{version}/list',
      summary: 'The list of the pages of a version, whose content id is its root',
      params: ofVersion,
      answers: { 200: { description: 'The list.', content: cborContent } },
      problems: [404, 503],
      handle: async ({ params, request }) =>
        bytesResponse((await listOf(params, request.signal)).bytes, cborType),
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}/versions/{version}/pages',
      summary: 'The pages of a version, and which of them are new',
      params: ofVersion,
      query: z.strictObject({ cursor: number.optional(), limit: countText(4_096, 100) }),
      answers: answer('A part of the list.', pageOf(tablePageSchema)),
      problems: [404, 503],
      handle: async ({ params, query: { cursor = 0, limit }, request: { signal } }) => {
        const { pages } = await listOf(params, signal);
        const soon = AbortSignal.any([signal, AbortSignal.timeout(comparisonMsMax)]);
        const before = await listOf({ ...params, version: params.version - 1 }, soon).then(
          (list) => new Map(list.pages.map(({ prefix, cid }) => [prefix, hex(cid)])),
          (error: unknown) => {
            if (error instanceof ApiServerError) return null;
            throw error;
          },
        );
        const data = pages.slice(cursor, cursor + limit).map(
          (page, at): TablePageView => ({
            index: cursor + at,
            ...page,
            cid: cidView(page.cid),
            changed: before && before.get(page.prefix) !== hex(page.cid),
          }),
        );
        return json({ data, next: cursor + limit < pages.length ? `${cursor + limit}` : null });
      },
    }),
    route({
      method: 'get',
      path: '/v1/tables/{address}/versions/{version}/pages/{index}',
      summary: 'A page of a version, by its place in the list',
      params: ofVersion.extend({ index: number }),
      answers: { 200: { description: 'Lines of `[key, value]`.', content: bytesContent } },
      problems: [404, 503],
      handle: async ({ params, request: { signal } }) => {
        const { pages } = await listOf(params, signal);
        const page = pages[params.index] ?? unknown(`no page ${params.index}`);
        return bytesResponse(await reader.page(unhex(params.address)!, page, signal), bytesType);
      },
    }),
  ];
}
