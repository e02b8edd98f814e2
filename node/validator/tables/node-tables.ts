/** What the rest of a node, such as its API, can ask about tables. */
import type { TablePage } from '../../../protocol/table/encoding/page.ts';
import type { TrieQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import type { OrderProofs } from '../../api-schema/order-proofs.ts';
import type { RestoreState } from '../../api-schema/table-views.ts';
import type { ListedTable, TableIndex } from './catalog.ts';
import type { TableJournal } from './journal/journal.ts';
import type { TableHolding, TableRoot } from './keeping.ts';
import type { PartCount } from './lane.ts';
import type { PageMaintenance } from './maintenance.ts';
import type { PageStore } from './page-store/page-store.ts';
import type { WantedPage, WantedTableBlob } from './supply.ts';
import type { NodeTries } from './trie/tries.ts';

/** The id must come from the table's state or list. A null prefix means the list itself. */
export type OfferedPage = WantedPage & { readonly bytes: Uint8Array };

export type WantedTrie = TableRoot & { readonly queries: readonly TrieQuery[] };

export type NodeTables = {
  /** The tables of the final state that are not deleted, in no particular order. */
  readonly list: () => readonly ListedTable[];
  readonly addresses: TableIndex['addresses'];
  /**
   * Reads and verifies a blob, from the disk or otherwise from holders. Null if nobody provides it.
   * @throws the signal's reason
   */
  readonly read: (
    table: Uint8Array,
    wanted: WantedTableBlob,
    signal: AbortSignal,
  ) => Promise<Uint8Array | null>;
  /** The same for a page of format 1, as its list describes it. */
  readonly readPage: (
    table: Uint8Array,
    page: Omit<TablePage, 'rows'>,
    signal: AbortSignal,
  ) => Promise<Uint8Array | null>;
  /** Opens a version of format 2 as far as the queries ask. Null if nobody provides that. */
  readonly openTrie: (asked: WantedTrie, signal: AbortSignal) => Promise<TrieView | null>;
  /** A witness of limited size, which may answer only a part of the queries. */
  readonly witness: (asked: WantedTrie, signal: AbortSignal) => Promise<Uint8Array | null>;
  /** Asks every seat. Null if the table is unknown or its list is unavailable. */
  readonly holdings: (
    table: Uint8Array,
    signal: AbortSignal,
  ) => Promise<readonly TableHolding[] | null>;
  readonly lost: PageMaintenance['lost'];
  /** Stores a page or list of an existing table if it is lost and the bytes match its id. */
  readonly offer: (
    table: Uint8Array,
    page: OfferedPage,
    signal: AbortSignal,
  ) => Promise<RestoreState>;
  /** The same for a page of format 2. */
  readonly offerWitness: NodeTries['restore'];
  /** `damaged` counts the pages that were found damaged or missing on disk since the start. */
  readonly health: () => ReturnType<PageMaintenance['report']> & { readonly damaged: number };
  /** Our seat's progress in the job of a round; null unless it is running parts of it. */
  readonly ownParts: (job: Uint8Array) => PartCount | null;
  readonly eviction: PageStore['eviction'];
  readonly journal: Pick<
    TableJournal,
    | 'next'
    | 'receipt'
    | 'receiptBefore'
    | 'input'
    | 'program'
    | 'isArchive'
    | 'holes'
    | 'callsWithId'
  >;
  /** Null unless the journal or the state has the proofs of all orders of that group. */
  readonly orderProofs: (table: Uint8Array, number: number) => Promise<OrderProofs | null>;
  /** Bytes of a table's pages on this node: those it stores as a holder, and the total. */
  readonly bytes: (table: Uint8Array) => { readonly held: number; readonly all: number };
};
