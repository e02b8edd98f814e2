// Goal: an exported result has the same values when it is read again, and in Parquet the same types.
// Method: seeded tables in local notations are exported, and read with Anwansi and with DuckDB.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { formatResult } from '../../../../node/engines/sql/format.ts';
import { parquetOf } from '../../../../node/engines/sql/format-parquet.ts';
import type { SqlResult } from '../../../../node/engines/sql/result.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { openDuckdb } from './dialect/duckdb.ts';
import { differenceOf, loadQuery, resultOf } from './duckdb/run.ts';
import { drawing } from './generated.ts';
import { queryFiles } from './query-files.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-exports-'));
const duckdb = await openDuckdb();
afterAll(() => {
  duckdb.close();
  rmSync(folder, { recursive: true });
});

type Files = Record<string, string | Uint8Array>;
const bytesOf = (content: Files[string]) => (typeof content === 'string' ? utf8(content) : content);
const ask = async (query: string, files: Files, options = {}, draw?: (count: number) => number) =>
  resultOf(
    await loadQuery(query, (name) => memoryFile(name, bytesOf(files[name]!)), options),
    draw,
  );
const parquet = (result: SqlResult) => parquetOf(result, (warning) => expect.fail(warning));
const typesOf = ({ types }: SqlResult) => types!.map(({ name }) => name);
/** The JSON values of the only column, `v`. */
const valuesOf = (result: SqlResult) =>
  formatResult(result, 'jsonl')
    .match(/(?<=^\{"v":).*(?=\}$)/gm)!
    .join();
const iso = { dialect: 'duckdb' };

let fileCount = 0;
async function inDuckdb(extension: string, content: Files[string]) {
  const path = join(folder, `${fileCount++}.${extension}`);
  writeFileSync(path, content);
  const types = (await duckdb.ask(`describe from '${path}'`)).map(([, type]) => type);
  return { types, rows: await duckdb.ask(`from '${path}'`) };
}

/** The name, the type here and in DuckDB, and cells of which the first shows the notation. */
const columns = [
  ['n', 'integer', 'BIGINT', ['-7', '9223372036854775807', '0']],
  ['price', 'decimal', 'DECIMAL(38,6)', ['0.10', '-0.30', '12', '1234567890123456789.25']],
  ['x', 'real', 'DOUBLE', ['1e-300', '2', '0.30000000000000004']],
  ['ok', 'boolean', 'BOOLEAN', ['yes', 'no', 'TRUE']],
  ['us', 'date', 'DATE', ['12/31/2024', '01/02/2024', '03/04/1901']],
  ['de', 'date', 'DATE', ['15.01.2024', '02.03.2024']],
  ['ts', 'timestamp', 'TIMESTAMP', ['31/12/1969 23:59:59.25', '01/02/2024', '02/01/2024 1:05 PM']],
  ['clock', 'time', 'TIME', ['1:05 PM', '00:00:00.000001']],
  ['s', 'text', 'VARCHAR', ['Straße', 'a b']],
] as const;

function tableOf(draw: (count: number) => number): string {
  const rows = Array.from({ length: 12 }, (_, id) => [
    id,
    ...columns.map(([, , , cells]) => cells[id && draw(cells.length + 1)] ?? ''),
  ]);
  return [['id', ...columns.map(([name]) => name)], ...rows].join('\n');
}

test.each(seedsUpTo(rounds(8)))('seed %i survives each format', async (seed) => {
  const draw = drawing(seed);
  const files = { 'a.csv': tableOf(draw) };
  // Without its first row, a column no longer shows its notation. Seed 8 leaves no row.
  const query = `select * from 'a.csv' where id > ${seed === 8 ? 99 : draw(11)} order by id`;
  const result = await ask(query, files, seed % 3 ? {} : iso, seed % 2 ? draw : undefined);
  const expected = await ask(query, files, iso);
  const theirs = await inDuckdb('parquet', parquet(result));
  expect(theirs.types).toEqual(['BIGINT', ...columns.map(([, , type]) => type)]);
  expect(differenceOf(expected.rows, theirs.rows)).toBeNull();
  const again = (name: string, content: Files[string]) =>
    ask(`select * from '${name}' order by id`, { [name]: content }, iso);
  const ours = await again('b.parquet', parquet(result));
  expect(typesOf(ours)).toEqual(['integer', ...columns.map(([, type]) => type)]);
  expect(formatResult(ours, 'json')).toBe(formatResult(expected, 'json'));
  if (seed === 8) return;
  const texts = { jsonl: formatResult(result, 'jsonl'), csv: formatResult(expected, 'csv') };
  for (const [format, text] of Object.entries(texts)) {
    expect(differenceOf((await again(`b.${format}`, text)).rows, theirs.rows)).toBeNull();
    expect(differenceOf(expected.rows, (await inDuckdb(format, text)).rows)).toBeNull();
  }
});

const nested =
  '{"id":1,"ok":true,"tags":["a,]\\"",null],"n":[9007199254740993],"b":[true,false],"o":{"z":9007199254740993,"a":[{}]},"deep":[[1]],"s":"[1]"}\n' +
  '{"id":2,"ok":false,"tags":[],"n":null,"b":null,"o":"plain","deep":[],"s":"true"}\n';

test('booleans and nested values survive JSON and Parquet, and strings stay strings', async () => {
  const result = await ask("select * from 'a.jsonl'", { 'a.jsonl': nested });
  expect(formatResult(result, 'jsonl')).toBe(nested);
  const again = await ask("select * from 'b.parquet'", { 'b.parquet': parquet(result) });
  expect(formatResult(again, 'jsonl')).toBe(nested);
  expect((await inDuckdb('parquet', parquet(result))).types.join(' ')).toBe(
    'BIGINT BOOLEAN VARCHAR[] BIGINT[] BOOLEAN[] JSON JSON VARCHAR',
  );
});

const days = { 'a.csv': 'd,n,p\n12/31/2024,1,0.10\n01/02/2024,2,0.25\n' };

test.each([
  ['sum(p)', 'DECIMAL(38,6)', '0.35'],
  ['sum(p)::decimal(12, 2)', 'DECIMAL(38,2)', '0.35'],
  ['avg(n)', 'DOUBLE', '1.5'],
  ['sum(n) * 0.1', 'DOUBLE', '0.30000000000000004'],
  ['count(*) > 1', 'BOOLEAN', 'true'],
  ['sum(n > 1)', 'BIGINT', '1'],
  ['cast(count(*) > 1 as integer)', 'BIGINT', '1'],
  ['(count(*) > 1) + 0', 'BIGINT', '1'],
  ['min(d)', 'DATE', '"2024-01-02"'],
  ['date(min(d))', 'DATE', '"2024-01-02"'],
  ['datetime(min(d))', 'TIMESTAMP', '"2024-01-02 00:00:00"'],
  ['time(min(d))', 'TIME', '"00:00:00"'],
  ["strftime('%d/%m/%Y', min(d))", 'VARCHAR', '"02/01/2024"'],
  ["strftime('%Y-%m', min(d))", 'VARCHAR', '"2024-01"'],
  ["json_object('n', max(n))", 'JSON', '{"n":2}'],
])('%s is exported as %s', async (expression, type, json) => {
  const result = await ask(`select ${expression} as v from 'a.csv'`, days);
  expect((await inDuckdb('parquet', parquet(result))).types).toEqual([type]);
  const again = await ask("select * from 'b.parquet'", { 'b.parquet': parquet(result) });
  for (const one of [result, again]) expect(formatResult(one, 'jsonl')).toBe(`{"v":${json}}\n`);
  if (type !== 'JSON') expect(typesOf(again)).toEqual(typesOf(result));
});

test('dates from files with different orders are not guessed', async () => {
  const files = { ...days, 'b.csv': 'd\n31/12/2024\n01/02/2024\n' };
  const union = "select d from 'a.csv' union all select d from 'b.csv'";
  const result = await ask(union, files);
  expect(() => parquet(result)).toThrow(/"d" is written as strings/);
  const cast = await ask(`select cast(d as date) from (${union}) order by 1 limit 2`, files);
  const { rows } = await inDuckdb('parquet', parquet(cast));
  expect(rows.map(String)).toEqual(['2024-01-02', '2024-02-01']);
});

test.each([
  ["d || ' 10:00'", 'd\n31/12/2024\n01/02/2024\n'],
  ['d', 'd\n12.31.2024\n03.04.2024\n'],
])('the order of one file is not applied to %s of another', async (value, text) => {
  const first = text.includes('.') ? 'd\n31/12/2024\n' : 'd\n12/31/2024\n';
  const query = `select d from 'a.csv' union all select ${value} from 'b.csv'`;
  const result = await ask(query, { 'a.csv': first, 'b.csv': text });
  expect(() => parquet(result)).toThrow(/is written as strings/);
});

test('strings in an export are still conditions, and are still refused as dates', async () => {
  const result = await ask("select * from 'a.csv'", {
    'a.csv': 'id,ok,d\n1,Y,01/02/2024\n2,N,02/01/2024\n',
  });
  const files = { 'b.parquet': parquet(result) };
  expect((await ask("select id from 'b.parquet' where ok", files)).rows).toEqual([[1n]]);
  await expect(ask("select max(d) from 'b.parquet'", files)).rejects.toThrow(/--date-format/);
});

test('infinite dates, computed integers and long list elements keep their values', async () => {
  const text =
    '{"d":"2024-01-31","n":1,"l":[1234567890123456789.25]}\n{"d":"infinity","n":2,"l":null}\n';
  const result = await ask("select d, floor(n) n, l from 'a.jsonl'", { 'a.jsonl': text });
  expect((await inDuckdb('parquet', parquet(result))).types).toEqual(['DATE', 'BIGINT', 'JSON']);
  const again = await ask("select * from 'b.parquet'", { 'b.parquet': parquet(result) });
  expect(formatResult(again, 'jsonl')).toBe(text);
});

test.each([
  [
    'v\n12/31/2024\n01/02/2024',
    'v\n31/12/2023\n01/02/2023',
    'v',
    '"2023-02-01","2023-12-31","2024-01-02","2024-12-31"',
  ],
  ['v\n12/31/2024', 'v\n2024-01-01 10:00:00', 'date(v)', '"2024-01-01","2024-12-31"'],
  ['v\n1.125', 'v;w\n3,5;a', 'v', '1.125,3.5'],
  ['v\n1', 'v\n0.25', 'v', '0.25,1.0'],
  ['v\n0.10\n0.20', 'v\n-0.30', 'sum(v)', '0.0'],
  ['v\nyes', 'v\nno', 'v', 'false,true'],
  ['v\nyes', 'v\n2', 'v', '1,2'],
  ['{"v":[1]}', '{"v":[2.5]}', 'v', '[1],[2.5]'],
])('the export of %j forms one table with %j', async (first, other, what, expected) => {
  const result = await ask("select * from 'a'", { a: `${first}\n` });
  for (const exported of [parquet(result), formatResult(result, 'json')])
    for (const [a, b] of [
      [exported, other],
      [other, exported],
    ]) {
      const both = await queryFiles(`select ${what} as v from t order by 1`, {
        t: { a: a!, b: b! },
      });
      expect(valuesOf(both)).toBe(expected);
    }
});

test.each([
  ['v', '0.500000'],
  ['v::decimal(9, 1)', '0.5'],
])('among strings, the exported decimal %s is %s, as in DuckDB', async (what, expected) => {
  const a = parquet(await ask(`select ${what} as v from 'a'`, { a: 'v\n0.5\n' }));
  const path = join(folder, `${expected}.parquet`);
  writeFileSync(path, a);
  const { rows } = await queryFiles('select v from t', { t: { a, b: 'v\nlow\nhigh\n' } });
  expect(rows.flat()).toEqual([expected, 'high', 'low']);
  expect(await duckdb.ask(`from '${path}' union all values ('low'), ('high') order by 1`)).toEqual(
    rows,
  );
});

test('an empty export does not impose its types on another file', async () => {
  const empty = parquet(await ask("select n as v from 'a.csv' where n > 9", days));
  expect(valuesOf(await queryFiles('select v from t', { t: { empty, other: 'v\n007\n' } }))).toBe(
    '"007"',
  );
});

test.each([
  ['007', '012', { types: { v: 'text' } }, /--type v=text/, '"007","012"'],
  ['yes', 'N', { types: { v: 'boolean' } }, /among strings.*--type v=boolean/, 'false,true'],
  [
    'yes',
    'maybe',
    { types: { v: 'boolean' }, nulls: ['maybe'] },
    /among strings.*--null/,
    'null,true',
  ],
] as const)(
  'an exported %s beside %s gets a message with a remedy',
  async (first, other, remedy, message, expected) => {
    const result = await ask("select * from 'a'", { a: `v\n${first}\n` });
    for (const a of [parquet(result), formatResult(result, 'json')]) {
      const read = (options = {}) =>
        queryFiles('select * from t order by 1', { t: { a, b: `v\n${other}\n` } }, options);
      expect(await read().then(({ notes }) => notes.join(), String)).toMatch(message);
      const fixed = await read(remedy);
      expect([valuesOf(fixed), fixed.notes]).toEqual([expected, []]);
    }
  },
);

const counting = (last: number) =>
  `with recursive c(v) as (select min(n) > 1 from 'a.csv' union all select v + 1 from c where v < ${last}) select v from c`;

test.each([
  ["select n > 1 as v from 'a.csv' union all select null", 'false,true,null'],
  [counting(2), '0,1,2'],
  ["select n > 1 as v from 'a.csv' union all select 7", '0,1,7'],
  ["select n > 1 as v from 'a.csv' union all select 'maybe'", '0,1,"maybe"'],
  ["select iif(n > 1, n > 0, 'n') as v from 'a.csv'", '1,"n"'],
])('JSON has booleans only if all values are booleans: %s', async (query, expected) => {
  expect(valuesOf(await ask(query, days))).toBe(expected);
});

test('a result without types is exported with the bytes of release 0.3', () => {
  const result = {
    columns: ['s', 'i', 'r', 'wide', 'mixed', 'none'],
    rows: [
      ['01/02/2024', 1n, 0.1, 0.5, '[1]', null],
      [null, 0n, 2n, 3n, 4n, null],
    ],
    decimals: new Map([[3, '0.50000000000000000001']]),
  };
  const files = [parquetOf(result, () => {}), utf8(formatResult(result, 'json'))];
  expect(files.map((bytes) => hex(sha256(bytes)).slice(0, 16))).toEqual([
    '9dc498ba59068ac2',
    '79f511ae70d25c7a',
  ]);
});
