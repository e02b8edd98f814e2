/** Reads the versions of tables for the API: finds their roots, and chooses the reader for their format. */

import { sameBytes, unhex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  type TableHead,
  type TableStore,
  type TransitionRecord,
  tableStore,
  transitionCountMax,
} from '../../../protocol/ledger/tables/store.ts';
import { formatOf, type TableFormat } from '../../../protocol/table/encoding/format.ts';
import type { TablePage } from '../../../protocol/table/encoding/page.ts';
import { roundBytesMax } from '../../../protocol/table/encoding/rounds.ts';
import { placeOf } from '../../../protocol/table/row.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import { cidView, type TableView } from '../../api-schema/table-views.ts';
import { firstIndex } from '../../base/sorted-set.ts';
import type { TableRoot } from '../tables/keeping.ts';
import type { WantedTrie } from '../tables/node-tables.ts';
import { type Eviction, retiredMs } from '../tables/page-store/page-store.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { listVersionReader, type RouteFetch } from './legacy/table-list.ts';
import { resumableWork } from './resumable.ts';
import { provided, trieVersionReader } from './table-trie.ts';
import { workView } from './table-work-view.ts';
import type { IndexedPages, VersionReader } from './version-reader.ts';

/** Whether a version has a page with the same prefix and rows. */
export function hasPage(pages: IndexedPages, { prefix, cid }: TablePage): boolean {
  const found = pages.at(placeOf((index) => pages.at(index)!.prefix, prefix, 0, pages.length));
  return found?.prefix === prefix && sameBytes(found.cid, cid);
}

/** The number of the oldest record that the state keeps. */
export function oldestRecord({ transitions }: TableHead): number {
  return Math.max(0, transitions - transitionCountMax);
}

/** The tighter limit on earlier versions, if it leaves less than a day. */
export function retentionOf(
  store: TableStore,
  table: Uint8Array,
  timeMs: number,
  eviction: Eviction | null,
): TableView['retention'] {
  const oldest = oldestRecord(store.head(table).existing());
  const recordMs = oldest === 0 ? 0 : store.transition(table, oldest).existing().timeMs;
  const evictedMs = eviction?.timeMs ?? 0;
  const sinceMs = Math.max(recordMs, evictedMs);
  if (sinceMs <= Math.max(0, timeMs - retiredMs)) return undefined;
  if (evictedMs <= recordMs) return { sinceMs, limit: 'records' };
  const pageCountMax = eviction?.pageCountMax;
  return { sinceMs, limit: 'space', ...(pageCountMax !== undefined && { pageCountMax }) };
}

/** Returns null for a version that the table never had, or whose records are no longer kept. */
export function rootOfVersion(
  store: TableStore,
  table: Uint8Array,
  head: TableHead,
  version: number,
): Uint8Array | null {
  if (version === head.version) return head.root;
  const recordAt = (number: number): TransitionRecord => store.transition(table, number).existing();
  const oldest = oldestRecord(head);
  const low =
    oldest +
    firstIndex(head.transitions - oldest, (at) => recordAt(oldest + at).version >= version);
  const first = low < head.transitions ? recordAt(low) : null;
  return first?.version === version ? first.root : null;
}

export type TableReader = ReturnType<typeof tableReader>;

export function unknown(what: string): never {
  throw new ApiServerError({ code: 'API_TABLE_UNKNOWN', what });
}

/** A table in the last final state. @throws ApiServerError API_TABLE_UNKNOWN */
export function tableAt(node: ApiDeps['node'], address: string) {
  const { header, map } = node.state().final;
  const cursor = new StateCursor(map);
  const store = tableStore(cursor);
  const table = unhex(address)!;
  const head = store.head(table).get() ?? unknown(`no table at ${address}`);
  const retention = () => retentionOf(store, table, header.timeMs, node.tables.eviction(table));
  const work = () => workView(cursor, table, node.tables.ownParts);
  return { header, cursor, store, table, head, retention, work };
}

/** Its functions reject with API_TABLE_UNAVAILABLE. */
export function tableReader({ tables }: ApiDeps['node']) {
  const resume = resumableWork<Uint8Array | null>('fetching the page', workMsMax);
  const fetch: RouteFetch = async (cid, signal, read) => {
    const bytes = await resume(cidView(cid), signal, (stop) =>
      read(stop).catch((error: unknown) => {
        if (stop.aborted) return null;
        throw error;
      }),
    );
    if (bytes !== null) return bytes;
    throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(cid) });
  };
  const readers = {
    1: listVersionReader(tables, fetch),
    2: trieVersionReader(tables),
  } satisfies Record<TableFormat, VersionReader>;
  return {
    of: (version: { readonly root: Uint8Array }): VersionReader => readers[formatOf(version)],
    witness: (asked: WantedTrie, signal: AbortSignal): Promise<Uint8Array> => {
      requireFormat(asked, 2);
      return provided(asked, tables.witness(asked, signal));
    },
    list: async (version: TableRoot, signal: AbortSignal) => {
      requireFormat(version, 1);
      return readers[1].list(version, signal);
    },
    /** Refusals, a batch, a log or a program. */
    blob: async (
      table: Uint8Array,
      cid: Uint8Array | null,
      signal: AbortSignal,
      bytesMax = roundBytesMax,
    ) =>
      cid === null
        ? new Uint8Array(0)
        : fetch(cid, signal, (stop) => tables.read(table, { cid, bytesMax }, stop)),
  };
}

/** For a route that only one format has. */
function requireFormat(version: TableRoot, wanted: TableFormat): void {
  const format = formatOf(version);
  if (format !== wanted) throw new ApiServerError({ code: 'API_TABLE_FORMAT', format });
}
