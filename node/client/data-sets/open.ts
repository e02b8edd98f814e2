/** Opens the user's data sets by name. */

import { join } from 'node:path';
import { operatorPaths } from '../../base/paths.ts';
import { changedError, changesOf, inputFiles, listFiles, openStores } from './data-set.ts';
import type { OpenDataSet } from './items.ts';
import { readSet, setFolder } from './registry.ts';

export type DataUser = {
  /** The user's data directory; null for the standard folders. */
  readonly dataDir: string | null;
  /** The variables with the credentials of object stores. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
};

/** The folder with the user's data sets. */
export async function setsFolder(user: DataUser): Promise<string> {
  return join((await operatorPaths(user.dataDir)).data, 'data-sets');
}

/** Opens a data set as it was last listed, without checking whether its files have changed. */
export async function openListed(name: string, user: DataUser): Promise<OpenDataSet> {
  const root = await setsFolder(user);
  const set = await readSet(root, name);
  const stores = await openStores(set, user.environment);
  const files = inputFiles(set, stores, user.signal);
  return { set, stores, files, folder: setFolder(root, name) };
}

/**
 * Opens a data set and checks that its files are unchanged. Seats could not find the items of a
 * changed file.
 * @throws DataError DATA_SET_CHANGED
 */
export async function openData(name: string, user: DataUser): Promise<OpenDataSet> {
  const data = await openListed(name, user);
  const { set, stores } = data;
  const { added, changed, removed } = changesOf(set.files, await listFiles(set, stores, user));
  if (changed.length > 0) throw changedError(set, `${someOf(changed, 'has', 'have')} changed`);
  if (removed.length > 0) throw changedError(set, `${someOf(removed, 'was', 'were')} removed`);
  if (added.length > 0)
    user.warn(
      `${someOf(added, 'is', 'are')} new, and will not be part of ${set.name} until you run ` +
        `\`anwansi data update ${set.name}\``,
    );
  return data;
}

function someOf([first, ...others]: readonly string[], one: string, many: string): string {
  return others.length === 0 ? `${first} ${one}` : `${first} and ${others.length} more ${many}`;
}
