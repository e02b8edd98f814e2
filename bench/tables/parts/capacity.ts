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
import type { Grid } from '../../support/benchmark.ts';
import { formatNumber } from '../../support/markdown-table.ts';
import type { SplitShares } from './lone-seat.ts';
import type { ProbeCounts } from './probe.ts';
import { type Run, totalOf } from './probed-network.ts';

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
  /** Whether the ledger gives these calls to other lanes. */
  readonly usesLanes: boolean;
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
type Capacity = { readonly rate: number; readonly limit: Limit };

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

/** @param shares - For calls that the runs have not split, because only a seat's own sandboxes share them. */
export function callCostsOf(
  on: readonly Run[],
  off: readonly Run[],
  { idle, lone }: FixedCosts,
  parts: number,
  shares: SplitShares | undefined,
): CallCosts {
  const node = nodeCostOf(on, idle);
  const beyondLone = (field: keyof SeatCost): number =>
    Math.max(0, node[field] - lone[field] / groupCallsOf(on));
  const callsWithin = (limit: 'fuel' | 'rowBytes' | 'lineBytes'): number =>
    (Number(largeGroupLimits[limit]) * executedCalls(off)) / totalOf(off, limit);
  const serialMs = totalOf(off, 'serialMs') / totalOf(off, 'serialCalls');
  const usesLanes = totalOf(on, 'mergedCalls') > 0;
  const splitCosts = (): Pick<CallCosts, 'partMs' | 'mergeMs'> => {
    if (usesLanes)
      return {
        partMs: totalOf(on, 'partMs') / totalOf(on, 'partCalls'),
        mergeMs: totalOf(on, 'mergedMs') / totalOf(on, 'mergedCalls'),
      };
    if (shares === undefined)
      throw new Error('no call was split, so the capacity needs the section `cores`');
    return { partMs: shares.part * serialMs, mergeMs: shares.merge * serialMs };
  };
  return {
    serialMs,
    usesLanes,
    ...splitCosts(),
    votingMs: beyondLone('votingMs'),
    threadsMs: beyondLone('threadsMs'),
    parts,
    groupCallsMax: Math.min(callsWithin('fuel'), callsWithin('rowBytes'), callsWithin('lineBytes')),
  };
}

function lanesOf(seats: number, { parts, usesLanes }: CallCosts): number {
  if (!usesLanes || seats === 1) return 1;
  return Math.min(planOf(terms, seats, 0).lanesMax, groupLaneCountMax, parts);
}

/** Calls a second, and the largest of the four times. */
export function capacityOf(
  costs: CallCosts,
  { seats, cores, groupCalls, consensusMs, idleShare }: Deployment,
  maySplit = true,
): Capacity {
  const sandboxes = Math.ceil(cores);
  const width = lanesOf(seats, costs) * sandboxes;
  const isSplit = maySplit && width > 1;
  const busiestShare = Math.ceil(costs.parts / width) / costs.parts;
  const times: [Limit, number][] = [
    ['execution', isSplit ? busiestShare * costs.partMs : costs.serialMs],
    ['merge', isSplit ? costs.mergeMs : 0],
    ['node', costs.votingMs + costs.threadsMs / Math.max(1, sandboxes - 1)],
    ['consensus', consensusMs / groupCalls],
  ];
  const callMs = times.reduce((sum, [, ms]) => sum + ms, 0);
  const [limit] = times.reduce((most, one) => (one[1] > most[1] ? one : most));
  return { rate: (1_000 * Math.min(1, cores - idleShare)) / callMs, limit };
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
      const cells = coreCounts.map((cores) => {
        const { rate, limit } = capacityOf(costs, { ...group, cores });
        return `${formatNumber(Number(rate.toPrecision(2)))} ${limit[0]!.toUpperCase()}`;
      });
      return [name, `${seats}`, `${lanesOf(seats, costs)}`, ...cells];
    }),
  );
  const cores = coreCounts.map((count) => (count === 1 ? '1 core' : `${count}`));
  return [['computed calls a second', 'validators', 'lanes', ...cores], ...lines];
}
