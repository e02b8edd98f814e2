// Goal: without a dialect, version 3 corrects wrong results, has the new syntax, and warns only where it must.
// Method: small files. The twin of each correction is the same query in version 2.
import { expect, test } from 'vitest';
import { plannedDialectWarning } from '../../../../../node/engines/sql/agreement.ts';
import { describedColumns, firstRows } from '../../../../../node/engines/sql/describe.ts';
import { numberedVersions } from '../../../../../node/engines/sql/features.ts';
import { readSqlResult } from '../../../../../node/engines/sql/result.ts';
import { memoryFile } from '../../../../../node/program/input.ts';
import { utf8 } from '../../../../../protocol/bytes.ts';
import { queryFiles } from '../query-files.ts';
import { asRefusal, checkRows, loadQuery, resultOf, warningsOf } from './run.ts';

const tables: Record<string, string> = {
  t: 'id,city,zip,x,day\n1,Évry,04109,1.1,25.01.2024\n2,Pro,10001,1.2,\n3,pro,10001,,\n',
  j: '{"p":{"paid":true,"n":5},"tags":["data","web"]}\n{"p":{"paid":false,"n":6},"tags":["a"]}\n',
  k: '{"s":"5","tags":[5]}\n',
};
const textOf = (query: string, options = {}, version: 2 | 3 = 3) =>
  queryFiles(query, tables, options, numberedVersions(version)).then(({ text }) => text, String);
const load = (query: string, options = {}) =>
  loadQuery(query, (name) => memoryFile(name, utf8(tables[name]!)), options);

test.each([
  ['select round(avg(x), 1), round(1.005, 2) from t', /^1.2,1.01$/],
  ['select id * 9223372036854775807 from t', /overflow/],
  [`select 9223372036854775700${' + id'.repeat(70)} from t`, /overflow/],
  ["select sum(len(tags)), sum(contains(tags, 'a')) from j", /^3,1$/],
  [
    "select sum(p ->> 'paid' = 'true'), sum(p ->> 'n' in ('5', '6')), sum(p ->> 'n' = 5) from j",
    /^1,2,1$/,
  ],
  ["select count(*) from (select p ->> 'paid' as b from j) where b = 'true'", /^1$/],
  ['select sum(zip = 10001), sum(zip = 4109) from t', /^2,1$/],
  ['select count(*) from t where city in (select city collate nocase from t where id = 2)', /^2$/],
  ['select length(json_array(json_array(id))) from t where id = 1 group by json_array(id)', /^5$/],
  [
    'select zip, count(*), grouping(zip) from t group by rollup (zip) order by 1',
    /^,3,1 \| 04109,1,0 \| 10001,2,0$/,
  ],
  ["pivot (select zip, id from t) on zip in ('04109', '10001') using sum(id)", /^1,5$/],
  ['select count(*) from (unpivot t on id, x)', /^5$/],
  [
    'select tag, tags[-1] from j, unnest(tags) as u(tag) order by 1',
    /^a,a \| data,web \| web,web$/,
  ],
  [
    "select sum(n), md5('abc') from generate_series(1, 100) as s(n)",
    /^5050,900150983cd24fb0d6963f7d28e17f72$/,
  ],
  [
    'summarize select id, day from t',
    /^id,integer,1,3,3,2.0,1.0,1.5,2.0,2.5,3,0.0 \| day,date,2024-01-25,2024-01-25,1,,,,,,3,66.67$/,
  ],
])('%s', async (query, expected) => {
  expect(await textOf(query)).toMatch(expected);
  expect(await textOf(query, {}, 2)).not.toMatch(expected);
});

test.each([
  "select count(*) from j where (tags ->> 0) collate nocase = 'DATA'",
  "select len(p), contains(p, 'paid') from j",
])('%s keeps its answer', async (query) => {
  expect(await textOf(query)).toBe((await queryFiles(query, tables, {}, numberedVersions(2))).text);
});

test('only the DuckDB dialect shows dates in ISO 8601', async () => {
  const query = 'select max(day) from t';
  expect([await textOf(query), await textOf(query, { dialect: 'duckdb' })]).toEqual([
    '25.01.2024',
    '2024-01-25',
  ]);
});

test.each([
  ['select zip, count(*), max(day) from t where id + 1 > 2 group by 1 order by 1', null, false],
  ['select id from t order by x', /another result in the column "id"/, true],
  ['select id from t where x > 0 order by x', null, true],
  ["select id from t where city like 'P%'", /another result/, true],
  ["select id from t where city like '%ro'", null, true],
  ['select (2000000000000001 + 2 * id) / 2 from t', /integer division/, true],
  ['select (select id from t)', /more than one row/, true],
  ['select total(x) from t', /refuses it.*total/, true],
])('%s gets the warning %s; if it cannot be run twice: %s', async (query, warning, isDoubted) => {
  const loaded = await load(query);
  expect(await warningsOf(loaded)).toEqual(warning ? [expect.stringMatching(warning)] : []);
  expect(plannedDialectWarning(loaded)).toHaveLength(Number(isDoubted));
  expect(await warningsOf(await load(query, { dialect: 'sqlite' }))).toEqual([]);
});

test.each([
  ['select zip from t group by zip having id > 1', true],
  ['select id from t group by id % 2', true],
  ['select (select id from t)', true],
  ['select id % 2 + 1 from t group by id % 2', false],
  ['select city, max(id) from t', false],
])('%s takes an arbitrary row: %s', async (query, isArbitrary) => {
  const { notes } = await queryFiles(query, tables, { dialect: 'sqlite' });
  expect(notes.join().includes('arbitrary row')).toBe(isArbitrary);
});

test.each([
  ['select zip, city from t group by zip', true],
  ['select zip, x from t where id > 1 group by zip', true],
  ['select * from t group by zip', true],
  ['select zip from t group by zip having id > 1', true],
  ['select zip from t group by zip order by id', true],
  ['select city, count(*) from t', true],
  ['select (select id from t)', true],
  ['select id, (select b.city from t b where b.zip = a.zip) from t a', true],
  ['select group_concat(id order by id) from t where id = 3 or id = 1', false],
  [
    'select rank() over w, lag(id) over w from t where id = 3 or id = 1 window w as (order by id)',
    false,
  ],
  ['select group_concat(id) from (select id from t where id = 3 or id = 1 order by id)', false],
  ['select group_concat(id) from t where id > 2 or id = 1', false],
  ['select id, city, day, count(*) from t group by id', false],
  ['select a.*, count(*) from t a join t b on a.zip = b.zip group by a.id', false],
  ['select zip, lower(city) from t group by 1, 2', false],
  ['select city, max(id) from t group by zip', false],
  ['select (select zip from t where id > 1), (select id from t where id > 9)', false],
  ['select (select id from t order by id)', false],
  ['select id, (select b.city from t b where b.id = a.id) from t a', false],
])('%s is refused for its arbitrary row: %s', async (query, isRefused) => {
  const code = await checkRows(await load(query)).catch((error) => error.code);
  expect(code).toBe(isRefused ? 'SQL_ARBITRARY_ROW' : undefined);
  await checkRows(await load(query, { dialect: 'sqlite' }));
});

test.each(['select group_concat(id) from t where id = 3 or id = 1', "select sum('id') from t"])(
  '%s is refused unless its dialect is named',
  async (query) => {
    await expect(checkRows(await load(query))).rejects.toThrow('add --dialect sqlite');
    await checkRows(await load(query, { dialect: 'sqlite' }));
  },
);

test.each([
  ['select value, s from k, json_each(k.tags) group by value, s having value = s', []],
  ["select group_concat(id) from t where city in ('Évry', 'Pro')", [['1,2']]],
])('%s avoids the wrong result of a single job', async (query, rows) => {
  expect((await resultOf(await load(query))).rows).toEqual(rows);
  expect((await queryFiles(query, tables)).rows).not.toEqual(rows);
});

test('codes with letters cause no warning, but a word among amounts does', async () => {
  const notes = async (t: string) => (await queryFiles('select x from t', { t })).notes;
  expect(await notes('x\n04109\nAK039\n')).toEqual([]);
  expect(
    (await queryFiles('from t order by x', { t: 'x\n5-LOW\n1-URGENT\n2-HIGH\n' })).notes,
  ).toEqual([]);
  expect(await notes('x\n4109\npending\n')).toHaveLength(1);
});

test.each(['sqlite', 'duckdb'] as const)(
  'in the dialect %s, a parameter is only a value',
  async (dialect) => {
    for (const value of ["' or 1 --", '$a', "'); select 2; /*", '"city"', '\\', '$&', ''])
      expect(
        (
          await queryFiles("select $a, '$a', count(*) from t where city = $a", tables, {
            dialect,
            params: { a: value },
          })
        ).rows,
      ).toEqual([[value, '$a', 0n]]);
    const params = { zip: '10001', least: '1', n: '1', minus: -2 };
    expect(
      await textOf(
        'select id-$minus from t where zip = $zip and id > $least order by id limit $n',
        { dialect, params },
      ),
    ).toBe('4');
  },
);

test.each([
  ['select $a', {}, /add --param a=/],
  ['select $constructor', {}, /no value/],
  ['select 1', { a: '1' }, /no parameter "\$a"/],
  ['select $a', { a: [1] }, /must be a finite number/],
  ['select $a', { a: '\0' }, /without NUL/],
  ["select cast(1 as ') as a, $a", { a: ') as a, 42 --' }, /never closed/],
  ['select id from t order by (/**/$a)', { a: 1 }, /cannot name the column/],
])('%s is refused with %j', async (query, params, message) => {
  expect(await load(query, { params }).catch(asRefusal)).toMatch(message);
});

test('DESCRIBE shows the types of a result', async () => {
  const loaded = await load(
    'select id / 2, day + 1, id > 1, sum(x), list(city) from t group by all',
    { dialect: 'duckdb' },
  );
  const { rows } = readSqlResult(describedColumns(loaded, loaded.tables));
  expect(rows.map(([, type]) => type)).toEqual(['real', 'date', 'boolean', 'decimal', 'text[]']);
});

test('the first rows are shown without reading the rest', async () => {
  let chunks = 0;
  async function* large() {
    yield utf8('a,b\n9,\n');
    for (; chunks < 10_000; chunks++) yield utf8('1,x\n'.repeat(10_000));
  }
  const source = { name: 't', files: [memoryFile('t', large())] };
  const shown = await firstRows(await load('from t'), source, 2, new AbortController().signal);
  expect(readSqlResult(shown)).toEqual({
    columns: ['a', 'b'],
    rows: [
      ['9', null],
      ['1', 'x'],
    ],
  });
  expect(chunks).toBeLessThan(200);
});

test('a long list of grouping keys cannot stall a verifier', async () => {
  const query = `select 1 from t group by cube(x, x, x, x, x, x, x, x)${',x'.repeat(9_000)}`;
  await expect(load(query)).rejects.toMatchObject({ code: 'SQL_TOO_LARGE' });
});

test.each([
  ["format('{:,.2f}', 1.5)", 'does not support the field {:,.2f}'],
  ["format('{} {:>8}', 1, 'a')", 'does not support the field {:>8}'],
  ["printf('%d', 'a')", 'does not support the field %d for a value of type text'],
  ["format('{} {}', 1)", 'needs one field for each argument'],
  ["format('{}', 1, 2)", 'needs one field for each argument'],
])('the error for %s says that it %s', async (call, reason) => {
  expect(await textOf(`select ${call} from t`, { dialect: 'duckdb' })).toContain(reason);
});
