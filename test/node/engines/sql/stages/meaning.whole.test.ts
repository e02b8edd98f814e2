// Goal: queries whose meaning is easily lost between stages. Each runs under several random plans.
// Method: compare with node:sqlite, or with the documented result.
import { expect, test } from 'vitest';
import { rounds } from '../../../../support/effort.ts';
import { drawing } from '../generated.ts';
import { sqliteAnswer } from '../oracle.ts';
import { table } from '../run-query.ts';
import { runAdvised, runRandom, scanned, verified } from './local.ts';

const numerals =
  '1e3|+5|.5|5.| 7 |0x10|1e400|9223372036854775808|9007199254740993|9007199254740993.0|-0|-0.0|0.1000000000000000055511151231257827|9007199254740993.00000000001|1e|007|1E+2';
const tables = [
  table('a', 'k integer, t text, c1 integer', [
    [1n, '1', 10n],
    [2n, '2', 20n],
    [3n, '3', 30n],
    [null, null, 5n],
  ]),
  table('b', 'k integer, w integer', [
    [1n, 100n],
    [1n, 300n],
    [2n, 200n],
    [4n, 50n],
    [null, 7n],
  ]),
  table('e', 'k integer, w integer', []),
  table(
    'x',
    's text',
    numerals.split('|').map((text) => [text]),
  ),
  table('y', 's text', [['1.00000000000000011102230246251565404236316680908203126'], ['2']]),
];

async function expectUnderAllPlans(text: string, rows: unknown) {
  for (let seed = 0; seed < rounds(6); seed++) {
    const draw = drawing(seed);
    expect(
      (
        await runRandom(
          text,
          tables.map((one) => scanned(one, 3, draw)),
          draw,
        )
      ).rows,
    ).toEqual(rows);
  }
}

test.each([
  [
    'a subquery used through its alias',
    'select k, (select count(*) from b where b.k = a.k) n from a where n > 0 order by 1',
  ],
  [
    'the order of a scalar subquery',
    'select k, (select w from b order by w desc) from a where k = 1',
  ],
  [
    'the order of a subquery in an aggregate',
    'select group_concat(w) from (select w from b order by w desc)',
  ],
  ['the order of a subquery in the result', 'select k from (select * from b order by w desc)'],
  [
    'the order of UNION ALL',
    "select 'z', count(*) from a union all select * from (select 'b', w from b order by w desc limit 2)",
  ],
  [
    'a WITH table with ties, read twice',
    'with c as (select w, k, row_number() over () n from b) select count(*) from c p join c q on p.k = q.k and p.n = q.n where p.w > 0',
  ],
  [
    'a table united with itself',
    'select count(*), sum(w) from (select * from b union all select * from b)',
  ],
  [
    'an aggregate has no affinity',
    'select t from (select t, k from a) group by t having t = max(k) order by 1',
  ],
  [
    'a computed column has no affinity',
    'select count(*) from a join (select k + 0 as k from b) s on a.t = s.k',
  ],
  [
    'blobs',
    'select count(distinct u), hex(max(u)) from (select unhex(t || t) u from a) join b on w > 9',
  ],
  [
    'strings that equal reals',
    'select count(*) from x join (select cast(s as real) r from x) on s = r',
  ],
  [
    'strings that equal integers',
    'select count(*) from x join (select cast(s as integer) r from x) on s = r',
  ],
  [
    'a string that SQLite rounds in its own way',
    'select count(*) from y join (select cast(s as real) r from y) on s = r',
  ],
  [
    'a comment that looks like EXISTS',
    'select k, ( -- exists (\n select w from b where b.k = a.k) from a where k = 2',
  ],
  [
    'aggregates of no rows',
    'select count(distinct k), count(*), sum(w), (select total(w) from b where b.k = 9) from e',
  ],
  ['an outer join with no rows', 'select a.k, w from e right join a using (k) order by 1'],
  ['NOT IN with NULL', 'select count(*) from a where k not in (select k from b)'],
  ['a bare column beside max', 'select k from (select k, max(w) from b)'],
  [
    'named windows',
    'select w, sum(w) over (p order by w), count(*) over p from b window p as (partition by k) order by 1',
  ],
  ['nested JSON', "select json_object('w', json_group_array(w order by w desc)) from b"],
  ['an aggregate of the outer query', 'select (select max(a.k) + w from b where w = 7) from a'],
  ['IN with a table', 'with c as (select k from b) select k from a where k in c order by 1'],
  [
    'VALUES',
    'with v(k, n) as (values (1, 5), (2, 6)) select k, n, w from v join b using (k) order by 3',
  ],
  [
    'a column named like those of the planner',
    'select w, (select max(v) from (select c1 + w v from a where k = b.k)) from b order by 1',
  ],
  [
    'JSON from json_each',
    "select json_group_array(value) from a, json_each('[[' || k || ']]') where k = 2",
  ],
  [
    'JSON as a key',
    "select json_array(j -> 0) from (select '[[' || k || ']]' j from a) group by j -> 0 order by 1",
  ],
  [
    'the order of a subquery under DISTINCT',
    'select distinct k from (select k from b order by k desc) limit 2',
  ],
  ['no FROM', 'select (select count(*) from a), exists (select * from e) where 1'],
])('equals SQLite: %s', (_, text) => expectUnderAllPlans(text, sqliteAnswer(tables, text).rows));

test.each([
  ['select g / 2 from (select iif(k = 2, 1, 1.0) g from a) group by g', [[0n]]],
  ['select k, sum(w) w from b group by k having w > 350 and min(w) = 100', [[1n, 400n]]],
  ['select count(*) k from b group by b.k having k = 1', [[2n]]],
  ['select k, sum(w) w from b group by k order by -w limit 1', [[1n, 400n]]],
  ['select group_concat(w) from b', [['7,50,100,200,300']]],
  ['select (select w from b), k from a limit 1', [[7n, null]]],
  ['select w from b where k = 1 group by k', [[100n]]],
  [
    'select w, row_number() over (order by k) from b where k = 1',
    [
      [100n, 1n],
      [300n, 2n],
    ],
  ],
  [
    'select k, median(w) from b where k < 3 group by 1',
    [
      [1n, 200],
      [2n, 200],
    ],
  ],
])('what SQL leaves open does not depend on the plan: %s', expectUnderAllPlans);

test('small tables keep the order of their files, and large ones warn that they do not', async () => {
  const run = async (shrink: number) => {
    const warnings: string[] = [];
    const text = 'select group_concat(w) from b where k not in (select k from e)';
    const { rows, rowOrder } = verified(
      await runAdvised(
        text,
        tables.map((one) => scanned(one)),
        { shrink, warn: (one) => warnings.push(one) },
      ),
    );
    return [rowOrder, rows[0]![0], ...warnings];
  };
  expect(await run(1)).toEqual(['file', '100,300,200,50,7']);
  expect(await run(1e6)).toEqual([
    'sorted',
    '7,50,100,200,300',
    expect.stringContaining('group_concat() has no ORDER BY'),
  ]);
});

test.each([
  'select k from a where count(*) > 1',
  'select sum(max(k)) from a',
  'select sum(k) over w from a window w as (order by sum(k) over w)',
  'select k from a where rank() over () = 1',
  'select k from a union select k, w from b',
])('refuses what SQLite refuses: %s', async (text) => {
  expect(() => sqliteAnswer(tables, text)).toThrow();
  await expect(expectUnderAllPlans(text, [])).rejects.toMatchObject({ code: 'SQL_UNSUPPORTED' });
});
