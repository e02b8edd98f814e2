/** The HTTP requests for tables. Responses are checked against their schemas, but not verified. */

import { hex } from '../../../protocol/bytes.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import { pageLimits } from '../../../protocol/table/encoding/page.ts';
import { roundBytesMax } from '../../../protocol/table/encoding/rounds.ts';
import type { TrieQuery } from '../../../protocol/table/trie/view.ts';
import { answerBytesMax, queriesCodec } from '../../../protocol/table/trie/witness.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { askAnyNode } from '../http/any-node.ts';
import type { Client } from '../http/http.ts';
import { call, download, type PageOptions, page } from '../http/json-request.ts';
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
  const paging = (options?: PageOptions): PageOptions => ({ ...asking, ...options });
  const proofBytesMax = tableProofCodec.bytesMax;
  return {
    tables: (options?: PageOptions, owner?: string) =>
      reported(page(transport, routes.tables, { query: { owner } }, paging(options)), asking),
    table: (table: Uint8Array) =>
      reported(call(transport, routes.table, at(table, {}), asking), asking),
    definition: (table: Uint8Array, cid: Uint8Array) =>
      download(
        transport,
        routes.tableDefinition,
        at(table, { cid: cidView(cid) }),
        programBytesMax,
        asking,
      ),
    holdings: async (table: Uint8Array) =>
      (await call(transport, routes.tableHoldings, at(table, {}), asking)).data,
    transitions: (table: Uint8Array, options?: PageOptions, query: TransitionFilter = {}) =>
      reported(
        page(transport, routes.transitions, { ...at(table, {}), query }, paging(options)),
        asking,
      ),
    changes: (table: Uint8Array, options?: PageOptions) =>
      reported(page(transport, routes.tableChanges, at(table, {}), paging(options)), asking),
    cost: (table: Uint8Array, number: number) =>
      call(transport, routes.transitionCost, at(table, { number }), asking),
    receipt: (table: Uint8Array, number: number) =>
      download(transport, routes.transitionReceipt, at(table, { number }), proofBytesMax, asking),
    refusals: (table: Uint8Array, number: number) =>
      download(transport, routes.transitionRefusals, at(table, { number }), roundBytesMax, asking),
    batch: (table: Uint8Array, number: number, bytesMax: number = roundBytesMax) =>
      download(transport, routes.transitionBatch, at(table, { number }), bytesMax, asking),
    program: (table: Uint8Array, number: number) =>
      download(transport, routes.transitionProgram, at(table, { number }), programBytesMax, asking),
    /** Empty if the order is still waiting. */
    order: (table: Uint8Array, writer: Uint8Array, tag: string, waitMs: number) => {
      const request = { ...at(table, { writer: hex(writer), tag }), query: { waitMs } };
      return download(transport, routes.orderReceipt, request, proofBytesMax, asking);
    },
    orderRefusals: (table: Uint8Array, writer: Uint8Array, tag: string) => {
      const request = at(table, { writer: hex(writer), tag });
      return download(transport, routes.orderRefusals, request, roundBytesMax, asking);
    },
    rowProof: (table: Uint8Array, key: string) => {
      const request = { ...at(table, {}), query: { proof: true, key } };
      return download(transport, routes.tableRow, request, proofBytesMax, asking);
    },
    rowChanges: (table: Uint8Array, key: string, before: number) =>
      call(transport, routes.rowChanges, { ...at(table, {}), query: { key, before } }, asking),
    rowMessages: (table: Uint8Array, key: string, before: number) =>
      call(transport, routes.rowMessages, { ...at(table, {}), query: { key, before } }, asking),
    orderOutcomes: (table: Uint8Array, writer: Uint8Array, tag: string) => {
      const request = at(table, { writer: hex(writer), tag });
      return download(transport, routes.orderOutcomes, request, roundBytesMax, asking);
    },
    list: (table: Uint8Array, version: number) =>
      download(transport, routes.tablePageList, at(table, { version }), listBlobBytesMax, asking),
    witness: (table: Uint8Array, version: number, queries: readonly TrieQuery[]) => {
      const request = { ...at(table, { version }), body: queriesCodec.encode(queries) };
      return download(transport, routes.tableWitness, request, answerBytesMax, asking);
    },
    restoreList: (table: Uint8Array, version: number, body: Uint8Array) =>
      call(transport, routes.restoreTableList, { ...at(table, { version }), body }, asking),
    restorePage: (table: Uint8Array, version: number, index: number, body: Uint8Array) =>
      call(transport, routes.restoreTablePage, { ...at(table, { version, index }), body }, asking),
    restoreWitness: (table: Uint8Array, version: number, body: Uint8Array) =>
      call(transport, routes.restoreTableWitness, { ...at(table, { version }), body }, asking),
    pages: (table: Uint8Array, version: number, options?: PageOptions) =>
      page(transport, routes.tablePages, at(table, { version }), paging(options)),
    page: (table: Uint8Array, version: number, index: number) =>
      download(
        transport,
        routes.tablePage,
        at(table, { version, index }),
        pageLimits.bytes,
        asking,
      ),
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
