// Goal: an analyst's questions about files get DuckDB's answers, and a verifier sees them as written.
// Method: DuckDB writes the files and answers from them. Each question runs as one job and in stages.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import { sqlQuestionOf } from '../../../../../node/engines/sql/question.ts';
import { memoryFile } from '../../../../../node/program/input.ts';
import { loadQuery, warningsOf } from '../duckdb/run.ts';
import { queryFiles } from '../query-files.ts';
import { runAdvised, scannedFile, verified } from '../stages/local.ts';
import { firstDifference, openDuckdb } from './duckdb.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-questions-'));
const { ask, close } = await openDuckdb();
afterAll(() => {
  close();
  rmSync(folder, { recursive: true });
});
await ask(`set file_search_path = '${folder}';
  create table flights as select i as id, timestamp '2001-01-01' + interval (i * 131) minute as date,
    date '2000-12-01' + (i % 40)::int as booked, nullif(i * 7919 % 211 - 40, 7) as delay, 100 + i * 613 % 2500 as distance,
    (i % 50 * 0.25)::decimal(6, 2) as fee, 'AP' || chr(65 + (i * i % 13)::int) as origin, 'AP' || chr(65 + (i % 11)::int) as destination
    from range(2000) r(i);
  copy flights to '${folder}/flights.csv';
  copy flights to '${folder}/flights.parquet';
  copy flights to '${folder}/flights.json';
  copy (from flights where id < 9) to '${folder}/local.csv' (delimiter ';', dateformat '%d/%m/%Y');
  copy (select distinct origin as iata, 'École ' || origin as name, 'S' || ascii(origin[3]) % 3 as state from flights) to '${folder}/airports.csv'`);
const files = Object.fromEntries(
  ['flights.csv', 'flights.parquet', 'flights.json', 'local.csv', 'airports.csv'].map((name) => [
    name,
    new Uint8Array(readFileSync(join(folder, name))),
  ]),
);

test.each([
  "select origin, stddev(delay) from 'flights.csv' group by origin order by 2 desc",
  "select date_trunc('month', date) as month, avg(delay) from 'flights.parquet' group by 1 order by 1",
  "select origin, median(delay) from 'flights.csv' where origin in ('APA', 'APB', 'APD') group by 1 order by 1",
  "with o as (select origin, count(*) as n from 'flights.csv' group by origin) select avg(n) from o",
  "select origin, destination, count(*) as n from 'flights.csv' group by 1, 2 qualify row_number() over (partition by origin order by n desc, destination) <= 3 order by all",
  "select state, count(distinct destination) from 'flights.csv' f join 'airports.csv' a on f.origin = a.iata group by all order by all",
  "select state, count(*) from 'airports.csv' where name ilike '%éCOLE%' group by all order by all",
  "select count(*) from read_csv_auto('flights.csv') a join read_parquet('flights.parquet') b using (id)",
  "with d as (select date::date as day, count(*) as n from 'flights.csv' group by 1) select day, n - lag(n) over (order by day) from d order by day",
  "select count_if(delay > 15)::double / count(*) from 'flights.csv'",
  "select extract(hour from date)::int as hour, avg(delay) from read_parquet('flights.parquet') group by all order by all",
  "select year(date), corr(distance, delay) from read_json('flights.json') group by all",
  "from 'flights.csv' order by id limit 5",
  "select count(*) from 'flights.csv' where delay > (select avg(delay) from 'flights.csv')",
  "select cast(date as date), count(*) from 'flights.csv' group by 1 order by 1",
  "select sum(fee::int), max(booked - date '2000-01-01'), max(date - booked) from 'flights.csv'",
  "select sum(fee::int), max(booked - date '2000-01-01'), max(date - booked) from 'flights.parquet'",
  "select max(month(booked)) from read_csv('local.csv', delim = ';', header = true, dateformat = '%d/%m/%Y')",
  "select sum(a) from read_parquet('flights.parquet') as f(a)",
])('%s', async (query) => {
  const expected = await ask(query);
  const { rows, program, parameters } = await queryFiles(query, files);
  expect(firstDifference(rows, expected)).toBeNull();
  expect(sqlQuestionOf(program, parameters)?.query).toBe(query);
  const tables = await Promise.all(
    parseQuery(query).tables.map((name) =>
      scannedFile(query, name, memoryFile(name, files[name]!)),
    ),
  );
  expect(firstDifference(verified(await runAdvised(query, tables)).rows, expected)).toBeNull();
});

test('twin: integer division differs from DuckDB, with a warning', async () => {
  const query = "select sum(case when delay > 15 then 1 else 0 end) / count(*) from 'flights.csv'";
  const { rows } = await queryFiles(query, files);
  expect(firstDifference(rows, await ask(query))).toMatch(/^0, not 0\./);
  const loaded = await loadQuery(query, (name) => memoryFile(name, files[name]!));
  expect(await warningsOf(loaded)).toEqual([expect.stringContaining('integer division')]);
});

test('an option of read_csv must not contradict one of the request', async () => {
  await expect(
    queryFiles("from read_csv('local.csv', delim = ';')", files, { delimiter: ',' }),
  ).rejects.toThrow('different values');
});
