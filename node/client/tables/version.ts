/** Opens one version of a table in either format. Everything that it returns is checked against the root. */
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import type { RowsProof } from '../../../protocol/receipt/table/rows-proof.ts';
import type { TablePage } from '../../../protocol/table/paged/page.ts';
import { isTrieRoot } from '../../../protocol/table/trie/node.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { pagedVersion, remotePages } from './paged-version.ts';
import type { TableSession } from './session.ts';
import { remoteTrie, type TrieOpener, trieRows, trieVersion } from './trie-version.ts';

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

/** One version of a table, whose pages are checked against its root. */
export type TableVersion = VersionPages & { readonly version: number; readonly root: string };

export async function openVersion(
  { ask }: Pick<TableSession, 'ask'>,
  table: Uint8Array,
  name: VersionName,
): Promise<TableVersion> {
  const pages = isTrieRoot(name.root)
    ? await trieVersion(remoteTrie(ask, table, name))
    : pagedVersion(await remotePages(ask, table, name));
  return { ...pages, version: name.version, root: cidView(name.root) };
}

/** In format 2, this downloads nothing but the rows that are asked for. */
export async function openRows(
  session: Pick<TableSession, 'ask'>,
  table: Uint8Array,
  name: VersionName,
): Promise<VersionRows> {
  if (isTrieRoot(name.root)) return trieRows(remoteTrie(session.ask, table, name));
  return openVersion(session, table, name);
}
