/** Measures the processor time of a split transition on real processes, as a share of that of replicas. */
import { isDeepStrictEqual } from 'node:util';
import { linesOfBytes, textAt } from '../../protocol/table/row.ts';
import { workBatch } from '../../test/support/tables/owner.ts';
import { defaultPlan } from '../network/large/jobs.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { childrenCpu, exactly, spread, take } from '../support/measure.ts';
import { alternate, seatCounts } from './large-tables.ts';
import { breakEvenOf, type SplitCurve, splitChart } from './split-chart.ts';
import { sitePool, type TableSite } from './table-sites.ts';
import { type BenchReplicas, openBenchReplicas, tableRows } from './writer-tables.ts';

const messageCount = Number(process.env.BENCH_MESSAGES ?? 10_000);
const stepTimesMs = (process.env.BENCH_STEP_MS ?? '0.01,0.1,0.3,1,3')
  .split(',')
  .map(Number)
  .sort((a, b) => a - b);
const shape = { name: 'bank', rowCount: tableRows } as const;
const warmUpStepMs = 0.1;
const comparedRowCount = 50;

/** The turns of the loop of `bank` that take one millisecond of processor time in the sandbox. */
async function calibrate(): Promise<number> {
  const seats = 4;
  const rowCount = 20;
  const turns = 200_000;
  const { apply, stop } = await openBenchReplicas({ ...shape, rowCount }, seats);
  const batch = workBatch(rowCount, rowCount, turns);
  const times: number[] = [];
  try {
    while (times.length < 5) times.push((await take(() => apply({ batch }))).cpuMs);
    return (seats * rowCount * turns) / spread(times).median;
  } finally {
    await stop();
  }
}

function contendersFor(site: TableSite, replicas: BenchReplicas, turns: number) {
  const batch = workBatch(messageCount, tableRows, Math.round(turns));
  const messages = linesOfBytes(batch).map((line) => {
    const [key, message] = JSON.parse(line);
    return { key, message };
  });
  const applyInBulk = async (): Promise<void> => {
    const { order } = await site.owner.apply(site.address, { messages });
    if (order) throw new Error('the batch is too small to be split: raise BENCH_MESSAGES');
    await site.stored();
  };
  const replicasMs = async (): Promise<number> => {
    // The idle validators are children of this process too, and the replicas must not pay for them.
    const before = childrenCpu(site.pid).allMs;
    const { cpuMs } = await take(() => replicas.apply({ batch }));
    return cpuMs - (childrenCpu(site.pid).allMs - before);
  };
  return [
    { name: 'Anwansi', measure: async () => (await take(applyInBulk)).cpuMs },
    { name: 'PBFT', measure: replicasMs },
  ];
}

async function compareRows({ owner, address }: TableSite, replicas: BenchReplicas): Promise<void> {
  for (const line of linesOfBytes(workBatch(comparedRowCount, tableRows, 0))) {
    const key = textAt(line);
    const { value } = await owner.get(address, key);
    const isSame = isDeepStrictEqual(value, JSON.parse(replicas.row(key)!));
    if (!isSame || !('noise' in Object(value))) throw new Error(`the row ${key} is wrong`);
  }
}

const sites = sitePool();

async function measure(seats: number, turnsPerMs: number, effort: Effort) {
  const site = (await sites.open(['format 2'], shape, seats))[0]!;
  const replicas = await openBenchReplicas(shape, seats);
  const { perLane } = defaultPlan(seats);
  const size = `n = ${seats}, l = ${perLane}`;
  const rows: Row[] = [];
  const points: SplitCurve['points'][number][] = [];
  try {
    for (const one of contendersFor(site, replicas, warmUpStepMs * turnsPerMs)) await one.measure();
    for (const stepMs of stepTimesMs) {
      const what = `${size}: ${formatNumber(messageCount)} steps of ${stepMs} ms`;
      const contenders = contendersFor(site, replicas, stepMs * turnsPerMs);
      const row = (await alternate(what, 'ms', effort.runs(5), contenders))[0]!;
      const share = row.against!.ratio.median;
      rows.push({ ...row, note: `${formatNumber((share * seats) / perLane)} times l/n` });
      points.push({ stepMs, share });
    }
    await compareRows(site, replicas);
  } finally {
    await replicas.stop();
  }
  const evenMs = breakEvenOf(points);
  if (evenMs !== null)
    rows.push({ what: `${size}: break-even step`, unit: 'ms', figure: exactly(evenMs) });
  return { seats, perLane, points, rows };
}

/**
 * The runs alternate, and 50 changed rows are compared afterward.
 * `BENCH_SEATS`, `BENCH_ROWS` and `BENCH_MESSAGES` set the sizes, and `BENCH_STEP_MS` the loop's times.
 */
export const split: Benchmark = {
  name: 'split',
  question: 'How much of the processor time of replicas does a split transition take?',
  run: async (effort) => {
    const turnsPerMs = await calibrate();
    const curves: (SplitCurve & { readonly rows: readonly Row[] })[] = [];
    for (const seats of seatCounts)
      curves.push(await measure(seats, turnsPerMs, effort).finally(sites.stop));
    const workload = `${formatNumber(messageCount)} steps on ${formatNumber(tableRows)} rows`;
    return { rows: curves.flatMap(({ rows }) => rows), chart: splitChart(curves, workload) };
  },
};
