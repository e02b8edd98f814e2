// Goal: `table status` sums up the validators that have their rows, and never hides one that lacks some.
// Method: format fixed reports of four validators.
import { expect, test } from 'vitest';
import { holdingLines } from '../../../../node/cli/table/status.ts';

const holdings = [
  { seat: 0, due: 5, held: 5 },
  { seat: 1, due: 6, held: 2 },
  { seat: 2, due: 1, held: null },
  { seat: 3, due: 0, held: 0 },
];
const problems = [
  'stored   validator 1 has 2 of its 6 buckets',
  'stored   validator 2 did not respond when asked about its 1 bucket',
];

test('lists only the validators that may lack rows', () => {
  expect(holdingLines(holdings, { tableFormat: 2 }, false)).toEqual([
    'stored   no row is missing on 1 validator',
    ...problems,
  ]);
  expect(holdingLines(holdings.slice(1), { tableFormat: 2 }, false)).toEqual(problems);
});

test('lists every validator with a share on request', () => {
  expect(holdingLines(holdings, { tableFormat: 2 }, true)).toEqual([
    'stored   validator 0 has 5 of its 5 buckets',
    ...problems,
  ]);
});
