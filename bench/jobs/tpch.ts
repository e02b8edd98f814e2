/** Measures the 22 queries of TPC-H from CSV files to verified results, against DuckDB on one thread. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import {
  generateTpch,
  rowDifference,
  type TpchQuery,
  tpchTables,
} from '../../test/support/tpch/tpch.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import {
  exactly,
  growthRow,
  paired,
  processor,
  type Taken,
  take,
  wall,
} from '../support/measure.ts';
import { command } from '../support/watched-command.ts';

const scales = [0.1, 1];
const ownRoot = resolve(import.meta.dirname, '../..');
/** An installed checkout of an earlier release, to compare with. */
const released = process.env.BENCH_RELEASED;
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Returns the peak memory. The command verifies its receipt before it prints the result. */
async function runCheckout(root: string, query: TpchQuery, folder: string): Promise<number> {
  const main = resolve(root, 'node/anwansi.mjs');
  const tables = Object.entries(tpchTables(query, folder)).flatMap((pair) => [
    '--table',
    pair.join('='),
  ]);
  const options = ['--dialect', 'duckdb', '--api', 'embedded', '--nodes', '4', '--format', 'json'];
  const { output, peakMb } = await command(
    process.execPath,
    [main, 'sql', query.original, ...tables, ...options],
    folder,
  );
  const difference = rowDifference(JSON.parse(output).map(Object.values), query.rows);
  if (difference !== null) throw new Error(`query ${query.number}: ${difference}`);
  return peakMb;
}

/** WITH instead of views, because creating a view would make DuckDB sniff each file once more. */
async function runDuckdb(query: TpchQuery, folder: string): Promise<void> {
  const tables = Object.entries(tpchTables(query, folder)).map(
    ([name, path]) => `${name} as (from '${path.replaceAll("'", "''")}')`,
  );
  const database = await DuckDBInstance.create(':memory:', {
    threads: '1',
    autoinstall_known_extensions: 'false',
  });
  const connection = await database.connect();
  try {
    await connection.runAndReadAll(`with ${tables.join(', ')} ${query.original}`);
  } finally {
    connection.closeSync();
    database.closeSync();
  }
}

async function run(): Promise<readonly Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  try {
    const rows: Row[] = [];
    const costs: [number, number][] = [];
    for (const scale of scales) {
      const ours: Taken<number>[] = [];
      const theirs: Taken<void>[] = [];
      const earlier: Taken<number>[] = [];
      for (const query of await generateTpch(scale, folder)) {
        theirs.push(await take(() => runDuckdb(query, folder)));
        const turns = [{ root: ownRoot, taken: ours }];
        if (released) turns.push({ root: released, taken: earlier });
        // Neither checkout always runs first.
        if (query.number % 2 === 0) turns.reverse();
        for (const { root, taken } of turns)
          taken.push(await take(() => runCheckout(root, query, folder)));
      }
      const totals = (name: string, peer: readonly Taken<unknown>[]): Row[] =>
        Object.entries({ wall, processor }).map(([kind, of]) =>
          paired(`scale ${scale}, ${kind} time of all 22`, 's', [sum(of(ours)) / 1_000], {
            name,
            values: [sum(of(peer)) / 1_000],
          }),
        );
      rows.push(
        ...totals('DuckDB', theirs),
        ...(released ? totals('the release', earlier) : []),
        paired(`scale ${scale}, wall time of a query`, 'ms', wall(ours), {
          name: 'DuckDB',
          values: wall(theirs),
        }),
        {
          what: `scale ${scale}, peak memory of all processes`,
          unit: 'MB',
          figure: exactly(Math.max(...ours.map(({ value }) => value))),
        },
      );
      costs.push([scale, sum(wall(ours))]);
    }
    return [...rows, growthRow('wall time, as the scale grows', costs)];
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Each result must match DuckDB's. The ratio to DuckDB depends on the processor, so compare releases
 * only within one run.
 */
export const tpch: Benchmark = {
  name: 'tpch',
  question:
    'How long do the 22 queries of TPC-H take from CSV files to verified results on four seats, against DuckDB on one thread from the same files?',
  details: /of a query|as the scale grows|processor time/,
  run,
};
