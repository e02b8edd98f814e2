// Goal: when fuel runs out, the suggested limit is usable: above the old limit, the cost of a call and
// any known usage, and at most the maximum for a job. Parameters are questioned only if the program
// failed because of its input.
// Method: property tests of the arithmetic, and the hints for each class of failure.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { failureHints, raiseText } from '../../../../node/cli/job/print-forecast.ts';
import { raisedLimit } from '../../../../node/client/preflight/fuel-limits.ts';
import type { PredictedFailure } from '../../../../node/program/failure.ts';
import { fuelMaxima, fuelNames, leastCallFuel } from '../../../../node/program/fuel.ts';
import { instanceFuel } from '../../../../protocol/execution/fuel.ts';

test('a raised limit exceeds the old one and covers the need, up to the maximum', () => {
  const units = fc.bigInt({ min: 1n, max: 2n ** 36n });
  fc.assert(
    fc.property(fc.constantFrom(...fuelNames), units, units, (name, limit, needed) => {
      const most = fuelMaxima[name];
      const raised = raisedLimit(name, limit, needed);
      expect(raised <= most).toBe(true);
      expect(raised >= limit || raised === most).toBe(true);
      expect(raised >= needed || raised === most).toBe(true);
      if (limit < most) expect(raised > limit).toBe(true);
    }),
  );
  expect(leastCallFuel(0)).toBe(instanceFuel);
  expect(leastCallFuel(1_000)).toBe(instanceFuel + 125n);
});

test('the hint states the minimum cost of a call only if the limit is below it', () => {
  expect(raiseText('item', 10n)).toBe(
    'The program needs at least 16384 units. Raise the limit with --fuel 262k, ' +
      'or leave out --fuel to have it chosen automatically.',
  );
  expect(raiseText('render', 10n)).toContain('--fuel-render 262k');
  expect(raiseText('item', 10n, 1_000_000n)).toContain('--fuel 16M');
  expect(raiseText('item', 100_000n)).toContain(
    '--fuel 1.6M, or check the program for an infinite loop',
  );
  expect(raiseText('item', fuelMaxima.item)).toContain('cannot be raised');
});

const failed = (
  failure: PredictedFailure['class'],
  said: string | null = null,
): PredictedFailure => ({
  ...{ what: 'item', item: 0, place: null, tried: 2, failed: 2 },
  ...{ class: failure, said, limit: 10n, lines: null },
});
const hints = (one: PredictedFailure): string =>
  failureHints(one, { name: 'mine', bundled: false }).join('\n');

test('the hint questions parameters and input only for traps and bad values', () => {
  for (const failure of ['trap', 'bad-value'] as const)
    expect(hints(failed(failure))).toContain('All 2 sampled items failed. Check that --params');
  for (const failure of ['out-of-fuel', 'too-deep'] as const)
    expect(hints(failed(failure))).not.toContain('--params');
  expect(hints(failed('out-of-fuel'))).toContain('--fuel 262k');
});
