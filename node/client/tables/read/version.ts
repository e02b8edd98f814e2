/** Opens one version of a table in either format. Everything that it returns is checked against the root. */
import { formatOf, type TableFormat } from '../../../../protocol/table/encoding/format.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { pagedReader } from '../legacy/paged-version.ts';
import type { TableSession } from '../session.ts';
import { trieReader } from './trie-version.ts';
import type {
  FormatReader,
  OpenedPages,
  TrieOpener,
  VersionName,
  VersionPages,
  VersionRows,
} from './version-reader.ts';

export type { OpenedPages, VersionName, VersionRows };

/** One version of a table, whose pages are checked against its root. */
export type TableVersion = VersionPages & {
  readonly version: number;
  readonly root: string;
  /** Only in format 2. */
  readonly trie?: { readonly separator: string | null; readonly open: TrieOpener };
};
export type NamedPages = OpenedPages & Pick<TableVersion, 'version' | 'root'>;

const readers: Record<TableFormat, FormatReader> = { 1: pagedReader, 2: trieReader };

export function readerOf(name: Pick<VersionName, 'root'>): FormatReader {
  return readers[formatOf(name)];
}

export async function openVersion(
  { ask }: Pick<TableSession, 'ask'>,
  table: Uint8Array,
  name: VersionName,
): Promise<NamedPages> {
  const pages = await readerOf(name).openPages(ask, table, name);
  return { ...pages, version: name.version, root: cidView(name.root) };
}

/** In format 2, this downloads nothing but the rows that are asked for. */
export function openRows(
  { ask }: Pick<TableSession, 'ask'>,
  table: Uint8Array,
  name: VersionName,
): Promise<VersionRows> {
  return readerOf(name).openRows(ask, table, name);
}
