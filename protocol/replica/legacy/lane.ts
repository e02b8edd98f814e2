/**
 * What a replica does with a lane of rules 1, whose seats reveal their claims.
 *
 * Only networks of rules 1 run this file. The lane's own rules are in `../../lane/legacy/`. Whenever the
 * chain advances, the lane's phase decides what our seat sends:
 *
 * 1. *commit*: a salted hash of our claim, as soon as the lane has been executed.
 * 2. *reveal*: the claim itself, once a final block has closed the commits.
 * 3. *open*: in a later wave, the items that the beacon picked from our work.
 *
 * A seat that cannot execute the lane abstains instead.
 */
import { openItem } from '../../algebra/legacy/transcript.ts';
import { assert, mark, unreachable } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { commitDigest, type Statement } from '../../job/statement.ts';
import { laneTable } from '../../lane/common.ts';
import { lastWave } from '../../lane/lane.ts';
import { type LegacyLane, type LegacyWave, slotVotes } from '../../lane/legacy/lane.ts';
import { pickedItems } from '../../lane/legacy/order.ts';
import { distinctVoters, leadingClaim } from '../../lane/legacy/votes.ts';
import type { LedgerRules } from '../../ledger/chain.ts';
import type { JobRecord } from '../../ledger/job-record.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../../ledger/legacy/jobs.ts';
import type { LaneRef, StateCursor } from '../../ledger/state.ts';
import { one } from '../../ratio.ts';
import { laneBound } from '../../sampling/accept-table.ts';
import {
  claimed,
  type FinalJob,
  isPastInLane,
  type LaneHandler,
  type LanePhase,
  type OpenWave,
  type ProvisionalLane,
  subject,
  workingSeats,
} from '../lane-handler.ts';
import type { DutyState, ReplicaState } from '../state.ts';

export const legacyLaneHandler: LaneHandler = {
  read: (cursor, { job, lane }) => legacyLaneEntry(cursor, job, lane).get(),
  isPast,
  openWaves,
  countsLateResults: false,
  follow,
  progress,
  // Leaders of rules 1 never hold a statement back.
  move: () => 'urgent',
  routing: null,
};

function isPast(cursor: StateCursor, statement: Statement): boolean {
  const lane = legacyLaneEntry(cursor, statement.job, statement.lane).existing();
  return isPastInLane(lane, statement, (slot, isLate) => {
    if (statement.kind === 'reveal') return slot.claim !== null || slot.equivocated || isLate;
    if (statement.kind !== 'open') return true;
    return slot.opened || slot.wave === 0 || lane.waves[slot.wave]!.closed !== null;
  });
}

function openWaves(cursor: StateCursor, ref: LaneRef): readonly OpenWave[] {
  const lane = legacyLaneEntry(cursor, ref.job, ref.lane).existing();
  if (lane.outcome !== 'open') return [];
  const { base, drawId, closeMs: fetchUntilMs } = lastWave(lane);
  const wave = lane.waves.length - 1;
  return [{ wave, base, drawId, fetchUntilMs, seats: workingSeats(lane, wave), earlier: [] }];
}

/** Sends the statements that are due for a lane. Returns whether the duty continues. */
function follow(
  state: ReplicaState,
  held: DutyState,
  { cursor, record }: FinalJob,
  say: (statement: Statement) => void,
): boolean {
  const { duty } = held;
  const lane = legacyLaneEntry(cursor, duty.job, duty.lane).existing();
  const wave = lane.waves[duty.wave]!;
  const { outcome } = held.execution;
  const slot = lane.slots.find(({ wave: w, seat }) => w === duty.wave && seat === duty.seat);
  assert(slot !== undefined, 'a draw has one set of slots');
  const isDrawnAgain = lane.slots.some((one) => one.wave > duty.wave && one.seat === duty.seat);
  if (outcome === null && slot.commit === null && isDrawnAgain) {
    // Executing the same lane twice would further delay a seat that is already late.
    mark('R73');
    return false;
  }
  if (outcome === null || slot.abstained !== null) return true;
  if (outcome.kind === 'done' && slot.commit === null && wave.commitClose !== null) {
    // Too late for this wave: the outcome can no longer be committed.
    mark('R48');
    return false;
  }
  if (outcome.kind === 'local') {
    if (slot.commit !== null) return true;
    mark('R49');
    say({ kind: 'abstain', ...subject(held), class: outcome.class });
    return true;
  }
  const { claim, workRoot, transcript } = outcome;
  const opened = { ...subject(held), claim, saltKey: duty.saltKey, workRoot };
  const digest = commitDigest(opened);
  if (slot.commit === null) {
    mark('R50');
    say({ kind: 'commit', ...subject(held), digest });
    return true;
  }
  if (wave.commitClose === null || !sameBytes(slot.commit, digest)) return true;
  if (slot.claim === null) {
    mark('R51');
    say({ kind: 'reveal', ...opened, value: outcome.inlineValue });
    return true;
  }
  if (duty.wave > 0 && !slot.opened && wave.openingBeacon !== null && wave.closed === null) {
    mark('R52');
    const rules = rulesOfLegacyLane(record, state.rules.ledger, duty.lane);
    const picks = pickedItems(wave.openingBeacon, duty.drawId, slot.seat, rules);
    const openings = picks.map(({ subtask, item }) => openItem(transcript!, subtask, item));
    say({ kind: 'open', ...subject(held), openings });
  }
  return true;
}

function progress(
  cursor: StateCursor,
  { job, lane }: LaneRef,
  record: JobRecord,
  ledger: LedgerRules,
): ProvisionalLane {
  const state = legacyLaneEntry(cursor, job, lane).existing();
  const rules = rulesOfLegacyLane(record, ledger, lane);
  const { claim, votes, others } = leadingOrAccepted(state);
  const wave = lastWave(state);
  const phase = phaseOf(state);
  const number = state.waves.length - 1;
  const silent = state.slots.filter((slot) => slot.wave === number && awaits(phase, slot));
  return {
    lane: rules.lane,
    phase,
    accepted: state.outcome === 'accepted',
    leading: claim === null ? null : claimed(state.claims[claim]!),
    votes,
    needed: laneTable(state, rules).needed(others),
    wave: number,
    awaited: silent.map((slot) => slot.seat),
    untilMs: untilMs(phase, wave),
    bound:
      votes === 0
        ? one
        : laneBound({ seats: rules.seats, adversarial: rules.adversarial, votes, others }),
  };
}

/** An accepted claim stays in the lead, however many votes for other claims were ordered with it. */
function leadingOrAccepted(state: LegacyLane): ReturnType<typeof leadingClaim> {
  const { accepted, slots } = state;
  if (accepted === null) return leadingClaim(state);
  const votes = distinctVoters(state, accepted);
  return { claim: accepted, votes, others: slots.length - votes };
}

/** The deadline of a phase. A draw has none, because it waits for a block. */
function untilMs(phase: LanePhase, wave: LegacyWave): number | null {
  switch (phase) {
    case 'committing':
      return wave.commitByMs;
    case 'revealing':
    case 'opening':
      return wave.closeMs;
    case 'drawing':
    case 'closed':
      return null;
    default:
      return unreachable(phase);
  }
}

function phaseOf(state: LegacyLane): LanePhase {
  const wave = lastWave(state);
  if (state.outcome !== 'open') return 'closed';
  if (wave.closed !== null) return 'drawing';
  if (wave.commitClose === null) return 'committing';
  if (state.waves.length > 1 && wave.revealClose !== null) return 'opening';
  return 'revealing';
}

function awaits(phase: LanePhase, slot: LegacyLane['slots'][number]): boolean {
  if (slot.abstained !== null || slot.equivocated) return false;
  if (phase === 'committing') return slot.commit === null;
  if (phase === 'closed' || phase === 'drawing') return false;
  return slot.commit !== null && !slotVotes(slot);
}
