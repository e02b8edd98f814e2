/** The progress of a job on a chain: which seats it is waiting for, and the error bound of its result. */

import { unreachable } from '../assert.ts';
import type { LaneClaim } from '../job/statement.ts';
import { laneTable } from '../lane/common.ts';
import {
  acceptedClaim,
  type LaneRules,
  type LaneState,
  lastWave,
  type Slot,
} from '../lane/lane.ts';
import { currentWave, type LegacyLane, type LegacyWave, slotVotes } from '../lane/legacy/lane.ts';
import { leadingClaim } from '../lane/legacy/votes.ts';
import { leadingVotes } from '../lane/votes.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { hidesClaims, type JobRecord, rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { legacyLaneEntry, rulesOfLegacyLane } from '../ledger/legacy/jobs.ts';
import { StateCursor } from '../ledger/state.ts';
import { one, type Ratio, ratio } from '../ratio.ts';
import { jointBound, laneBound } from '../sampling/accept-table.ts';

/** The phase of a lane within its current wave. */
export type LanePhase = 'committing' | 'revealing' | 'opening' | 'drawing' | 'closed';

/** The outcome of a lane if the currently leading claim is accepted: a value, or a failed item. */
export type LeadingClaim =
  | { readonly kind: 'value'; readonly cid: Uint8Array }
  | { readonly kind: 'failed' };

/** The provisional status of one lane of a job. The next block may change all of it. */
export type ProvisionalLane = {
  readonly lane: number;
  readonly phase: LanePhase;
  readonly accepted: boolean;
  /** The accepted claim, or else the one with the most votes (the first in a tie); null if none. */
  readonly leading: LeadingClaim | null;
  /** The number of seats that voted for the leading claim. */
  readonly votes: number;
  readonly needed: number;
  readonly wave: number;
  /** The seats that the lane is waiting for, and the deadline in chain time. */
  readonly awaited: readonly number[];
  readonly untilMs: number | null;
  /** The probability that a wrong value gets as many votes as the leading one. */
  readonly bound: Ratio;
};

/** A job as one replica sees it: provisional. Only a receipt proves the result. */
export type ProvisionalJob = {
  readonly record: JobRecord;
  readonly lanes: readonly ProvisionalLane[];
  readonly bound: Ratio;
};

/** Describes a job as of a chain state; null if the chain does not have the job. */
export function describeJob(
  chain: ChainState,
  id: Uint8Array,
  rules: LedgerRules,
): ProvisionalJob | null {
  const cursor = new StateCursor(chain.map);
  const record = cursor.job(id);
  if (record === null) return null;
  const { plan } = record;
  if (plan === null || record.ended !== null) return { record, lanes: [], bound: one };
  const lanes: ProvisionalLane[] = [];
  for (let lane = 0; lane < plan.lanes; lane++) {
    lanes.push(
      hidesClaims(record)
        ? describeLane(
            laneEntry(cursor, id, lane).existing(),
            rulesOfLane(id, record, rules.genesis.parameters, lane),
            cursor.skippedMs(),
          )
        : describeLegacyLane(
            legacyLaneEntry(cursor, id, lane).existing(),
            rulesOfLegacyLane(record, rules, lane),
          ),
    );
  }
  const worst = lanes.reduce(
    (most, { bound }) => (isLarger(bound, most) ? bound : most),
    ratio(0n),
  );
  return { record, lanes, bound: jointBound(worst, plan.lanesMax) };
}

function isLarger(a: Ratio, b: Ratio): boolean {
  return a.numerator * b.denominator > b.numerator * a.denominator;
}

function describeLegacyLane(
  state: LegacyLane,
  rules: ReturnType<typeof rulesOfLegacyLane>,
): ProvisionalLane {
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

/** Describes a hidden lane. Its leading claim is only known once that claim can be accepted. */
function describeLane(state: LaneState, rules: LaneRules, skippedMs: number): ProvisionalLane {
  const { outcome, waves, slots, published } = state;
  const wave = lastWave(state);
  const isDrawing = wave.closed !== null;
  const phase: LanePhase =
    outcome !== 'open'
      ? 'closed'
      : isDrawing
        ? 'drawing'
        : wave.commitClose === null
          ? 'committing'
          : 'revealing';
  const isAwaited = (slot: Slot): boolean => {
    if (slot.abstained !== null || slot.equivocated) return false;
    if (phase === 'committing') return slot.commit === null;
    return phase === 'revealing' && slot.commit !== null && slot.name === null;
  };
  const { votes, others } = leadingVotes(state, rules);
  const claim = acceptedClaim(state) ?? published[0]?.claim ?? null;
  const { seats, adversarial, lane } = rules;
  return {
    lane,
    phase,
    accepted: outcome === 'accepted',
    leading: claim === null ? null : claimed(claim),
    votes,
    needed: laneTable(state, rules).needed(others),
    wave: waves.length - 1,
    awaited: [...new Set(slots.filter(isAwaited).map(({ seat }) => seat))],
    untilMs: phase === 'committing' || phase === 'revealing' ? wave.dueMs + skippedMs : null,
    bound: votes === 0 ? one : laneBound({ seats, adversarial, votes, others }),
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

function claimed({ valueCid }: LaneClaim): LeadingClaim {
  return valueCid === null ? { kind: 'failed' } : { kind: 'value', cid: valueCid };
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
