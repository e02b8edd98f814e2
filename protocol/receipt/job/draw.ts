/** Checks the job in a receipt and recomputes its draw. */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { admitJob, lifeFits } from '../../job/admit.ts';
import { itemCount, type Job } from '../../job/job.ts';
import { blockItemCodec } from '../../ledger/block.ts';
import { headerHash } from '../../ledger/header.ts';
import {
  type JobPlan,
  type JobRecord,
  recordCodec,
  recordedTerms,
} from '../../ledger/job-record.ts';
import { planOf } from '../../ledger/jobs/draw.ts';
import { blockJobCountMax } from '../../params.ts';
import { skippedViews } from '../../sampling/plan.ts';
import { featuresOf, versionAt } from '../../versions.ts';
import { type HeaderAt, type Network, type ProvedRecord, short } from '../finality.ts';
import { isFirstItem, pathRoot } from '../inclusion.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import type { Receipt } from './receipt.ts';

/** @see spec/protocol/receipt.md V22 to V24 */
export function checkJob(
  receipt: Receipt,
  network: Network,
  { id, record }: ProvedRecord,
  headerAt: HeaderAt,
): CheckOutcome<Job> {
  const { job } = receipt.job;
  const wrong = (code: string, because: string): CheckOutcome<never> => {
    mark('V22');
    return fails(code, because);
  };
  const { id: networkId, suite, genesis } = network;
  const h = record.includedHeight;
  const block = headerAt(h);
  const version = versionAt(block, genesis);
  const seats = network.seats.length;
  const verdict = admitJob(receipt.job, { network: networkId, seats, suite, version });
  if (verdict.verdict !== 'accept')
    return wrong('AUDIT_JOB', `the network would have rejected this job: ${verdict.code}`);
  const item = blockItemCodec.encode({ kind: 'job', signed: receipt.job });
  if (!sameBytes(pathRoot(item, receipt.jobPath), block.itemsRoot))
    return wrong('AUDIT_JOB_INCLUSION', `job ${short(id)} is not proved to be in block ${h}`);
  const anchor = job.anchorHeight < h ? headerAt(job.anchorHeight) : null;
  if (anchor === null || !sameBytes(headerHash(anchor), job.anchorHash))
    return wrong('AUDIT_JOB_ANCHOR', `the job's anchor does not match block ${job.anchorHeight}`);
  if (block.timeMs > job.includeByMs || !lifeFits(job.includeByMs, anchor.timeMs))
    return wrong('AUDIT_JOB_TIME', `the job was not valid at the time of block ${h}`);
  // A signed job never has certificate lanes, and its rules decide which other optional fields it has.
  const { isDrawnEarly, lifeMs, ...hidden } = record;
  const { tier, spare, rules, beacon, fuelCombine, fuelFold, fuelProgram, ...common } = hidden;
  const expectedRecord: JobRecord = {
    ...common,
    ...recordedTerms(job, version),
    escrow: 0n,
    parentView: headerAt(h - 1).view,
    anchorView: anchor.view,
    anchorHeight: anchor.height,
    ...(featuresOf(version).fixedOrder ? { beacon: headerAt(h + 1).beacon } : {}),
  };
  if (!sameBytes(recordCodec.encode(expectedRecord), receipt.record)) {
    mark('V23');
    return fails('AUDIT_JOB_RECORD', 'the job record does not match the job and its block');
  }
  mark('V24');
  return holds(
    `signed by submitter ${short(job.submitter)} and included in block ${h}; ` +
      `${itemCount(job)} items in ${job.subtasks} subtasks`,
    job,
  );
}

/** Recomputes the plan, except for its offset. @see spec/protocol/receipt.md V25, V26 */
export function checkDraw(
  receipt: Receipt,
  network: Network,
  { record, plan }: ProvedRecord,
  headerAt: HeaderAt,
): CheckOutcome<JobPlan> {
  const h = record.includedHeight;
  const next = headerAt(h + 1);
  const seats = network.seats.length;
  const skipped = skippedViews({
    next,
    parent: headerAt(h - 1),
    anchor: headerAt(record.anchorHeight),
  });
  const expected: JobPlan = {
    seats,
    seatSetHash: network.seatSet,
    ...planOf(record, seats, skipped),
    offset: plan.offset,
    skippedViews: skipped,
    drawnMs: next.timeMs,
  };
  const offsetMax = isFirstItem(receipt.jobPath) ? 0 : (blockJobCountMax - 1) * seats;
  const same = sameBytes(recordCodec.encode({ ...record, plan: expected }), receipt.record);
  if (!same || plan.offset > offsetMax) {
    mark('V25');
    return fails(
      'AUDIT_DRAW',
      'the selection of validators in the job record does not match the block headers',
    );
  }
  mark('V26');
  const anchorViews = headerAt(h).view - record.anchorView;
  return holds(
    `the random beacon of block ${h + 1} selected ${plan.perLane} of ${seats} validators per ` +
      `lane (lanes used: ${plan.lanes} of ${plan.lanesMax}, offset: ${plan.offset}, assumed ` +
      `colluding: ${plan.adversarial}, skipped views: ${skipped}, views since the job's ` +
      `anchor: ${anchorViews})`,
    plan,
  );
}
