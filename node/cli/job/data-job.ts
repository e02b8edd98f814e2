/** Prepares a job over a data set: opens the set and makes its items available to the seats. */

import type { JobOptions, SuppliedInput } from '../../client/jobs/prepare.ts';
import { type DataItem, type DataItems, listItems } from '../../data-sets/items.ts';
import { type DataSupply, openSupply } from '../../data-sets/supply.ts';
import { checkParameters, type ReadItem } from '../../program/input.ts';
import { type JobData, openData } from '../data/open.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { shownReading } from '../frame/print-work.ts';
import type { JobConnection } from './run-job.ts';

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
