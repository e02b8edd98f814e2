/** Certificate lanes in the ledger: writes their draws, orders their certificates, and ends their jobs. */

import type { JobEnd } from '../../../contracts-sim/contracts.ts';
import { code, mark, present } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { type LaneCertificate, messageHash, type SignedOf } from '../../job/statement.ts';
import { certificateFault, closeCertified } from '../../lane/certified/certificate.ts';
import { type CertifiedLane, openCertifiedLane } from '../../lane/certified/lane.ts';
import { claimFuel } from '../../lane/common.ts';
import type { LaneRules } from '../../lane/lane.ts';
import { faultyMax } from '../../params.ts';
import { mergeLaneValue } from '../../table/schedule/totals.ts';
import type { LedgerRules } from '../chain.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import { seatsOf } from '../epochs/epoch-change.ts';
import {
  certifiedTermsOf,
  closeCertifiedLane,
  hasPartLanes,
  type JobRecord,
  rulesOfLane,
} from '../job-record.ts';
import type { LaneRef, StateCursor } from '../state.ts';
import { taskStore } from '../tasks/store.ts';
import { lookAt, tickAt, tickMs, touch } from './agenda.ts';
import { certifiedDrawOf, certifiedRulesOf } from './certified-draw.ts';
import { type EndedJob, endJob, jobEnd } from './end.ts';
import { certifiedEntry } from './lane-entry.ts';

/**
 * Writes a running record and its open lanes, in the block after the one that ordered the task.
 * @see spec/protocol/certificates.md CT4
 */
export function openCertifiedJob(
  cursor: StateCursor,
  job: Uint8Array,
  record: JobRecord,
  block: BlockContext,
  { network }: LedgerRules,
): readonly LaneRef[] {
  mark('CT4');
  cursor.setJob(job, record);
  const { lifeMs } = present(certifiedTermsOf(record), 'the terms of certificate lanes');
  const draw = certifiedDrawOf(record, block.parent.hash, network);
  const open = openCertifiedLane(draw, block.runningMs + lifeMs);
  return Array.from(
    { length: present(record.plan, 'the plan of a drawn job').lanes },
    (_, lane) => {
      certifiedEntry(cursor, job, lane).set(open);
      lookAt(cursor, { job, lane }, tickAt(open.dueMs));
      return { job, lane };
    },
  );
}

/** Returns null, or the code of a refusal. @see spec/protocol/certificates.md CT7 */
export function orderCertificate(
  cursor: StateCursor,
  signed: SignedOf<LaneCertificate>,
  block: BlockContext,
  rules: LedgerRules,
): string | null {
  const { statement } = signed;
  const { job, lane, result } = statement;
  const record = cursor.job(job);
  if (record === null) return code('L29', 'STATEMENT_JOB_UNKNOWN');
  const entry = certifiedEntry(cursor, job, lane);
  const before = entry.get();
  if (before === null || record.plan === null) return code('L30', 'STATEMENT_JOB_NOT_RUNNING');
  const seats = seatsOf(cursor, record.plan, rules);
  const laneRules = certifiedRulesOf(job, record, lane, { ...rules, id: rules.network, seats });
  if (!laneRules.isSigned(statement, signed.signature)) return code('L31', 'STATEMENT_SIGNATURE');
  if (before.outcome !== 'open') return code('CT7', 'LANE_CLOSED');
  const fault = certificateFault(laneRules, before, statement);
  if (fault !== null) return fault;
  // In a later epoch, the proposer's index may belong to another seat of the lane.
  const { publicKey } = rules.seats[block.proposer]!;
  const index = seats.findIndex((seat) => sameBytes(seat.publicKey, publicKey));
  const at = { height: block.height, proposer: index < 0 ? null : index };
  entry.set(closeCertified(before, laneRules, statement, messageHash(signed), at));
  touch(cursor, { job, lane });
  if (result.kind === 'claim' && laneRules.needsValue && !laneRules.isOptional) {
    const place = taskStore(cursor).result(job);
    const { value } = result;
    place.set(
      value !== null && record.tier === 'scan' ? mergeLaneValue(place.get(), value) : value,
    );
  }
  return null;
}

/**
 * Expires a lane once an honest leader has had a block after its deadline, in which it could have ordered a
 * certificate. Returns whether this block has closed the lane.
 * @see spec/protocol/certificates.md CT14
 */
export function followCertifiedLane(
  cursor: StateCursor,
  ref: LaneRef,
  block: BlockContext,
  rules: LedgerRules,
): boolean {
  const entry = certifiedEntry(cursor, ref.job, ref.lane);
  const lane = entry.existing();
  if (lane.outcome !== 'open') return lane.closed === block.height;
  mark('CT14');
  const overdue = lane.overdue ?? block.height;
  const leaders = faultyMax(rules.seats.length) + 1;
  const hasExpired = leadersSince(cursor, block, overdue - 1, leaders) >= leaders;
  entry.set(
    hasExpired
      ? { ...lane, overdue, outcome: 'expired', closed: block.height }
      : { ...lane, overdue },
  );
  if (!hasExpired) lookAt(cursor, ref, Math.floor(block.runningMs / tickMs) + 1);
  return hasExpired;
}

/** Ends a job if its lanes have decided it. */
export function endCertifiedJob(
  cursor: StateCursor,
  id: Uint8Array,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const record = present(cursor.job(id), `the record of the job ${hex(id)}`);
  const plan = present(record.plan, 'the plan of a drawn job');
  const lanes = Array.from({ length: plan.lanes }, (_, lane) =>
    certifiedEntry(cursor, id, lane).existing(),
  );
  const isSplit = hasPartLanes(record);
  if (isSplit) mark('PT11');
  const ends = (isSplit ? lanes.slice(0, 1) : lanes).map(({ outcome, claim, abstained }) => ({
    outcome,
    hasValue: (claim?.valueCid ?? null) !== null,
    abstained,
  }));
  const end = jobEnd(ends, 'JOB_OUT_OF_TIME');
  if (end === null) return [];
  const { parameters } = rules.genesis;
  const work = lanes.flatMap((lane, number) =>
    certifiedWork(lane, rulesOfLane(id, record, parameters, number)),
  );
  const last = {
    ...record,
    lanes: lanes.map((lane) => closeCertifiedLane(lane, plan)),
    ended: block.height,
  };
  return [
    { id, ...endJob(cursor, id, last, end, work, rules), lanes: [], hidden: [], certified: lanes },
  ];
}

/**
 * The executions that a lane pays for. A leader can choose a longer certificate, so voters beyond the size of
 * the lane only divide its cost.
 * @see spec/protocol/certificates.md CT12
 */
export function certifiedWork({ slots, claim }: CertifiedLane, rules: LaneRules): JobEnd['work'] {
  if (claim === null) return [];
  mark('CT12');
  const paid = slots.filter(({ isPaid }) => isPaid);
  const shares = BigInt(Math.max(paid.length, rules.perLane));
  const fuel = (claimFuel(claim, rules) * BigInt(rules.perLane)) / shares;
  return paid.map(({ seat }) => ({ seat, fuel }));
}
