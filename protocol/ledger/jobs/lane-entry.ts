/** The entries of the state that have a lane while its job is open. */

import { type CertifiedLane, certifiedLaneCodec } from '../../lane/certified/lane.ts';
import { type LaneState, laneCodec } from '../../lane/lane.ts';
import { type LaneRef, type StateCursor, type StatePlace, stateKeys } from '../state.ts';

export function laneEntry(
  cursor: StateCursor,
  job: Uint8Array,
  lane: number,
): StatePlace<LaneState> {
  return cursor.place(laneCodec, stateKeys.lane(job, lane));
}

/** A certificate lane has another key, so neither kind of lane is ever read as the other. */
export function certifiedEntry(
  cursor: StateCursor,
  job: Uint8Array,
  lane: number,
): StatePlace<CertifiedLane> {
  return cursor.place(certifiedLaneCodec, stateKeys.certified(job, lane));
}

/** What both kinds have; null if the state does not have the lane. */
export function anyLane(
  cursor: StateCursor,
  { job, lane }: LaneRef,
): LaneState | CertifiedLane | null {
  return laneEntry(cursor, job, lane).get() ?? certifiedEntry(cursor, job, lane).get();
}
