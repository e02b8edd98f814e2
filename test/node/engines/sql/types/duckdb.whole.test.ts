// Goal: queries over typed columns give DuckDB's answers, from each file format that DuckDB writes.
// Method: a seeded table is created in DuckDB and exported. Version 1 is the twin that must disagree.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { currentVersions, legacyVersions } from '../../../../../node/engines/sql/features.ts';
import { queryFiles } from '../query-files.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-duckdb-'));
const database = await DuckDBInstance.create(':memory:', {
  threads: '1',
  autoinstall_known_extensions: 'false',
});
const duckdb = await database.connect();
await duckdb.run(
  "set default_null_order = 'nulls_first_on_asc_last_on_desc'; set TimeZone = 'America/St_Johns'",
);
afterAll(() => {
  duckdb.closeSync();
  database.closeSync();
  rmSync(folder, { recursive: true });
});

const moment = (steps: number, stepMs: number) =>
  fc.nat(steps).map((count) => new Date(Date.UTC(2023, 11, 20) + count * stepMs).toISOString());
const decimal = (most: bigint, places: number) =>
  fc
    .bigInt(-most, most)
    .map((units) =>
      `${units}`.replace(/\d+/, (digits) =>
        digits.padStart(places + 1, '0').replace(new RegExp(`\\d{${places}}$`), '.$&'),
      ),
    );
const quoted = (text: string): string => `'${text}'`;

/** The type of each column, and its values as literals. */
const columns = {
  b: ['boolean', fc.constantFrom('true', 'false')],
  d: ['date', moment(25, 86_400_000).map((iso) => quoted(iso.slice(0, 10)))],
  ts: ['timestamp', moment(50, 43_200_000).map((iso) => quoted(iso.slice(0, 19)))],
  tz: ['timestamptz', moment(9_999, 3_600_125).map(quoted)],
  tm: ['time', moment(99, 863_250).map((iso) => quoted(iso.slice(11, 23)))],
  m: ['decimal(12, 2)', decimal(30n, 2)],
  n: ['decimal(15, 4)', decimal(10n ** 15n - 1n, 4)],
  w: ['decimal(30, 10)', decimal(10n ** 28n, 10)],
  s: ['varchar', fc.constantFrom('', 'a', 'b,c', 'say "hi"', 'x\ny', '#1', 'c:\\').map(quoted)],
} as const;

function queriesOn(c: string, [x, y]: readonly string[]): string[] {
  return [
    `select id from t where ${c} >= ${x} order by ${c} desc, id limit 9`,
    `select id from t where ${c} in (${x}, ${y}) or not (${c} between ${x} and ${y}) order by id`,
    `select min(id), count(*), sum(m) from t group by ${c} having ${c} <> ${x} order by ${c}`,
    `select count(${c}), count(distinct coalesce(${c}, ${x})), max(${c}) > ${y}, count(nullif(${c}, ${x})) from t`,
    `select id, rank() over (order by ${c}), sum(w) over (partition by ${c}) from t order by id`,
    `with u as (select max(${c}) as top from t group by b) select id from t where ${c} in (select top from u) order by id`,
    `select count(*) from t join (select * from t where id < 9) u using (${c})`,
  ];
}

const otherQueries = [
  'select sum(m), sum(n), sum(w), sum(distinct m), min(w), max(abs(w)) from t',
  'select sum(n * (1 - m)), sum(w * m), sum(w - n + id), sum(-w), sum(case when b then m else 0 end) from t',
  'select round(w, 3), round(m, 1), cast(n as decimal(18, 2)) from t order by id',
  'select id from t where m + 0.1 = 0.3 or m between 0.06 - 0.01 and 0.06 + 0.01 order by id',
  'select sum(n) over (order by id rows 2 preceding) from t order by id',
  'select sum(m) as total from t group by d having total <> 0 order by total',
  'select * from (select m from t) union select sum(w) from t union select 1 order by 1',
  'select id from t where (b, m) in (select b, max(m + 0) from t group by b) order by id',
  'select cast(ts as date), count(*) from t where not b or b is true group by 1 order by 1',
  'select count(*) from t, t u where t.d = u.ts',
  'select count(*) from (select d from t union select ts from t)',
];

async function differences(copyOptions: string, seed: number, version: 1 | 2): Promise<string[]> {
  const all = Object.entries(columns);
  const rows = fc.sample(fc.noBias(fc.tuple(...all.map(([, [, values]]) => fc.option(values)))), {
    numRuns: 60,
    seed,
  });
  const path = join(folder, 'table');
  await duckdb.run(`create or replace table t (id integer, ${all.map(([name, [type]]) => `${name} ${type}`)});
    insert into t values ${rows.map((row, id) => `(${id}, ${row.map(String)})`)};
    -- With a marker for NULL, DuckDB writes the empty string as an empty cell, which is NULL here.
    update t set s = null where s = '' and ${copyOptions.includes('nullstr')};
    copy t to '${path}' (${copyOptions})`);
  const t = new Uint8Array(readFileSync(path));
  const queries = all.flatMap(([name], at) =>
    queriesOn(
      name,
      rows.flatMap((row) => row[at] ?? []),
    ),
  );
  const plain = (cell: unknown): string =>
    `${typeof cell === 'boolean' ? +cell : cell}`.replace(/\.0*$|(?<=\.\d+?)0+$/, '');
  const found: string[] = [];
  for (const query of [...queries, ...otherQueries]) {
    const expected = (await duckdb.runAndReadAll(query)).getRows().flat().map(plain).join();
    const actual = await queryFiles(
      query,
      { t },
      {},
      version === 1 ? legacyVersions : currentVersions,
    ).then(
      ({ rows, decimals }) =>
        rows
          .flat()
          .map((cell, at) => plain(decimals?.get(at) ?? cell))
          .join(),
      String,
    );
    if (actual !== expected)
      found.push(`${query}: ${actual.slice(0, 200)}, not ${expected.slice(0, 200)}`);
  }
  return found;
}

test.each([
  ['format csv', 1],
  ["format csv, delimiter ';', dateformat '%m/%d/%Y', nullstr 'NULL', compression gzip", 2],
  ["format csv, delimiter '\t', dateformat '%-d %b %Y', escape '\\'", 3],
  ['format json', 4],
  ["format json, array true, dateformat '%d.%m.%Y'", 5],
  ['format parquet', 6],
  ['format parquet, compression zstd, parquet_version v2', 7],
])('%s', async (options, seed) => {
  expect(await differences(options, seed, 2)).toEqual([]);
});

test('twin: version 1 disagrees', async () => {
  expect((await differences('format csv', 1, 1)).length).toBeGreaterThan(20);
});
