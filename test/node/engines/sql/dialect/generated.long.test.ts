// Goal: 20,000 generated queries in DuckDB's dialect give DuckDB's answers, and 4,000 of them also in stages.
// Method: as in generated.test.ts, with another table for each thousand queries.
import { expect, test } from 'vitest';
import { openComparison } from './duckdb.ts';

test.for(Array.from({ length: 20 }, (_, at) => at + 1))(
  'batch %i of 1,000 generated queries equals DuckDB',
  async (round, { onTestFinished }) => {
    const { faults, close } = await openComparison(round);
    onTestFinished(close);
    expect([
      ...(await faults(1_000 * round, 1_000)),
      ...(await faults(1_000 * round, 200, true)),
    ]).toEqual([]);
  },
);
