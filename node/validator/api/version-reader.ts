/** What the API reads of a version of a table. `table-trie.ts` and `legacy/table-list.ts` implement it. */
import type { TableHead, TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import type { TablePage } from '../../../protocol/table/encoding/page.ts';
import type { TableRoot } from '../tables/keeping.ts';

/** The pages of a version, in the order of their prefixes. In format 2, each is described only on demand. */
export type IndexedPages = Pick<readonly TablePage[], 'length' | 'at'>;

export type WantedRow = {
  readonly table: Uint8Array;
  readonly head: TableHead;
  readonly key: string;
};
/** The value is JSON. `state` is a proof of the head. */
type FoundRow = {
  readonly value: () => string;
  readonly proof: (state: Uint8Array) => Promise<Uint8Array>;
};

/** Its functions reject with API_TABLE_UNAVAILABLE. */
export type VersionReader = {
  readonly pages: (version: TableRoot, signal: AbortSignal) => Promise<IndexedPages>;
  /** The lines of a page. */
  readonly page: (version: TableRoot, page: TablePage, signal: AbortSignal) => Promise<Uint8Array>;
  readonly row: (wanted: WantedRow, signal: AbortSignal) => Promise<FoundRow>;
  /** Whether `key` ends with the table's separator, and some row begins with it. */
  readonly isFilledPrefix: (wanted: WantedRow, signal: AbortSignal) => Promise<boolean>;
  /** The keys of the first rows, which their hashes make a random sample. */
  readonly firstKeys: (
    wanted: Omit<WantedRow, 'key'>,
    signal: AbortSignal,
  ) => Promise<readonly string[]>;
  /** Whether the route for a record's refusals must fail, because an empty list would hide some. */
  readonly lacksRefusals: (record: TransitionRecord) => boolean;
};
