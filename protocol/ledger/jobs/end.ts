/** Decides how a job ends from the outcomes of its lanes, and pays its seats. */

import type { JobEnd, Settlement } from '../../../contracts-sim/contracts.ts';
import { assert, mark } from '../../assert.ts';
import type { AbstainClass } from '../../job/statement.ts';
import type { CertifiedLane } from '../../lane/certified/lane.ts';
import type { LaneState } from '../../lane/lane.ts';
import type { LegacyLane } from '../../lane/legacy/lane.ts';
import { mapGet, type StateMap } from '../../merkle/map.ts';
import { type MapProof, proveKey } from '../../merkle/proof.ts';
import type { LedgerRules } from '../chain.ts';
import { seatsOf } from '../epochs/epoch-change.ts';
import { type JobRecord, laneKindOf } from '../job-record.ts';
import { type StateCursor, stateKeys } from '../state.ts';
import { certifiedEntry, laneEntry } from './lane-entry.ts';

/**
 * A snapshot of a job from the block that ended it. That block removes the job's lanes from the state.
 */
export type EndedJob = {
  readonly id: Uint8Array;
  readonly record: JobRecord;
  /** The job's lanes: in `lanes` under rules 1, and in `hidden` under all later rules. */
  readonly lanes: readonly LegacyLane[];
  readonly hidden: readonly LaneState[];
  /** Instead of either, for a task with certificate lanes. */
  readonly certified?: readonly CertifiedLane[];
  readonly payments: Settlement['payments'];
  /** Set once the block is final, if the record will leave the state. */
  readonly end?: ProvedEnd;
};

/** The lanes of an ended job. The fields have their released names, so use this function instead. */
export function endedLanes(job: EndedJob): readonly LaneState[] {
  return job.hidden;
}

/** The fields from which {@link endedLanes} reads. */
export function endedLaneFields(lanes: readonly LaneState[]): Pick<EndedJob, 'lanes' | 'hidden'> {
  return { lanes: [], hidden: lanes };
}

/** The encoded record of an ended job, with a proof against the state root of the block that ended it. */
export type ProvedEnd = { readonly record: Uint8Array; readonly proof: MapProof };

/** Proves the record of a job that ended in the block of this state. */
export function proveEnd(map: StateMap, id: Uint8Array): ProvedEnd {
  const key = stateKeys.job(id);
  return { record: mapGet(map, key)!, proof: proveKey(map, key) };
}

/** How a lane ended, or that it is still open. */
export type LaneEnd = {
  readonly outcome: LaneState['outcome'];
  /** Whether its accepted claim has a value. */
  readonly hasValue: boolean;
  /** Why most of its seats abstained. */
  readonly abstained: AbstainClass | null;
};

type End = { readonly state: JobEnd['outcome']; readonly reason: string };

/** How a job ends, given how its lanes ended; null while the job is still running. */
export function jobEnd(lanes: readonly LaneEnd[], expiryReason = 'JOB_OUT_OF_WAVES'): End | null {
  if (lanes.some((lane) => lane.outcome === 'contradiction'))
    return endOf('L34', 'voided', 'LANE_CONTRADICTION');
  const abstained = lanes.map((lane) => lane.abstained).find((name) => name !== null);
  if (abstained != null) return endOf('L35', 'voided', abstainReasons[abstained]);
  if (lanes.some((lane) => lane.outcome === 'expired'))
    return endOf('L36', 'expired', expiryReason);
  if (!lanes.every((lane) => lane.outcome === 'accepted')) return null;
  return lanes.every(({ hasValue }) => hasValue)
    ? endOf('L38', 'settled', 'JOB_SETTLED')
    : endOf('L37', 'failed', 'JOB_ITEM_FAILED');
}

function endOf(line: string, state: End['state'], reason: string): End {
  mark(line);
  return { state, reason };
}

const abstainReasons: { readonly [K in AbstainClass]: string } = {
  timeout: 'PROGRAM_TOO_SLOW',
  killed: 'PROGRAM_UNRUNNABLE',
  'host-oom': 'PROGRAM_UNRUNNABLE',
  unavailable: 'INPUT_UNAVAILABLE',
  inadmissible: 'PROGRAM_INADMISSIBLE',
  lawless: 'PROGRAM_LAWLESS',
};

/** Ends a job: pays the work, and removes its lanes from the state. */
export function endJob(
  cursor: StateCursor,
  id: Uint8Array,
  record: JobRecord,
  { state, reason }: End,
  work: JobEnd['work'],
  rules: LedgerRules,
): Pick<EndedJob, 'record' | 'payments'> {
  const payments = pay(cursor, record, state, work, rules);
  removeLanes(cursor, id, record);
  const last: JobRecord = { ...record, state, reason, escrow: 0n };
  cursor.setJob(id, last);
  return { record: last, payments };
}

export function removeLanes(cursor: StateCursor, id: Uint8Array, record: JobRecord): void {
  // The lanes of rules 1 have the keys of hidden lanes.
  const entryOf = laneKindOf(record) === 'certified' ? certifiedEntry : laneEntry;
  for (let lane = 0; lane < (record.plan?.lanes ?? 0); lane++) entryOf(cursor, id, lane).set(null);
}

/**
 * A seat is paid once per lane, however many waves it was drawn in: a commit alone proves no work.
 * @see spec/protocol/ledger.md L40
 */
function pay(
  cursor: StateCursor,
  { fee, escrow, submitter, plan }: JobRecord,
  outcome: End['state'],
  work: JobEnd['work'],
  rules: LedgerRules,
): Settlement['payments'] {
  mark('L40');
  const { payments, refund } = rules.contracts.settle({ outcome, fee, escrow, work });
  const paid = payments.reduce((sum, { tokens }) => sum + tokens, 0n);
  assert(paid + refund === escrow, 'a settlement gives out the whole escrow, and no more');
  const seats = seatsOf(cursor, plan!, rules);
  for (const { seat, tokens } of payments) {
    const { publicKey } = seats[seat]!;
    cursor.setTokens(publicKey, cursor.tokens(publicKey) + tokens);
  }
  cursor.setTokens(submitter, cursor.tokens(submitter) + refund);
  return payments;
}
