// Goal: the bank example adds to any numeric balance, and never appends to a string.
// Method: one credit, delivered to the step function.
import { expect, test } from 'vitest';

const source = '../../programs/tables/bank/source/program.ts';
const { step } = await import(source);

test.each([
  [20, { cents: 25 }],
  [20.5, { cents: 25.5 }],
  ['20', 'refused'],
])('a credit of 5 to the balance %j', (cents, expected) => {
  const context = { from: { key: 'payer' }, refuse: () => 'refused' };
  expect(step({ cents }, { cents: 5 }, context)).toEqual(expected);
});
