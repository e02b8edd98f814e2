/** The record of a task with one certificate lane, for tests that need no table. */
import { hash } from '../../../protocol/crypto/hash.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { JobPlan, JobRecord } from '../../../protocol/ledger/job-record.ts';

export function drawnRecord(
  { seats, seatSet }: LedgerRules,
  sizes: Pick<JobPlan, 'adversarial' | 'perLane'>,
): JobRecord {
  return {
    state: 'running',
    reason: 'JOB_AWAITS_LANES',
    submitter: hash('dev', 'submitter'),
    items: 1,
    subtasks: 1,
    lossExponent: 9,
    adversary: 'max',
    slowItemMs: 0,
    waves: 12,
    fuelItem: 1_000n,
    fee: 0n,
    escrow: 0n,
    includedHeight: 1,
    parentView: 0,
    anchorView: 0,
    anchorHeight: 0,
    plan: {
      seats: seats.length,
      seatSetHash: seatSet,
      ...sizes,
      lanesMax: 1,
      lanes: 1,
      offset: 0,
      skippedViews: 0,
      drawnMs: 0,
    },
    lanes: [],
    ended: null,
    tier: 'ledger',
    spare: 0,
    rules: 7,
    beacon: hash('dev', 'beacon'),
    fuelCombine: 0n,
    fuelFold: 0n,
    fuelProgram: 0n,
    isDrawnEarly: sizes.perLane > sizes.adversarial,
    lifeMs: 10_000,
  };
}
