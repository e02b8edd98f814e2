/** Chooses how the lanes of a job are audited. */

import { type JobRecord, type LaneKind, laneKindOf } from '../../ledger/job-record.ts';
import { certifiedAuditor } from './certified.ts';
import type { LaneAuditor } from './lane-auditor.ts';
import { legacyLaneAuditor } from './legacy/replay.ts';
import { laneAuditor } from './replay.ts';

const auditors: Record<LaneKind, LaneAuditor> = {
  hidden: laneAuditor,
  certified: certifiedAuditor,
  legacy: legacyLaneAuditor,
};

export function laneAuditorOf(record: JobRecord): LaneAuditor {
  return auditors[laneKindOf(record)];
}
