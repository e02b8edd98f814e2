/** Opens one version of a table in either format. Everything that it returns is checked against the root. */
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { pagedVersion, remotePages } from '../legacy/paged-version.ts';
import type { TableSession } from '../session.ts';
import { remoteTrie, trieRows, trieVersion } from './trie-version.ts';
import type { VersionName, VersionPages, VersionRows } from './version-reader.ts';

export type { VersionName, VersionPages, VersionRows };

/** One version of a table, whose pages are checked against its root. */
export type TableVersion = VersionPages & { readonly version: number; readonly root: string };

export async function openVersion(
  { ask }: Pick<TableSession, 'ask'>,
  table: Uint8Array,
  name: VersionName,
): Promise<TableVersion> {
  const pages =
    formatOf(name) === 2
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
  if (formatOf(name) === 2) return trieRows(remoteTrie(session.ask, table, name));
  return openVersion(session, table, name);
}
