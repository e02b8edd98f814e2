// Goal: 7 replicas agree, end every job and accept only the model's results, under any network
// conditions, when all are honest or f are silent, equivocating, lying or miscounting.
// Method: seeded worlds in virtual time (thousands under test:long). checker.ts checks every
// invariant during the run. SEED=… runs a single seed. Equal seeds give equal worlds.
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { caseOf, casesOf, faultsOf, traceOf } from './campaign.ts';

test.each(casesOf(7, rounds(2_000, 5)))('7 seats keep all invariants: %s', (_title, cases) => {
  expect(faultsOf(cases)).toEqual([]);
});

test('a world is a pure function of its seed', () => {
  const trace = traceOf(caseOf(6, 7));
  expect(traceOf(caseOf(6, 7))).toEqual(trace);
  expect(traceOf(caseOf(46, 7))).not.toEqual(trace);
});
