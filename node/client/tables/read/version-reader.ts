/** What both table formats provide for reading one version. */
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import type { RowsProof } from '../../../../protocol/receipt/table/rows-proof.ts';
import type { TablePage } from '../../../../protocol/table/legacy/page.ts';
import type { TrieQuery, TrieView } from '../../../../protocol/table/trie/view.ts';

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
  /** Only in format 2. */
  readonly trie?: { readonly separator: string | null; readonly open: TrieOpener };
};
