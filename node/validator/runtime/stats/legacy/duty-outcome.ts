/** Describes the outcome of a seat's draws under rules 1, whose seats reveal their claims. */

import { lastWave } from '../../../../../protocol/lane/lane.ts';
import {
  type LegacyLane,
  type LegacySlot,
  type LegacyWave,
  legacySlotVerdict,
  slotVotes,
} from '../../../../../protocol/lane/legacy/lane.ts';
import { legacyLaneFuel } from '../../../../../protocol/lane/legacy/phases.ts';
import type { NetworkParameters } from '../../../../../protocol/ledger/genesis.ts';
import { commonLaneRules } from '../../../../../protocol/ledger/job-record.ts';
import {
  endedLegacyLanes,
  legacyLaneEntry,
  paidLegacySlots,
} from '../../../../../protocol/ledger/legacy/jobs.ts';
import {
  type DutyStatus,
  dutyRowOf,
  earnedText,
  type JobLane,
  type LaneOfJob,
  lawlessWhy,
} from '../duty-row.ts';
import type { LaneObserver, ObservedLane } from '../observed-lane.ts';

type LegacyLaneAt = JobLane<LegacyLane>;

export const legacyLaneObserver: LaneObserver = {
  open: (cursor, at) => {
    const lane = legacyLaneEntry(cursor, at.id, at.number).get();
    return lane && observed(at, lane);
  },
  ended: (job) =>
    endedLegacyLanes(job).map((lane, number) =>
      observed({ id: job.id, record: job.record, number }, lane),
    ),
};

function observed(at: LaneOfJob, lane: LegacyLane): ObservedLane {
  const { slots, claims, accepted } = lane;
  return {
    state: lane,
    acceptedClaim: accepted === null ? null : claims[accepted]!,
    verdicts: () => slots.map((slot) => legacySlotVerdict(slot, accepted)),
    isOverdue: () => false,
    paidSlots: () => paidLegacySlots(lane),
    dutyRows: (parameters, seat, paid) => {
      const of = { ...at, lane, paid };
      return slots
        .filter((slot) => slot.seat === seat)
        .map((slot) => dutyRowOf(of, slot, statusOf(of, slot), payText(of, slot, parameters)));
    },
  };
}

function statusOf(at: LegacyLaneAt, slot: LegacySlot): DutyStatus {
  const { lane, record } = at;
  const wave = lane.waves[slot.wave]!;
  if (slot.equivocated) return ['equivocated', 'it committed to two conflicting answers'];
  if (slot.abstained === 'lawless') return ['abstained', lawlessWhy];
  if (slot.abstained !== null)
    return ['abstained', `it said that it could not run the lane: ${slot.abstained}`];
  if (lane.accepted !== null) return acceptedStatus(lane, slot, wave);
  if (lane.closed !== null || record.ended !== null) return noResultStatus(at, slot, wave);
  return openStatus(lane, slot, wave);
}

/** The state of a slot in a lane that has accepted a result. */
function acceptedStatus(lane: LegacyLane, slot: LegacySlot, wave: LegacyWave): DutyStatus {
  const since = `the lane accepted at height ${lane.closed}`;
  if (slotVotes(slot))
    return slot.claim === lane.accepted
      ? ['counted', `its answer is the one that ${since}`]
      : ['dissenting', `its answer differs from the one that ${since}`];
  const missed = missedStatus(slot, wave);
  if (missed !== null) return missed;
  const due = slot.commit === null ? 'commit' : slot.claim === null ? 'reveal' : 'opening';
  return ['late', `${since}, before its ${due} was ordered: the answers of others were enough`];
}

/** The state of a slot if the lane or its job ended without a result of the lane. */
function noResultStatus(
  { lane, record }: LegacyLaneAt,
  slot: LegacySlot,
  wave: LegacyWave,
): DutyStatus {
  const missed = missedStatus(slot, wave);
  if (missed !== null) return missed;
  const end =
    lane.closed !== null
      ? `the lane ended without a result at height ${lane.closed} (${lane.outcome})`
      : `the job ended at height ${record.ended} before the lane had a result`;
  const why = record.ended === null ? end : `${end}, ${record.reason}`;
  if (slot.opened) return ['opened', `its answer counted as a vote, but ${why}`];
  if (slotVotes(slot)) return ['revealed', `its answer counted as a vote, but ${why}`];
  if (slot.claim !== null) return ['revealed', `it was not asked to open its items: ${why}`];
  if (slot.commit !== null) return ['committed', `its reveal was no longer asked for: ${why}`];
  return ['drawn', `its commit was no longer asked for: ${why}`];
}

/** The step that a seat missed before its deadline; null if it missed none. */
function missedStatus(slot: LegacySlot, wave: LegacyWave): DutyStatus | null {
  if (slot.commit === null)
    return wave.commitClose === null
      ? null
      : [
          'silent',
          `its commit was not ordered before commits closed at height ${wave.commitClose}`,
        ];
  if (slot.claim === null)
    return wave.revealClose === null
      ? null
      : [
          'silent',
          `it committed, but its reveal was not ordered: reveals ended at height ${wave.revealClose}`,
        ];
  if (slotVotes(slot) || wave.closed === null) return null;
  return ['late', `it had not opened its items when its wave closed at height ${wave.closed}`];
}

/** The state of a slot in an open lane. */
function openStatus(lane: LegacyLane, slot: LegacySlot, wave: LegacyWave): DutyStatus {
  if (slot.commit === null)
    return (
      missedStatus(slot, wave) ?? [
        'drawn',
        `its commit is awaited, until ${clock(wave.commitByMs)} chain time at least`,
      ]
    );
  if (wave.commitClose === null)
    return ['committed', 'its commit is ordered; it reveals once the commits are closed'];
  if (slot.claim === null) {
    if (slot.wave > 0 && wave.closed !== null) return missedStatus(slot, wave)!;
    const overdue = wave.revealClose !== null;
    return [
      'committed',
      overdue
        ? 'its reveal is overdue, and counts as long as the lane is open'
        : `its reveal is awaited, until ${clock(wave.revealByMs)} chain time at least`,
    ];
  }
  if (slot.opened) return ['opened', 'its answer counts as a vote; the lane awaits more'];
  if (slotVotes(slot)) return ['revealed', 'its answer counts as a vote; the lane awaits more'];
  return (
    missedStatus(slot, wave) ?? [
      'revealed',
      `its picked items are to be opened, until ${clock(lastWave(lane).closeMs)} chain time at least`,
    ]
  );
}

/** Why a slot was paid or not; null if that is undecided or does not apply. */
function payText(
  { record, number, lane, paid }: LegacyLaneAt,
  slot: LegacySlot,
  parameters: NetworkParameters,
): string | null {
  if (paid === null)
    return lane.accepted !== null && slotVotes(slot) && slot.claim === lane.accepted
      ? 'it is paid when the job ends'
      : null;
  const tokens = paid.get(slot);
  const fuel = legacyLaneFuel(lane, commonLaneRules(record, record.plan!, parameters, number));
  if (tokens !== undefined) return earnedText(tokens, fuel, record);
  if (lane.accepted !== null) return 'not paid: a lane pays for the answer that it accepted';
  if (slot.commit === null) return 'not paid: a lane without a result pays for commits';
  return slot.equivocated
    ? 'not paid: two commits prove no work'
    : 'not paid again: a lane pays a seat once';
}

function clock(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
