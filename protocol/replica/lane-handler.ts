/**
 * What a replica needs from a kind of lane, and the parts that the kinds share.
 *
 * `lane.ts` implements it for today's lanes, and `legacy/lane.ts` for those of rules 1. `lane-kinds.ts`
 * chooses between them.
 */
import { sameBytes } from '../bytes.ts';
import type { LaneClaim, Statement } from '../job/statement.ts';
import type { LaneState, Slot, Wave } from '../lane/lane.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import type { JobRecord } from '../ledger/job-record.ts';
import type { LaneRef, StateCursor } from '../ledger/state.ts';
import type { Ratio } from '../ratio.ts';
import type { DutyState, ReplicaState } from './state.ts';

export type LaneHandler = {
  /** Null if the lane is not drawn yet, or its job has ended. The other functions need a drawn lane. */
  readonly read: (cursor: StateCursor, ref: LaneRef) => DrawnLane | null;
  /** Whether a statement is already in the lane, or can never be added to it. */
  readonly isPast: (cursor: StateCursor, statement: Statement) => boolean;
  /** The waves in which drawn seats still have work to do, at a chain time. */
  readonly openWaves: (cursor: StateCursor, ref: LaneRef, timeMs: number) => readonly OpenWave[];
  /** Passes the statements that are due for a duty to `say`. Returns whether the duty continues. */
  readonly follow: (
    state: ReplicaState,
    held: DutyState,
    final: FinalJob,
    say: (statement: Statement) => void,
  ) => boolean;
  /** Null if the replica does not report on such lanes. */
  readonly progress:
    | ((
        cursor: StateCursor,
        ref: LaneRef,
        record: JobRecord,
        rules: LedgerRules,
      ) => ProvisionalLane)
    | null;
  /** What the next block on a chain would do with the statements in the pool. The lane may be absent. */
  readonly move: (
    state: ReplicaState,
    chain: ChainState,
    ref: LaneRef,
    record: JobRecord,
  ) => LaneMove;
  /** Null if all statements are gossiped. */
  readonly routing: {
    /** The seats that need a statement, or null if it needs gossip. */
    readonly seats: (cursor: StateCursor, statement: Statement) => readonly number[] | null;
    /** When gossip must start to meet a statement's deadline; null if its phase has not begun. */
    readonly deadlineAt: (
      state: ReplicaState,
      chain: ChainState,
      statement: Statement,
    ) => number | null;
  } | null;
};

/** A job in the final state. */
export type FinalJob = { readonly cursor: StateCursor; readonly record: JobRecord };

type DrawnSlot = Pick<Slot, 'seat' | 'wave' | 'commit' | 'equivocated' | 'abstained'>;

/** What lanes of all kinds have. */
type DrawnLane<LaneSlot = DrawnSlot> = Pick<LaneState, 'outcome'> & {
  readonly waves: readonly Pick<Wave, 'drawId' | 'commitClose'>[];
  readonly slots: readonly LaneSlot[];
};

/** One wave of an open lane, with the drawn seats that still have work to do. */
export type OpenWave = {
  readonly wave: number;
  readonly base: number;
  readonly drawId: Uint8Array;
  readonly fetchUntilMs: number;
  readonly seats: readonly number[];
  /** The draws of earlier waves whose results also count in this one. */
  readonly earlier: readonly Uint8Array[];
};

/** A block's effect on a lane: none yet, acceptance, or a change that others are waiting for. */
export type LaneMove = 'none' | 'accepts' | 'urgent';

/** The phase of a lane within its current wave. Only earlier releases report `opening`, under rules 1. */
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

export function claimed({ valueCid }: LaneClaim): LeadingClaim {
  return valueCid === null ? { kind: 'failed' } : { kind: 'value', cid: valueCid };
}

/** The fields that all statements about a duty share. */
export function subject({
  duty,
}: DutyState): Omit<Extract<Statement, { kind: 'commit' }>, 'kind' | 'digest'> {
  const { seat, job, lane, wave, drawId } = duty;
  return { seat, job, lane, wave, drawId };
}

/**
 * Implements `isPast` for a lane whose seats begin with a commit.
 * @param isAnswered - Decides for the later statements. `isLate` says that the slot missed the commits.
 */
export function isPastInLane<LaneSlot extends DrawnSlot>(
  lane: DrawnLane<LaneSlot>,
  statement: Statement,
  isAnswered: (slot: LaneSlot, isLate: boolean) => boolean,
): boolean {
  if (lane.outcome !== 'open') return true;
  const wave = lane.waves[statement.wave];
  if (wave === undefined) return false;
  const slot = lane.slots.find((one) => one.wave === statement.wave && one.seat === statement.seat);
  if (slot === undefined || !sameBytes(wave.drawId, statement.drawId)) return true;
  const { commit, equivocated, abstained } = slot;
  switch (statement.kind) {
    case 'commit':
      return (
        wave.commitClose !== null ||
        equivocated ||
        abstained !== null ||
        (commit !== null && sameBytes(commit, statement.digest))
      );
    case 'abstain':
      return abstained !== null || commit !== null;
    default:
      return isAnswered(slot, wave.commitClose !== null && commit === null);
  }
}
