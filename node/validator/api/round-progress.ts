/** The progress of the job that a bulk batch is waiting for, as a table's status shows it. */

import { laneSubtasks } from '../../../protocol/job/split.ts';
import type { StateCursor } from '../../../protocol/ledger/state.ts';
import type { RoundProgress } from '../../api-schema/table-views.ts';
import { observeRunningLanes } from '../runtime/stats/lane-kinds.ts';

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
  for (const [number, { state: lane, isOverdue }] of observeRunningLanes(
    cursor,
    job,
    record,
  ).entries()) {
    if (lane.outcome === 'accepted')
      acceptedParts += laneSubtasks(record.subtasks, laneCount, number).length;
    redraws += lane.waves.length - 1;
    for (const slot of lane.slots) if (isOverdue(slot)) late.add(slot.seat);
  }
  return { acceptedParts, ownParts, redraws, late: [...late].sort((a, b) => a - b) };
}
