/**
 * What a replica does with a lane of rules 1, whose seats reveal their claims.
 *
 * Our seat does no work in such a lane. Until the network switches to later rules, seats that run an
 * earlier release still do, so a leader must order their statements.
 */
import type { Statement } from '../../job/statement.ts';
import { legacyLaneEntry } from '../../ledger/legacy/jobs.ts';
import type { StateCursor } from '../../ledger/state.ts';
import { isPastInLane, type LaneHandler } from '../lane-handler.ts';

export const legacyLaneHandler: LaneHandler = {
  read: (cursor, { job, lane }) => legacyLaneEntry(cursor, job, lane).get(),
  isPast,
  openWaves: () => [],
  follow: () => false,
  progress: null,
  // Leaders of rules 1 never hold a statement back.
  move: () => 'urgent',
  routing: null,
};

function isPast(cursor: StateCursor, statement: Statement): boolean {
  const lane = legacyLaneEntry(cursor, statement.job, statement.lane).existing();
  return isPastInLane(lane, statement, (slot, isLate) => {
    if (statement.kind === 'reveal') return slot.claim !== null || slot.equivocated || isLate;
    if (statement.kind !== 'open') return true;
    return slot.opened || slot.wave === 0 || lane.waves[slot.wave]!.closed !== null;
  });
}
