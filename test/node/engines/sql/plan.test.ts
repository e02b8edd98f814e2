// Goal: the planner gives a reason for each rejection, splits only queries that can be split, and never
// changes its output.
// Method: lists of queries with their expected outcomes; a pinned hash of the plans of many queries.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { SqlError } from '../../../../node/base/sql-error.ts';
import { allowedFunctions } from '../../../../node/engines/sql/planner/allowed-functions.ts';
import { duckdbFunctions } from '../../../../node/engines/sql/planner/duckdb/functions.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { planQuery, type SqlPlan } from '../../../../node/engines/sql/planner/plan.ts';
import { dialectFunctions } from '../../../../node/engines/sql/planner/types/dialect-functions.ts';
import { hex, joinBytes } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { drawing, generatedPlan, linkedTables } from './generated.ts';
import { table } from './run-query.ts';

const input = table('t', 'g text, n integer, delay real, s text', []);
const linked = [table('u', 'g text, w real', [])];
const plan = (text: string, version: 1 | 2 = 2): SqlPlan =>
  planQuery(parseQuery(text), {
    input,
    linked,
    options: null,
    versions: { version, planner: version, reader: version },
  });

test('the files of a query are found as its tables, at any depth', () => {
  const text = `with w as (select * from 'a/b.csv') select (select 1 from flights.csv)
    from w join "x.csv" t, json_each(t.j) where 1 in (select 1 from flights, 'a/b.csv')`;
  expect(parseQuery(text).tables.toSorted()).toEqual([
    'a/b.csv',
    'flights',
    'flights.csv',
    'x.csv',
  ]);
});

test.for([
  ['select n\nfrom t wher n > 1', 'SQL_SYNTAX', 'line 2, column 13'],
  ['select * from data/a.csv', 'SQL_SYNTAX', 'in single quotes'],
  ['selct 1', 'SQL_SYNTAX', 'a query must begin with SELECT or WITH (line 1, column 1 '],
  ['-- all\nshow t', 'SQL_SYNTAX', 'a query must begin with SELECT or WITH (line 2, column 1 '],
  ['/* a */ with a as (select 1) selct 1', 'SQL_SYNTAX', 'a query must be one SELECT'],
  ['select n from t union select w from u order by x.w', 'SQL_UNKNOWN_NAME', 'no table x'],
  ['select n from t union select w from u order by z', 'SQL_UNKNOWN_NAME', 'no column z'],
  [' -- nothing', 'SQL_SYNTAX', 'empty'],
  ['delete from t', 'SQL_UNSUPPORTED', 'one SELECT'],
  ["select 1; attach 'x' as x", 'SQL_UNSUPPORTED', 'one SELECT'],
  ['select random() from t', 'SQL_UNSUPPORTED', 'differs between validators'],
  ['select lenght(s) from t', 'SQL_UNSUPPORTED', 'did you mean length()'],
  ['select sum(n, n) from t', 'SQL_UNSUPPORTED', 'one argument'],
  ["select date('NOW')", 'SQL_UNSUPPORTED', 'present time'],
  ["select strftime('%Y')", 'SQL_UNSUPPORTED', 'present time'],
  ['select current_date', 'SQL_UNSUPPORTED', 'present time'],
  ["select date(s, 'localtime') from t", 'SQL_UNSUPPORTED', 'time zone'],
  ['select * from t where n = ?', 'SQL_UNSUPPORTED', 'has no value'],
  ["select * from read_text('a.csv')", 'SQL_UNSUPPORTED', 'not a supported table function'],
  ['select dealy from t', 'SQL_UNKNOWN_NAME', 'did you mean delay?'],
  [
    'select * from t where s = "Amsterdam"',
    'SQL_UNKNOWN_NAME',
    'single quotes; the columns are g, n',
  ],
  ['select (select distance from u) from t', 'SQL_UNKNOWN_NAME', 'no column distance'],
  ['select g from t, u', 'SQL_UNKNOWN_NAME', 'several tables'],
  ['select x.n from t', 'SQL_UNKNOWN_NAME', 'no table x'],
  ['select n from t order by 2', 'SQL_UNKNOWN_NAME', 'from 1 to 1'],
  ['with a as (select * from a) select 1', 'SQL_UNKNOWN_NAME', 'refers to itself'],
  [`select ${'('.repeat(15_000)}1${')'.repeat(15_000)}`, 'SQL_TOO_LARGE', 'levels deep'],
  [`select '${'x'.repeat(20_000)}' from t`, 'SQL_TOO_LARGE', 'shorten the query'],
  [
    `select '${'x'.repeat(9_000)}' a from t where 1 in (${Array(9_000).fill('a')})`,
    'SQL_TOO_LARGE',
    'aliases',
  ],
] as const)('invalid query %# is rejected with its code and reason', ([text, code, words]) => {
  expect(() => plan(text)).toThrow(SqlError);
  expect(() => plan(text)).toThrow(words);
  expect(() => plan(text)).toThrow(
    expect.objectContaining({ detail: expect.objectContaining({ code }) }),
  );
});

test.for([
  ['select g, count(distinct n), count(distinct s) filter (where n) from t group by 1', null],
  ['select lower(g) as g from t group by g', null],
  ['select CAST(s AS INTEGER), count(*) from t group by cast(s as integer)', null],
  ["select iif(TRUE, n * 1E3, x'AB') from t group by IIF(true, N * 1e3, X'ab')", null],
  ['select cast(s as real) from t group by cast(s as integer)', 's is neither'],
  ["select s || 'A' from t group by s || 'a'", 's is neither'],
  ['select n as s, count(*) from t group by s', 'n is neither'],
  ['select count(*) as s, s from t group by s', null],
  ['select * from t left join u using (g)', null],
  ['select * from u right join t using (g)', null],
  ['select n from t where g in (select g from u)', null],
  ['select * from u left join t using (g)', 'outer join'],
  ['select * from t full join u using (g)', 'outer join'],
  ['select n from t where n > (select avg(n) from t)', 'more than once'],
  ['select s, max(n) from t', 's is neither in GROUP BY'],
  ['select median(n) from t', 'all rows of a group'],
  ['select rank() over (order by n) from t', 'window'],
  ['select distinct g from t order by n', 'DISTINCT'],
  ['select g from t order by g collate nocase', 'COLLATE'],
  ['select n from t limit 1 + 1', 'LIMIT'],
  ['select n from t union select 1', 'UNION'],
] as const)('%s: reason for not splitting is %s', ([text, words]) => {
  expect(plan(text).whyWhole).toEqual(words && expect.stringContaining(words));
  expect(plan(text).explanation[0]!.includes('runs whole')).toBe(words !== null);
});

test.for([
  ['select * from t where n > 5 order by 3', 'g plain, n order, delay order, s plain'],
  ['select avg(coalesce(n, 0)), max(s), count(g) from t', 'g plain, n arithmetic, s order'],
  ['with w(a) as (select delay from t) select a * 2 from w', 'delay arithmetic'],
  ['select sum(cast(s as real)) from t natural join u', 'g plain, s plain, g plain'],
] as const)('finds how columns are used in %s', ([text, uses]) => {
  expect(
    plan(text)
      .uses.map(({ column, use }) => `${column} ${use}`)
      .join(', '),
  ).toBe(uses);
});

test('the explanation names each sort term once', () => {
  expect(plan('select g, n from t order by g, n DESC NULLS FIRST, s').explanation).toContain(
    'merge: sort by g, then by n desc nulls first, then by s, then by all columns',
  );
});

test('the reference lists the allowed functions', () => {
  const page = readFileSync(new URL('../../../../docs/reference/sql.md', import.meta.url), 'utf8');
  const rows = page.split('## Functions')[1]!.split('\n\n')[1]!;
  expect([...rows.matchAll(/`(\w+)`/g)].map(([, name]) => name)).toEqual(allowedFunctions);
  const added = page.split('### Functions of DuckDB')[1]!.split('\n\n')[1]!;
  const namesIn = (text: string) => [...text.matchAll(/`(\w+)`/g)].map(([, name]) => name).sort();
  expect(namesIn(added)).toEqual(
    [...dialectFunctions.keys()].filter((name) => name[0] !== '#').sort(),
  );
  const refused = [...allowedFunctions, ...namesIn(added)].filter(
    (name) => !duckdbFunctions.has(name!),
  );
  expect(namesIn(/^The DuckDB dialect refuses these.*/m.exec(page)![0])).toEqual(refused.sort());
});

test('plans of version 1 are frozen', () => {
  const { parameters } = plan(
    'select g, avg(delay) from t where n > 5 group by 1 order by 2 desc limit 3',
    1,
  );
  expect(new TextDecoder().decode(parameters)).toMatchInlineSnapshot(
    `"{"version":1,"tables":[{"name":"t","types":"TIRt","columns":["g","n","delay","s"]},{"name":"u","types":"tr","columns":["",""]}],"filters":[[1,4,["5"]]],"sources":[0,2],"bound":-1,"partial":"","shape":{"mode":"groups","keys":1,"states":"a","width":2,"shown":2,"sort":[[1,1,1]],"distinct":0,"offset":0,"limit":3},"final":"select (cast(?1 as text)) as \\"g\\", (?2) as \\"avg(delay)\\"","query":"select g, avg(delay) from t where n > 5 group by 1 order by 2 desc limit 3","options":null}"`,
  );
  const tables = linkedTables(drawing(0));
  const plans = Array.from({ length: 200 }, (_, seed) => generatedPlan(tables, seed));
  expect(hex(sha256(joinBytes(plans)))).toMatchInlineSnapshot(
    `"9fa86b5bce629aa7bf2085110788bb8bc4d379026f71cfc5967a93fc7271b1b0"`,
  );
});
