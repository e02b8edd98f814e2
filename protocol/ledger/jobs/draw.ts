/** Draws the lanes of jobs that the parent block ordered, and the next waves of open lanes. */

import { assert, mark } from '../../assert.ts';
import { adversaryDenominator } from '../../job/job.ts';
import { currentWave, emptyLane } from '../../lane/legacy/lane.ts';
import { awaitsWave, drawWave } from '../../lane/legacy/phases.ts';
import { jobLaneCountMax } from '../../params.ts';
import { cutLane, drawId, drawSeats, laneCut } from '../../sampling/draw.ts';
import {
  adversarialSeats,
  planFor,
  skippedViews,
  skippedWaveViews,
  tolerableSeats,
} from '../../sampling/plan.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import type { StateCursor } from '../state.ts';
import { rulesOfLane } from './order.ts';
import { featuresOfJob, type JobPlan, type JobRecord } from './record.ts';

/**
 * Draws wave 0 of every job of the parent block from the beacon of this one.
 * @see spec/protocol/ledger.md L19
 */
export function drawJobs(cursor: StateCursor, block: BlockContext, rules: LedgerRules): void {
  const ids = cursor.ordered();
  if (ids.length === 0) return;
  const order = permutation(block, 0, rules, rules.seats.length);
  let offset = 0;
  for (const id of ids) {
    const record = cursor.job(id);
    assert(record !== null, 'an ordered job has a record');
    mark('L19');
    const plan = planJob(record, block, offset, rules);
    offset += plan.lanes;
    const running: JobRecord = { ...record, state: 'running', reason: 'JOB_AWAITS_LANES', plan };
    cursor.setJob(id, running);
    const base = block.parent.height;
    for (let lane = 0; lane < plan.lanes; lane++) {
      const cut = laneCut({ offset: plan.offset, lane, lanesMax: plan.lanesMax });
      const draw = {
        base,
        drawId: waveDrawId(block, 0, rules),
        skippedViews: plan.skippedViews,
        order: cutLane(order, plan.perLane, cut),
      };
      cursor.setLane(id, lane, drawWave(emptyLane, rulesOfLane(running, rules, lane), draw));
    }
  }
  cursor.setOrdered([]);
}

/** Computes from a job's record how many seats check the job, and how they are drawn. */
export function planOf(
  record: Pick<JobRecord, 'adversary' | 'lossExponent' | 'subtasks' | 'tier' | 'spare' | 'rules'>,
  seats: number,
  skipped: number,
): Pick<JobPlan, 'adversarial' | 'perLane' | 'lanesMax' | 'lanes'> {
  const { adversary, lossExponent, subtasks, tier, spare = 0 } = record;
  const question = { seats, lossExponent, skippedViews: skipped };
  // Without checks, one seat per lane is enough, and any of those seats can lie.
  const denominator = adversaryDenominator(adversary);
  const adversarial =
    tier === undefined
      ? adversarialSeats(seats, denominator)
      : tier === 'none'
        ? 0
        : tolerableSeats(seats, denominator);
  const plan = planFor({ ...question, adversarial, spare });
  const { perLane, lanesMax } = plan;
  const most = featuresOfJob(record).weights ? jobLaneCountMax : seats;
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

/**
 * Draws the next wave of every lane whose wave closed in the parent block.
 * @see spec/protocol/ledger.md L20
 */
export function drawWaves(cursor: StateCursor, block: BlockContext, rules: LedgerRules): void {
  for (const id of cursor.open()) {
    const record = cursor.job(id)!;
    if (record.plan === null) continue;
    for (let lane = 0; lane < record.plan.lanes; lane++) {
      const state = cursor.lane(id, lane)!;
      if (!awaitsWave(state)) continue;
      const { closed, commitClose: height, commitCloseView: view } = currentWave(state);
      assert(closed === block.parent.height, 'a lane waits one block for its next wave');
      mark('L20');
      const wave = state.waves.length;
      const before = cursor.recent(block.parent.height - 1);
      assert(
        before !== null && height !== null && view !== null,
        'a wave closes after its commits',
      );
      const draw = {
        base: block.parent.height,
        drawId: waveDrawId(block, wave, rules),
        skippedViews: skippedWaveViews({
          next: block,
          parent: before,
          commitClose: { height, view },
        }),
        order: permutation(block, wave, rules, record.plan.seats),
      };
      cursor.setLane(id, lane, drawWave(state, rulesOfLane(record, rules, lane), draw));
    }
  }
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
