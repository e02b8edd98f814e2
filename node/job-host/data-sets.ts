/** Opens a data set as the input of a job, and makes its items available to the seats. */

import { listItems } from '../client/data-sets/items.ts';
import { markManaged } from '../client/data-sets/managed-tables.ts';
import { type DataUser, openData } from '../client/data-sets/open.ts';
import { openSupply } from '../client/data-sets/supply.ts';
import type { Emit } from '../client/jobs/events.ts';
import type { DataSetInput } from '../client/jobs/host.ts';
import { reportReading } from '../client/jobs/read-progress.ts';
import { checkParameters, type ReadItem } from '../program/input.ts';

/** @throws DataError */
export async function dataSetInput(
  name: string,
  user: DataUser & { readonly emit: Emit },
): Promise<DataSetInput> {
  const { signal, warn, emit } = user;
  const opened = await openData(name, user);
  const { source } = opened.stores;
  const peek = source === null ? undefined : (folder: string) => source.peek(folder, signal);
  const data = { ...opened, files: await markManaged(opened.files, peek) };
  const list: DataSetInput['listItems'] = async (plan, { gateway, keys }) => {
    const { program, input, upload: uploads = false } = plan;
    const submitter = keys.publicKey;
    const supply = await openSupply(data, { gateway, submitter, uploads, warn, signal });
    const listed = await reportReading(input!.files, emit, (onRead, onItem) => {
      const parameters = checkParameters(plan.parameters);
      const job = { program: program.bytes, parameters, signal, onRead };
      return listItems(data, input!, job, (item, bytes) => {
        onItem();
        return supply.offer(item, bytes);
      }).finally(supply.settle);
    });
    if (listed === null) return null;
    const at = (indexes: readonly number[]) => indexes.map((index) => listed.items[index]!);
    return {
      all: listed.items,
      notes: listed.notes,
      reading: listed.reading,
      parameters: listed.parameters,
      complete: (indexes) => supply.complete(listed, at(indexes)),
      inputOf: (indexes) => supply.inputOf(listed, at(indexes)),
      readItem: async (index) => {
        let item: ReadItem | null = null;
        await listed.read(listed.items.slice(index, index + 1), async ({ line, file }, bytes) => {
          item = { bytes, line, start: 0, file: file.path };
        });
        return item;
      },
    };
  };
  const stores = Object.values(data.stores).flatMap((store) => store?.access ?? []);
  return { files: data.files, stores, listItems: list };
}
