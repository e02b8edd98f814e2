/** The agenda in the state: which lanes to check, and when. All its times are in running time. */

import { hex } from '../../bytes.ts';
import { type LaneState, lastWave } from '../../lane/lane.ts';
import { hasWeights, type LaneRef, type StateCursor } from '../state.ts';
import { behind } from '../weight.ts';
import { anyLane, laneEntry } from './lane-entry.ts';

/** The length of one tick of the agenda, in milliseconds. */
export const tickMs = 64;
/** Under rules with weights: how many of a tick's lanes are stored under one key. */
const pageLaneCount = 128;

/** Writes a lane that has changed, and schedules its next check. */
export function keepLane(
  cursor: StateCursor,
  ref: LaneRef,
  before: LaneState | null,
  after: LaneState,
): void {
  laneEntry(cursor, ref.job, ref.lane).set(after);
  touch(cursor, ref);
  const { dueMs } = lastWave(after);
  if (before === null || lastWave(before).dueMs !== dueMs) lookAt(cursor, ref, tickAt(dueMs));
}

/** Has the end of this block check a lane. */
export function touch(cursor: StateCursor, ref: LaneRef): void {
  cursor.touched.set(`${hex(ref.job)}/${ref.lane}`, ref);
}

/** The first tick that is not before a time. */
export function tickAt(timeMs: number): number {
  return Math.floor((timeMs + tickMs - 1) / tickMs);
}

/** Schedules a check of a lane for a tick. */
export function lookAt(cursor: StateCursor, ref: LaneRef, tick: number): void {
  const lanes = cursor.due(tick);
  if (!hasWeights(cursor) || lanes.length < pageLaneCount) {
    cursor.setDue(tick, [...lanes, ref]);
    return;
  }
  const pages = cursor.duePages(tick).get() ?? 0;
  cursor.duePage(tick, pages).set(lanes);
  cursor.duePages(tick).set(pages + 1);
  cursor.setDue(tick, [ref]);
}

/** The next lanes to check for a tick: the most recently added ones, or else its last full page. */
export function duePage(cursor: StateCursor, tick: number): readonly LaneRef[] {
  const lanes = cursor.due(tick);
  const pages = lanes.length > 0 ? null : cursor.duePages(tick).get();
  if (pages === null) return lanes;
  const page = cursor.duePage(tick, pages - 1);
  cursor.setDue(tick, page.get()!);
  page.set(null);
  cursor.duePages(tick).set(pages > 1 ? pages - 1 : null);
  return cursor.due(tick);
}

/** The next time after `fromMs` at which a lane is due for a check, or `toMs` if none is due earlier. */
export function nextLookMs(cursor: StateCursor, fromMs: number, toMs: number): number {
  if (behind(cursor, 'lanes').get() !== null) return fromMs;
  // The deadlines of a lane stay in the agenda after the lane has ended.
  const isOpen = (ref: LaneRef): boolean => anyLane(cursor, ref)?.outcome === 'open';
  for (let tick = Math.floor(fromMs / tickMs) + 1; tick * tickMs < toMs; tick++) {
    const lanes = cursor.due(tick);
    // A later tick has pages only if it has more lanes beside them.
    if (lanes.length > 0 && (lanes.some(isOpen) || cursor.duePages(tick).get() !== null))
      return tick * tickMs;
  }
  return toMs;
}
