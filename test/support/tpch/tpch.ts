/** TPC-H for tests and benchmarks: generates its files, and compares results with DuckDB's. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';

type Rows = readonly (readonly unknown[])[];

export type TpchQuery = {
  readonly number: number;
  /** The query in DuckDB's wording, and DuckDB's result. */
  readonly original: string;
  readonly rows: Rows;
};

/** A Python with the generator: `micromamba create -p FOLDER -c conda-forge python-duckdb=1.0.0`. */
export const tpchPython: string | undefined = process.env.TPCH_PYTHON;

/** Whether to skip the tests that need it. In CI they run, and fail without it. */
export const lacksTpch: boolean = tpchPython === undefined && !process.env.CI;

export const tpchNumbers: readonly number[] = Array.from({ length: 22 }, (_, at) => at + 1);

/** Writes the eight tables to a folder as `NAME.csv`, and returns the 22 queries. */
export async function generateTpch(scale: number, folder: string): Promise<readonly TpchQuery[]> {
  if (tpchPython === undefined)
    throw new Error('set TPCH_PYTHON to a Python that has python-duckdb 1.0.0 from conda-forge');
  const script = join(import.meta.dirname, 'generate.py');
  await promisify(execFile)(tpchPython, [script, `${scale}`, folder], { timeout: 1_200_000 });
  return JSON.parse(await readFile(join(folder, 'queries.json'), 'utf8'));
}

/** The path of each table that a query reads. */
export function tpchTables({ original }: TpchQuery, folder: string): Record<string, string> {
  const { tables } = parseQuery(original);
  return Object.fromEntries(tables.map((name) => [name, join(folder, `${name}.csv`)]));
}

/** Numbers are compared to 11 digits, because DuckDB rounds a sum of doubles at each step. */
function isSameCell(found: unknown, expected: unknown): boolean {
  if (typeof expected !== 'number' || found === null || found === '') return found === expected;
  return Math.abs(Number(found) - expected) <= 1e-11 * Math.abs(expected);
}

/** Describes the first difference between two results; null if they are equal, row by row. */
export function rowDifference(found: Rows, expected: Rows): string | null {
  if (found.length !== expected.length) return `${found.length} rows, expected ${expected.length}`;
  const at = expected.findIndex(
    (cells, row) =>
      cells.length !== found[row]!.length ||
      cells.some((cell, column) => !isSameCell(found[row]![column], cell)),
  );
  return at < 0 ? null : `row ${at + 1} is ${found[at]}, expected ${expected[at]}`;
}
