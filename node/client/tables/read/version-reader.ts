/** What both table formats provide for reading one version. */

import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import type { RowsProof } from '../../../../protocol/receipt/table/rows-proof.ts';
import type { RequestedRows } from '../../../../protocol/receipt/table/statement.ts';
import type { TablePage } from '../../../../protocol/table/encoding/page.ts';
import type { TableOutcomeSize } from '../../../../protocol/table/encoding/rounds.ts';
import type { TrieQuery, TrieView } from '../../../../protocol/table/trie/view.ts';
import type { MemoryTableHost, TableBlobs } from '../../../program/local-table.ts';
import type { TableLayout } from '../../../verifier/tables/pages.ts';
import type { TableEndpoints } from '../endpoints.ts';

/**
 * Returns a view that can answer the queries.
 * @param view - A view that an earlier call has returned, to add to. Default: a new one.
 */
export type TrieOpener = (queries: readonly TrieQuery[], view?: TrieView) => Promise<TrieView>;

export type VersionName = Pick<TableHead, 'version' | 'root'>;

/** Reads a few rows of one version. */
export type VersionRows = {
  /** Each value is JSON, or null if there is no such row. */
  readonly valuesOf: (keys: readonly string[]) => Promise<readonly (string | null)[]>;
  /** The keys of some rows. The version must have one. */
  readonly someKeys: () => Promise<readonly string[]>;
  /** Encodes a proof of rows, which the caller must audit. */
  readonly proofOf: (
    fields: Pick<RowsProof, 'state' | 'later' | 'tableVersion' | 'keys'>,
  ) => Promise<Uint8Array>;
};

/** Reads all rows of one version, in pages. */
export type VersionPages = VersionRows & {
  readonly pages: readonly TablePage[];
  readonly page: (index: number) => Promise<Uint8Array>;
  readonly pathOf: (key: string) => Uint8Array;
  /** The index of the page that contains a path. In format 2, it is -1 if no page does. */
  readonly find: (path: Uint8Array) => number;
};

/** The pages of a version, with what side files and statements need to know about them. */
export type OpenedPages = VersionPages & {
  readonly layout: TableLayout;
  /** Proves all rows of a page to the validators that sign their statements. */
  readonly requestedRows: (index: number, lines: Uint8Array) => Promise<RequestedRows>;
};

/** The values are JSON. They can be equal. */
export type RowValues = readonly [key: string, before: string, after: string];

/** How a local run gets the rows that it reads. It fetches no others. */
export type RunStart = Pick<MemoryTableHost, 'fetch' | 'tries' | 'witness'> & {
  readonly writtenRows: (end: TableOutcomeSize) => AsyncIterable<RowValues>;
};

type RemoteVersion = [ask: TableEndpoints, table: Uint8Array, name: VersionName];

/** Reads the versions of one table format from a node. */
export type FormatReader = {
  readonly openPages: (...version: RemoteVersion) => Promise<OpenedPages>;
  readonly openRows: (...version: RemoteVersion) => Promise<VersionRows>;
  /** The later version must have the same format and separator. */
  readonly compare: (
    ...versions: [...RemoteVersion, later: VersionName]
  ) => AsyncIterable<RowValues>;
  /** @param blobs - Those of the run, which receive everything that it reads and writes. */
  readonly startRun: (...version: [...RemoteVersion, blobs: TableBlobs]) => Promise<RunStart>;
};
