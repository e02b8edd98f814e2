/** Describes the outcome of a seat's draws in one lane, and why each was paid or not. */

import { claimFuel } from '../../../../protocol/lane/common.ts';
import {
  acceptedClaim,
  type LaneRules,
  type LaneState,
  type Slot,
} from '../../../../protocol/lane/lane.ts';
import { type SlotVerdict, slotVerdicts } from '../../../../protocol/lane/votes.ts';
import type { NetworkParameters } from '../../../../protocol/ledger/genesis.ts';
import { jobFaultCode } from '../../../../protocol/ledger/item-fault.ts';
import { rulesOfLane } from '../../../../protocol/ledger/job-record.ts';
import { endedLanes } from '../../../../protocol/ledger/jobs/end.ts';
import { paidSlots } from '../../../../protocol/ledger/jobs/jobs.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import {
  type DutyStatus,
  dutyRowOf,
  earnedText,
  type JobLane,
  type LaneOfJob,
  lawlessWhy,
} from './duty-row.ts';
import type { LaneObserver, ObservedLane, ObservedSlot } from './observed-lane.ts';

type LaneAt = JobLane<LaneState>;

export const laneObserver: LaneObserver = {
  open: (cursor, at) => {
    const lane = laneEntry(cursor, at.id, at.number).get();
    return lane && observed(at, lane);
  },
  ended: (job) =>
    endedLanes(job).map((lane, number) =>
      observed({ id: job.id, record: job.record, number }, lane),
    ),
};

function observed(at: LaneOfJob, lane: LaneState): ObservedLane {
  const rulesOf = (parameters: NetworkParameters): LaneRules =>
    rulesOfLane(at.id, at.record, parameters, at.number);
  return {
    state: lane,
    acceptedClaim: acceptedClaim(lane),
    verdicts: (parameters) => slotVerdicts(lane, rulesOf(parameters)),
    isOverdue: (slot) => missedDeadline(lane, slot),
    paidSlots: (parameters) => paidSlots(lane, rulesOf(parameters)),
    dutyRows: (parameters, seat, paid) => {
      const of = { ...at, lane, paid };
      const rules = rulesOf(parameters);
      const verdicts = slotVerdicts(lane, rules);
      return lane.slots.flatMap((slot, index) =>
        slot.seat === seat
          ? [dutyRowOf(of, slot, statusOf(of, slot, verdicts[index]!), payText(of, slot, rules))]
          : [],
      );
    },
  };
}

/** Whether the lane drew its next wave without the statement that was due from this slot. */
function missedDeadline({ waves, log }: LaneState, { seat, wave }: ObservedSlot): boolean {
  const { closed, commitClose } = waves[wave]!;
  if (closed === null) return false;
  const due = commitClose !== null && commitClose <= closed ? 'name' : 'commit';
  const inTime = log.filter(
    (one) => one.seat === seat && one.wave === wave && one.height <= closed,
  );
  return !inTime.some(({ kind }) => kind === due || kind === 'abstain');
}

function statusOf({ lane, record }: LaneAt, slot: Slot, verdict: SlotVerdict): DutyStatus {
  const { closed, outcome } = lane;
  const accepted = acceptedClaim(lane) !== null;
  const since = `the lane accepted at height ${closed}`;
  switch (verdict) {
    case 'equivocating':
      return ['equivocated', 'it committed to two conflicting answers'];
    case 'abstaining':
      return slot.abstained === 'lawless'
        ? ['abstained', lawlessWhy]
        : ['abstained', `it said that it could not run the lane: ${slot.abstained}`];
    case 'agreed':
      return ['counted', `its answer is the one that ${since}`];
    case 'unproven':
      return ['dissenting', `it named the answer that ${since}, without a proof that it knew it`];
    default:
  }
  if (accepted) {
    if (slot.name !== null) return ['dissenting', `its answer differs from the one that ${since}`];
    return slot.commit === null
      ? ['silent', `its commit was not ordered before ${since}`]
      : ['late', `${since}, before its answer was named: those of others were enough`];
  }
  if (closed !== null || record.ended !== null) {
    const height = closed ?? record.ended;
    const why = `the job ended without a result of this lane at height ${height} (${outcome})`;
    if (slot.name !== null) return ['revealed', `its answer was named, but ${why}`];
    return slot.commit === null ? ['silent', `it did not commit, and ${why}`] : ['committed', why];
  }
  if (slot.name !== null)
    return ['revealed', 'its answer is named, and shown once enough others agree'];
  if (slot.commit !== null)
    return ['committed', 'its commit is ordered; it is opened once nobody else can commit'];
  return lane.waves[slot.wave]!.commitClose === null
    ? ['drawn', 'its commit is awaited, and counts until enough others have committed']
    : ['silent', 'the commits of others were enough before its own'];
}

/** Why a slot was paid or not; null if that is undecided or does not apply. */
function payText({ record, lane, paid }: LaneAt, slot: Slot, rules: LaneRules): string | null {
  if (paid === null) return null;
  if (record.reason === jobFaultCode) return 'not paid: the job ran into a bug, and was voided';
  const tokens = paid.get(slot);
  const claim = acceptedClaim(lane);
  const fuel = claimFuel(claim, rules);
  if (tokens === undefined)
    return claim === null
      ? 'not paid: a lane without a result pays for commits, once per seat'
      : 'not paid: a lane pays for the answer that it accepted';
  return earnedText(tokens, fuel, record);
}
