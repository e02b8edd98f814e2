/** The HTTP requests for tables. Responses are checked against their schemas, but not verified. */
import { hex } from '../../../protocol/bytes.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import { pageLimits } from '../../../protocol/table/page.ts';
import { roundBytesMax } from '../../../protocol/table/round.ts';
import {
  tableHoldingSchema,
  tablePageSchema,
  tableSchema,
  transitionSchema,
} from '../../api-schema/table-views.ts';
import type { Client } from '../http/http.ts';
import { get, type PageOptions, page } from '../http/json-request.ts';
import { type Asking, transportOf } from '../http/transport.ts';

/** `since` is the lowest transition number; `version` is the table's version before the transition. */
export type TransitionFilter = Partial<
  Readonly<Record<'since' | 'writer' | 'tag' | 'version', string>>
>;

export function tableQuestions(node: Client, asking: Asking = {}) {
  const transport = transportOf(node);
  const at = (table: Uint8Array): string => `v1/tables/${hex(table)}`;
  const bytes = (path: string, bytesMax: number): Promise<Uint8Array> =>
    transport.again(() => transport.bytes({ path, accept: '*/*', ...asking }, bytesMax), asking);
  return {
    tables: (options?: PageOptions, owner?: string) =>
      page(transport, 'v1/tables', tableSchema, { ...asking, ...options }, { owner }),
    table: (table: Uint8Array) => get(transport, at(table), tableSchema, asking),
    holdings: async (table: Uint8Array) =>
      (await page(transport, `${at(table)}/holdings`, tableHoldingSchema, asking)).data,
    transitions: (table: Uint8Array, options?: PageOptions, filter: TransitionFilter = {}) => {
      const path = `${at(table)}/transitions`;
      return page(transport, path, transitionSchema, { ...asking, ...options }, filter);
    },
    receipt: (table: Uint8Array, number: number) =>
      bytes(`${at(table)}/transitions/${number}/receipt`, tableProofCodec.bytesMax),
    refusals: (table: Uint8Array, number: number) =>
      bytes(`${at(table)}/transitions/${number}/refusals`, roundBytesMax),
    rowProof: (table: Uint8Array, key: string) =>
      bytes(`${at(table)}/row?proof=true&key=${encodeURIComponent(key)}`, tableProofCodec.bytesMax),
    list: (table: Uint8Array, version: number) =>
      bytes(`${at(table)}/versions/${version}/list`, listBlobBytesMax),
    pages: (table: Uint8Array, version: number, options?: PageOptions) => {
      const path = `${at(table)}/versions/${version}/pages`;
      return page(transport, path, tablePageSchema, { ...asking, ...options });
    },
    page: (table: Uint8Array, version: number, index: number) =>
      bytes(`${at(table)}/versions/${version}/pages/${index}`, pageLimits.bytes),
  };
}

export type TableQuestions = ReturnType<typeof tableQuestions>;
