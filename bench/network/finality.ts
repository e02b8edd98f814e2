/** Measure how long a job of one item takes from submit to settled, in milliseconds and hops. */
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import { defaultRules } from '../../protocol/versions.ts';
import {
  type MeasuredJob,
  orTimeoutRow,
  primesJob,
  runJob,
  runJobs,
  wavesText,
} from '../jobs/job.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly, growthRow, paired, slope, spread } from '../support/measure.ts';
import { startMeasured } from '../support/network.ts';
import { simulatedSettleMs } from './simulated-job.ts';

const sizes = [4, 7, 13];
/** With these delays, a block takes longer than the minimum step of chain time, so its hops set the pace. */
const delaysMs = [50, 75, 100];

async function run(effort: Effort): Promise<readonly Row[]> {
  const rows: Row[] = [];
  const costs: [number, number][] = [];
  for (const seats of sizes)
    rows.push(
      ...(await orTimeoutRow(`n = ${seats}: submit to settled`, async () => {
        const jobs = await jobsOf(seats, 0, effort.runs(seats > 7 ? 5 : 9));
        costs.push([seats, spread(jobs.map(({ settledMs }) => settledMs)).median]);
        return jobRows(seats, jobs);
      })),
    );
  if (costs.length > 1) rows.push(growthRow('submit to settled, as seats grow', costs));
  for (const seats of sizes) rows.push(hopRow(seats, simulatedHops(seats, effort.runs(5))));
  rows.push(...(await orTimeoutRow('n = 4: hops of real nodes', () => delayedHops(effort))));
  return rows;
}

function jobRows(seats: number, jobs: readonly MeasuredJob[]): readonly Row[] {
  const settled = jobs.map(({ settledMs }) => settledMs);
  const { stepMs, name } = chainStep;
  const least = jobs.map(({ blocks }) => (blocks - 1) * stepMs);
  const blocks = spread(jobs.map((job) => job.blocks));
  return [
    {
      ...paired(`n = ${seats}: submit to settled`, 'ms', settled, { name, values: least }),
      note: wavesText(jobs),
    },
    paired(`n = ${seats}: the same`, 'ms', settled, {
      name: 'submit to ordered, where replicas would begin to execute',
      values: jobs.map(({ orderedMs }) => orderedMs),
    }),
    { what: `n = ${seats}: blocks`, unit: 'blocks', figure: blocks },
  ];
}

/** Blocks cannot follow one another faster; n blocks have n - 1 steps between them. */
const chainStep = {
  name: 'minimum time that the block interval permits',
  stepMs: parametersFor(defaultRules, sizes[0]!).stepMinMs,
};

async function jobsOf(
  seats: number,
  oneWayMs: number,
  runs: number,
): Promise<readonly MeasuredJob[]> {
  const network = await startMeasured({ seats, oneWayMs });
  try {
    return await runJobs(runs, () => runJob(network, primesJob(1)));
  } finally {
    await network.stop();
  }
}

/** Hops on the critical path: by how much the time grows with the delay of one hop. */
function simulatedHops(seats: number, runs: number): number[] {
  return Array.from({ length: runs }, (_, run) =>
    slope(delaysMs.map((ms) => [ms, simulatedSettleMs(seats, ms, run + 1)])),
  );
}

function hopRow(seats: number, hops: readonly number[]): Row {
  return {
    what: `n = ${seats}: hops in virtual time`,
    unit: 'hops',
    figure: spread(hops),
    note: `slope over ${delaysMs.join(', ')} ms a hop`,
  };
}

/** The same on real nodes with slow ports: questions for programs and blocks are paid as well. */
async function delayedHops(effort: Effort): Promise<readonly Row[]> {
  const points: [number, number][] = [];
  for (const delayMs of [delaysMs[0]!, delaysMs.at(-1)!])
    for (const { settledMs } of await jobsOf(4, delayMs, effort.runs(3)))
      points.push([delayMs, settledMs]);
  return [
    {
      what: 'n = 4: hops of real nodes with slow ports',
      unit: 'hops',
      figure: exactly(slope(points)),
      note: `slope through ${points.length} jobs`,
    },
  ];
}

export const finality: Benchmark = {
  name: 'finality',
  question: 'How long does one job take from submit to settled, and how many hops is that?',
  details: /the same|: blocks|as seats grow|n = (7|13): hops/,
  run,
};
