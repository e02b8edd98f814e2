/** Replays a certificate lane, whose log is its certificate, or is empty. */
import { mark } from '../../assert.ts';
import { messageHash } from '../../job/statement.ts';
import { certificateFault, closeCertified } from '../../lane/certified/certificate.ts';
import { type CertifiedLane, openCertifiedLane } from '../../lane/certified/lane.ts';
import { headerHash } from '../../ledger/header.ts';
import { certifiedTermsOf, closeCertifiedLane } from '../../ledger/job-record.ts';
import { certifiedDrawOf, certifiedRulesOf } from '../../ledger/jobs/certified-draw.ts';
import {
  type LaneAuditor,
  type RecordedLane,
  type ReplayedLane,
  type ReplayInput,
  refused,
} from './lane-auditor.ts';
import { laneAuditor } from './replay.ts';

export const certifiedAuditor: LaneAuditor = /* @__PURE__ */ (() => ({
  ...laneAuditor,
  replay,
  hasTimedWaves: false,
}))();

/** The height of an expiry is taken from the record. @see spec/protocol/certificates.md CT17 */
function replay(
  { id, record: proved, lane: number }: RecordedLane,
  { closed, log, headerAt, network, plan }: ReplayInput,
): ReplayedLane | string {
  mark('CT17');
  const base = proved.includedHeight;
  const { beacon } = headerAt(certifiedTermsOf(proved)?.isDrawnEarly ? base : base + 1);
  const record = { ...proved, beacon };
  const rules = certifiedRulesOf(id, record, number, network);
  let lane: CertifiedLane = openCertifiedLane(
    certifiedDrawOf(record, headerHash(headerAt(base)), network.id),
    0,
  );
  for (const { height, signed } of log) {
    const { statement } = signed;
    if (statement.kind !== 'certify' || lane.outcome !== 'open') return refused('REPLAY_REST');
    const fault = certificateFault(rules, lane, statement);
    if (fault !== null) return refused(fault);
    lane = closeCertified(lane, rules, statement, messageHash(signed), { height, proposer: null });
  }
  if (lane.outcome === 'open' && closed.outcome === 'expired')
    lane = { ...lane, outcome: 'expired', closed: closed.closed };
  return {
    closed: closeCertifiedLane(lane, plan),
    waves: [{ skippedViews: plan.skippedViews, reopened: false }],
    seats: lane.slots.map(({ seat, verdict }) => ({ seat, wave: 0, verdict })),
  };
}
