/** The progress of the job that a bulk batch is waiting for, as a table's status shows it. */

import { laneSubtasks } from '../../../protocol/job/split.ts';
import type { LaneState, Slot } from '../../../protocol/lane/lane.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import type { StateCursor } from '../../../protocol/ledger/state.ts';
import type { RoundProgress } from '../../api-schema/table-views.ts';

/** Undefined unless the job is running. */
export function roundProgress(
  cursor: StateCursor,
  job: Uint8Array,
  ownParts: RoundProgress['ownParts'],
): RoundProgress | undefined {
  const record = cursor.job(job);
  if (record === null || record.plan === null || record.ended !== null) return undefined;
  const laneCount = record.plan.lanes;
  const late = new Set<number>();
  let acceptedParts = 0;
  let redraws = 0;
  for (let number = 0; number < laneCount; number++) {
    const lane = laneEntry(cursor, job, number).existing();
    if (lane.outcome === 'accepted')
      acceptedParts += laneSubtasks(record.subtasks, laneCount, number).length;
    redraws += lane.waves.length - 1;
    for (const slot of lane.slots) if (missedDeadline(lane, slot)) late.add(slot.seat);
  }
  return { acceptedParts, ownParts, redraws, late: [...late].sort((a, b) => a - b) };
}

/** Whether the lane drew its next wave without the statement that was due from this slot. */
export function missedDeadline({ waves, log }: LaneState, { seat, wave }: Slot): boolean {
  const { closed, commitClose } = waves[wave]!;
  if (closed === null) return false;
  const due = commitClose !== null && commitClose <= closed ? 'name' : 'commit';
  const inTime = log.filter(
    (one) => one.seat === seat && one.wave === wave && one.height <= closed,
  );
  return !inTime.some(({ kind }) => kind === due || kind === 'abstain');
}
