// Goal: 4 replicas agree, end every job and accept only the model's results, under any network
// conditions, when all are honest or f are silent, equivocating, lying or miscounting.
// Method: seeded worlds in virtual time (thousands under test:long). checker.ts checks every
// invariant during the run. SEED=… runs a single seed. Equal seeds give equal worlds.

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { caseOf, casesOf, faultsOf, traceOf } from './campaign.ts';

test.each(casesOf(4, rounds(4_000, 10)))('4 seats keep all invariants: %s', (_title, cases) => {
  expect(faultsOf(cases)).toEqual([]);
});

test('a world is a pure function of its seed', () => {
  for (const seed of [3, 17]) expect(traceOf(caseOf(seed, 4))).toEqual(traceOf(caseOf(seed, 4)));
  expect(traceOf(caseOf(23, 4))).not.toEqual(traceOf(caseOf(43, 4)));
});
