// Goal: no query differs from DuckDB in its dialect, or without a warning if it names no dialect.
// Method: typed, generated queries. The twins are the same queries in SQLite's dialect, of which many differ.
import { expect, test } from 'vitest';
import { duckdbFunctions } from '../../../../../node/engines/sql/planner/duckdb/functions.ts';
import { isLong, rounds, seedsUpTo } from '../../../../support/effort.ts';
import { openGenerated } from './generated.ts';
import { duckdbGrammar } from './grammar.ts';

/** The numbers of the queries that DuckDB 2.0 answers wrongly. */
const duckdbFaults = [
  // Its `format` prints wrong digits of 1e308.
  47_387,
  // Its optimizer drops a day from `date_trunc('second', day) < timestamp`.
  49_596,
];
const compared = new Set<string>();

test.each(seedsUpTo(rounds(10, 1)))('generated queries over table %i', async (seed) => {
  const count = rounds(5_000, 300);
  const { compare, close } = await openGenerated(seed);
  const { answered, warned, refused, different, silent, names } = await compare(
    isLong ? count * seed : 0,
    count,
  ).finally(close);
  for (const name of names) compared.add(name);
  const unexplained = different.filter((one) => !duckdbFaults.includes(Number.parseInt(one, 10)));
  expect([unexplained, silent]).toEqual([[], []]);
  expect(answered).toBeGreaterThan(280);
  expect(refused.length, refused.join('\n')).toBeLessThanOrEqual(0.02 * answered);
  expect(warned).toBeGreaterThan(20);
});

test.runIf(isLong)('every function was compared', () => {
  expect([...duckdbFunctions.keys()].filter((name) => !compared.has(name))).toEqual([]);
});

test('the grammar names every function of the dialect', () => {
  const words = new Set(Object.values(duckdbGrammar).join(' ').match(/\w+/g));
  expect(
    [...duckdbFunctions.keys()].filter(
      (name) => !words.has(name) && !words.has(name.replace('to_', '')),
    ),
  ).toEqual([]);
});
