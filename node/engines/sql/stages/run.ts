/**
 * Runs a query in stages: plans it with the sizes that are known so far, and again when more are.
 *
 * A *stage* is an ordinary job of the SQL engine (`engine-program.ts`), which writes rows or partial
 * groups as *pieces*. `../planner/stages/plan.ts` explains how a query is divided into stages.
 *
 * - `advice.ts` answers the planner's questions from the sizes that `sample.ts` estimates.
 * - `executor.ts` runs each stage once its sources are done, on a network or locally (`host.ts`).
 * - `packing.ts` packs the pieces of earlier stages into the items of the next one.
 * - `exchange.ts` defines the pieces and their hashes, which a verifier compares in `check.ts`.
 *
 * No verdict depends on the advice, the samples or the packing, so a release may change them.
 */

import type { Choose } from '../planner/stages/choices.ts';
import type { StagePlan, StagePlanner } from '../planner/stages/plan.ts';
import {
  jobCountMax,
  type RowOrder,
  type Stage,
  sourcesOf,
  tooManyJobs,
} from '../planner/stages/stage.ts';
import { advise, defaultSizes, type PlanKnowledge, type StageSizes } from './advice.ts';
import { StageExecutor } from './executor.ts';
import type { ScannedTable, StageHost } from './host.ts';
import { bytesOf, OversizeError } from './packing.ts';

export type { ScannedTable, StageHost, StageJob } from './host.ts';

export type StagedRun<Proof> = {
  readonly claim: Uint8Array;
  /** `inputs` are the indexes of the stages that a stage reads. */
  readonly stages: readonly {
    readonly label: string;
    readonly inputs: readonly number[];
    readonly jobs: readonly Proof[];
  }[];
  readonly result: Uint8Array;
};

export type StageRunOptions = {
  /** Divides all target sizes, so that small tables are partitioned too. */
  readonly shrink?: number | undefined;
  /** Whether the query is known to need more fuel than one item has, and the test for such a failure. */
  readonly lacksFuel?: boolean | undefined;
  readonly isOutOfFuel?: (error: unknown) => boolean;
  readonly warn?: (text: string) => void;
};

/** Each new plan may repeat jobs that were already paid for. */
const replanCountMax = 4;

/** Interrupts the planner. */
class SamplesNeeded extends Error {
  readonly stages: readonly Stage[];

  constructor(stages: readonly Stage[]) {
    super('the plan needs samples');
    this.stages = stages;
  }
}

/** If it rejects, jobs may still be running. @throws SqlError; the errors of the host */
export async function runStages<Proof>(
  planner: StagePlanner,
  tables: readonly ScannedTable[],
  host: StageHost<Proof>,
  { shrink = 1, warn, lacksFuel = false, isOutOfFuel }: StageRunOptions = {},
): Promise<StagedRun<Proof>> {
  const sizes = Object.fromEntries(
    Object.entries(defaultSizes).map(([name, bytes]) => [name, bytes / shrink]),
  ) as StageSizes;
  const executors = {
    file: new StageExecutor(host, tables, sizes, 'file'),
    sorted: new StageExecutor(host, tables, sizes, 'sorted'),
  };
  const { estimates, finished } = executors.sorted;
  const oversize = new Set<string>();
  const known: PlanKnowledge = {
    sizes,
    tables,
    oversize,
    estimates: (stages) => {
      const missing = stages.filter(({ contentId }) => !estimates.has(contentId));
      if (missing.length > 0) throw new SamplesNeeded(missing);
      return stages.map(({ contentId }) => estimates.get(contentId)!);
    },
  };
  let rowOrder: RowOrder | undefined;
  for (let replans = 0; ; replans++)
    try {
      const plan = await planWithSamples(
        planner,
        (_, question) => advise(question(), { ...known, lacksFuel }),
        executors.sorted,
      );
      rowOrder = plan.rowOrder;
      const run = await runPlan(plan, executors[plan.rowOrder]);
      for (const warning of plan.warnings) warn?.(warning);
      if (lacksFuel)
        warn?.(
          'one item has too little fuel for the query, so it ran in stages; where it leaves the order open, rows are sorted by value',
        );
      return run;
    } catch (error) {
      if (rowOrder === 'file' && !lacksFuel && isOutOfFuel?.(error)) {
        lacksFuel = true;
        continue;
      }
      if (!(error instanceof OversizeError)) throw error;
      if (
        replans === replanCountMax ||
        error.culprits.every(({ contentId }) => oversize.has(contentId))
      )
        throw error;
      await Promise.all([executors.file.settle(), executors.sorted.settle()]);
      // Other estimates stay as they were, so that the rest of the plan can reuse its jobs.
      for (const { id, contentId } of error.culprits) {
        oversize.add(contentId);
        const estimate = estimates.get(contentId);
        const pieces = finished.get(id)?.pieces;
        if (estimate && pieces) estimates.set(contentId, { ...estimate, bytes: bytesOf(pieces) });
      }
    }
}

/** Each round answers at least one more question, and the planner limits their number. */
async function planWithSamples<Proof>(
  planner: StagePlanner,
  choose: Choose,
  executor: StageExecutor<Proof>,
): Promise<StagePlan> {
  for (;;)
    try {
      return planner.plan(choose);
    } catch (error) {
      if (!(error instanceof SamplesNeeded)) throw error;
      await executor.estimate(error.stages);
    }
}

export async function runPlan<Proof>(
  plan: StagePlan,
  executor: StageExecutor<Proof>,
): Promise<StagedRun<Proof>> {
  const result = await executor.finish(plan.stages.at(-1)!, plan.claim);
  const ids = plan.stages.map(({ id }) => id);
  const stages = plan.stages.map((stage) => ({
    label: stage.label,
    inputs: sourcesOf(stage).map(({ id }) => ids.indexOf(id)),
    jobs: executor.finished.get(stage.id)!.jobs,
  }));
  if (stages.flatMap(({ jobs }) => jobs).length > jobCountMax) throw tooManyJobs();
  return { claim: plan.claim, stages, result };
}
