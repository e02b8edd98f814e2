// Goal: queries in DuckDB's dialect give DuckDB's answers, and the same bits for every division of the rows.
// Method: generated and listed queries over one seeded table. The twins are documented differences.

import { afterAll, expect, onTestFinished, test } from 'vitest';
import { rounds, seedsUpTo } from '../../../../support/effort.ts';
import { openComparison } from './duckdb.ts';

const { difference, run, close } = await openComparison(1);
afterAll(close);

test.each(seedsUpTo(rounds(20, 1)))(
  'generated queries over table %i equal DuckDB, also in random stages',
  async (seed) => {
    const { faults, close } = await openComparison(seed);
    onTestFinished(close);
    expect(await faults(1_000 * seed, rounds(1_000, 40))).toEqual([]);
    expect(await faults(1_000 * seed, rounds(200, 4), true)).toEqual([]);
  },
);

test.each([
  "select d + interval '1 day', date '2024-01-01', E'a\\tb', b is unknown from t order by id",
  "select s ilike 'a\\%' escape '\\', regexp_matches(s, g), regexp_replace(s, '(|a)+', '-', 'g') from t order by id",
  'select n + 1 as a, a * 2 as index, z: a + 1, greatest(x, 1) / 2 from t order by id',
  'select max(ts - d), median(ts - d), skewness(x), kurtosis(n), mode(id // 20) from t',
  'select t.id from t join t u on t.k = u.id order by id',
  'select * from t join t u on t.k = u.id qualify row_number() over (order by t.id) = 1',
  'select id, row_number() over w as r from t window w as (order by id) qualify r < 3 order by x',
  'select id from t qualify rank() over (order by id) = 1 union all select 5 order by all',
  'with w(a) as (select id, g from t) select a, g from w group by (a, g) order by a',
  "select c + 1 from (values (1, date '2020-01-01'), (2, null)) v(a, c) order by a",
  "select ts::date from t union select date_trunc('day', ts) from t order by all",
  "with recursive r(a) as (select date '2024-01-01' union all select a + interval 1 day from r where a < '2024-01-04') from r",
])('%s', async (query) => {
  expect(await difference(query)).toBeNull();
});

test.each(['n / 7', 'cast(x as integer)', "s like 'A%'"])(
  'twin: %s keeps the meaning of SQLite',
  async (value) => {
    expect(await difference(`select ${value} from t order by id`)).toMatch(/, not /);
  },
);

test('aggregates merge, with the same bits for every division of the rows', () => {
  const query = `select b, stddev(x), corr(x, m), regr_slope(p, n) filter (where k > 0), kurtosis(x),
    arg_max(s, g), any_value(ts), bool_or(n > 0), last(d order by k), avg(ts - d) from t group by all`;
  const { whyWhole, rendered } = run(query, 1);
  expect(whyWhole).toBeNull();
  for (const count of [2, 7, 25]) expect(run(query, count).rendered).toEqual(rendered);
});

test('a large mean does not change the variance', () => {
  const query = `select var_pop(id), var_pop(id + 4000000000000000000), var_pop(id::double + 1e15),
    var_pop(id / 1024.0 + 1e12) * 1048576, avg(pow(id + 1e15, 2)) - pow(avg(id + 1e15), 2) from t`;
  const [row] = run(query).result.rows;
  expect(row!.slice(0, 4)).toEqual([52, 52, 52, 52]);
  // The twin is the textbook formula in doubles.
  expect(row![4]).not.toBe(52);
});

test('among equals, the smallest value is chosen', () => {
  expect(run('select mode(9 - id % 5), arg_max(id, 1), arg_min(id, 1) from t').result.rows).toEqual(
    [[5n, 0n, 0n]],
  );
});

// Quadratic time would need more fuel than one call has.
test.each(['(a+)+b|a', '(a|aa)*c|a', 'a*a*a*a*b|a'])(
  'replacing all matches of %s takes linear time',
  (pattern) => {
    const query = `select regexp_replace(repeat('a', 200000), '${pattern}', '', 'g')`;
    expect(run(query).result.rows).toEqual([['']]);
  },
);

test.each([
  ["s ~ '(?=a)'", 'looks ahead'],
  ["s ~ '(a)\\1'", 'backreference'],
  ["s ~ '[a'", 'ends too early'],
  ["s ~ '(a{1000}){1000}'", 'too large'],
  ["s ~ repeat('(', 999)", 'nested too deeply'],
  ['v::int', 'try_cast'],
  ["strptime(v, '%Y')", 'try_strptime'],
  ['d + interval 9000 year', 'years 1 to 9999'],
  ['repeat(s, 1e12)', '16 MiB'],
])('%s fails with a reason', (value, reason) => {
  expect(() => run(`select ${value} from t`)).toThrow(reason);
});
