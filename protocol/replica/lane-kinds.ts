/** Chooses how a replica handles the lanes of a job. */

import { type JobRecord, type LaneKind, laneKindOf } from '../ledger/job-record.ts';
import { laneHandler } from './lane.ts';
import type { LaneHandler } from './lane-handler.ts';
import { legacyLaneHandler } from './legacy/lane.ts';
import { certifiedHandler } from './voting/handler.ts';

const handlers: Record<LaneKind, LaneHandler> = {
  hidden: laneHandler,
  certified: certifiedHandler,
  legacy: legacyLaneHandler,
};

export function laneHandlerOf(record: JobRecord): LaneHandler {
  return handlers[laneKindOf(record)];
}
