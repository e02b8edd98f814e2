// Goal: the translation leaves SQLite's queries alone, refers to the user's text, and bounds its work.
// Method: plans of generated and listed queries, without running them.

import { expect, test } from 'vitest';
import {
  currentVersions,
  legacyVersions,
  numberedVersions,
} from '../../../../../node/engines/sql/features.ts';
import { translateQuery } from '../../../../../node/engines/sql/planner/dialect/translate.ts';
import { lowerQuery } from '../../../../../node/engines/sql/planner/lower.ts';
import { parseQuery, parseStatement } from '../../../../../node/engines/sql/planner/parse.ts';
import { checkNames, planQuery } from '../../../../../node/engines/sql/planner/plan.ts';
import { drawing, generatedPlan, linkedTables } from '../generated.ts';
import { table } from '../run-query.ts';

const input = table(
  't',
  'g text, n integer, x real, date date, qualify integer, interval integer',
  [],
);
const lowered = (text: string, versions = currentVersions) =>
  lowerQuery(parseQuery(text, versions), [input], null, versions);
const decoded = (parameters: Uint8Array) => JSON.parse(new TextDecoder().decode(parameters));

test("generated queries in SQLite's dialect stay as they are", () => {
  const linked = linkedTables(drawing(0));
  for (let seed = 0; seed < 60; seed++) {
    const { query } = decoded(generatedPlan(linked, seed));
    expect(
      translateQuery(query, [], {
        hasReshaping: true,
        hasSheets: true,
        isDuckdb: false,
        params: new Map(),
      }).text,
    ).toBe(query);
  }
});

test.each([
  "select date 'Day', interval day, n ilike, g [a b] from t qualify",
  'select qualify, t.qualify from t where qualify > 0 order by qualify',
  "select 'a::b' /* n // 2 */, ~~n, 'Q' || n + 1 from t -- group by all",
  'select n + 1 as x, x from t',
  'select anti.n from t anti join t u on 1',
])('%s stays as it is', (text) => {
  expect(parseStatement(parseQuery(text), [input], currentVersions).text).toBe(text);
});

test.each(['n::int', 'stddev(n)', 'mode(n)', 'n as a, a', '* exclude (n)', "g regexp 'a'"])(
  'only version 2 accepts %s',
  (list) => {
    expect(() => lowered(`select ${list} from t`)).not.toThrow();
    expect(() => lowered(`select ${list} from t`, legacyVersions)).toThrow(/line 1/);
  },
);

test('version 1 still plans what it accepted', () => {
  const text = "select date '2024-01-01', g[1] from t";
  expect(lowered(text, legacyVersions).text).toBe(text);
  expect(() => lowered(text, numberedVersions(2))).toThrow('subscript');
});

test("columns are named by the user's text", () => {
  const list = ['n::int', 'EXTRACT(year FROM date)', 'stddev(x) over ()', 'g'];
  for (const clause of ['', 'qualify rank() over (order by n) = 1'])
    expect(
      lowered(`select ${list} from t ${clause}`).names.outputs.all.map(({ name }) => name),
    ).toEqual(list);
});

test('constant dates are tested in the scan', () => {
  const text = `select count(*) from t where date <= date '1998-12-01' - interval '90' day
    and date > cast('1996-01-31' as date) + interval 1 month`;
  const { parameters } = planQuery(parseQuery(text), { input, linked: [], options: null });
  expect(decoded(parameters)).toMatchObject({
    query: text,
    partial: '',
    filters: [
      [3, 3, ['1998-09-02']],
      [3, 4, ['1996-02-29']],
    ],
  });
});

test('whether a query can be split is known before its types are', () => {
  const reason = (list: string) =>
    checkNames(parseQuery(`select g, ${list} from t group by all`), [input]);
  expect(reason('corr(x, n), first(x order by n)')).toBeNull();
  expect(reason('mode(x)')).toContain('all rows');
});

test.each([
  ['select n::int,\n  date::text, nope from t', /no column nope.*line 2, column 15 /],
  ['from t select n // 2\nqualify nope', /no column nope.*line 2, column 9 /],
  ['select n::int, x::money from t', /no type money; write.*column 16 /],
  ['select n::int,, from t', /expected an expression.*column 15 /],
  ['select n from t group by rollup (g)', /neither in GROUP BY/],
  ['pivot t on g using sum(n)', /a list of its values/],
  ['select * from t anti join t u using (n)', /NOT EXISTS/],
  ['select quantile_cont(x, [0.1, 0.9]) from t', /one call for each element/],
  ['select g.city from t', /->> 'field'/],
  ['select n as "#2" from t qualify rank() over () = 1', /reserved/],
  ['select first(n) from t', /ORDER BY y/],
  ['select n + sum(x) from t group by all', /list the keys/],
  ["select to_char(date, 'YYYY') from t", /strftime/],
  ["select date_trunc('fortnight', date) from t", /write one of .*week/],
  ['select split_part(g) from t', /split_part\(text, separator, number\)/],
  ['select cot(x) from t', /not available; docs/],
  ['select stdddev(x) from t', /did you mean stddev/],
  ['select unpack_value(g) from t', /not available/],
  ["select 1 from t join (select date_trunc('day', date) as date from t) using (date)", /with ON/],
  ["from read_csv('t', nullstr = 'NA')", /--null/],
  ["from read_csv('t', types = {'n': 'int'})", /--type/],
  ["from read_csv('t', delim = ';'), u", /share their options/],
])('%s is refused', (text, message) => {
  expect(() => lowered(text)).toThrow(message);
});

test.each([
  ['n / 2', '1.0 * n / 2', /integer division.*column 8 /],
  ['sum(case when x > 0 then 1 else 0 end) / count(*)', 'sum(x) / count(*)', /integer division/],
  ['1 / count(*)', '7 / 2', /integer division/],
  ['floor(n) / 2', 'n // 2', /integer division/],
  ['cast(x as int)', 'cast(round(x) as int)', /drops the fraction/],
  ["avg('x')", 'avg("x")', /double quotes/],
  ["median('x')", "n + '2'", /double quotes/],
  ['x % 2', 'n % 2', /mod\(/],
])('%s has a warning, and %s has none', (doubtful, clear, warning) => {
  const remarks = (list: string) => {
    const { warnings, differences } = lowered(`select ${list} from t`);
    return [...warnings, ...differences];
  };
  expect(remarks(doubtful)).toEqual([expect.stringMatching(warning)]);
  expect(remarks(clear)).toEqual([]);
});

const chain = (link: (at: number) => string): string =>
  Array.from({ length: 60 }, (_, at) => link(at)).join();

test.each([
  `select n as a0, ${chain((at) => `a${at} + a${at} as a${at + 1}`)} from t`,
  `with w0 as (from t), ${chain((at) => `w${at + 1} as (select *, * from w${at})`)} from w60`,
  `select ${'kurtosis('.repeat(40)}x${')'.repeat(40)} from t`,
  `select interval (n) day${' / x'.repeat(90)} from t`,
  `select ${'percentile_cont('.repeat(50)}1${') within group (order by x desc)'.repeat(50)} from t`,
  `select n${'::int'.repeat(5_000)} from t`,
  `${'from ('.repeat(3_000)}from t${')'.repeat(3_000)}`,
])('hostile query %# is refused', (text) => {
  expect(() => lowered(text)).toThrow(
    expect.objectContaining({ detail: expect.objectContaining({ code: 'SQL_TOO_LARGE' }) }),
  );
});

test.each([
  ['g, n, sum(x) from t group by 1', 1],
  ['g, n as m, sum(x) from t group by t.g, m', 0],
  ['g, n, sum(x) from t group by all', 0],
  ['g, n, max(x) from t group by g', 0],
  ['g, n + sum(x) from t group by g', 1],
  ['upper(g), sum(x + n) from t group by 1', 0],
  ['*, count(*) from t group by g', 1],
  ['*, count(*) from (select g, n from t) group by g, 2', 0],
  ['g, count(*) from t', 1],
  ['g, n, min(x), max(x) from t group by g', 1],
  ['g, count(*) over () from t', 0],
  ['g, (select count(*) + t.n from t as u) from t', 0],
  ['g, sum(sum(x)) over (order by g) from t group by g', 0],
  ['count(*) filter (where n > 1), median(x) from t', 0],
])('select %s has %i findings of an ungrouped column', (query, count) => {
  const { arbitrary = '' } = lowered(`select ${query}`);
  expect(Number(arbitrary.includes('GROUP BY'))).toBe(count);
});

test.each([
  ['select sum(n) s from t', false],
  ['select sum(n) s from t group by g', true],
])('a value from the WITH table "%s" may come from an arbitrary row: %s', (inner, expected) => {
  const { arbitrary } = lowered(`with a as (${inner}) select n - (select s from a) from t`);
  expect(arbitrary !== undefined).toBe(expected);
});
