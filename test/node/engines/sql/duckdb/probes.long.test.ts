// Goal: queries that aim at the gaps between SQLite and DuckDB differ only in the documented ways.
// Method: both engines read the same CSV files of a made-up shop.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { memoryFile } from '../../../../../node/program/input.ts';
import { openDuckdb } from '../dialect/duckdb.ts';
import { asRefusal, differenceOf, loadQuery, resultOf } from './run.ts';

const pathOf = (name: string) => join(import.meta.dirname, '../../../../fixtures/shop', name);
const fileOf = (name: string) =>
  memoryFile(`${name}.csv.gz`, readFileSync(pathOf(`${name}.csv.gz`)));
const linesOf = (name: string) => readFileSync(pathOf(name), 'utf8').trim().split('\n');
const { ask, close } = await openDuckdb();
afterAll(close);
await ask("set timezone = 'UTC'");
for (const name of ['customers', 'products', 'orders', 'items', 'events'])
  await ask(`create table ${name} as from '${pathOf(`${name}.csv.gz`)}'`);

async function outcomeOf(query: string) {
  const theirs = await ask(query).catch(() => null);
  const ours = await loadQuery(query, fileOf, { dialect: 'duckdb' })
    .then(resultOf)
    .catch(asRefusal);
  if (typeof ours === 'string') return theirs === null ? 'same' : 'refused';
  if (theirs === null) return 'answered';
  return differenceOf(ours.rows, theirs, /order by[^()]*$/.test(query)) === null
    ? 'same'
    : 'different';
}

test('of 226 probes, only those with exact decimals or an open order differ', async () => {
  const lines = {
    same: [] as number[],
    refused: [] as number[],
    answered: [] as number[],
    different: [] as number[],
  };
  for (const [at, query] of linesOf('probes.sql').entries())
    lines[await outcomeOf(query)].push(at + 1);
  const limitWithoutOrder = [88, 89, 90];
  const exactDecimals = [157, 178, 200, 201, 226];
  expect(lines.different).toEqual([...limitWithoutOrder, ...exactDecimals]);
  // DuckDB refuses a chain of comparisons, a string as an alias, and LIMIT -1.
  expect(lines.answered).toEqual([197, 198, 216]);
  expect(lines.same.length).toBeGreaterThanOrEqual(194);
}, 600_000);

test.each(linesOf('agreeing.sql'))('%s', async (query) => {
  expect(await outcomeOf(query)).toBe('same');
});

test.each(linesOf('refused.sql'))('%s is refused', async (query) => {
  await expect(
    loadQuery(query, fileOf, { dialect: 'duckdb' }).then(resultOf),
  ).rejects.toHaveProperty('code');
});
