/** The progress of a job on a chain: which seats it is waiting for, and the error bound of its result. */

import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import type { JobRecord } from '../ledger/job-record.ts';
import { StateCursor } from '../ledger/state.ts';
import { one, type Ratio, ratio } from '../ratio.ts';
import { jointBound } from '../sampling/accept-table.ts';
import type { ProvisionalLane } from './lane-handler.ts';
import { laneHandlerOf } from './lane-kinds.ts';

/** A job as one replica sees it: provisional. Only a receipt proves the result. */
export type ProvisionalJob = {
  readonly record: JobRecord;
  readonly lanes: readonly ProvisionalLane[];
  readonly bound: Ratio;
};

/** Describes a job as of a chain state; null if the chain does not have the job. */
export function describeJob(
  chain: ChainState,
  id: Uint8Array,
  rules: LedgerRules,
): ProvisionalJob | null {
  const cursor = new StateCursor(chain.map);
  const record = cursor.job(id);
  if (record === null) return null;
  const { plan } = record;
  const { progress } = laneHandlerOf(record);
  if (plan === null || record.ended !== null || progress === null)
    return { record, lanes: [], bound: one };
  const lanes = Array.from({ length: plan.lanes }, (_, lane) =>
    progress(cursor, { job: id, lane }, record, rules),
  );
  const worst = lanes.reduce(
    (most, { bound }) => (isLarger(bound, most) ? bound : most),
    ratio(0n),
  );
  return { record, lanes, bound: jointBound(worst, plan.lanesMax) };
}

function isLarger(a: Ratio, b: Ratio): boolean {
  return a.numerator * b.denominator > b.numerator * a.denominator;
}
