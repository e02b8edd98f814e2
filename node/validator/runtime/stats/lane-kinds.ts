/** Chooses how a node describes the lanes of a job. */

import { present } from '../../../../protocol/assert.ts';
import {
  type JobRecord,
  type LaneKind,
  laneKindOf,
} from '../../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import type { StateCursor } from '../../../../protocol/ledger/state.ts';
import { certifiedObserver } from './certified-outcome.ts';
import { laneObserver } from './duty-outcome.ts';
import type { LaneOfJob } from './duty-row.ts';
import type { LaneObserver, ObservedLane } from './observed-lane.ts';

const observers: Record<LaneKind, LaneObserver | null> = {
  hidden: laneObserver,
  certified: certifiedObserver,
  // Our seat has no duties under rules 1.
  legacy: null,
};

/** Null if the state does not have the lane, or the lane has rules 1. */
export function observeLane(cursor: StateCursor, at: LaneOfJob): ObservedLane | null {
  return observers[laneKindOf(at.record)]?.open(cursor, at) ?? null;
}

/** The lanes of a job; none unless it is running. */
export function observeRunningLanes(
  cursor: StateCursor,
  id: Uint8Array,
  record: JobRecord,
): readonly ObservedLane[] {
  if (observers[laneKindOf(record)] === null) return [];
  const length = record.ended === null ? (record.plan?.lanes ?? 0) : 0;
  return Array.from({ length }, (_, number) =>
    present(observeLane(cursor, { id, record, number }), 'a lane of a running job'),
  );
}

export function observeEndedLanes(job: EndedJob): readonly ObservedLane[] {
  return observers[laneKindOf(job.record)]?.ended(job) ?? [];
}
