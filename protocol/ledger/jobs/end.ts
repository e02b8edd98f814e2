/** Closes lanes at the end of a block, and ends and pays the jobs that are done. */

import type { JobEnd, Settlement } from '../../../contracts-sim/contracts.ts';
import { assert, mark } from '../../assert.ts';
import type { AbstainClass } from '../../job/statement.ts';
import type { HiddenLane } from '../../lane/lane.ts';
import { type LaneState, type Slot, slotVotes } from '../../lane/legacy/lane.ts';
import { abstainedClass, endBlock, laneFuel } from '../../lane/legacy/phases.ts';
import { mapGet, type StateMap } from '../../merkle/map.ts';
import { type MapProof, proveKey } from '../../merkle/proof.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import { seatsOf } from '../epochs/epoch-change.ts';
import { type StateCursor, stateKeys } from '../state.ts';
import { rulesOfLane } from './order.ts';
import { closeLane, type JobPlan, type JobRecord } from './record.ts';

/**
 * A snapshot of a job from the block that ended it. That block removes the job's lanes from the state.
 */
export type EndedJob = {
  readonly id: Uint8Array;
  readonly record: JobRecord;
  /** The job's lanes. In version 2 networks they are in `hidden` instead. */
  readonly lanes: readonly LaneState[];
  readonly hidden: readonly HiddenLane[];
  readonly payments: Settlement['payments'];
  /** Set in version 2 networks, once the block is final. */
  readonly end?: ProvedEnd;
};

/** The encoded record of an ended job, with a proof against the state root of the block that ended it. */
export type ProvedEnd = { readonly record: Uint8Array; readonly proof: MapProof };

/** Proves the record of a job that ended in the block of this state. */
export function proveEnd(map: StateMap, id: Uint8Array): ProvedEnd {
  const key = stateKeys.job(id);
  return { record: mapGet(map, key)!, proof: proveKey(map, key) };
}

/**
 * Evaluates every open lane after the items of a block, and settles what can be settled. Returns
 * the jobs that end.
 * @see spec/protocol/ledger.md L34 to L38
 */
export function endLanes(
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
    const lanes: LaneState[] = [];
    for (let lane = 0; lane < record.plan.lanes; lane++) {
      const before = cursor.lane(id, lane)!;
      const laneRules = rulesOfLane(record, rules, lane);
      const enough = laneRules.faulty + 1;
      const after = endBlock(before, laneRules, {
        height: block.height,
        view: block.view,
        timeMs: block.timeMs,
        beacon: block.beacon,
        leadersSince: (height) => leadersSince(cursor, block, height, enough),
      });
      if (after !== before) cursor.setLane(id, lane, after);
      lanes.push(after);
    }
    const { plan } = record;
    const end = jobEnd(lanes.map((lane) => laneEnd(lane, plan)));
    if (end === null) return true;
    const work = paidWork(lanes, record, rules);
    const closed = { lanes: lanes.map(closeLane), ended: block.height };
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

/** How a lane ended, or that it is still open. */
export type LaneEnd = {
  readonly outcome: LaneState['outcome'];
  /** Whether its accepted claim has a value. */
  readonly hasValue: boolean;
  /** Why most of its seats abstained. */
  readonly abstained: AbstainClass | null;
};

function laneEnd(lane: LaneState, plan: JobPlan): LaneEnd {
  const { outcome, accepted, claims } = lane;
  return {
    outcome,
    hasValue: accepted !== null && claims[accepted]!.valueCid !== null,
    abstained: outcome === 'abstained' ? abstainedClass(lane, plan) : null,
  };
}

type End = { readonly state: JobEnd['outcome']; readonly reason: string };

/** How a job ends, given how its lanes ended; null while the job is still running. */
export function jobEnd(lanes: readonly LaneEnd[]): End | null {
  if (lanes.some((lane) => lane.outcome === 'contradiction'))
    return endOf('L34', 'voided', 'LANE_CONTRADICTION');
  const abstained = lanes.map((lane) => lane.abstained).find((name) => name !== null);
  if (abstained != null) return endOf('L35', 'voided', abstainReasons[abstained]);
  if (lanes.some((lane) => lane.outcome === 'expired'))
    return endOf('L36', 'expired', 'JOB_OUT_OF_WAVES');
  if (!lanes.every((lane) => lane.outcome === 'accepted')) return null;
  return lanes.every(({ hasValue }) => hasValue)
    ? endOf('L38', 'settled', 'JOB_SETTLED')
    : endOf('L37', 'failed', 'JOB_ITEM_FAILED');
}

function endOf(line: string, state: End['state'], reason: string): End {
  mark(line);
  return { state, reason };
}

const abstainReasons: { readonly [K in AbstainClass]: string } = {
  timeout: 'PROGRAM_TOO_SLOW',
  killed: 'PROGRAM_UNRUNNABLE',
  'host-oom': 'PROGRAM_UNRUNNABLE',
  unavailable: 'INPUT_UNAVAILABLE',
  inadmissible: 'PROGRAM_INADMISSIBLE',
  lawless: 'PROGRAM_LAWLESS',
};

/** Ends a job: pays the work, and removes its lanes from the state. */
export function endJob(
  cursor: StateCursor,
  id: Uint8Array,
  record: JobRecord,
  { state, reason }: End,
  work: JobEnd['work'],
  rules: LedgerRules,
): Pick<EndedJob, 'record' | 'payments'> {
  const payments = pay(cursor, record, state, work, rules);
  record.lanes.forEach((_, lane) => {
    cursor.setLane(id, lane, null);
  });
  const last: JobRecord = { ...record, state, reason, escrow: 0n };
  cursor.setJob(id, last);
  return { record: last, payments };
}

/** The slots that a lane pays for: at most one per seat, the first that qualifies. */
export function paidSlots({ accepted, slots }: LaneState): readonly Slot[] {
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
  lanes: readonly LaneState[],
  record: JobRecord,
  rules: LedgerRules,
): JobEnd['work'] {
  return lanes.flatMap((lane, place) => {
    const fuel = laneFuel(lane, rulesOfLane(record, rules, place));
    return paidSlots(lane).map(({ seat }) => ({ seat, fuel }));
  });
}

/**
 * A seat is paid once per lane, however many waves it was drawn in: a commit alone proves no work.
 * @see spec/protocol/ledger.md L40
 */
function pay(
  cursor: StateCursor,
  { fee, escrow, submitter, plan }: JobRecord,
  outcome: End['state'],
  work: JobEnd['work'],
  rules: LedgerRules,
): Settlement['payments'] {
  mark('L40');
  const { payments, refund } = rules.contracts.settle({ outcome, fee, escrow, work });
  const paid = payments.reduce((sum, { tokens }) => sum + tokens, 0n);
  assert(paid + refund === escrow, 'a settlement gives out the whole escrow, and no more');
  const seats = seatsOf(cursor, plan!, rules);
  for (const { seat, tokens } of payments) {
    const { publicKey } = seats[seat]!;
    cursor.setTokens(publicKey, cursor.tokens(publicKey) + tokens);
  }
  cursor.setTokens(submitter, cursor.tokens(submitter) + refund);
  return payments;
}
