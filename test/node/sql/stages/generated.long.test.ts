// Goal: more than 20,000 generated queries in stages against SQLite, and 4,000 against a second plan.
// Method: as in generated.test.ts, with other seeds.
import { expect, test } from 'vitest';
import { tryMany } from './generated.ts';

test.each([
  ['flat', 9_000],
  ['nested', 13_500],
  ['open', 4_000],
] as const)(
  '%s queries with random plans and shuffled pieces',
  async (kind, count) => {
    const { faults, compared } = await tryMany(kind, 1_000, count);
    expect(faults).toEqual([]);
    expect(compared).toBeGreaterThan(0.9 * count);
  },
  3_600_000,
);
