/**
 * What a replica does with a lane of rules 1, whose seats reveal their claims.
 *
 * Only networks of rules 1 run this folder. The lane's own rules are in `../../lane/legacy/`, and
 * `lane-statements.ts` has the statements of our seat.
 */
import { unreachable } from '../../assert.ts';
import type { Statement } from '../../job/statement.ts';
import { laneTable } from '../../lane/common.ts';
import {
  currentWave,
  type LegacyLane,
  type LegacyWave,
  slotVotes,
} from '../../lane/legacy/lane.ts';
import { leadingClaim } from '../../lane/legacy/votes.ts';
import type { LedgerRules } from '../../ledger/chain.ts';
import type { JobRecord } from '../../ledger/job-record.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../../ledger/legacy/jobs.ts';
import type { LaneRef, StateCursor } from '../../ledger/state.ts';
import { one } from '../../ratio.ts';
import { laneBound } from '../../sampling/accept-table.ts';
import {
  claimed,
  isPastInLane,
  type LaneHandler,
  type LanePhase,
  type OpenWave,
  type ProvisionalLane,
  workingSeats,
} from '../lane-handler.ts';
import { followLegacyLane } from './lane-statements.ts';

export const legacyLaneHandler: LaneHandler = {
  read: (cursor, { job, lane }) => legacyLaneEntry(cursor, job, lane).get(),
  isPast,
  openWaves,
  countsLateResults: false,
  follow: followLegacyLane,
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
  const { base, drawId, closeMs: fetchUntilMs } = currentWave(lane);
  const wave = lane.waves.length - 1;
  return [{ wave, base, drawId, fetchUntilMs, seats: workingSeats(lane, wave), earlier: [] }];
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
  const wave = currentWave(state);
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
  const voting = slots.filter((slot) => slotVotes(slot) && slot.claim === accepted);
  const votes = new Set(voting.map(({ seat }) => seat)).size;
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
  const wave = currentWave(state);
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
