// Goal: jobs succeed under lost messages and crashed seats as often as predicted.
// Method: two rows of the table in bench/experiments.md, and worlds that violate its assumptions.
import { expect, test } from 'vitest';
import { deviations, measured } from './tolerance.ts';

test.each([
  { lossPercent: 10, crashed: 3 },
  { lossPercent: 0, crashed: 4 },
])(
  'matches the prediction with $crashed of 10 seats down and $lossPercent % message loss',
  (row) => {
    // The 20 jobs of one world are too few to rule out the prediction for no crashes.
    const found = measured(row, 2);
    expect(deviations(found, row)).toEqual([]);
    expect(deviations(found, { ...row, crashed: 0 })).toContain('firstDraw');
  },
);

test('more liars than assumed get wrong results accepted', () => {
  const row = { lossPercent: 0, crashed: 0 };
  expect(deviations(measured(row, 1, 6), row)).toContain('wrong');
});
