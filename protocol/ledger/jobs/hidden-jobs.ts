/**
 * Draws, follows and ends the jobs of networks of version 2.
 *
 * A block looks only at lanes that its items touched, and at those whose time has come: the state has
 * an agenda of them by *ticks* of chain time. So open jobs that wait cost a block nothing.
 */

import type { JobEnd } from '../../../contracts-sim/contracts.ts';
import { assert, mark } from '../../assert.ts';
import { hex } from '../../brand.ts';
import {
  acceptedClaim,
  emptyHiddenLane,
  type HiddenLane,
  type HiddenRules,
  type HiddenSlot,
  lastWave,
} from '../../lane/hidden/lane.ts';
import { abstainedWhy, awaitsDraw, drawHidden, endHidden } from '../../lane/hidden/phases.ts';
import { votesFor } from '../../lane/hidden/votes.ts';
import { claimFuel, type WaveDraw } from '../../lane/lane.ts';
import { recent } from '../../lru.ts';
import { cutLane, drawSeats, laneCut, laneOrder } from '../../sampling/draw.ts';
import { skippedWaveViews } from '../../sampling/plan.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import type { LaneRef, StateCursor } from '../state.ts';
import { keepLane, lookAt, tickMs } from './agenda.ts';
import { permutation, planJob, waveDrawId } from './draw.ts';
import { type EndedJob, endJob, jobEnd, type LaneEnd } from './end.ts';
import { closeHidden, featuresOfJob, hiddenRules, type JobRecord } from './record.ts';

/** Blocks for which the record of an ended job stays in the state. */
export const recordStayBlocks = 8_192;

/**
 * Draws the jobs that the parent block ordered, and the next waves of lanes that wait for one.
 * @see spec/protocol/ledger.md L43, L44
 */
export function drawHiddenJobs(cursor: StateCursor, block: BlockContext, rules: LedgerRules): void {
  for (const id of cursor.leaving(block.height)) cursor.setJob(id, null);
  cursor.setLeaving(block.height, []);
  const drawn = [...drawOrdered(cursor, block, rules), ...drawFurther(cursor, block, rules)];
  cursor.setDrawn(drawn);
}

function drawOrdered(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): readonly LaneRef[] {
  const ids = cursor.ordered();
  if (ids.length === 0) return [];
  mark('L43');
  const order = permutation(block, 0, rules, rules.seats.length);
  let offset = 0;
  const drawn: LaneRef[] = [];
  for (const id of ids) {
    const record = cursor.job(id);
    assert(record !== null, 'an ordered job has a record');
    const plan = planJob(record, block, offset, rules);
    offset += plan.lanes;
    const running: JobRecord = {
      ...record,
      state: 'running',
      reason: 'JOB_AWAITS_LANES',
      plan,
      ...(featuresOfJob(record).fixedOrder ? { beacon: block.beacon } : {}),
    };
    cursor.setJob(id, running);
    for (let lane = 0; lane < plan.lanes; lane++) {
      const cut = laneCut({ offset: plan.offset, lane, lanesMax: plan.lanesMax });
      const draw = {
        base: block.parent.height,
        drawId: waveDrawId(block, 0, rules),
        skippedViews: plan.skippedViews,
        order: cutLane(order, plan.perLane, cut),
      };
      const first = drawHidden(
        emptyHiddenLane,
        hiddenRules(id, running, rules.genesis.parameters, lane),
        draw,
        block.timeMs,
      );
      keepLane(cursor, { job: id, lane }, null, first);
      drawn.push({ job: id, lane });
    }
  }
  cursor.setOrdered([]);
  return drawn;
}

function drawFurther(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): readonly LaneRef[] {
  const waiting = cursor.undrawn();
  for (const ref of waiting) {
    mark('L44');
    const { job, lane: number } = ref;
    const lane = cursor.hidden(job, number)!;
    const record = cursor.job(job)!;
    const wave = lane.waves.length;
    const draw = {
      base: block.parent.height,
      drawId: waveDrawId(block, wave, rules),
      ...(featuresOfJob(record).fixedOrder
        ? firstOrder(record, number, rules)
        : freshOrder(cursor, record, lane, block, rules)),
    };
    const laneRules = hiddenRules(job, record, rules.genesis.parameters, number);
    keepLane(cursor, ref, lane, drawHidden(lane, laneRules, draw, block.timeMs));
  }
  cursor.setUndrawn([]);
  return waiting;
}

type WaveOrder = Pick<WaveDraw, 'order' | 'skippedViews'>;

/** The order of a lane's first wave. @see spec/protocol/four.md F12 */
function firstOrder(record: JobRecord, lane: number, { network }: LedgerRules): WaveOrder {
  const { seats, perLane, offset, lanesMax } = record.plan!;
  const draw = { network, height: record.includedHeight, wave: 0, beacon: record.beacon!, seats };
  const name = `${hex(network)}/${draw.height}/${hex(draw.beacon)}/${seats}`;
  const order = permutations.get(name) ?? drawSeats(draw);
  permutations.set(name, order);
  return { skippedViews: 0, order: laneOrder(order, perLane, laneCut({ offset, lane, lanesMax })) };
}

// All lanes of a block's jobs have the same one.
const permutations = recent<readonly number[]>(64);

/** A permutation of this block's beacon: of the seats that drew the job, also in a later epoch. */
function freshOrder(
  cursor: StateCursor,
  { plan }: JobRecord,
  lane: HiddenLane,
  block: BlockContext,
  rules: LedgerRules,
): WaveOrder {
  const before = cursor.recent(block.parent.height - 1);
  // Views that lapsed since the last draw may have been skipped to draw again.
  const last = cursor.recent(lastWave(lane).base + 1);
  assert(before !== null, 'the block before the parent is recent');
  return {
    skippedViews: skippedWaveViews({ next: block, parent: before, commitClose: last ?? before }),
    order: permutation(block, lane.waves.length, rules, plan!.seats),
  };
}

/**
 * Follows the lanes that this block touched, and those whose time has come, and ends jobs.
 * @see spec/protocol/ledger.md L45 to L47
 */
export function endHiddenJobs(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const now = Math.floor(block.timeMs / tickMs);
  const due: LaneRef[] = [];
  for (let tick = Math.floor(block.parent.timeMs / tickMs) + 1; tick <= now; tick++) {
    const lanes = cursor.due(tick);
    if (lanes.length === 0) continue;
    due.push(...lanes);
    cursor.setDue(tick, []);
  }
  const closed = new Map<string, Uint8Array>();
  const undrawn: LaneRef[] = [];
  const looked = new Set<string>();
  for (const ref of [...due, ...cursor.touched.values()]) {
    const name = `${hex(ref.job)}/${ref.lane}`;
    const before = cursor.hidden(ref.job, ref.lane);
    if (looked.has(name) || before === null || before.outcome !== 'open') continue;
    looked.add(name);
    mark('L45');
    let isOverdue = block.timeMs >= lastWave(before).dueMs;
    const after = endHidden(
      before,
      hiddenRules(ref.job, cursor.job(ref.job)!, rules.genesis.parameters, ref.lane),
      {
        height: block.height,
        timeMs: block.timeMs,
        isOver: ({ dueMs, since, leaders }) => {
          if (block.timeMs < dueMs) return false;
          const hasLeaders = leadersSince(cursor, block, since, leaders) >= leaders;
          isOverdue ||= !hasLeaders;
          return hasLeaders;
        },
      },
    );
    if (after !== before) keepLane(cursor, ref, before, after);
    // Its time has come, but not yet what it waits for beside that.
    else if (isOverdue) lookAt(cursor, ref, now + 1);
    if (awaitsDraw(after)) undrawn.push(ref);
    if (after.outcome !== 'open') closed.set(hex(ref.job), ref.job);
  }
  const ended = [...closed.values()].flatMap((id) => endIfDone(cursor, id, block, rules));
  // One lane can end a job while another asks for more seats.
  cursor.setUndrawn(undrawn.filter(({ job, lane }) => cursor.hasLane(job, lane)));
  return ended;
}

function endIfDone(
  cursor: StateCursor,
  id: Uint8Array,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const record = cursor.job(id)!;
  const lanes = Array.from({ length: record.plan!.lanes }, (_, lane) => cursor.hidden(id, lane)!);
  const rulesOf = (lane: number): HiddenRules =>
    hiddenRules(id, record, rules.genesis.parameters, lane);
  const end = jobEnd(lanes.map((lane, number) => laneEnd(lane, rulesOf(number))));
  if (end === null) return [];
  mark('L46');
  const work = lanes.flatMap((lane, number) => paidWork(lane, rulesOf(number)));
  const { height } = block;
  const last = { ...record, lanes: lanes.map(closeHidden), ended: height };
  const ended = endJob(cursor, id, last, end, work, rules);
  cursor.setOpen(cursor.open().filter((one) => hex(one) !== hex(id)));
  mark('L47');
  const leaves = height + recordStayBlocks;
  cursor.setLeaving(leaves, [...cursor.leaving(leaves), id]);
  return [{ id, ...ended, lanes: [], hidden: lanes }];
}

function laneEnd(lane: HiddenLane, rules: HiddenRules): LaneEnd {
  const { outcome } = lane;
  return {
    outcome,
    hasValue: (acceptedClaim(lane)?.valueCid ?? null) !== null,
    abstained: outcome === 'abstained' ? abstainedWhy(lane, rules) : null,
  };
}

/** Slots that a hidden lane pays for, the first of each seat: those that voted for its claim. */
export function paidHiddenSlots(lane: HiddenLane, rules: HiddenRules): readonly HiddenSlot[] {
  const { accepted, slots, waves } = lane;
  // Without a claim no proof can be checked, and a commit after the first names may be a copy.
  const isBlind = (wave: number): boolean => waves[wave]!.commitClose === waves[0]!.commitClose;
  const worked =
    accepted !== null
      ? votesFor(lane, rules, accepted)
      : ({ commit, equivocated, wave }: HiddenSlot) =>
          commit !== null && !equivocated && isBlind(wave);
  const seats = new Set<number>();
  return slots.filter((slot) => {
    if (!worked(slot) || seats.has(slot.seat)) return false;
    seats.add(slot.seat);
    return true;
  });
}

/** The executions that a lane pays for. */
export function paidWork(lane: HiddenLane, rules: HiddenRules): JobEnd['work'] {
  const fuel = claimFuel(acceptedClaim(lane), rules);
  return paidHiddenSlots(lane, rules).map(({ seat }) => ({ seat, fuel }));
}
