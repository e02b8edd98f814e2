/**
 * Draws, advances and ends the jobs of rules 1, whose seats reveal their claims.
 *
 * This folder has the parts of the ledger that only networks of earlier rules run. Those rules are
 * sealed, so their behavior never changes. `../modules.ts` selects the parts by a network's version:
 *
 * - Rules 1: this file. Every block checks every open lane (`../../lane/legacy/`).
 * - Rules 1 to 3: `unlimited.ts` does all work that is due, because their blocks have no weight limit.
 * - Rules 3: `machines.ts` gives each turn of a machine a job of its own.
 *
 * The rules for this file are in spec/protocol/ledger.md.
 */

import type { JobEnd } from '../../../contracts-sim/contracts.ts';
import { assert, mark } from '../../assert.ts';
import { messageHash } from '../../job/statement.ts';
import { lastWave } from '../../lane/lane.ts';
import {
  emptyLegacyLane,
  type LegacyLane,
  type LegacySlot,
  legacyLaneCodec,
  slotVotes,
} from '../../lane/legacy/lane.ts';
import { orderLegacyStatement } from '../../lane/legacy/order.ts';
import {
  abstainedClass,
  drawLegacyWave,
  endLegacyBlock,
  legacyLaneFuel,
} from '../../lane/legacy/phases.ts';
import { awaitsDraw } from '../../lane/phases.ts';
import { cutLane, laneCut } from '../../sampling/draw.ts';
import { skippedWaveViews } from '../../sampling/plan.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import { commonLaneRules, type JobPlan, type JobRecord } from '../job-record.ts';
import { permutation, planJob, waveDrawId } from '../jobs/draw.ts';
import { type EndedJob, endJob, jobEnd, type LaneEnd, removeLanes } from '../jobs/end.ts';
import type { OrderStatement } from '../jobs/order.ts';
import { type StateCursor, type StatePlace, stateKeys } from '../state.ts';
import { closeLegacyLane } from './closed-lane.ts';

export function legacyLaneEntry(
  cursor: StateCursor,
  job: Uint8Array,
  lane: number,
): StatePlace<LegacyLane> {
  return cursor.place(legacyLaneCodec, stateKeys.lane(job, lane));
}

/**
 * Draws wave 0 of every job of the parent block from the beacon of this one.
 * @see spec/protocol/ledger.md L19
 */
export function drawLegacyJobs(cursor: StateCursor, block: BlockContext, rules: LedgerRules): void {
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
      legacyLaneEntry(cursor, id, lane).set(
        drawLegacyWave(emptyLegacyLane, rulesOfLegacyLane(running, rules, lane), draw),
      );
    }
  }
  cursor.setOrdered([]);
}

/**
 * Draws the next wave of every lane whose wave closed in the parent block.
 * @see spec/protocol/legacy.md L20
 */
export function drawLegacyWaves(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): void {
  for (const id of cursor.open()) {
    const record = cursor.job(id)!;
    if (record.plan === null) continue;
    for (let lane = 0; lane < record.plan.lanes; lane++) {
      const state = legacyLaneEntry(cursor, id, lane).existing();
      if (!awaitsDraw(state)) continue;
      const { closed, commitClose: height, commitCloseView: view } = lastWave(state);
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
      legacyLaneEntry(cursor, id, lane).set(
        drawLegacyWave(state, rulesOfLegacyLane(record, rules, lane), draw),
      );
    }
  }
}

export const orderInLegacyLane: OrderStatement = (cursor, record, signed, { height }, rules) => {
  const { statement } = signed;
  const { job, lane } = statement;
  const laneRules = rulesOfLegacyLane(record, rules, lane);
  const before = legacyLaneEntry(cursor, job, lane).existing();
  const change = orderLegacyStatement(before, laneRules, statement, messageHash(signed), height);
  if (!change.ok) return change.code;
  legacyLaneEntry(cursor, job, lane).set(change.lane);
  return null;
};

/** The rules of a lane of a drawn job. */
export function rulesOfLegacyLane(
  record: JobRecord,
  rules: LedgerRules,
  lane: number,
): ReturnType<typeof commonLaneRules> {
  return commonLaneRules(record, record.plan!, rules.genesis.parameters, lane);
}

/**
 * Evaluates every open lane after the items of a block, and settles what can be settled. Returns
 * the jobs that end.
 * @see spec/protocol/ledger.md L34 to L38
 */
export function endLegacyJobs(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const open = cursor.open();
  const ended: EndedJob[] = [];
  const left = open.filter((id) => {
    const record = cursor.job(id);
    assert(record !== null, 'an open job has a record');
    if (record.plan === null) return true;
    const lanes: LegacyLane[] = [];
    for (let lane = 0; lane < record.plan.lanes; lane++) {
      const before = legacyLaneEntry(cursor, id, lane).existing();
      const laneRules = rulesOfLegacyLane(record, rules, lane);
      const enough = laneRules.faulty + 1;
      const after = endLegacyBlock(before, laneRules, {
        height: block.height,
        view: block.view,
        timeMs: block.timeMs,
        beacon: block.beacon,
        leadersSince: (height) => leadersSince(cursor, block, height, enough),
      });
      if (after !== before) legacyLaneEntry(cursor, id, lane).set(after);
      lanes.push(after);
    }
    const { plan } = record;
    const end = jobEnd(lanes.map((lane) => laneEnd(lane, plan)));
    if (end === null) return true;
    const work = paidWork(lanes, record, rules);
    const closed = { lanes: lanes.map(closeLegacyLane), ended: block.height };
    ended.push({
      id,
      ...endJob(cursor, id, { ...record, ...closed }, end, work, rules),
      lanes,
      hidden: [],
    });
    return false;
  });
  if (left.length !== open.length) cursor.setOpen(left);
  return ended;
}

function laneEnd(lane: LegacyLane, plan: JobPlan): LaneEnd {
  const { outcome, accepted, claims } = lane;
  return {
    outcome,
    hasValue: accepted !== null && claims[accepted]!.valueCid !== null,
    abstained: outcome === 'abstained' ? abstainedClass(lane, plan) : null,
  };
}

/** The slots that a lane pays for: at most one per seat, the first that qualifies. */
export function paidLegacySlots({ accepted, slots }: LegacyLane): readonly LegacySlot[] {
  const seats = new Set<number>();
  return slots.filter((slot) => {
    const worked =
      accepted !== null
        ? slotVotes(slot) && slot.claim === accepted
        : slot.commit !== null && !slot.equivocated;
    if (!worked || seats.has(slot.seat)) return false;
    seats.add(slot.seat);
    return true;
  });
}

function paidWork(
  lanes: readonly LegacyLane[],
  record: JobRecord,
  rules: LedgerRules,
): JobEnd['work'] {
  return lanes.flatMap((lane, place) => {
    const fuel = legacyLaneFuel(lane, rulesOfLegacyLane(record, rules, place));
    return paidLegacySlots(lane).map(({ seat }) => ({ seat, fuel }));
  });
}

/**
 * Ends the open jobs in the block that leaves rules 1, because later rules cannot read their lanes.
 * @see spec/protocol/upgrades.md F48
 */
export function voidLegacyJobs(cursor: StateCursor, ended: number): readonly EndedJob[] {
  mark('F48');
  const voided = cursor.open().map((id): EndedJob => {
    const before = cursor.job(id)!;
    removeLanes(cursor, id, before);
    cursor.setTokens(before.submitter, cursor.tokens(before.submitter) + before.escrow);
    const end = { state: 'voided', reason: 'JOB_RULES_CHANGED', escrow: 0n, ended } as const;
    const record = { ...before, ...end };
    cursor.setJob(id, record);
    return { id, record, lanes: [], hidden: [], payments: [] };
  });
  cursor.setOpen([]);
  cursor.setOrdered([]);
  return voided;
}
