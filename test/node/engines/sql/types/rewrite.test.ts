// Goal: typed values keep their meaning through every construct, and right answers of version 1 stay.
// Method: queries over one small file, against known results and against version 1.

import { expect, test } from 'vitest';
import { legacyVersions } from '../../../../../node/engines/sql/features.ts';
import { sqlQuestionOf } from '../../../../../node/engines/sql/question.ts';
import { utf8 } from '../../../../../protocol/bytes.ts';
import { queryFiles } from '../query-files.ts';

const t = `id,day,active,x,at,s
1,12/31/2023,true,0.5,2024-03-01T09:00:00Z,a
2,01/15/2024,false,2.25,2024-03-02T00:00:00Z,b
3,02/20/2024,true,30,2024-03-02T10:30:00Z,
`;
const u = 'day,n\n2024-01-15,7\n';

test.each([
  'select * from t',
  'select t.x from t union all select sum(x) from t order by t.x',
  "select id from t where id in ('2', 'a3')",
  "select day, substr(day, 1, 2), length(at), day || '!', upper(active), day like '12%' from t order by id",
  "select id from t where active = 'true' and day <> '12/31/2023'",
  "select id from t where at between '2024-03' and '2024-04-31' and at >= '2024-03-02T10'",
  'select active, sum(x), avg(x), total(x), round(sum(x), 1), min(at), sum(x) / 2 from t group by active',
  'select coalesce(sum(x), 0), total(x) from t where id > 5',
  'select sum(case when id > 5 then x else 0 end), typeof(sum(x)), -sum(x), sum(x) || s from t',
  "select json_object('a', day, 'b', x * 2), printf('%.2f', x + 1), cast(x * 2 as integer) from t",
  "select group_concat(day), max(date(at, '+1 day')), strftime('%H', min(at)) from t",
  "select coalesce(active, 'unknown'), case when id = 1 then day else 'later' end from t",
  'select x+1, (x+1)*2 from t group by x+1 order by x+1 desc',
  "select day, x from t union all select 'total', sum(x) from t",
  'select "x*2" from (select x*2 from t)',
  'select cast(id as numeric), id * 0.5 from t where x > id',
])('version 1 gave the same output: %s', async (query) => {
  const { columns, rows, isWhole } = await queryFiles(query, { t }, {}, legacyVersions);
  expect(await queryFiles(query, { t })).toMatchObject({ columns, rows, isWhole });
});

test.each([
  ["select max(day), min(day) from t where day > '1/2/2023'", '02/20/2024,12/31/2023'],
  ["select day as d from t where d < '2024-01-01'", '12/31/2023'],
  ['select day from t order by day collate nocase limit 1', '12/31/2023'],
  ['select id * 0.1 * x from t where id = 3', '9.0'],
  ['select id, n from t join u using (day)', '2,7'],
  ['select id from t where day in (select date(day) from u)', '2'],
  ["with v(d) as (values ('2024-01-15')) select id from t where day in v", '2'],
  ["select day from t intersect values ('2024-01-15')", '01/15/2024'],
  ["select id from t where datetime(at) <= '2024-03-02'", '1 | 2'],
  ["select case day when '2023-12-31' then 1 end, iif(active, 1, 0) from t where id = 1", '1,1'],
  ['select julianday(day) - julianday(lag(day) over (order by day)) from t', ' | 15.0 | 36.0'],
  [
    "with recursive r(d) as (select min(day) from t union all select date(d, '+30 days') from r where d < '2024-02-01') select max(d) from r",
    '2024-02-29',
  ],
  [
    'with recursive r(i, v) as (select 1, 0 union all select i + 1, v + x from r, t where id = i) select max(v) from r',
    '32.75',
  ],
  ['select count(*) over (order by x * 2 range 4 preceding) from t', '1 | 2 | 1'],
  [
    "select cast(10 as decimal(10, 2)) / 4, cast('1994-01-01' as date), cast('no' as boolean), cast(at as time) from t where id = 1",
    '2.5,1994-01-01,0,09:00:00',
  ],
  ["select sum(x) > '4', sum(x) + 0.000000000000000001 from t", '1,32.750000000000000001'],
])('%s', async (query, expected) => {
  const { text, program, parameters } = await queryFiles(query, { t, u });
  expect(text).toBe(expected);
  expect(sqlQuestionOf(program, parameters)).toMatchObject({ query, version: 3 });
});

test.each([
  ['day > 2024-01-01', /compared with a number/],
  ['at + 1', /julianday/],
  ["day > 'yesterday'", /not clearly one/],
  ["at > '03/04/2024'", /not clearly one/],
  ["at > '09:00'", /time of day/],
  ["strftime('%Y', day) = 2024", /string is compared with a number/],
  ["x > '1,5'", /plain number/],
  ['id from t except select s', /^line 2 of t has "a"/],
  ['s > 5', /^line 2 of t has "a"/],
  ['cast(s as date)', /^line 2 of t has "a"/],
  ['cast(upper(s) as date)', /"[AB]" is not a date/],
  ["date('03/04/' || 2024)", /order of day/],
  ['to_plain(day)', /not available/],
])('%s is refused', async (expression, message) => {
  await expect(queryFiles(`select ${expression} from t`, { t })).rejects.toThrow(message);
});

test('a receipt does not show its query if a hidden marker turns cells into NULL', async () => {
  const { program, parameters } = await queryFiles('select sum(x) from t', { t });
  const forged = utf8(new TextDecoder().decode(parameters).replace('"nulls":[', '"nulls":["30",'));
  expect(sqlQuestionOf(program, forged)?.query).toBeNull();
});
