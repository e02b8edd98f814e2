/** What a node needs to know to keep its share of a table, in either format. */
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import {
  type TableHead,
  type TableRun,
  type TableStore,
  tableStore,
} from '../../../protocol/ledger/tables/store.ts';
import type { TableShelf } from './shelf/shelf.ts';
import type { TableSupply } from './supply.ts';

/** The size of a busy table that all seats keep, in each format. */
export const replicatedBytesMax = { pages: 256 * 1024 * 1024, trie: 8 * 1024 * 1024 * 1024 };
/** How many of a table's last records are searched for a group. */
const recentRecordCount = 8;

/** A final chain, and the rules of the block after it. */
export type FinalView = { readonly chain: ChainState; readonly rules: LedgerRules };

export type ShareParts = {
  readonly shelf: TableShelf;
  readonly supply: TableSupply;
  readonly keys: SeatKeys | null;
  readonly final: () => FinalView;
  readonly failed: (reason: unknown) => void;
};

export function stateOf({ chain }: FinalView): TableStore {
  return tableStore(new StateCursor(chain.map));
}

/** The new version of a table that waits for `stored`, or null. */
export function storingOf(
  final: FinalView,
  table: Uint8Array,
): Extract<TableRun['stage'], { kind: 'storing' }> | null {
  const stage = stateOf(final).run(table).get()?.stage;
  return stage?.kind === 'storing' ? stage : null;
}

/** A missing row costs a group a round trip, so all seats keep all of a small table with many writers. */
export function isReplicated(
  store: TableStore,
  table: Uint8Array,
  { bytes, transitions }: TableHead,
  bytesMax: number,
): boolean {
  if (bytes > bytesMax) return false;
  for (let at = transitions - 1; at >= Math.max(0, transitions - recentRecordCount); at--)
    if (isGroup(store.transition(table, at).existing())) return true;
  return false;
}
