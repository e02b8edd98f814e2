/** TPC-DS for tests: generates its Parquet files, and has DuckDB answer its queries from them. */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { openDuckdb } from '../../node/engines/sql/dialect/duckdb.ts';
import { tpchPython } from './tpch.ts';

export const tpcdsNumbers = Array.from({ length: 99 }, (_, at) => at + 1);
export type TpcdsQueries = Awaited<ReturnType<typeof generateTpcds>>;

export async function generateTpcds(scale: number, folder: string) {
  const script = join(import.meta.dirname, 'generate-tpcds.py');
  await promisify(execFile)(tpchPython!, [script, `${scale}`, folder], { timeout: 600_000 });
  const { ask, close } = await openDuckdb();
  for (const name of readdirSync(folder).filter((one) => one.endsWith('.parquet')))
    await ask(`create table ${name.split('.')[0]} as from '${join(folder, name)}'`);
  const queries = [];
  for (const text of JSON.parse(readFileSync(join(folder, 'tpcds.json'), 'utf8')) as string[])
    queries.push({ text, rows: await ask(text) });
  close();
  return queries;
}
