/** Closes a lane of rules 1, for the ledger and for the audit of a receipt. */
import { mark } from '../../assert.ts';
import type { LegacyLane } from '../../lane/legacy/lane.ts';
import { type ClosedLane, closedParts } from '../job-record.ts';

/**
 * What the record keeps of a lane.
 * @see spec/protocol/ledger.md L39
 */
export function closeLegacyLane(lane: LegacyLane): ClosedLane {
  mark('L39');
  const claim = lane.accepted === null ? null : lane.claims[lane.accepted]!;
  return { outcome: lane.outcome, claim, ...closedParts(lane) };
}
