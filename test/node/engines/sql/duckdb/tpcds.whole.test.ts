// Goal: the 99 queries of TPC-DS give DuckDB's rows in its dialect. Without a dialect, every query of TPC-DS
// and TPC-H that differs gets a warning, and few others do.
// Method: scale 0.01 in this process, planned as the command would. Only test:long
// runs every query.
// Needs: tpch
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { stagedPlan } from '../../../../../node/engines/sql/choose-run.ts';
import { memoryFile } from '../../../../../node/program/input.ts';
import { newPlace } from '../../../../support/cli/anwansi-process.ts';
import { isLong } from '../../../../support/effort.ts';
import { generateTpcds, type TpcdsQueries, tpcdsNumbers } from '../../../../support/tpch/tpcds.ts';
import { generateTpch, lacksTpch } from '../../../../support/tpch/tpch.ts';
import { differenceOf, loadQuery, resultOf, warningsOf } from './run.ts';

const numbers = tpcdsNumbers.filter((number) => isLong || number % 5 === 0);
const { directory, remove } = newPlace();
afterAll(remove);
const filesWith = (extension: string) => (name: string) =>
  memoryFile(name, readFileSync(join(directory, name + extension)));

// These tests need TPCH_PYTHON.
describe.skipIf(lacksTpch)('at scale 0.01', { timeout: 600_000 }, () => {
  let queries: TpcdsQueries;
  beforeAll(async () => {
    queries = await generateTpcds(0.01, directory);
  }, 600_000);

  test.each(numbers)('TPC-DS query %i equals DuckDB', async (number) => {
    const { text, rows } = queries[number - 1]!;
    const found = await resultOf(
      await loadQuery(text, filesWith('.parquet'), { dialect: 'duckdb' }),
    );
    expect(differenceOf(found.rows, rows)).toBeNull();
  });

  test('at most a quarter of the queries that agree without a dialect get a warning', async () => {
    const all = [
      ...(await generateTpch(0.01, directory)).map(({ original, rows }) => ({
        text: original,
        rows,
        extension: '.csv',
      })),
      ...queries.map((query) => ({ ...query, extension: '.parquet' })),
    ];
    const agreeing: (readonly string[])[] = [];
    for (const { text, rows, extension } of isLong ? all : [all[3]!, all[5]!, all[22 + 44]!]) {
      const loaded = await loadQuery(text, filesWith(extension));
      const warnings = await warningsOf(loaded);
      if (differenceOf((await resultOf(loaded)).rows, rows) !== null)
        expect(warnings, text).toHaveLength(1);
      else agreeing.push([...warnings, ...stagedPlan(loaded).notes]);
    }
    const warned = agreeing.filter((warnings) => warnings.length > 0);
    if (isLong) console.info({ agreeing: agreeing.length, warned });
    expect(warned.length, warned.join('\n')).toBeLessThanOrEqual(agreeing.length / 4);
  }, 1_800_000);
});
