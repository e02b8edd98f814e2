// Goal: all of TPC-DS gives DuckDB's rows through the command, each with a receipt that verifies.
// Method: scale 0.1 from Parquet files, on four validators.
// Needs: tpch
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { verify } from '../../../node/client/verify.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { differenceOf } from '../../node/engines/sql/duckdb/run.ts';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { someOf } from '../../support/effort.ts';
import { generateTpcds, type TpcdsQueries, tpcdsNumbers } from '../../support/tpch/tpcds.ts';
import { lacksTpch } from '../../support/tpch/tpch.ts';

const place = newPlace();
afterAll(place.remove);

// These tests need TPCH_PYTHON.
describe.skipIf(lacksTpch)('TPC-DS at scale 0.1', () => {
  let queries: TpcdsQueries;
  beforeAll(async () => {
    queries = await generateTpcds(0.1, place.directory);
    console.info(`${queries.filter(({ rows }) => rows.length > 0).length} answers have rows`);
  });

  test.each(someOf(tpcdsNumbers, 3))(
    'query %i equals DuckDB, and its receipt verifies',
    async (number) => {
      const { text, rows } = queries[number - 1]!;
      const tables = parseQuery(text).tables.flatMap((name) => [
        '--table',
        `${name}=${name}.parquet`,
      ]);
      const options = [
        '--dialect',
        'duckdb',
        '--api',
        'embedded',
        '--nodes',
        '4',
        '--receipt',
        'receipt',
        '--json',
      ];
      const ended = await anwansi(['sql', text, ...tables, ...options], { place });
      expect(ended.exitCode, ended.err).toBe(0);
      expect(differenceOf(documentOf(ended).data.rows, rows)).toBeNull();
      const receipt = new Uint8Array(readFileSync(join(place.directory, 'receipt')));
      expect((await verify(receipt, { trust: 'dev' })).verdict).toBe('verified');
    },
  );
});
