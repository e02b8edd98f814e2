/**
 * Computes the capacity of one table from measured processor times.
 *
 * A table runs one group at a time, so its rate is the size of a group over the sum of four times:
 *
 * - *execution*: the calls of the busiest sandbox. Parts are spread over the lanes, and then over their cores.
 * - *merge*: one sandbox compares all records, and runs the calls that conflict.
 * - *node*: a merging seat's work outside its sandboxes. Only the threads that hash can use more cores.
 * - *consensus*: what a group costs even if it has only one call.
 */
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { groupLaneCountMax } from '../../../protocol/ledger/tables/group-lanes.ts';
import { turnLossExponent } from '../../../protocol/ledger/tasks/task.ts';
import { largeGroupLimits } from '../../../protocol/table/encoding/orders.ts';
import type { GroupProfile } from '../../../protocol/table/encoding/profile.ts';
import { isWorthSplitting } from '../../../protocol/table/parts/policy.ts';
import type { Grid } from '../../support/benchmark.ts';
import { formatNumber } from '../../support/markdown-table.ts';
import type { ProbeCounts } from './probe.ts';
import { type Run, totalOf } from './probed-network.ts';
import type { Splitting } from './splitting.ts';

const coreCounts = [1, 2, 4, 8, 16, 32];
/** The default assurance, for a table that is a million blocks old. */
const terms = {
  adversary: '1/5',
  lossExponent: turnLossExponent({ lossExponent: 9, createdHeight: 0 }, 1_000_000),
  tier: 'ledger',
  subtasks: 1,
} as const;

/** Processor milliseconds of one seat. */
export type SeatCost = { readonly votingMs: number; readonly threadsMs: number };

/** The costs that do not grow with the calls: of a millisecond, and of a group with one call. */
export type FixedCosts = { readonly idle: SeatCost; readonly lone: SeatCost };

export const totalMs = ({ votingMs, threadsMs }: SeatCost): number => votingMs + threadsMs;

/** Processor milliseconds of one seat for each call. */
export type CallCosts = SeatCost & {
  readonly serialMs: number;
  readonly partMs: number;
  readonly mergeMs: number;
  readonly parts: number;
  /** For the policy. It has no conflicts, because their cost is in `mergeMs`. */
  readonly profile: GroupProfile;
  /** The calls of a group that reaches one of its limits. */
  readonly groupCallsMax: number;
};

export type Deployment = {
  readonly seats: number;
  /** Under 1 for a share of a core. */
  readonly cores: number;
  readonly groupCalls: number;
  readonly consensusMs: number;
  /** The share of a core that empty blocks take. */
  readonly idleShare: number;
};

type Limit = 'execution' | 'merge' | 'node' | 'consensus';
type Capacity = { readonly rate: number; readonly limit: Limit; readonly lanes: number };

const callsOf = (runs: readonly Run[]): number => runs.reduce((sum, run) => sum + run.calls, 0);

function executedCalls(runs: readonly Run[]): number {
  return totalOf(runs, 'serialCalls') + totalOf(runs, 'mergedCalls');
}

export function groupCallsOf(runs: readonly Run[]): number {
  return executedCalls(runs) / totalOf(runs, 'groups');
}

const seatMsOf = (runs: readonly Run[]): number =>
  runs.reduce((sum, run) => sum + run.ms * run.seats.length, 0);

/** What a seat spends in each millisecond of a run without calls, mostly on empty blocks. */
export function idleCostOf(run: Run): SeatCost {
  const votingMs = totalOf([run], 'votingMs') / seatMsOf([run]);
  return { votingMs, threadsMs: totalOf([run], 'processMs') / seatMsOf([run]) - votingMs };
}

/** What a seat in the group's own lane spends outside its sandboxes for each call, beyond its idle cost. */
export function nodeCostOf(runs: readonly Run[], idle: SeatCost): SeatCost {
  const seatCalls = callsOf(runs) * runs[0]!.seats.length;
  const perCall = (all: keyof ProbeCounts, inLane: keyof ProbeCounts, idleMs: number): number => {
    const laneMs = totalOf(runs, inLane) - idleMs * totalOf(runs, 'laneWallMs');
    const allMs = totalOf(runs, all) - idleMs * seatMsOf(runs);
    return laneMs / executedCalls(runs) + (allMs - laneMs) / seatCalls;
  };
  const votingMs = perCall('votingMs', 'laneVotingMs', idle.votingMs);
  return { votingMs, threadsMs: perCall('processMs', 'laneProcessMs', totalMs(idle)) - votingMs };
}

/** @throws if no call was split */
export function callCostsOf(
  on: readonly Run[],
  off: readonly Run[],
  { idle, lone }: FixedCosts,
  parts: number,
): CallCosts {
  const node = nodeCostOf(on, idle);
  const beyondLone = (field: keyof SeatCost): number =>
    Math.max(0, node[field] - lone[field] / groupCallsOf(on));
  const callsWithin = (limit: 'fuel' | 'rowBytes' | 'lineBytes'): number =>
    (Number(largeGroupLimits[limit]) * executedCalls(off)) / totalOf(off, limit);
  if (totalOf(on, 'mergedCalls') === 0)
    throw new Error('no call was split, so its cost is unknown');
  return {
    serialMs: totalOf(off, 'serialMs') / totalOf(off, 'serialCalls'),
    partMs: totalOf(on, 'partMs') / totalOf(on, 'partCalls'),
    mergeMs: totalOf(on, 'mergedMs') / totalOf(on, 'mergedCalls'),
    profile: {
      calls: totalOf(off, 'sampledCalls'),
      fuel: BigInt(totalOf(off, 'sampledFuel')),
      reads: totalOf(off, 'sampledReads'),
      conflicts: 0,
      keys: [],
    },
    votingMs: beyondLone('votingMs'),
    threadsMs: beyondLone('threadsMs'),
    parts,
    groupCallsMax: Math.min(callsWithin('fuel'), callsWithin('rowBytes'), callsWithin('lineBytes')),
  };
}

/** Calls a second, the largest of the four times, and the lanes that a group gets. */
export function capacityOf(
  costs: CallCosts,
  { seats, cores, groupCalls, consensusMs, idleShare }: Deployment,
  splitting: Splitting,
): Capacity {
  const isSplitAmong = (width: number): boolean =>
    splitting === 'on'
      ? isWorthSplitting(costs.profile, { calls: Math.round(groupCalls), width })
      : splitting === 'forced' && width > 1;
  const planned = seats === 1 ? 1 : planOf(terms, seats, 0).lanesMax;
  const lanesMax = Math.min(planned, groupLaneCountMax, costs.parts);
  const lanes = isSplitAmong(lanesMax) ? lanesMax : 1;
  const sandboxes = Math.ceil(cores);
  const isSplit = lanes > 1 || isSplitAmong(Math.min(sandboxes, costs.parts));
  const width = lanes * sandboxes;
  const busiestShare = Math.ceil(costs.parts / width) / costs.parts;
  const times: [Limit, number][] = [
    ['execution', isSplit ? busiestShare * costs.partMs : costs.serialMs],
    ['merge', isSplit ? costs.mergeMs : 0],
    ['node', costs.votingMs + costs.threadsMs / Math.max(1, sandboxes - 1)],
    ['consensus', consensusMs / groupCalls],
  ];
  const callMs = times.reduce((sum, [, ms]) => sum + ms, 0);
  const [limit] = times.reduce((most, one) => (one[1] > most[1] ? one : most));
  return { rate: (1_000 * Math.min(1, cores - idleShare)) / callMs, limit, lanes };
}

/** @param networks - Their groups are full. */
export function capacityGrid(
  workloads: ReadonlyMap<string, CallCosts>,
  networks: readonly Omit<Deployment, 'cores' | 'groupCalls'>[],
): Grid {
  const lines = [...workloads].flatMap(([name, costs]) =>
    networks.map((network) => {
      const { seats } = network;
      const group = { ...network, groupCalls: costs.groupCallsMax };
      const all = coreCounts.map((cores) => capacityOf(costs, { ...group, cores }, 'on'));
      const cells = all.map(
        ({ rate, limit }) =>
          `${formatNumber(Number(rate.toPrecision(2)))} ${limit[0]!.toUpperCase()}`,
      );
      return [name, `${seats}`, `${all[0]!.lanes}`, ...cells];
    }),
  );
  const cores = coreCounts.map((count) => (count === 1 ? '1 core' : `${count}`));
  return [['computed calls a second', 'validators', 'lanes', ...cores], ...lines];
}
