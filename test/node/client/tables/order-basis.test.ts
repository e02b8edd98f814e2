// Goal: a writer gives up its pace for a validator that is down only if groups wait for that validator. Under
// rules 7 they do not, and an order that expires in an overlong queue pays.
// Method: ask with the status of a node that has heard from three or four validators.
import { expect, test } from 'vitest';
import { waitsForDownSeat } from '../../../../node/client/tables/order/basis.ts';

test.each([
  [6, [0, 1, 2], true],
  [6, [0, 1, 2, 3], false],
  [7, [0, 1, 2], false],
])('with rules %i and the validators %j of four, groups wait: %s', (rules, heard, expected) => {
  expect(waitsForDownSeat({ rules, heard, seats: 4 })).toBe(expected);
});
