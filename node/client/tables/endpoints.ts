/** The HTTP requests for tables. Responses are checked against their schemas, but not verified. */

import { hex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import { pageLimits } from '../../../protocol/table/encoding/page.ts';
import { roundBytesMax } from '../../../protocol/table/encoding/rounds.ts';
import type { TrieQuery } from '../../../protocol/table/trie/view.ts';
import { answerBytesMax, queriesCodec } from '../../../protocol/table/trie/witness.ts';
import { orderProofsCodec } from '../../api-schema/order-proofs.ts';
import { orderResultCodec, orderResultType } from '../../api-schema/order-result.ts';
import { heldMsMax, type RouteDeclaration } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cborType } from '../../api-schema/schemas.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { type WatchRequest, watchRequestCodec } from '../../api-schema/watched-spans.ts';
import { askAnyNode } from '../http/any-node.ts';
import type { Client } from '../http/http.ts';
import { call, download, type PageOptions, page, type RouteRequest } from '../http/json-request.ts';
import { latestOf } from '../http/latest.ts';
import { type Asking, nodeListOf, transportOf } from '../http/transport.ts';

/** `since` is the lowest transition number; `version` is the table's version before the transition. */
export type TransitionFilter = Partial<
  Readonly<Record<'since' | 'writer' | 'tag' | 'version', string>>
>;

function plainEndpoints(node: Client, asking: Asking) {
  const transport = transportOf(node);
  const { reported } = latestOf(node);
  const at = <P extends object>(table: Uint8Array, more: P) => ({
    params: { address: hex(table), ...more },
  });
  const json = <R extends RouteDeclaration>(route: R, request: RouteRequest<R>) =>
    call(transport, route, request, asking);
  const bytes = <R extends RouteDeclaration>(route: R, request: RouteRequest<R>, max: number) =>
    download(transport, route, request, max, asking);
  const paging = (options?: PageOptions): PageOptions => ({ ...asking, ...options });
  const proofBytesMax = tableProofCodec.bytesMax;
  return {
    tables: (options?: PageOptions, owner?: string) =>
      reported(page(transport, routes.tables, { query: { owner } }, paging(options)), asking),
    table: (table: Uint8Array) => reported(json(routes.table, at(table, {})), asking),
    definition: (table: Uint8Array, cid: Uint8Array) =>
      bytes(routes.tableDefinition, at(table, { cid: cidView(cid) }), programBytesMax),
    schedule: (table: Uint8Array) => json(routes.tableSchedule, at(table, {})),
    holdings: async (table: Uint8Array) => (await json(routes.tableHoldings, at(table, {}))).data,
    transitions: (table: Uint8Array, options?: PageOptions, query: TransitionFilter = {}) =>
      reported(
        page(transport, routes.transitions, { ...at(table, {}), query }, paging(options)),
        asking,
      ),
    changes: (table: Uint8Array, options?: PageOptions) =>
      reported(page(transport, routes.tableChanges, at(table, {}), paging(options)), asking),
    decisions: (table: Uint8Array, height: number, account: string) =>
      json(routes.tableDecisions, at(table, { height, account })),
    cost: (table: Uint8Array, number: number) => json(routes.transitionCost, at(table, { number })),
    receipt: (table: Uint8Array, number: number) =>
      bytes(routes.transitionReceipt, at(table, { number }), proofBytesMax),
    refusals: (table: Uint8Array, number: number) =>
      bytes(routes.transitionRefusals, at(table, { number }), roundBytesMax),
    batch: (table: Uint8Array, number: number, bytesMax: number = roundBytesMax) =>
      bytes(routes.transitionBatch, at(table, { number }), bytesMax),
    program: (table: Uint8Array, number: number) =>
      bytes(routes.transitionProgram, at(table, { number }), programBytesMax),
    /** In the form of `orderProofsCodec`. */
    orderProofs: (table: Uint8Array, number: number) =>
      bytes(routes.transitionOrders, at(table, { number }), orderProofsCodec.bytesMax),
    callsWithId: (table: Uint8Array, id: string) =>
      json(routes.tableCalls, { ...at(table, {}), query: { id } }),
    /** Empty if the order is still waiting. */
    order: (table: Uint8Array, writer: Uint8Array, tag: string, waitMs: number) => {
      const request = { ...at(table, { writer: hex(writer), tag }), query: { waitMs } };
      return bytes(routes.orderReceipt, request, proofBytesMax);
    },
    /** Like `order`, but a node may attach the outcomes. */
    orderResult: async (table: Uint8Array, writer: Uint8Array, tag: string, waitMs: number) => {
      const request = {
        ...at(table, { writer: hex(writer), tag }),
        query: { waitMs },
        headers: { accept: `${orderResultType}, ${cborType}` },
      };
      const body = await bytes(routes.orderReceipt, request, orderResultCodec.bytesMax);
      // A receipt begins with a string, so it never decodes as a result.
      return tryDecode(orderResultCodec, body) ?? { receipt: body, outcomes: undefined };
    },
    orderRefusals: (table: Uint8Array, writer: Uint8Array, tag: string) =>
      bytes(routes.orderRefusals, at(table, { writer: hex(writer), tag }), roundBytesMax),
    rowProof: (table: Uint8Array, key: string) => {
      const request = { ...at(table, {}), query: { proof: true, key } };
      return bytes(routes.tableRow, request, proofBytesMax);
    },
    rowChanges: (table: Uint8Array, key: string, before: number) =>
      json(routes.rowChanges, { ...at(table, {}), query: { key, before } }),
    rowMessages: (table: Uint8Array, key: string, before: number) =>
      json(routes.rowMessages, { ...at(table, {}), query: { key, before } }),
    orderOutcomes: (table: Uint8Array, writer: Uint8Array, tag: string) =>
      bytes(routes.orderOutcomes, at(table, { writer: hex(writer), tag }), roundBytesMax),
    list: (table: Uint8Array, version: number) =>
      bytes(routes.tablePageList, at(table, { version }), listBlobBytesMax),
    witness: (table: Uint8Array, version: number, queries: readonly TrieQuery[]) => {
      const request = { ...at(table, { version }), body: queriesCodec.encode(queries) };
      return bytes(routes.tableWitness, request, answerBytesMax);
    },
    watch: (table: Uint8Array, request: WatchRequest) =>
      json(routes.tableWatch, {
        ...at(table, {}),
        body: watchRequestCodec.encode(request),
        answerMs: 2 * heldMsMax,
      }),
    restoreList: (table: Uint8Array, version: number, body: Uint8Array) =>
      json(routes.restoreTableList, { ...at(table, { version }), body }),
    restorePage: (table: Uint8Array, version: number, index: number, body: Uint8Array) =>
      json(routes.restoreTablePage, { ...at(table, { version, index }), body }),
    restoreWitness: (table: Uint8Array, version: number, body: Uint8Array) =>
      json(routes.restoreTableWitness, { ...at(table, { version }), body }),
    pages: (table: Uint8Array, version: number, options?: PageOptions) =>
      page(transport, routes.tablePages, at(table, { version }), paging(options)),
    page: (table: Uint8Array, version: number, index: number) =>
      bytes(routes.tablePage, at(table, { version, index }), pageLimits.bytes),
  };
}

type PlainEndpoints = ReturnType<typeof plainEndpoints>;
export type TableEndpoints = PlainEndpoints & {
  readonly anyNode?: <T>(read: (ask: PlainEndpoints) => Promise<T>) => Promise<T>;
};

export function tableEndpoints(node: Client, asking: Asking = {}): TableEndpoints {
  const own = plainEndpoints(node, asking);
  if (nodeListOf(node) === undefined) return own;
  return {
    ...own,
    anyNode: (read) => askAnyNode(node, (one) => read(plainEndpoints(one, asking)), asking),
  };
}

/** {@link askAnyNode} for code that has only the endpoints. */
export function checkedAnswer<Ask extends Partial<TableEndpoints>, T>(
  ask: Ask,
  read: (ask: Ask | PlainEndpoints) => Promise<T>,
): Promise<T> {
  return ask.anyNode?.(read) ?? read(ask);
}
