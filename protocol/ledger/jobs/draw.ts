/** Plans the draw of a job: how many seats check it, and in which public order they are drawn. */

import { hex } from '../../bytes.ts';
import { assumedAdversary } from '../../job/job.ts';
import { recent } from '../../lru.ts';
import { jobLaneCountMax } from '../../params.ts';
import { drawId, drawSeats, laneCut, laneOrder } from '../../sampling/draw.ts';
import { adversarialSeats, planFor, skippedViews, votesNeeded } from '../../sampling/plan.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { featuresOfJob, type JobPlan, type JobRecord, laterTermsOf } from '../job-record.ts';

/** Computes from a job's record how many seats check the job, and how they are drawn. */
export function planOf(
  record: Pick<JobRecord, 'adversary' | 'lossExponent' | 'subtasks' | 'tier' | 'spare' | 'rules'>,
  seats: number,
  skipped: number,
): Pick<JobPlan, 'adversarial' | 'perLane' | 'lanesMax' | 'lanes'> {
  const { adversary, lossExponent, subtasks, tier } = record;
  const { tiers, weights } = featuresOfJob(record);
  const { spare } = laterTermsOf(record);
  const question = { seats, lossExponent, skippedViews: skipped };
  const assumed = assumedAdversary(adversary);
  // Without checks, one seat per lane is enough, and any of those seats can lie.
  const adversarialInTier = (): number => (tier === 'none' ? 0 : votesNeeded(seats, assumed) - 1);
  const adversarial = tiers ? adversarialInTier() : adversarialSeats(seats, assumed);
  const plan = planFor({ ...question, adversarial, spare });
  const { perLane, lanesMax } = plan;
  const most = weights ? jobLaneCountMax : seats;
  return { adversarial, perLane, lanesMax, lanes: Math.min(subtasks, lanesMax, most) };
}

/** Plans the draw of a job that the parent block ordered. */
export function planJob(
  record: JobRecord,
  block: BlockContext,
  offset: number,
  rules: LedgerRules,
): JobPlan {
  const seats = rules.seats.length;
  const skipped = skippedViews({
    next: block,
    parent: { height: record.includedHeight - 1, view: record.parentView },
    anchor: { height: record.anchorHeight, view: record.anchorView },
  });
  return {
    seats,
    seatSetHash: rules.seatSet,
    ...planOf(record, seats, skipped),
    offset,
    skippedViews: skipped,
    drawnMs: block.timeMs,
  };
}

/** The public order of `seats` seats for a wave that follows the parent block. */
export function permutation(
  block: BlockContext,
  wave: number,
  rules: LedgerRules,
  seats: number,
): readonly number[] {
  return drawSeats({
    network: rules.network,
    height: block.parent.height,
    wave,
    beacon: block.beacon,
    seats,
  });
}

/** The id of a draw made by this block. */
export function waveDrawId(block: BlockContext, wave: number, rules: LedgerRules): Uint8Array {
  return drawId({
    network: rules.network,
    height: block.parent.height,
    blockHash: block.parent.hash,
    wave,
    beacon: block.beacon,
  });
}

/** All seats, in the order of a lane. @see spec/protocol/lanes.md F12 */
export function orderOfLane(
  record: JobRecord,
  lane: number,
  network: Uint8Array,
): readonly number[] {
  const { seats, perLane, offset, lanesMax } = record.plan!;
  const draw = { network, height: record.includedHeight, wave: 0, beacon: record.beacon!, seats };
  const name = `${hex(network)}/${draw.height}/${hex(draw.beacon)}/${seats}`;
  const order = permutations.get(name) ?? drawSeats(draw);
  permutations.set(name, order);
  return laneOrder(order, perLane, laneCut({ offset, lane, lanesMax }));
}

// Cached, because all lanes of all jobs in a block use the same permutation.
const permutations = recent<readonly number[]>(64);
