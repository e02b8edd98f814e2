// Goal: Parquet and large JSON are read exactly or refused at a limit, and DuckDB reads what sql writes.
// Method: files are exchanged with DuckDB in both directions.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { afterAll, expect, test } from 'vitest';
import { presenter } from '../../../../node/cli/job/sql-output.ts';
import { parquetOf } from '../../../../node/engines/sql/format-parquet.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { outcomeOf, readJson, readParquet } from '../../../support/formats/read.ts';

const folder = mkdtempSync(join(tmpdir(), 'formats-'));
const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
const duck = await instance.connect();
afterAll(() => {
  duck.closeSync();
  instance.closeSync();
  rmSync(folder, { recursive: true });
});

async function written(query: string, options = 'compression zstd'): Promise<Uint8Array> {
  const path = join(folder, 'table.parquet');
  await duck.run(`copy (${query}) to '${path}' (${options})`);
  return readFileSync(path);
}

async function readByDuck(name: string, bytes: Uint8Array): Promise<unknown> {
  writeFileSync(join(folder, name), bytes);
  return (await duck.runAndReadAll(`from '${join(folder, name)}'`)).getRowsJson();
}

test.each([
  ['-0.05::decimal(4,2)', 'decimal -0.05'],
  ['-12345678901234567890.10::decimal(38,2)', 'decimal -12345678901234567890.10'],
  [
    "{'a': [1234567890123456.78, 100.00], 'b': time '01:02:03'}",
    'string {"a":[1234567890123456.78,100],"b":"01:02:03"}',
  ],
  [`'{"id": 9007199254740993}'::json`, 'string {"id":9007199254740993}'],
  ['18446744073709551615::ubigint', 'number 18446744073709551615'],
  ['4294967295::uinteger', 'number 4294967295'],
  ["uuid 'f0000000-0000-4000-8000-000000000001'", 'string f0000000-0000-4000-8000-000000000001'],
  ['0.1::float', 'real 0.10000000149011612'],
  ["['inf'::double, 'nan'::double]", 'string [1e999,null]'],
  ["date 'infinity'", 'string infinity'],
  ["timestamp '-infinity'", 'string -infinity'],
  ["date '5000000-03-01'", 'string +5000000-03-01'],
  ["timestamp_ns '1969-12-31 23:59:59.000000001'", 'string 1969-12-31 23:59:59.000000001'],
  ["time '24:00:00'", 'string 24:00:00'],
  ["map {'__proto__': 1}", 'string {"__proto__":1}'],
  ["map {{'a': 1}: 2}", 'string {"key_value":[{"key":{"a":1},"value":2}]}'],
  ["{'a': [1.5]}::variant", 'string {"a":[1.5]}'],
  ["'\\xff'::blob", 'string 0xff'],
  ['true', 'boolean true'],
])('reads %s', async (value, cell) => {
  expect((await readParquet(await written(`select ${value} as v`))).rows).toEqual([[cell]]);
});

test.each(['snappy', 'gzip', 'zstd', 'brotli', 'lz4'])(
  'reads both versions with %s',
  async (codec) => {
    const query = `select [{'n': nullif(i % 7, 3), 's': 'x' || i, 'l': range(i % 4), 'b': i % 3 = 0}] v from range(9000) t(i)`;
    const expected = await duck.runAndReadAll(`select 'string ' || to_json(v) from (${query})`);
    for (const version of ['v1', 'v2']) {
      const file = await written(
        query,
        `compression ${codec}, parquet_version ${version}, row_group_size 4096`,
      );
      expect((await readParquet(file)).rows).toEqual(expected.getRows());
    }
  },
);

test('reads the columns beside an INTERVAL, and a file without rows', async () => {
  expect(await readParquet(await written('select interval 1 day a, 1 b'))).toMatchObject({
    rows: [[null, 'number 1']],
    notes: [expect.stringMatching(/^a has the type INTERVAL/)],
  });
  expect(await readParquet(await written('select 1 a limit 0'))).toEqual({
    names: ['a'],
    rows: [],
    notes: [],
  });
});

test.each([
  ["repeat('x', 1000000) v from range(300)", /decoded rows/],
  ["repeat('x', 17000000) v", /row 1 .*16 MiB for one row/],
  ['list(0) v from range(5000000)', /"v" .*values in one cell/],
])('refuses %s only if the column is needed', async (value, limit) => {
  const file = await written(`select 1 id, ${value}`);
  const outcome = await outcomeOf(readParquet(file));
  expect(outcome).toMatch(/^INPUT_TOO_LARGE/);
  expect(outcome).toMatch(limit);
  expect(await outcomeOf(readParquet(file, ['id']))).toBe('read');
});

test.each(['csv', 'tsv', 'json', 'jsonl', 'parquet', 'csv.gz', 'tsv.zst', 'ndjson.gz'])(
  'DuckDB reads --out r.%s',
  async (extension) => {
    const out = `r.${extension}`;
    const present = await presenter(
      { query: '', out, format: undefined, rawStrings: true },
      { isTerminal: false, output: { json: false, warn: expect.unreachable } },
    );
    const result =
      '{"columns":["s","i","r"],"rows":[\n["@a\\t\\"é\\n",9007199254740993,1.5],\n["NULL",null,2]\n]}\n';
    expect(await readByDuck(out, (await present(utf8(result), null)).shown)).toEqual([
      ['@a\t"é\n', '9007199254740993', 1.5],
      ['NULL', null, 2],
    ]);
  },
);

test('Parquet output rounds nothing, and warns when it has to write strings', async () => {
  const warnings: string[] = [];
  const columns = ['d', 'mixed', 'wide', 'd'];
  const rows = [
    [-1e19, 1n, 1e300, null],
    [1e-7, 'a', 2n ** 53n + 1n, null],
  ];
  const decimals = new Map([[0, '-10000000000000000000.01']]);
  const file = parquetOf({ columns, rows, decimals }, (text) => warnings.push(text));
  expect(await readByDuck('d.parquet', file)).toEqual([
    ['-10000000000000000000.0100000', '1', '1e+300', null],
    ['0.0000001', 'a', '9007199254740993', null],
  ]);
  expect(warnings).toEqual([expect.stringContaining('"mixed"'), expect.stringContaining('"wide"')]);
  expect(
    await readByDuck('e.parquet', parquetOf({ columns, rows: [] }, expect.unreachable)),
  ).toEqual([]);
});

test('reads deep and large JSON values up to a limit that the error names', async () => {
  const deep = (levels: number) =>
    outcomeOf(readJson(`{"a":${'['.repeat(levels)}${']'.repeat(levels)}}`));
  const long = (bytes: number) => outcomeOf(readJson(`{"a":"${'x'.repeat(bytes)}","b":1.0}`));
  expect([await deep(1_000), await long(12e6)]).toEqual(['read', 'read']);
  expect(await deep(100_000)).toMatch(/^INPUT_TOO_LARGE .*line 1 .*1000 levels/);
  expect(await long(2 ** 24)).toMatch(/^INPUT_TOO_LARGE line 1 .*16777216 bytes/);
});
