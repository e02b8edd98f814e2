/** Uploads the items of a stage's job, and appends the filler items that keep its rows out of the receipt. */
import { planOf } from '../../../../protocol/ledger/jobs/draw.ts';
import type { Cid } from '../../../../protocol/merkle/cid.ts';
import { subtaskCountMax } from '../../../../protocol/params.ts';
import { fillerItem } from '../../../engines/sql/stages/exchange.ts';
import type { StageJob } from '../../../engines/sql/stages/run.ts';
import type { Gateway } from '../../jobs/gateway.ts';
import { itemUploads } from '../../jobs/item-uploads.ts';
import type { JobPlan, JobSession } from '../../jobs/plan.ts';
import type { SuppliedInput } from '../../jobs/upload-input.ts';
import type { UploadedTable } from './upload-tables.ts';

type UploadedItems = Pick<SuppliedInput, 'cids' | 'locations'> & {
  readonly sizes: readonly number[];
};

export type PaddedInput = Pick<SuppliedInput, 'list' | 'places'> & {
  /** The number of items, with the fillers. */
  readonly count: number;
  /** The size of each item before the fillers. */
  readonly sizes: readonly number[];
};

/**
 * A lane's value is in the receipt, and only `combine` drops the rows from a value. So each lane needs two
 * items. Spare seats and skipped views only lower the number of lanes.
 */
export function paddedItemCount(
  { adversary, lossExponent, tier = 'exact' }: Pick<JobPlan, 'adversary' | 'lossExponent' | 'tier'>,
  { seats }: Pick<Gateway, 'seats'>,
): number {
  return 2 * planOf({ adversary, lossExponent, tier, subtasks: subtaskCountMax }, seats, 0).lanes;
}

/** @param countMin - Fillers are appended up to this number of items. */
export async function stageInput(
  job: StageJob,
  tables: readonly UploadedTable[],
  countMin: number,
  session: JobSession,
): Promise<PaddedInput> {
  const { gateway, signal } = session;
  const table = tables.find(({ name, items }) => name === job.scan?.table && items > 0);
  const { cids, sizes, locations } =
    table === undefined ? await uploadItems(job, session) : await scannedItems(job, table);
  const all = [...cids];
  const filler = all.length < countMin ? await gateway.putBlob(fillerItem, signal) : null;
  while (all.length < countMin) all.push(filler!);
  const places = all.map((_, at) => locations?.[at] ?? null);
  return {
    count: all.length,
    sizes,
    list: await gateway.putList(all, signal),
    places: places.some((place) => place !== null)
      ? await gateway.putPlaces(places, signal)
      : undefined,
  };
}

async function scannedItems(
  { scan, items }: StageJob,
  table: UploadedTable,
): Promise<UploadedItems> {
  const { cids, starts, locations } = await table.supplied();
  const { first } = scan!;
  return {
    cids: cids.slice(first, first + items),
    sizes: Array.from({ length: items }, (_, at) => starts[first + at + 1]! - starts[first + at]!),
    locations: locations?.slice(first, first + items),
  };
}

async function uploadItems(job: StageJob, { gateway, signal }: JobSession): Promise<UploadedItems> {
  // These items have up to 16 MiB each, and several stages upload at the same time.
  const uploads = itemUploads({ ...gateway, putsAtOnce: 2 }, signal);
  const cids: Cid[] = [];
  const sizes: number[] = [];
  try {
    for (let index = 0; index < job.items; index++) {
      const item = await job.item(index);
      sizes.push(item.length);
      await uploads.add(item, (cid) => void (cids[index] = cid));
    }
    await uploads.finish();
  } finally {
    await uploads.settled();
  }
  return { cids, sizes };
}
