/** Computes what a job costs a whole network, and what it would cost replicas, from the costs of one node. */

import { usefulLanes } from '../../../node/client/preflight/paid-combines.ts';
import { parametersFor } from '../../../node/validator/runtime/parameters.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { defaultPlan } from './jobs.ts';

/** The average processor time of one node, without its sandboxes. */
export type NodeCosts = {
  readonly seats: number;
  readonly blockMs: number;
  /** A job with its blocks: with as few lanes as the client ever chooses, and with all lanes. */
  readonly shortJobMs: number;
  readonly allLanesMs: number;
  /** Between blocks. */
  readonly idleMsPerSecond: number;
};

/** Replicas order a job in one block, and all execute it. They pay for no replies and no heartbeats. */
export function replicasMs({ seats, blockMs }: NodeCosts, workMs: number): number {
  return seats * (blockMs + workMs);
}

/** The job is alone in the network, so it pays for all heartbeats while each seat works on one core. */
export function networkMs(costs: NodeCosts, workMs: number, fuelPerMs: number): number {
  const { seats, blockMs, shortJobMs, allLanesMs, idleMsPerSecond } = costs;
  const { perLane, lanesMax } = defaultPlan(seats);
  const lanes = Math.min(lanesMax, usefulLanes(workMs * fuelPerMs, seats));
  const jobMs = shortJobMs + ((allLanesMs - shortJobMs) * (lanes - 1)) / (lanesMax - 1);
  const idleShare =
    blockMs / parametersFor(defaultRules, seats).heartbeatMs + idleMsPerSecond / 1_000;
  return perLane * workMs + seats * (jobMs + (idleShare * workMs) / lanes);
}

/** The work from which a job is cheaper than on replicas, to within 1 %. */
export function breakEvenMs(ratioAt: (workMs: number) => number): number {
  let workMs = 3_600_000;
  while (workMs > 1 && ratioAt(workMs / 1.01) < 1) workMs /= 1.01;
  return workMs;
}
