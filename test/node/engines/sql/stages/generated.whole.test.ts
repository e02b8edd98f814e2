// Goal: generated queries give the same result under every plan and packing, and that of SQLite.
// Method: compare random plans, run in this process, with node:sqlite or with a second plan.

import { expect, test } from 'vitest';
import { rounds } from '../../../../support/effort.ts';
import { tryMany } from './generated.ts';

test.each([
  ['flat', rounds(9_000, 20)],
  ['nested', rounds(13_500, 30)],
  ['open', rounds(4_000, 10)],
] as const)('%s queries with random plans and shuffled pieces', async (kind, count) => {
  const { faults, withRows, compared } = await tryMany(kind, 0, count);
  expect(faults).toEqual([]);
  expect(withRows).toBeGreaterThan(0.45 * count);
  expect(compared).toBeGreaterThanOrEqual(0.9 * count);
});

test.each(['flat', 'nested', 'open'] as const)(
  'the comparison of %s queries notices a lost row',
  async (kind) => {
    expect((await tryMany(kind, 0, 8, true)).faults).not.toEqual([]);
  },
);

test('an OR in a scalar subquery does not let the plan choose its row', async () => {
  expect(await tryMany('open', 4_270, 1)).toEqual({ faults: [], compared: 1, withRows: 1 });
});
