/** The interface behind which a node keeps the tables of one format, and what its two implementations share. */
import type { Hex } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TableLaneTask } from '../../../protocol/ledger/tables/run-lane.ts';
import {
  type ScheduleEntry,
  schedulePlace,
} from '../../../protocol/ledger/tables/schedule-store.ts';
import {
  type TableHead,
  type TableRun,
  type TableStore,
  tableStore,
} from '../../../protocol/ledger/tables/store.ts';
import type { Duty } from '../../../protocol/replica/effect.ts';
import type { TableFormat } from '../../../protocol/table/encoding/format.ts';
import type { PageStore } from './page-store/page-store.ts';
import type { FetchTimeouts, PageReader, TableSupply } from './supply.ts';

/** The size of a busy table that all seats keep, in each format. */
export const replicatedBytesMax = { pages: 256 * 1024 * 1024, trie: 8 * 1024 * 1024 * 1024 };
/** How many of a table's last records are searched for a group. */
const recentRecordCount = 8;

/** A final chain, and the rules of the block after it. */
export type FinalView = { readonly chain: ChainState; readonly rules: LedgerRules };

export type ShareDeps = {
  readonly pageStore: PageStore;
  readonly supply: TableSupply;
  readonly keys: SeatKeys | null;
  readonly final: () => FinalView;
  readonly failed: (reason: unknown) => void;
};

/** Sends a request to the seat with this key. Null if the seat does not answer. */
export type AskSeat = (key: Hex, body: Uint8Array) => Promise<Uint8Array | null>;

/** In format 2, these count buckets instead of pages. */
export type PageCensus = {
  /** Pages that at least one of their holders lacks, or does not answer for. */
  underreplicated: number;
  /** Those of them that no holder has, or whose list is unavailable. */
  unavailable: number;
  /** Pages that this node keeps only until their holders have them. */
  handingOver: number;
};

/** How much of a table's current version one seat holds. Empty pages do not count. Format 2 counts buckets. */
export type TableHolding = {
  readonly seat: number;
  /** The number of pages in the seat's buckets. */
  readonly due: number;
  /** How many it claims to have; 0 if it fails to send a sample; null if it does not answer. */
  readonly held: number | null;
};

/** A version of a table. */
export type TableRoot = { readonly table: Uint8Array; readonly root: Uint8Array };

/** A table, with its head in the final state. */
export type KeptTable = {
  readonly table: Uint8Array;
  readonly head: TableHead;
  readonly signal: AbortSignal;
};

export type SurveyedTable = KeptTable & { readonly ask: AskSeat };

export type HoldRequest = KeptTable & {
  /** The state that has this head, and its tables. */
  readonly final: FinalView;
  readonly store: TableStore;
  /** Called once the seat has its share of a version that waits for `stored`. */
  readonly confirm: (root: Uint8Array, seatSet: Uint8Array) => void;
};

export type LaneReader = {
  readonly read: PageReader;
  /** Whether the lane may read what it has just written, which must then be stored first. */
  readonly readsOwnWrites: boolean;
};

export type FormatKeeping = {
  /** Whether this node holds any of the table in this format's store. */
  readonly has: (table: Uint8Array) => boolean;
  /** Stores the seat's share of the head and of the next version. Returns false to be called again. */
  readonly hold: (request: HoldRequest) => Promise<boolean>;
  /** Makes the next `hold` check all of the share again. */
  readonly doubt: (table: Uint8Array) => void;
  /** Removes what this format keeps of a table outside the page store. */
  readonly drop: (table: Uint8Array) => Promise<void>;
  /** Reads all that this node holds, so that damage is found. */
  readonly scrub: (kept: KeptTable) => Promise<void>;
  /** Adds the table's copies to a census. */
  readonly count: (surveyed: SurveyedTable, census: PageCensus) => Promise<void>;
  /** An upper bound on the number of rows that no seat has. */
  readonly lost: (surveyed: SurveyedTable) => Promise<number>;
  /** What each seat has of the head; null if nobody can tell what it consists of. */
  readonly holdings: (
    surveyed: SurveyedTable,
    isConnected: (key: Hex) => boolean,
  ) => Promise<readonly TableHolding[] | null>;
  /** How a lane gets the blobs that are in the page stores of this node and its peers. */
  readonly laneReader: (task: TableLaneTask, duty: Duty, limits: FetchTimeouts) => LaneReader;
};

export type Keepings = Readonly<Record<TableFormat, FormatKeeping>>;

export function stateOf({ chain }: FinalView): TableStore {
  return tableStore(new StateCursor(chain.map));
}

export function headIn(final: FinalView, table: Uint8Array): TableHead {
  return stateOf(final).head(table).existing();
}

/** The new version of a table that waits for `stored`, or null. */
export function storingOf(
  final: FinalView,
  table: Uint8Array,
): Extract<TableRun['stage'], { kind: 'storing' }> | null {
  const stage = stateOf(final).run(table).get()?.stage;
  return stage?.kind === 'storing' ? stage : null;
}

/** The scan of a table whose lanes may still read its version, or null. */
export function runningScanOf(
  { chain, rules }: FinalView,
  table: Uint8Array,
): ScheduleEntry['scan'] {
  if (!rules.features.schedule) return null;
  const scan = schedulePlace(new StateCursor(chain.map), table).get()?.scan;
  return scan?.result === null ? scan : null;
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
