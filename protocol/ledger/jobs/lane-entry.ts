/** The entry of the state that has a lane while its job is open. */
import { type LaneState, laneCodec } from '../../lane/lane.ts';
import { type StateCursor, type StatePlace, stateKeys } from '../state.ts';

export function laneEntry(
  cursor: StateCursor,
  job: Uint8Array,
  lane: number,
): StatePlace<LaneState> {
  return cursor.place(laneCodec, stateKeys.lane(job, lane));
}
