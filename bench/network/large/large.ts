/**
 * Measures what blocks and jobs cost in large networks, and compares a job with replicas.
 *
 * One computer cannot run a thousand nodes, so the benchmark has these parts:
 *
 * - `one-node.ts` measures one real node (`real-node.ts`). This process holds the keys of all other
 *   seats, signs their votes (`seats.ts`) and statements (`jobs.ts`), and delivers them over libp2p
 *   (`peers.ts`).
 * - `processes.ts` measures small networks of real processes, which also checks the simulation.
 * - `model.ts` computes the cost of the whole network from that of a node, and `chart.ts` draws it.
 *
 * A node's turns as leader, collector and lane member are weighted by how often they occur.
 * bench/README.md lists what these measurements do not show.
 */
import { resolve } from 'node:path';
import { packageRoot } from '../../../test/support/cli/anwansi-process.ts';
import type { Benchmark, Effort, Figures, Row } from '../../support/benchmark.ts';
import { formatNumber } from '../../support/markdown-table.ts';
import { exactly, paired } from '../../support/measure.ts';
import { type CostCurve, costChart, jobLengths } from './chart.ts';
import { defaultPlan } from './jobs.ts';
import { breakEvenMs, type NodeCosts, networkMs, replicasMs } from './model.ts';
import { measureOneNode, type RoleCosts } from './one-node.ts';
import { measureProcesses, type ProcessCosts } from './processes.ts';

function row(
  what: string,
  unit: string,
  value: number,
  name: string,
  baseline: number | undefined,
): Row {
  return baseline === undefined
    ? { what, unit, figure: exactly(value) }
    : paired(what, unit, [value], { name, values: [baseline] });
}

function nodeRows(own: RoleCosts, released: NodeCosts | undefined): readonly Row[] {
  const of = (what: string, field: keyof NodeCosts): Row =>
    row(`one node of ${own.seats}: ${what}`, 'ms', own[field], 'released', released?.[field]);
  if (own.collectorMs === null) throw new Error('the node offered no routes to collectors');
  return [
    { ...of('a block', 'blockMs'), note: `as a collector: ${formatNumber(own.collectorMs)} ms` },
    of('a short job', 'shortJobMs'),
    of('a job on all lanes', 'allLanesMs'),
    of('a second between blocks', 'idleMsPerSecond'),
  ];
}

function checkRows({ seats, blockMs, allLanesMs }: NodeCosts, real: ProcessCosts): readonly Row[] {
  return [
    row(`one node of ${seats}: a block`, 'ms', blockMs, 'real processes', real.blockMs),
    row(`one node of ${seats}: a job`, 'ms', allLanesMs, 'real processes', real.jobMs),
  ];
}

function curveRows({ seats, perLane, ratioAt, measured }: CostCurve): readonly Row[] {
  const unit = '× replicas';
  const note = `break-even at ${formatNumber(breakEvenMs(ratioAt))} ms of work`;
  return [
    ...Object.entries(jobLengths).map(([name, ms], at) => ({
      ...row(
        `${seats} seats, ${name} of work, computed`,
        unit,
        ratioAt(ms),
        'l/n',
        perLane / seats,
      ),
      ...(at === 0 ? { note } : {}),
    })),
    ...measured.map(({ workMs, ratio }) =>
      row(
        `${seats} seats, ${formatNumber(workMs)} ms of work, measured`,
        unit,
        ratio,
        'computed',
        ratioAt(workMs),
      ),
    ),
  ];
}

async function run(effort: Effort): Promise<Figures> {
  const released = process.env.BENCH_RELEASED;
  const rows: Row[] = [];
  const networks: NodeCosts[] = [];
  for (const seats of [64, 256, 1_000]) {
    const own = await measureOneNode(packageRoot, seats, effort);
    rows.push(
      ...nodeRows(
        own,
        released ? await measureOneNode(resolve(released), seats, effort) : undefined,
      ),
    );
    networks.push(own);
  }
  const four = await measureProcesses(4, [1_000, 10_000], effort);
  const seven = await measureProcesses(7, [], effort);
  const simulatedSeven = await measureOneNode(packageRoot, 7, effort);
  const sixteen = await measureProcesses(16, [1_000], effort);
  const simulatedSixteen = await measureOneNode(packageRoot, 16, effort);
  rows.push(...checkRows(simulatedSeven, seven), ...checkRows(simulatedSixteen, sixteen));
  const longest = four.jobs.at(-1)!;
  const curveOf = (costs: NodeCosts, jobs: ProcessCosts['jobs']): CostCurve => ({
    seats: costs.seats,
    perLane: defaultPlan(costs.seats).perLane,
    ratioAt: (ms) => networkMs(costs, ms, longest.fuel / longest.workMs) / replicasMs(costs, ms),
    measured: jobs.map(({ workMs, allMs }) => ({
      workMs,
      ratio: allMs / replicasMs(costs, workMs),
    })),
  });
  // Real processes cannot be kept from making blocks, so the time between blocks is that of a lone node.
  const smallCurve = (
    seats: number,
    { blockMs, jobMs, jobs }: ProcessCosts,
    { idleMsPerSecond }: NodeCosts,
  ) => curveOf({ seats, blockMs, shortJobMs: jobMs, allLanesMs: jobMs, idleMsPerSecond }, jobs);
  const curves = [
    smallCurve(4, four, simulatedSeven),
    smallCurve(16, sixteen, simulatedSixteen),
    ...networks.map((costs) => curveOf(costs, [])),
  ];
  return { rows: [...curves.flatMap(curveRows), ...rows], chart: costChart(curves) };
}

export const large: Benchmark = {
  name: 'large',
  question: 'When is a job cheaper than on replicas, and what does a large network cost each node?',
  details: /1 hour|measured|between blocks|one node of (64|256)|^(16|256) seats, 1 s/,
  run,
};
