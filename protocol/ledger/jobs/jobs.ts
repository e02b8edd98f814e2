/**
 * Draws, advances and ends jobs.
 *
 * A block checks only the lanes that its items touched and the lanes that are due. The state keeps an
 * agenda of lanes by *tick* of running time, so open jobs that are only waiting cost a block nothing.
 */

import type { JobEnd } from '../../../contracts-sim/contracts.ts';
import { assert, mark } from '../../assert.ts';
import { byteText, hex } from '../../bytes.ts';
import { claimFuel, type WaveDraw } from '../../lane/common.ts';
import {
  acceptedClaim,
  emptyLane,
  type LaneRules,
  type LaneState,
  lastWave,
  type Slot,
} from '../../lane/lane.ts';
import { abstainedWhy, awaitsDraw, type BlockEnd, drawWave, endBlock } from '../../lane/phases.ts';
import { votesFor } from '../../lane/votes.ts';
import { cutLane, laneCut } from '../../sampling/draw.ts';
import { skippedWaveViews } from '../../sampling/plan.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import {
  closeLane,
  featuresOfJob,
  type JobRecord,
  laneKindOf,
  rulesOfLane,
} from '../job-record.ts';
import type { LaneRef, StateCursor } from '../state.ts';
import { keepLane, lookAt, tickMs } from './agenda.ts';
import { endCertifiedJob, followCertifiedLane, openCertifiedJob } from './certified.ts';
import { earlyDraws } from './certified-draw.ts';
import { orderOfLane, permutation, planJob, waveDrawId } from './draw.ts';
import { type EndedJob, endedLaneFields, endJob, jobEnd, type LaneEnd } from './end.ts';
import { certifiedEntry, laneEntry } from './lane-entry.ts';

/** The number of blocks for which the record of an ended job stays in the state. */
export const recordStayBlocks = 8_192;

/** Decides how much of the work on jobs a block does, and how a bug in that work is handled. */
export type JobPace = {
  /** Removes due lanes from the agenda and returns them. */
  readonly due: (cursor: StateCursor, block: BlockContext) => readonly LaneRef[];
  /** Does some work on a job. Returns its result, or null if the work was rolled back. */
  readonly work: <T>(cursor: StateCursor, job: Uint8Array, work: () => T) => T | null;
};

/**
 * Draws the jobs that the parent block ordered, and the next waves of lanes that wait for one.
 * @see spec/protocol/ledger.md L43, L44
 */
export function drawJobs(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
  { work }: JobPace,
): void {
  for (const id of cursor.leaving(block.height)) cursor.setJob(id, null);
  cursor.setLeaving(block.height, []);
  const drawn: LaneRef[] = [];
  const ids = cursor.ordered();
  const early = new Map(
    earlyDraws(cursor, block.parent, rules).map(({ id, record }) => [hex(id), record]),
  );
  const order = ids.length === early.size ? [] : permutation(block, 0, rules, rules.seats.length);
  let offset = 0;
  for (const id of ids) {
    const record = early.get(hex(id));
    const lanes = work(cursor, id, () =>
      record
        ? openCertifiedJob(cursor, id, record, block, rules)
        : drawJob(cursor, id, order, offset, block, rules),
    );
    drawn.push(...(lanes ?? []));
    if (record === undefined) offset += lanes?.length ?? 0;
  }
  if (ids.length > 0) cursor.setOrdered([]);
  for (const ref of cursor.undrawn())
    if (work(cursor, ref.job, () => drawFurther(cursor, ref, block, rules)) !== null)
      drawn.push(ref);
  cursor.setUndrawn([]);
  cursor.setDrawn(drawn);
}

function drawJob(
  cursor: StateCursor,
  id: Uint8Array,
  order: readonly number[],
  offset: number,
  block: BlockContext,
  rules: LedgerRules,
): readonly LaneRef[] {
  mark('L43');
  const record = cursor.job(id);
  assert(record !== null, 'an ordered job has a record');
  const plan = planJob(record, block, offset, rules);
  const kept = featuresOfJob(record).fixedOrder ? { beacon: block.beacon } : {};
  const running: JobRecord = {
    ...record,
    state: 'running',
    reason: 'JOB_AWAITS_LANES',
    plan,
    ...kept,
  };
  if (laneKindOf(record) === 'certified') {
    mark('CT3');
    return openCertifiedJob(cursor, id, running, block, rules);
  }
  cursor.setJob(id, running);
  const { skippedViews, lanesMax, perLane } = plan;
  const named = { base: block.parent.height, drawId: waveDrawId(block, 0, rules), skippedViews };
  return Array.from({ length: plan.lanes }, (_, lane) => {
    const draw = { ...named, order: cutLane(order, perLane, laneCut({ offset, lane, lanesMax })) };
    const laneRules = rulesOfLane(id, running, rules.genesis.parameters, lane);
    const ref = { job: id, lane };
    keepLane(cursor, ref, null, drawWave(emptyLane, laneRules, draw, block.runningMs));
    return ref;
  });
}

function drawFurther(
  cursor: StateCursor,
  ref: LaneRef,
  block: BlockContext,
  rules: LedgerRules,
): void {
  mark('L44');
  const lane = laneEntry(cursor, ref.job, ref.lane).existing();
  const record = cursor.job(ref.job)!;
  const draw = {
    base: block.parent.height,
    drawId: waveDrawId(block, lane.waves.length, rules),
    ...(featuresOfJob(record).fixedOrder
      ? { skippedViews: 0, order: orderOfLane(record, ref.lane, rules.network) }
      : freshOrder(cursor, record, lane, block, rules)),
  };
  const laneRules = rulesOfLane(ref.job, record, rules.genesis.parameters, ref.lane);
  keepLane(cursor, ref, lane, drawWave(lane, laneRules, draw, block.runningMs));
}

type WaveOrder = Pick<WaveDraw, 'order' | 'skippedViews'>;

/** A permutation from this block's beacon, over the job's original seats even in a later epoch. */
function freshOrder(
  cursor: StateCursor,
  { plan }: JobRecord,
  lane: LaneState,
  block: BlockContext,
  rules: LedgerRules,
): WaveOrder {
  const before = cursor.recent(block.parent.height - 1);
  // Views that timed out since the last draw may have been skipped on purpose to get another draw.
  const last = cursor.recent(lastWave(lane).base + 1);
  assert(before !== null, 'the block before the parent is recent');
  return {
    skippedViews: skippedWaveViews({ next: block, parent: before, commitClose: last ?? before }),
    order: permutation(block, lane.waves.length, rules, plan!.seats),
  };
}

/**
 * Advances the lanes that this block touched and the lanes that are due, and ends finished jobs.
 * @see spec/protocol/ledger.md L45 to L47
 */
export function endJobs(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
  { due, work }: JobPace,
): readonly EndedJob[] {
  const closed = new Map<string, Uint8Array>();
  const undrawn: LaneRef[] = [];
  const inspected = new Set<string>();
  for (const ref of [...due(cursor, block), ...cursor.touched.values()]) {
    const name = `${hex(ref.job)}/${ref.lane}`;
    if (inspected.has(name)) continue;
    inspected.add(name);
    if (
      rules.features.certificateLanes &&
      certifiedEntry(cursor, ref.job, ref.lane).get() !== null
    ) {
      if (work(cursor, ref.job, () => followCertifiedLane(cursor, ref, block, rules)))
        closed.set(hex(ref.job), ref.job);
      continue;
    }
    const before = laneEntry(cursor, ref.job, ref.lane).get();
    if (before === null || before.outcome !== 'open') continue;
    const after = work(cursor, ref.job, () => followLane(cursor, ref, before, block, rules));
    if (after === null) continue;
    if (awaitsDraw(after)) undrawn.push(ref);
    if (after.outcome !== 'open') closed.set(hex(ref.job), ref.job);
  }
  const ended = [...closed.values()].flatMap(
    (id) => work(cursor, id, () => endIfDone(cursor, id, block, rules)) ?? [],
  );
  cursor.setUndrawn(undrawn);
  retire(cursor, ended, block.height);
  return ended;
}

function followLane(
  cursor: StateCursor,
  ref: LaneRef,
  before: LaneState,
  block: BlockContext,
  rules: LedgerRules,
): LaneState {
  mark('L45');
  const { height, runningMs: timeMs } = block;
  let isOverdue = timeMs >= lastWave(before).dueMs;
  const isOver: BlockEnd['isOver'] = ({ dueMs, since, leaders }) => {
    if (timeMs < dueMs) return false;
    const hasLeaders = leadersSince(cursor, block, since, leaders) >= leaders;
    isOverdue ||= !hasLeaders;
    return hasLeaders;
  };
  const laneRules = rulesOfLane(ref.job, cursor.job(ref.job)!, rules.genesis.parameters, ref.lane);
  const after = endBlock(before, laneRules, { height, timeMs, isOver });
  if (after !== before) keepLane(cursor, ref, before, after);
  // The deadline has passed, but the lane is still waiting for something else: check again next tick.
  else if (isOverdue) lookAt(cursor, ref, Math.floor(timeMs / tickMs) + 1);
  return after;
}

function endIfDone(
  cursor: StateCursor,
  id: Uint8Array,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const record = cursor.job(id)!;
  if (laneKindOf(record) === 'certified') return endCertifiedJob(cursor, id, block, rules);
  const lanes = Array.from({ length: record.plan!.lanes }, (_, lane) =>
    laneEntry(cursor, id, lane).existing(),
  );
  const rulesOf = (lane: number): LaneRules =>
    rulesOfLane(id, record, rules.genesis.parameters, lane);
  const end = jobEnd(lanes.map((lane, number) => laneEnd(lane, rulesOf(number))));
  if (end === null) return [];
  mark('L46');
  const work = lanes.flatMap((lane, number) => paidWork(lane, rulesOf(number)));
  const last = { ...record, lanes: lanes.map(closeLane), ended: block.height };
  return [{ id, ...endJob(cursor, id, last, end, work, rules), ...endedLaneFields(lanes) }];
}

/** Removes ended jobs from the lists of open jobs, and schedules the removal of their records. */
export function retire(cursor: StateCursor, ended: readonly EndedJob[], height: number): void {
  if (ended.length === 0) return;
  mark('L47');
  const ids = ended.map(({ id }) => id);
  const gone = new Set(ids.map(byteText));
  cursor.setOpen(cursor.open().filter((id) => !gone.has(byteText(id))));
  // One lane can end a job while another asks for more seats.
  cursor.setUndrawn(cursor.undrawn().filter(({ job }) => !gone.has(byteText(job))));
  const leaves = height + recordStayBlocks;
  cursor.setLeaving(leaves, [...cursor.leaving(leaves), ...ids]);
}

function laneEnd(lane: LaneState, rules: LaneRules): LaneEnd {
  const { outcome } = lane;
  return {
    outcome,
    hasValue: (acceptedClaim(lane)?.valueCid ?? null) !== null,
    abstained: outcome === 'abstained' ? abstainedWhy(lane, rules) : null,
  };
}

/** The slots that a hidden lane pays for: those that voted for its claim, at most one per seat. */
export function paidSlots(lane: LaneState, rules: LaneRules): readonly Slot[] {
  const { accepted, slots, waves } = lane;
  // Without a claim no proof can be checked, and a commit made after the first names may be a copy.
  const isBlind = (wave: number): boolean => waves[wave]!.commitClose === waves[0]!.commitClose;
  const worked =
    accepted !== null
      ? votesFor(lane, rules, accepted)
      : ({ commit, equivocated, wave }: Slot) => commit !== null && !equivocated && isBlind(wave);
  const seats = new Set<number>();
  return slots.filter((slot) => {
    if (!worked(slot) || seats.has(slot.seat)) return false;
    seats.add(slot.seat);
    return true;
  });
}

/** The executions that a lane pays for. */
export function paidWork(lane: LaneState, rules: LaneRules): JobEnd['work'] {
  const fuel = claimFuel(acceptedClaim(lane), rules);
  return paidSlots(lane, rules).map(({ seat }) => ({ seat, fuel }));
}
