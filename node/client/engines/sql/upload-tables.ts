/** Reads the tables of a query, and makes their items available to the seats, each item once. */
import type { Cid } from '../../../../protocol/merkle/cid.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import { wholeOf } from '../../../base/async.ts';
import { type LoadedTable, readTables, type TableInput } from '../../../engines/sql/load-tables.ts';
import type { ReadItem } from '../../../program/input.ts';
import type { DataSetInput } from '../../jobs/host.ts';
import { itemUploads } from '../../jobs/item-uploads.ts';
import type { JobPlan, JobSession } from '../../jobs/plan.ts';
import { reportReading } from '../../jobs/read-progress.ts';
import type { SuppliedInput } from '../../jobs/upload-input.ts';

type UploadedRows = Pick<LoadedTable, 'items' | 'bytes' | 'item'> & {
  /** Uploads the items that are still in memory. It needs at least one item. */
  readonly supplied: () => Promise<SuppliedInput>;
};

export type UploadedTable = LoadedTable & UploadedRows;

/** @param sets - For each table, its data set, if it is one. */
export async function uploadTables(
  inputs: readonly TableInput[],
  sets: readonly (DataSetInput | undefined)[],
  plan: JobPlan,
  session: JobSession,
): Promise<readonly UploadedTable[]> {
  const plain = inputs.filter((_, at) => sets[at] === undefined);
  const uploads = new Map(plain.map((input) => [input, rowUpload(session)]));
  try {
    if (plain.length > 0)
      await readReported(
        [...uploads].map(([input, { add }]) => [input, add]),
        session,
      );
  } finally {
    await Promise.all([...uploads.values()].map((upload) => upload.settled()));
  }
  const tables: UploadedTable[] = [];
  for (const [at, input] of inputs.entries()) {
    const rows =
      uploads.get(input)?.end() ?? (await dataSetRows(sets[at]!, { ...plan, input }, session));
    tables.push({ ...input.described(), ...rows });
  }
  return tables;
}

/** Reads tables, and reports the progress of all of them together. */
export function readReported(
  tables: Parameters<typeof readTables>[0],
  { emit, signal }: Pick<JobSession, 'emit' | 'signal'>,
): Promise<void> {
  const files = tables.flatMap(([input]) => input.files);
  return reportReading(files, emit, (onRead, onItem) =>
    readTables(
      tables.map(([input, sink]) => [input, (item) => sink(item).then(onItem)]),
      { signal, onRead },
    ),
  );
}

async function dataSetRows(
  data: DataSetInput,
  plan: JobPlan,
  session: JobSession,
): Promise<UploadedRows> {
  const { all, inputOf } = (await data.listItems(plan, session))!;
  if (all.length === 0) return rowUpload(session).end();
  const input = await inputOf([...all.keys()]);
  return {
    items: all.length,
    bytes: input.starts.at(-1)!,
    item: async (index) => (await input.held(index)) ?? download(input.cids[index]!, session),
    supplied: async () => input,
  };
}

type RowUpload = {
  readonly add: (item: ReadItem) => Promise<void>;
  /** Waits for the uploads in flight, and never rejects. */
  readonly settled: () => Promise<void>;
  readonly end: () => UploadedRows;
};

/** Rows that fit into one item stay in memory, because the query may need them as one item. */
export function rowUpload(session: JobSession): RowUpload {
  const { gateway, signal } = session;
  const uploads = itemUploads(gateway, signal);
  const cids: Cid[] = [];
  const starts = [0];
  const lines: number[] = [];
  const paths: (string | undefined)[] = [];
  const held = new Map<number, Uint8Array>();
  let largest = 0;
  const uploadHeld = async (): Promise<void> => {
    for (const [index, bytes] of held) await uploads.add(bytes, (cid) => void (cids[index] = cid));
  };
  const supply = async (): Promise<SuppliedInput> => {
    await uploadHeld();
    await uploads.finish();
    return {
      parameters: new Uint8Array(),
      notes: [],
      reading: null,
      isReformed: true,
      isPart: false,
      bytes: starts.at(-1)!,
      cids,
      largest,
      starts,
      lines,
      paths,
      held: async (index) => held.get(index),
      list: await gateway.putList(cids, signal),
    };
  };
  let supplying: Promise<SuppliedInput> | undefined;
  const supplied = (): Promise<SuppliedInput> => (supplying ??= supply());
  return {
    add: async ({ bytes, line, file }) => {
      const index = lines.push(line) - 1;
      paths.push(file);
      starts.push(starts[index]! + bytes.length);
      if (bytes.length > starts[largest + 1]! - starts[largest]!) largest = index;
      held.set(index, bytes);
      if (starts.at(-1)! <= itemBytesMax) return;
      await uploadHeld();
      held.clear();
    },
    settled: uploads.settled,
    end: () => ({
      items: lines.length,
      bytes: starts.at(-1)!,
      item: async (index) => held.get(index) ?? download((await supplied()).cids[index]!, session),
      supplied,
    }),
  };
}

function download(cid: Cid, { node, signal }: JobSession): Promise<Uint8Array> {
  return wholeOf(node.getBlob(cid, { signal }));
}
