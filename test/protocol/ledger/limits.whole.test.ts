// Goal: no ordered input stops the chain, creates or loses tokens, or leaves work that never ends.
// Method: seeded jobs, transactions, statements and lane results with each field at or beyond its limits,
// on real blocks; each state is checked, and each block is applied again from bytes.

import { expect, test } from 'vitest';
import { isLong } from '../../support/effort.ts';
import { runJobsAtLimits } from '../../support/ledger/job-limits.ts';
import { playAtLimits } from '../../support/ledger/limits.ts';

test.each([1, 2, 3, 4])('jobs at the limits of version %i are drawn and end', (version) => {
  expect(runJobsAtLimits(version - 1, 48)).toContain('settled');
});

test.each(isLong ? ([3, 4, 'switch'] as const) : ([4] as const))(
  'the chain survives all inputs at their limits, under rules %s',
  (rules) => {
    const seen = new Map<string, number>();
    playAtLimits(rules, Number(process.env.SEED ?? 1), rules === 'switch' ? 24 : 16, seen);
    const later = ['shared lane', 'transaction failed and paid'];
    expect([...seen.keys()]).toEqual(
      expect.arrayContaining([
        ...['job ordered', 'transaction ordered', 'single turn', 'JOB_SETTLED'],
        ...(rules === 3 ? [] : later),
      ]),
    );
  },
);
