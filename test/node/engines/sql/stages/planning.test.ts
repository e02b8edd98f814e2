// Goal: planning notices what one job would disclose or take too long for, and bounds its own work.
// Method: plan queries over an empty table.

import { expect, test } from 'vitest';
import { currentVersions } from '../../../../../node/engines/sql/features.ts';
import { lowerQuery } from '../../../../../node/engines/sql/planner/lower.ts';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../../node/engines/sql/planner/plan.ts';
import { oneItemBytesMax } from '../../../../../node/engines/sql/planner/stages/one-item.ts';
import { itemBytesMax } from '../../../../../protocol/params.ts';
import { table } from '../run-query.ts';

const input = table('t', 'g text, x integer', []);
const lowered = (text: string) => lowerQuery(parseQuery(text), [input], {}, currentVersions);

test.each([
  ['select g, count(*), count(x) from t group by g order by 2', false],
  ['select g, avg(x) from t group by g', true],
  ["select sum(x) from t where g = 'board'", true],
  ['select g, round(count(*), -2) from t group by g', true],
  ['select distinct g from t where x > 1', false],
  ['select g, case when count(*) >= 5 then avg(x) end from t group by g', true],
  ['select g, stddev(x) from t group by g', true],
  ['select g from t group by g order by sum(x)', true],
  ['select g from t group by g having count(*) > 1', true],
  ['select count(*) from t group by g', true],
  ['select count(distinct g) from t', true],
  ['select max(x) from t', true],
  ['select g from t order by x', true],
  ['select g from t limit 1', true],
])('%s would disclose more than its result: %s', (text, discloses) => {
  const plan = (options: object) => planQuery(parseQuery(text), { input, linked: [], options });
  expect(plan({}).disclosure !== null).toBe(discloses);
  expect(plan({ oneItem: true }).disclosure).toBeNull();
});

test.each([
  ['select 1 from t a join t b on a.x = b.x where a.x % 2 = (select min(x) from t)', false],
  ['select 1 from t a left join t b on a.x = b.x + 1', true],
  ['select 1 from t a, t b where lower(a.g) = lower(b.g)', true],
  ['select 1 from t a where x > (select avg(x) from t where g = a.g)', true],
])('%s is quadratic in one item: %s', (text, isQuadratic) => {
  expect(oneItemBytesMax(lowered(text)) < itemBytesMax).toBe(isQuadratic);
});

const chain = (length: number, list: string) =>
  `with c0 as (select x from t), ${Array.from({ length }, (_, at) => `c${at + 1} as (select ${list} from c${at})`)} select x from c${length}`;

test.each([
  ['depth through WITH', chain(3, `x${'+1'.repeat(400)} x`)],
  ['the columns of natural joins', chain(10, '*, *') + ' natural join c10'.repeat(5)],
])('bounds %s', (_, text) => {
  expect(() => lowered(text)).toThrow(expect.objectContaining({ code: 'SQL_TOO_LARGE' }));
});

test('a cast to numeric does not hide an integer division', () => {
  expect(lowered('select cast(x as numeric) / 4 from t').differences.join()).toContain(
    'integer division',
  );
  expect(lowered('select x::numeric / 4 from t').differences).toEqual([]);
});
