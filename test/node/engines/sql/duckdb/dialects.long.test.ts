// Goal: as in generated.test.ts, for 50,000 queries, in which each function has agreed with DuckDB.
// Method: ten tables with 5,000 queries each.
import { expect, test } from 'vitest';
import { duckdbFunctions } from '../../../../../node/engines/sql/planner/duckdb/functions.ts';
import { openGenerated } from './generated.ts';

/** The numbers of the queries that DuckDB 2.0 answers wrongly. */
const duckdbFaults = [
  // Its `format` prints wrong digits of 1e308.
  47_387,
  // Its optimizer drops a day from `date_trunc('second', day) < timestamp`.
  49_596,
];

const compared = new Set<string>();

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  '5,000 generated queries over table %i',
  async (seed) => {
    const { compare, close } = await openGenerated(seed);
    const { answered, refused, different, silent, names } = await compare(
      5_000 * seed,
      5_000,
    ).finally(close);
    for (const name of names) compared.add(name);
    console.info({ seed, answered, refused: refused.length });
    const unexplained = different.filter((one) => !duckdbFaults.includes(Number.parseInt(one, 10)));
    expect([unexplained, silent]).toEqual([[], []]);
    expect(refused.length).toBeLessThanOrEqual(0.02 * answered);
  },
);

test('every function was compared', () => {
  expect([...duckdbFunctions.keys()].filter((name) => !compared.has(name))).toEqual([]);
});
