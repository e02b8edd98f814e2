/** Prepares a job over a data set: opens the set and makes its items available to the seats. */
import { join } from 'node:path';
import type { JobOptions, SuppliedInput } from '../../client/jobs/prepare.ts';
import {
  changedError,
  changesOf,
  inputFiles,
  listFiles,
  openStores,
} from '../../data-sets/data-set.ts';
import {
  type DataItem,
  type DataItems,
  listItems,
  type OpenDataSet,
} from '../../data-sets/items.ts';
import { readSet, setFolder } from '../../data-sets/registry.ts';
import { type DataSupply, openSupply } from '../../data-sets/supply.ts';
import { operatorPaths } from '../../operator/paths.ts';
import { checkParameters, type ReadItem } from '../../program/input.ts';
import { dataDirectory } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { shownReading } from './print-work.ts';
import type { JobConnection } from './run-job.ts';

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

/** Opens the data set of `run`, `exec` or `verify`, which must be the command's only input. */
export function onlyData(
  [name, other]: readonly string[],
  paths: readonly string[],
  context: Context,
): Promise<JobData> {
  if (other === undefined && paths.length === 0) return openData(name!, context);
  throw usageError('--data is the whole input', 'Give one data set, and no files beside it.');
}

export type DataInput = {
  readonly all: DataItems;
  /** Copies any of the given items that need a copy. */
  readonly complete: (items: readonly DataItem[]) => ReturnType<DataSupply['complete']>;
  readonly inputOf: (items: readonly DataItem[]) => Promise<SuppliedInput>;
};

/** Returns null if the job has to read its files together, like an ordinary input. */
export async function dataInput(
  { program, parameters, input }: JobOptions,
  data: JobData,
  uploads: boolean,
  { gateway, keys, signal }: JobConnection,
  { output }: Context,
): Promise<DataInput | null> {
  const submitter = keys.publicKey;
  const supply = await openSupply(data, { gateway, submitter, uploads, warn: output.warn, signal });
  const all = await shownReading(input!.files, output, (onRead, onItem) => {
    const job = { program: program.bytes, parameters: checkParameters(parameters), signal, onRead };
    return listItems(data, input!, job, (item, bytes) => {
      onItem();
      return supply.offer(item, bytes);
    }).finally(supply.settle);
  });
  if (all === null) return null;
  const inputOf: DataInput['inputOf'] = (items) => {
    data.itemOf = async (index) => {
      let item: ReadItem | null = null;
      await all.read(items.slice(index, index + 1), async ({ line, file }, bytes) => {
        item = { bytes, line, start: 0, file: file.path };
      });
      return { item, parameters: all.parameters };
    };
    return supply.inputOf(all, items);
  };
  return { all, complete: (items) => supply.complete(all, items), inputOf };
}
