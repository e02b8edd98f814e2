/** The routes for the pages and witnesses of a table's versions, and for restoring lost ones. */
import { queriesCodec } from '../../../protocol/table/trie/witness.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { bytesType, cborType } from '../../api-schema/schemas.ts';
import { cidView, retentionText, type TablePageView } from '../../api-schema/table-views.ts';
import { isSliceOver, nextSlice } from '../../base/async.ts';
import type { TableRoot } from '../tables/keeping.ts';
import { places, placesByCaller } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { bytesResponse, json, type ParamsOf, type Route, route } from './route.ts';
import { hasPage, rootOfVersion, type TableReader, tableAt, unknown } from './table-pages.ts';

/** Timeout in milliseconds for the previous version's list, which only serves to mark changed pages. */
const comparisonMsMax = 2_000;
/** Maximum concurrent requests for witnesses. Each buffers its body and its answer. */
const witnessCountMax = 128;

type VersionParams = ParamsOf<typeof routes.tablePages>;

function versionAt(node: ApiDeps['node'], { address, version }: VersionParams): TableRoot {
  const { store, table, head } = tableAt(node, address);
  const root = rootOfVersion(store, table, head, version) ?? unknown(`no version ${version}`);
  return { table, root };
}

export function versionRoutes({ node }: ApiDeps, reader: TableReader): readonly Route[] {
  /** Adds the likely reason to the error for a missing part of an earlier version. */
  const explain =
    ({ address, version }: VersionParams) =>
    (error: unknown): never => {
      if (!(error instanceof ApiServerError) || error.detail.code !== 'API_TABLE_UNAVAILABLE')
        throw error;
      const { head, header, retention } = tableAt(node, address);
      if (version === head.version) throw error;
      const known = retention();
      const note = known
        ? retentionText(known, header.timeMs)
        : 'holders keep earlier versions for a day, or less if they run out of space';
      throw new ApiServerError({ ...error.detail, note });
    };
  const pagesOf = async (params: VersionParams, signal: AbortSignal) => {
    const version = versionAt(node, params);
    return reader.of(version).pages(version, signal).catch(explain(params));
  };
  const witnessSlots = placesByCaller(witnessCountMax, 'requests for witnesses');
  return [
    route(routes.tablePageList, async ({ params, request }) => {
      const list = await reader
        .list(versionAt(node, params), request.signal)
        .catch(explain(params));
      return bytesResponse(list.bytes, cborType);
    }),
    route(routes.tableWitness, ({ params, body, request }) =>
      witnessSlots(request)(async () => {
        const version = versionAt(node, params);
        const bytes = await body();
        if (isSliceOver()) await nextSlice();
        const asked = { ...version, queries: queriesCodec.decode(bytes) };
        const witness = await reader.witness(asked, request.signal).catch(explain(params));
        return bytesResponse(witness, cborType);
      }),
    ),
    route(
      routes.tablePages,
      async ({ params, query: { cursor = 0, limit }, request: { signal } }) => {
        const pages = await pagesOf(params, signal);
        const soon = AbortSignal.any([signal, AbortSignal.timeout(comparisonMsMax)]);
        const before = await pagesOf({ ...params, version: params.version - 1 }, soon).catch(
          (error: unknown) => {
            if (error instanceof ApiServerError || soon.aborted) return null;
            throw error;
          },
        );
        const data: TablePageView[] = [];
        for (let index = cursor; index < Math.min(cursor + limit, pages.length); index++) {
          if (isSliceOver()) await nextSlice();
          const page = pages.at(index)!;
          const changed = before && !hasPage(before, page);
          data.push({ index, ...page, cid: cidView(page.cid), changed });
        }
        return json({ data, next: cursor + limit < pages.length ? `${cursor + limit}` : null });
      },
    ),
    route(routes.tablePage, async ({ params, request: { signal } }) => {
      const version = versionAt(node, params);
      const pages = await pagesOf(params, signal);
      const page = pages.at(params.index) ?? unknown(`no page ${params.index}`);
      const bytes = await reader.of(version).page(version, page, signal).catch(explain(params));
      return bytesResponse(bytes, bytesType);
    }),
  ];
}

/** Maximum concurrent restore requests. Each buffers its whole body. */
const restoreCountMax = { lists: 2, pages: 16 };

export function restoreRoutes({ node }: ApiDeps, reader: TableReader): readonly Route[] {
  const listSlots = places(restoreCountMax.lists, 'uploads of lists');
  const pageSlots = places(restoreCountMax.pages, 'uploads of pages');
  const restorable = (params: VersionParams): TableRoot => {
    const { address } = params;
    if (tableAt(node, address).head.isDeleted) unknown(`no table at ${address}: it was deleted`);
    return versionAt(node, params);
  };
  return [
    route(routes.restoreTableList, ({ params, body, request: { signal } }) =>
      listSlots(async () => {
        const { table, root } = restorable(params);
        const offered = { cid: root, prefix: null, bytes: await body() };
        return json({ state: await node.tables.offer(table, offered, signal) });
      }),
    ),
    route(routes.restoreTableWitness, ({ params, body, request: { signal } }) =>
      pageSlots(async () => {
        const witness = await body();
        const offered = { ...restorable(params), witness };
        return json({ state: await node.tables.offerWitness(offered, signal) });
      }),
    ),
    route(routes.restoreTablePage, ({ params, body, request: { signal } }) =>
      pageSlots(async () => {
        const bytes = await body();
        const { table, root } = restorable(params);
        const { pages } = await reader.list({ table, root }, signal);
        const { cid, prefix, rows } = pages[params.index] ?? unknown(`no page ${params.index}`);
        if (rows === 0) return json({ state: 'available' });
        return json({ state: await node.tables.offer(table, { cid, prefix, bytes }, signal) });
      }),
    ),
  ];
}
