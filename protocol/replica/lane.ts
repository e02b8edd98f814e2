/** What a replica does with a lane whose claims stay hidden until one is accepted. */
import type { Statement } from '../job/statement.ts';
import { laneTable, sameClaim } from '../lane/common.ts';
import {
  acceptedClaim,
  type LaneRules,
  type LaneState,
  lastWave,
  type Slot,
} from '../lane/lane.ts';
import { distinctSeats, leadingVotes, votesFor } from '../lane/votes.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { type JobRecord, rulesOfLane } from '../ledger/job-record.ts';
import { laneEntry } from '../ledger/jobs/lane-entry.ts';
import { type LaneRef, StateCursor } from '../ledger/state.ts';
import { one } from '../ratio.ts';
import { laneBound } from '../sampling/accept-table.ts';
import {
  claimed,
  isPastInLane,
  type LaneHandler,
  type LanePhase,
  type OpenWave,
  type ProvisionalLane,
} from './lane-handler.ts';
import { followLane } from './lane-statements.ts';
import { pendingMove } from './pending-lanes.ts';
import type { ReplicaState } from './state.ts';

/** Late results still count, so a seat keeps looking for a blob for at least this long. */
const fetchMinMs = 10_000;

export const laneHandler: LaneHandler = {
  read: (cursor, { job, lane }) => laneEntry(cursor, job, lane).get(),
  isPast,
  openWaves,
  follow: followLane,
  progress,
  move: pendingMove,
  routing: { seats: recipients, deadlineAt },
};

function isPast(cursor: StateCursor, statement: Statement): boolean {
  const lane = laneEntry(cursor, statement.job, statement.lane).existing();
  return isPastInLane(lane, statement, ({ name, equivocated }, isLate) => {
    if (equivocated || isLate) return true;
    if (statement.kind === 'name') return name !== null;
    if (statement.kind !== 'publish') return true;
    return lane.published.some(({ claim }) => sameClaim(claim, statement.claim));
  });
}

function openWaves(cursor: StateCursor, ref: LaneRef, timeMs: number): readonly OpenWave[] {
  const lane = laneEntry(cursor, ref.job, ref.lane).existing();
  if (lane.outcome !== 'open') return [];
  const fetchUntilMs = Math.max(lastWave(lane).dueMs + cursor.skippedMs(), timeMs + fetchMinMs);
  return lane.waves.map(({ base, drawId }, wave) => {
    const earlier = lane.waves.slice(0, wave).map((one) => one.drawId);
    return { wave, base, drawId, fetchUntilMs, seats: workingSeats(lane, wave), earlier };
  });
}

/** The seats of a wave that still have work to do, which excludes those that missed the commits. */
function workingSeats({ waves, slots }: LaneState, wave: number): readonly number[] {
  const isClosed = waves[wave]!.commitClose !== null;
  const working = slots.filter((slot) => slot.wave === wave && (slot.commit !== null || !isClosed));
  return working.map(({ seat }) => seat);
}

/** The leading claim is only known once that claim can be accepted. */
function progress(
  cursor: StateCursor,
  { job, lane }: LaneRef,
  record: JobRecord,
  { genesis }: LedgerRules,
): ProvisionalLane {
  const state = laneEntry(cursor, job, lane).existing();
  const rules = rulesOfLane(job, record, genesis.parameters, lane);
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
  const { votes, others } = countVotes(state, rules);
  const claim = acceptedClaim(state) ?? published[0]?.claim ?? null;
  const { seats, adversarial } = rules;
  return {
    lane,
    phase,
    accepted: outcome === 'accepted',
    leading: claim === null ? null : claimed(claim),
    votes,
    needed: laneTable(state, rules).needed(others),
    wave: waves.length - 1,
    awaited: [...new Set(slots.filter(isAwaited).map(({ seat }) => seat))],
    untilMs:
      phase === 'committing' || phase === 'revealing' ? wave.dueMs + cursor.skippedMs() : null,
    bound: votes === 0 ? one : laneBound({ seats, adversarial, votes, others }),
  };
}

/** The votes for the accepted claim, or else an estimate for the leading one. */
function countVotes(lane: LaneState, rules: LaneRules): ReturnType<typeof leadingVotes> {
  if (lane.outcome !== 'accepted') return leadingVotes(lane, rules);
  const votes = distinctSeats(lane, votesFor(lane, rules, lane.accepted!));
  return { votes, others: lane.slots.length - votes };
}

/** After an abstention or a failed wave, other seats will be drawn, so statements need gossip. */
function recipients(cursor: StateCursor, { kind, job, lane }: Statement): readonly number[] | null {
  if (kind === 'abstain') return null;
  const { waves, slots } = laneEntry(cursor, job, lane).existing();
  return waves.length === 1 ? slots.map(({ seat }) => seat) : null;
}

function deadlineAt(state: ReplicaState, chain: ChainState, statement: Statement): number | null {
  const wave = laneEntry(new StateCursor(chain.map), statement.job, statement.lane).get()?.waves[0];
  if (wave === undefined || wave.closed !== null) return state.now;
  const { dueMs, commitClose } = wave;
  if (statement.kind !== 'commit' && commitClose === null) return null;
  const { commitWindowMs, revealWindowMs } = state.rules.ledger.genesis.parameters;
  const marginMs =
    statement.kind === 'commit'
      ? Math.floor(commitWindowMs / 2)
      : revealWindowMs - Math.floor(revealWindowMs / 4);
  // Relative to a block's arrival, because chain time and our clock may differ.
  const finalMs = new StateCursor(state.final.map).runningMs(state.final.header.timeMs);
  return state.finalArrivedMs + dueMs - marginMs - finalMs;
}
