/**
 * Measures what a table gains by running its transactions in parts, and computes its capacity.
 *
 * Two cores cannot show separate computers. So each of six validators is pinned to a core, and runs with its
 * sandboxes in one of four turns. The same processes then take turns with splitting on and off.
 *
 * - `probe.ts` runs in each validator, and `probed-network.ts` drives those.
 * - `workloads.ts` has their tables, and `lone-seat.ts` and `conflicts.ts` have the rows without a network.
 * - `capacity.ts` computes the rates of other networks from the costs that the probes have counted.
 */
import { wait } from '../../../node/base/async.ts';
import { measureBlockMs } from '../../network/large/one-node.ts';
import type { Benchmark, Effort, Grid, Row } from '../../support/benchmark.ts';
import { formatNumber } from '../../support/markdown-table.ts';
import { mean, paired, spread } from '../../support/measure.ts';
import { runSections } from '../../support/sections.ts';
import { alternate, roundMs } from '../large-tables.ts';
import { withCleanup } from '../mirror.ts';
import {
  type CallCosts,
  callCostsOf,
  capacityGrid,
  capacityOf,
  type FixedCosts,
  groupCallsOf,
  idleCostOf,
  nodeCostOf,
  totalMs,
} from './capacity.ts';
import { conflictRows } from './conflicts.ts';
import { loneGroupCalls, loneSeatRow } from './lone-seat.ts';
import {
  cappedSix,
  openProbedNetwork,
  type ProbedNetwork,
  type Run,
  rateOfRun,
  totalOf,
  versions,
} from './probed-network.ts';
import type { Splitting } from './splitting.ts';
import { type WorkloadKind, workloads } from './workloads.ts';

const share = 1 / cappedSix.turns.length;
const seatCounts = [4, 16, 64, 256];
/** The smallest network that `large` simulates. Smaller ones get the cost of six real validators. */
const simulatedSeatsMin = 7;
/** A block is sampled many times for one figure, so `BENCH_RUNS` must not limit that. */
const blockEffort: Effort = { runs: (full) => full };

/** The runs of one table with one setting. */
type Series = {
  readonly name: Splitting;
  readonly runs: Run[];
  readonly measure: () => Promise<number>;
};
type LoadedTable = {
  readonly on: Series;
  readonly off: Series;
  readonly fixedCosts: () => Promise<FixedCosts>;
  readonly check: () => Promise<void>;
};
/** A table on the capped validators. */
type Measured = Pick<LoadedTable, 'on' | 'off'> & {
  readonly what: string;
  readonly kind: WorkloadKind;
  readonly fixed: FixedCosts;
};
/** What the earlier sections leave for the capacity. */
type Findings = { readonly measured: Measured[]; loneSeat?: Row };
type Section = (effort: Effort, findings: Findings) => Promise<{ rows: Row[]; grid?: Grid }>;

async function openLoaded(
  network: ProbedNetwork,
  kind: WorkloadKind,
  ms: number,
  on: Splitting = 'on',
): Promise<LoadedTable> {
  const { call, check } = await kind.open(network.site);
  const load = { call, flight: Number(process.env.BENCH_FLIGHT ?? kind.flight), ms };
  // Every seat compiles the program, and the writer learns the size of an order.
  await network.run(on, { ...load, ms: roundMs / 2 }, false);
  const series = (splitting: Splitting): Series => {
    const runs: Run[] = [];
    const measure = async (): Promise<number> => {
      runs.push(await network.run(splitting, load));
      return rateOfRun(runs.at(-1)!);
    };
    return { name: splitting, runs, measure };
  };
  const fixedCosts = async (): Promise<FixedCosts> => {
    const idle = idleCostOf(
      await network.run('on', { call: () => wait(roundMs / 2), flight: 1, ms: 0 }),
    );
    const writes = await network.run('on', { call, flight: 1, ms: roundMs / 4 }, false);
    return { idle, lone: nodeCostOf([writes], idle) };
  };
  return { on: series(on), off: series('off'), fixedCosts, check };
}

/** @throws if the probe has not switched splitting off */
async function compare(what: string, runs: number, { on, off }: LoadedTable): Promise<Row> {
  const [row] = await alternate(what, '/s', runs, [on, off]);
  if (totalOf(off.runs, 'partCalls') > 0)
    throw new Error('a group was split although splitting was off');
  const merged = totalOf(on.runs, 'mergedCalls');
  const percent = Math.round((100 * merged) / (merged + totalOf(on.runs, 'serialCalls')));
  return { ...row!, note: `${percent}% of calls split` };
}

/** The goals are ratios of 2 for the loop, and 1.3 for TPC-C, which misses it. */
function sixValidators(kind: WorkloadKind, ms: number, on?: Splitting): Section {
  return (effort, { measured }) =>
    withCleanup(async (cleanup) => {
      const table = await openLoaded(await openProbedNetwork(cappedSix, cleanup), kind, ms, on);
      const what = `six capped validators, ${kind.name}`;
      const row = await compare(on ? `${what}, ${on}` : what, effort.runs(3), table);
      const fixed = await table.fixedCosts();
      await table.check();
      measured.push({ what, kind, fixed, on: table.on, off: table.off });
      return { rows: [row] };
    });
}

/** The goal is a ratio of 1.3, which is missed. */
const oneSeat: Section = async (effort, findings) => {
  findings.loneSeat = await loneSeatRow(effort.runs(3));
  return { rows: [findings.loneSeat] };
};

/** The goal is a ratio of at least 0.9, which the loop misses. */
const fourValidators: Section = (effort) =>
  withCleanup(async (cleanup) => {
    const network = await openProbedNetwork({ seats: 4, cores: [] }, cleanup);
    const rows: Row[] = [];
    const { payments, tpcc, loop, conflictingLoop } = workloads;
    for (const kind of [payments, tpcc, loop, conflictingLoop]) {
      const table = await openLoaded(network, kind, 0.75 * roundMs);
      rows.push(await compare(`four validators, ${kind.name}`, effort.runs(3), table));
      await table.check();
    }
    return { rows };
  });

function checkRow({ what, fixed }: Measured, { name, runs }: Series, costs: CallCosts): Row {
  const computed = runs.map((run) => {
    const group = {
      groupCalls: groupCallsOf([run]),
      consensusMs: totalMs(fixed.lone),
      idleShare: totalMs(fixed.idle),
    };
    return capacityOf(costs, { seats: cappedSix.seats, cores: share, ...group }, name).rate;
  });
  return paired(`computed: ${what}, ${name}`, '/s', computed, {
    name: 'measured',
    values: runs.map(rateOfRun),
  });
}

function loneCheckRow({ against }: Row, costs: CallCosts): Row {
  const rateOn = (cores: number): number =>
    capacityOf(
      costs,
      { seats: 1, cores, groupCalls: loneGroupCalls, consensusMs: 0, idleShare: 0 },
      'forced',
    ).rate;
  const measured = { name: 'measured', values: [against!.ratio.median] };
  return paired(
    'computed: one seat, two cores against one',
    'times',
    [rateOn(2) / rateOn(1)],
    measured,
  );
}

function costRow(name: string, costs: CallCosts): Row {
  const { serialMs, partMs, mergeMs, groupCallsMax } = costs;
  const others = { 'in a part': partMs, merge: mergeMs, node: totalMs(costs) };
  const times = Object.entries(others).map(([what, ms]) => `${what} ${formatNumber(ms)}`);
  return {
    what: `one call in the sandbox, ${name}`,
    unit: 'ms',
    figure: spread([serialMs]),
    note: `${times.join(', ')}; ${formatNumber(Math.round(groupCallsMax))} fill a group`,
  };
}

/** A group's cost among six real validators is scaled by that of a block among simulated ones. */
const capacity: Section = async (_, { measured, loneSeat }) => {
  if (measured.length === 0) throw new Error('the capacity needs the section `loop` or `tpcc`');
  const costs = new Map(
    measured.map(({ kind, on, off, fixed }) => [
      kind.name,
      callCostsOf(on.runs, off.runs, fixed, kind.parts),
    ]),
  );
  const groupMs = mean(measured.map(({ fixed }) => totalMs(fixed.lone)));
  const idleShare = mean(measured.map(({ fixed }) => totalMs(fixed.idle)));
  const blockMs = (seats: number): Promise<number> =>
    measureBlockMs(versions.root, seats, blockEffort);
  const smallBlockMs = await blockMs(simulatedSeatsMin);
  const networks = [];
  for (const seats of seatCounts) {
    const scale = seats < simulatedSeatsMin ? 1 : (await blockMs(seats)) / smallBlockMs;
    networks.push({ seats, consensusMs: scale * groupMs, idleShare: scale * idleShare });
  }
  const scaled = networks.map(({ seats, consensusMs }) => `${seats}: ${Math.round(consensusMs)}`);
  const rows: Row[] = [
    ...Array.from(costs, (entry) => costRow(...entry)),
    {
      what: 'a group of one call, six validators',
      unit: 'ms',
      figure: spread([groupMs]),
      note: `computed for ${scaled.join(', ')}`,
    },
    ...measured.flatMap((one) =>
      [one.on, one.off].map((series) => checkRow(one, series, costs.get(one.kind.name)!)),
    ),
  ];
  const tpccCosts = costs.get(workloads.tpcc.name);
  if (loneSeat && tpccCosts) rows.push(loneCheckRow(loneSeat, tpccCosts));
  return { rows, grid: capacityGrid(costs, networks) };
};

const sections: Readonly<Record<string, Section>> = {
  // A group of the loop takes seven seconds without splitting.
  loop: sixValidators(workloads.loop, 2 * roundMs),
  tpcc: sixValidators(workloads.tpcc, roundMs, 'forced'),
  conflicts: async (effort) => ({ rows: await conflictRows(effort.runs(5)) }),
  cores: oneSeat,
  uncapped: fourValidators,
  capacity,
};

export const parts: Benchmark = {
  name: 'parts',
  question: "How much do more validators and cores add to one table's capacity?",
  run: async (effort) => {
    const findings: Findings = { measured: [] };
    const found = await runSections(sections, (section) => section(effort, findings));
    const grid = found.at(-1)?.grid;
    return { rows: found.flatMap(({ rows }) => rows), ...(grid && { grid }) };
  },
};
