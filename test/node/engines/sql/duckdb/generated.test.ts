// Goal: no query differs from DuckDB in its dialect, or without a warning if it names no dialect.
// Method: typed, generated queries. The twins are the same queries in SQLite's dialect, of which many differ.
import { expect, test } from 'vitest';
import { duckdbFunctions } from '../../../../../node/engines/sql/planner/duckdb/functions.ts';
import { openGenerated } from './generated.ts';
import { duckdbGrammar } from './grammar.ts';

test('300 generated queries', async () => {
  const { compare, close } = await openGenerated(1);
  const { answered, warned, refused, different, silent } = await compare(0, 300).finally(close);
  expect([different, silent]).toEqual([[], []]);
  expect(answered).toBeGreaterThan(280);
  expect(refused.length, refused.join('\n')).toBeLessThanOrEqual(0.02 * answered);
  expect(warned).toBeGreaterThan(20);
}, 240_000);

test('the grammar names every function of the dialect', () => {
  const words = new Set(Object.values(duckdbGrammar).join(' ').match(/\w+/g));
  expect(
    [...duckdbFunctions.keys()].filter(
      (name) => !words.has(name) && !words.has(name.replace('to_', '')),
    ),
  ).toEqual([]);
});
