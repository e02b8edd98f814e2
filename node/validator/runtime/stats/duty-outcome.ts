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
import {
  type DutyRow,
  type DutyStatus,
  dutyRowOf,
  earnedText,
  type JobLane,
  lawlessWhy,
} from './duty-row.ts';

type LaneAt = JobLane<LaneState, Slot>;

/** The rows of a seat in one lane, one per draw. */
export function dutyRows(
  at: LaneAt,
  parameters: NetworkParameters,
  seat: number,
): readonly DutyRow[] {
  const { id, record, number, lane } = at;
  const rules = rulesOfLane(id, record, parameters, number);
  const verdicts = slotVerdicts(lane, rules);
  return lane.slots.flatMap((slot, index) =>
    slot.seat === seat
      ? [dutyRowOf(at, slot, statusOf(at, slot, verdicts[index]!), payText(at, slot, rules))]
      : [],
  );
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
