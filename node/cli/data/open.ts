/** Opens the user's data sets by name. */

import { join } from 'node:path';
import {
  changedError,
  changesOf,
  inputFiles,
  listFiles,
  openStores,
} from '../../data-sets/data-set.ts';
import type { OpenDataSet } from '../../data-sets/items.ts';
import { readSet, setFolder } from '../../data-sets/registry.ts';
import { operatorPaths } from '../../operator/paths.ts';
import type { ReadItem } from '../../program/input.ts';
import { dataDirectory } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';

/** The data set of a job. */
export type JobData = OpenDataSet & {
  /** Reads one item of the most recently prepared job, without reading the items before it. */
  itemOf?: (index: number) => Promise<{ item: ReadItem | null; parameters: Uint8Array }>;
};

/** The folder with the user's data sets. */
export async function setsFolder(context: Context): Promise<string> {
  return join((await operatorPaths(dataDirectory(context, undefined))).data, 'data-sets');
}

/** Opens a data set as it was last listed, without checking whether its files have changed. */
export async function openListed(name: string, context: Context): Promise<OpenDataSet> {
  const root = await setsFolder(context);
  const set = await readSet(root, name);
  const stores = await openStores(set, context.environment);
  const files = inputFiles(set, stores, context.signal);
  return { set, stores, files, folder: setFolder(root, name) };
}

/**
 * Opens a data set and checks that its files are unchanged. Seats could not find the items of a
 * changed file.
 * @throws DataError DATA_SET_CHANGED
 */
export async function openData(name: string, context: Context): Promise<JobData> {
  const data = await openListed(name, context);
  const { set, stores } = data;
  const { added, changed, removed } = changesOf(
    set.files,
    await listFiles(set, stores, context.signal),
  );
  if (changed.length > 0) throw changedError(set, `${someOf(changed, 'has', 'have')} changed`);
  if (removed.length > 0) throw changedError(set, `${someOf(removed, 'was', 'were')} removed`);
  if (added.length > 0)
    context.output.warn(
      `${someOf(added, 'is', 'are')} new, and no part of ${set.name} before \`anwansi data update ${set.name}\``,
    );
  return data;
}

function someOf([first, ...others]: readonly string[], one: string, many: string): string {
  return others.length === 0 ? `${first} ${one}` : `${first} and ${others.length} more ${many}`;
}
