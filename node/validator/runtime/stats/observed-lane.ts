/**
 * A lane of any kind, as a node's statistics and its API see it.
 *
 * `duty-outcome.ts` describes hidden lanes, and `certified-outcome.ts` certificate lanes.
 * `lane-kinds.ts` chooses between them.
 */
import type { LaneClaim } from '../../../../protocol/job/statement.ts';
import type { LaneState, Slot } from '../../../../protocol/lane/lane.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import type { NetworkParameters } from '../../../../protocol/ledger/genesis.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import type { StateCursor } from '../../../../protocol/ledger/state.ts';
import type { DrawnStatus } from '../../../api-schema/lane-views.ts';
import type { DutyRow, LaneOfJob, SlotPayments } from './duty-row.ts';

export type LaneObserver = {
  /** Null if the lane is not drawn yet, or its job has ended. */
  readonly open: (cursor: StateCursor, at: LaneOfJob) => ObservedLane | null;
  readonly ended: (job: EndedJob) => readonly ObservedLane[];
};

export type ObservedSlot = Pick<Slot, 'seat' | 'wave' | 'commit'>;

export type ObservedLane = {
  /** If this is the same object as before, the lane is unchanged. */
  readonly state: Pick<LaneState, 'outcome'> & {
    readonly waves: readonly unknown[];
    readonly slots: readonly ObservedSlot[];
  };
  readonly acceptedClaim: LaneClaim | null;
  /** The seats that should be running, for an open lane that has no slots yet. */
  readonly firstSeats?: (rules: LedgerRules) => readonly number[];
  /** What each slot has done, compared with the accepted claim. */
  readonly verdicts: (parameters: NetworkParameters) => readonly DrawnStatus[];
  /** Whether the lane has given up waiting for a slot, although it may still be open. */
  readonly isOverdue: (slot: ObservedSlot) => boolean;
  readonly paidSlots: (parameters: NetworkParameters) => readonly ObservedSlot[];
  /** The rows of a seat, one per draw. */
  readonly dutyRows: (
    parameters: NetworkParameters,
    seat: number,
    paid: SlotPayments,
  ) => readonly DutyRow[];
};
