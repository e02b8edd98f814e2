/** Estimates the cost of a query from a local run over a sample of its items. */
import { itemBytesMax } from '../../../../protocol/params.ts';
import type { SingleRun, StagedPlan } from '../../../engines/sql/choose-run.ts';
import type { ScannedTable } from '../../../engines/sql/stages/run.ts';
import { evenIndices } from '../../../program/measure.ts';
import { type JobUsage, type LocalSession, runLocally } from './local.ts';

export type StageCost = Omit<JobUsage, 'table'> & {
  readonly label: string;
  readonly inputs: readonly number[];
};

export type QueryEstimate = {
  readonly stages: readonly StageCost[];
  /** The tables of which only some items ran. */
  readonly sampled: readonly {
    readonly table: string;
    readonly items: number;
    readonly of: number;
  }[];
  /** What the submitter sends to the node, and fetches from it. */
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
};

/** About 64 MiB of rows: enough that the stages of a large table are mostly those of the full run. */
const sampledCountMax = 64;

function sampleOf(table: ScannedTable): ScannedTable {
  if (table.items <= sampledCountMax) return table;
  const indexes = evenIndices(table.items, sampledCountMax);
  return {
    ...table,
    items: indexes.length,
    bytes: Math.round((table.bytes * indexes.length) / table.items),
    item: (index) => table.item(indexes[index]!),
  };
}

/** @throws SqlError */
export async function estimateQuery(
  run: SingleRun | StagedPlan,
  { engine, tables }: { readonly engine: Uint8Array; readonly tables: readonly ScannedTable[] },
  session: LocalSession,
): Promise<QueryEstimate> {
  const isOneItem = run.kind === 'job' && run.onlyItem !== null;
  const samples = tables.map((table) =>
    isOneItem || table.bytes <= itemBytesMax ? table : sampleOf(table),
  );
  const sampled = tables
    .map(({ name, items }, at) => ({ table: name, items: samples[at]!.items, of: items }))
    .filter(({ items, of }) => items < of);
  const ran = await runLocally(run, { engine, tables: samples }, session);
  const factors: number[] = [];
  let uploadedBytes = tables.reduce((sum, { bytes }) => sum + bytes, engine.length);
  let downloadedBytes = ran.result.length;
  const stages = ran.stages.map(({ label, inputs, jobs }, at): StageCost => {
    const { table } = jobs[0]!;
    const sample = sampled.find((one) => one.table === table);
    const isLast = at === ran.stages.length - 1;
    // A later stage is assumed to grow like the most heavily sampled table behind it.
    const factor = sample
      ? sample.of / sample.items
      : isLast || table !== undefined
        ? 1
        : Math.max(1, ...inputs.map((input) => factors[input]!));
    factors.push(factor);
    const scaled = (name: keyof Omit<JobUsage, 'table'>): number =>
      Math.round(factor * jobs.reduce((sum, job) => sum + job[name], 0));
    if (inputs.length > 0 && table === undefined) uploadedBytes += scaled('readBytes');
    if (!isLast) downloadedBytes += scaled('writtenBytes');
    return {
      label,
      inputs,
      items: scaled('items'),
      fuel: scaled('fuel'),
      readBytes: scaled('readBytes'),
      writtenBytes: scaled('writtenBytes'),
    };
  });
  return { stages, sampled, uploadedBytes, downloadedBytes };
}
