/** The agenda of the state in networks of version 2: which lanes to look at, and when. */
import { hex } from '../../brand.ts';
import { type HiddenLane, lastWave } from '../../lane/hidden/lane.ts';
import type { LaneRef, StateCursor } from '../state.ts';

/** Milliseconds of a tick of the agenda. */
export const tickMs = 64;

/** Writes a lane that has changed, and notes when to look at it again. */
export function keepLane(
  cursor: StateCursor,
  ref: LaneRef,
  before: HiddenLane | null,
  after: HiddenLane,
): void {
  cursor.setHidden(ref.job, ref.lane, after);
  cursor.touched.set(`${hex(ref.job)}/${ref.lane}`, ref);
  const { dueMs } = lastWave(after);
  if (before === null || lastWave(before).dueMs !== dueMs)
    lookAt(cursor, ref, Math.floor((dueMs + tickMs - 1) / tickMs));
}

/** Has a lane looked at in a tick of chain time. */
export function lookAt(cursor: StateCursor, ref: LaneRef, tick: number): void {
  cursor.setDue(tick, [...cursor.due(tick), ref]);
}

/** The next time after `fromMs` at which a lane is to be looked at; `toMs` if none is before that. */
export function nextLookMs(cursor: StateCursor, fromMs: number, toMs: number): number {
  // A lane that has ended leaves its deadlines behind.
  const isOpen = ({ job, lane }: LaneRef): boolean => cursor.hidden(job, lane)?.outcome === 'open';
  for (let tick = Math.floor(fromMs / tickMs) + 1; tick * tickMs < toMs; tick++)
    if (cursor.due(tick).some(isOpen)) return tick * tickMs;
  return toMs;
}
