// Goal: the SQL that an error recommends runs, in each dialect that gives the error.
// Method: run a wrong query, find the advice in its error, and run the query that follows the advice.
import { expect, test } from 'vitest';
import { QueryFailure } from '../../../../node/client/engines/sql/sandbox.ts';
import { sqlDialects } from '../../../../node/engines/sql/settings.ts';
import type { QueryReading } from '../../../../node/engines/sql/table-reader.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { asRefusal, loadQuery, resultOf } from './duckdb/run.ts';

/** The columns have the names that the advice uses. */
const row =
  '{"x":3,"y":1,"a":1,"b":2,"n":1,"m":2,"id":100,"low":0,"width":2,"value":1.5,"text":"31/12/2024 x",' +
  '"pattern":"x","part":"x","day":"2024-01-31","ts":"2024-01-31 10:00:00","time":"10:00:00",' +
  '"tags":[1,2],"doc":{"field":1},"encoded":"[1,2]","weight":"5 kg"}\n';
const files: Readonly<Record<string, string>> = {
  t: row.repeat(2),
  wei: 'x\n4000000000000000000\n7000000000000000001\n',
  huge: 'x\n12000000000000000001\n5\n',
  words: 'x\nab\n5\n',
};

/** The rows of a query or of an expression over `t`, or else the error that the client shows. */
async function outcomeOf(sql: string, options: QueryReading) {
  const query = /\bfrom\b/i.test(sql) ? `select ${sql}` : `select ${sql} from t`;
  try {
    const file = (name: string) => memoryFile(name, utf8(files[name]!));
    return await resultOf(await loadQuery(query, file, options));
  } catch (error) {
    const said = asRefusal(error);
    return /trapped: /.test(said)
      ? new QueryFailure({ class: 'trap', said, fuel: 0n }).message
      : said;
  }
}

/** A line is `[DIALECT: ]WRONG => RIGHT`. The error must contain each part of RIGHT in «guillemets». */
async function faultsOf(line: string): Promise<string[]> {
  const [, only, wrong, right] = /^(?:(sqlite|duckdb): )?(.*) => (.*)$/.exec(line)!;
  const faults = [];
  for (const dialect of sqlDialects.filter((one) => (only ?? one) === one)) {
    const error = await outcomeOf(wrong!, { dialect });
    const advice = right!.match(/(?<=«)[^»]+/g)!;
    if (typeof error !== 'string') faults.push(`${dialect} gives no error`);
    else if (!advice.every((part) => error.includes(part)))
      faults.push(`${dialect} says: ${error}`);
    const followed = await outcomeOf(right!.replace(/[«»]/g, ''), { dialect });
    if (typeof followed === 'string') faults.push(`${dialect} refuses the advice: ${followed}`);
  }
  return faults;
}

const failures = `
sum(x) from wei => «sum(x::decimal(38, 0))», «sum(cast(x as double))» from wei
sum(x) over () from wei => «sum(x::decimal(38, 0))» over () from wei
list_sum(list(x)) from wei => «sum(x::decimal(38, 0))» from (select «unnest»(l) as x from (select list(x) as l from wei))
sum(x::hugeint) from huge => sum(x::«decimal(38, 0)»), sum(x::«double») from huge
(x::decimal(38, 0) * 9)::bigint from wei => x::«decimal(38, 0)» * 9 from wei
x::int from words => «try_cast(»x as int) from words
x * x from wei => x::«decimal(38, 0)» * x, x::«double» * x from wei
x * x * x from wei => x::«decimal(38, 0)» * x * x from wei
x + x from wei => x::«decimal(38, 0)» + x from wei
abs(-9223372036854775807 - a) => abs((-9223372036854775807 - a)::«decimal(38, 0)»)
x::decimal(38, 0)${' * x'.repeat(40)} from wei => x::«double»${' * x'.repeat(40)} from wei
duckdb: x::decimal(38, 0) % 7 from wei => x::«double» % 7 from wei
duckdb: x // low => x // «nullif(»low, 0)
strptime(text, '%Y') => «try_strptime(»text, '%Y')
duckdb: (text || '')::date => «try_cast(»text || '' as date)
duckdb: ('24-1-' || x)::date => «try_strptime(»'24-1-' || x, '%y-%m-%d')
sqlite: cast(doc ->> 'field' as date) => «datetime(»doc ->> 'field', «'unixepoch')»
sqlite: unhex('ff') => «hex(»unhex('ff'))
duckdb: (select x from wei) from t => (select x from wei «ORDER BY» x «LIMIT 1») from t
regexp_matches(text, '\\p{L}') => regexp_matches(text, '«\\b»«\\x{20ac}»«[A-Za-zÀ-ÿ]»')`;

const constructs = `
a from t anti join wei on true => a from t «WHERE NOT EXISTS (SELECT 1 FROM» wei where wei.x = a)
a from t semi join wei on true => a from t «WHERE EXISTS (SELECT 1 FROM» wei where wei.x = a)
a from t asof join wei on a < wei.x => a from t join wei on a < wei.x «QUALIFY row_number() OVER (PARTITION BY» a «ORDER BY time DESC) = 1»
lag(x ignore nulls) over () => «arg_max(x, time) OVER (»order by a), «arg_min»(x, time) over (order by a)
text.lower() => «lower(»text), doc «->> 'field'»
x from t limit 10 percent => x from t «QUALIFY cume_dist() OVER (ORDER BY» x«) <= 0.1»
x from t using sample 5 => x from t «WHERE id % 100 = 0»
x from t order by x fetch first 1 rows with ties => x from t «QUALIFY rank() OVER (ORDER BY» x«) <= n»
{'name': value} => «json_object('name', value)»
x between symmetric a and b => x «BETWEEN least(a, b) AND greatest(a, b)»
ts at time zone 'CET' => «ts + INTERVAL 2 HOUR»
unnest(tags), count(*) => count(tag) «FROM t, unnest(t.tags) AS u(tag)»
text ~~ 'a' => text «ILIKE» 'a'
text match 'a?' => text «LIKE» 'a_', text «GLOB» 'a*'
duckdb: text collate german => «lower(»text)
sqlite: text collate german => text collate «NOCASE»
x::money => x::«bigint», x::«double», x::«varchar», x::«boolean»
duckdb: text collate nocase => «lower(»text)
duckdb: x::real => x::«double»
duckdb: try_cast(x as hugeint) from huge => try_cast(x as «decimal(38, 0)») from huge
duckdb: tags::varchar => «to_json(»tags), «array_to_string(»tags, ',')
duckdb: x like '3' => «x::varchar» like '3'
duckdb: (doc -> 'field')::int => (doc «->>» 'field')::int
duckdb: 1 from t, json_each(tags) => «unnest(»tags)`;

const functions = `
regexp_substr(text, 'x') => «regexp_extract(text, pattern,» 0)
duckdb: explode(tags) => tag «FROM t, unnest(t.tags) AS u(tag)»
sqlite: json_array_elements(encoded) => 1 «FROM t, json_each(t.»encoded)
sqlite: json_agg(x) => «json_group_array(x)»
duckdb: json_agg(x) => «to_json(list(x))»
duckdb: json_keys(doc) => doc «->> 'field'»
sqlite: json_keys(doc) => «key FROM t, json_each(t.»doc)
struct_pack(x) => «json_object('name', value)»
columns('x') => «* EXCLUDE (»x)
approx_quantile(x, 0.5) => «quantile_cont(x,» 0.5)
width_bucket(x) => «floor((x - low) / width) + 1»
mad(x) => «median(abs(x - (SELECT median(x) FROM» t))) from t
product(x) => «exp(sum(ln(x)))»
bit_xor(x) => «min(x & 1), max(x & 1)», «sum(x & 1) % 2»
stdev(x) => «stddev(x)»
var(x) => «variance(x)»
average(x) => «avg(x)»
to_char(x) => «strftime(day, '%Y-%m-%d')», «printf('%.2f', x::double)»
to_date(text) => «strptime(text, '%d/%m/%Y')::date» from (select '31/12/2024' as text)
to_number(x) => «try_cast(x AS double)»
age(day) => «date_sub('year',» day, ts)
add_months(day, n) => «day + INTERVAL (n) MONTH»
date_bin(ts) => «time_bucket(INTERVAL 15 MINUTE, ts)»
nvl(a, b) => «coalesce(a, b)»
locate(part, text) => «strpos(text, part)»
regexp_like(text, pattern) => «regexp_matches(text, pattern)»
initcap(x) from words => «upper(left(x, 1)) || lower(substr(x, 2))» from words
overlay(text) => «left(text, n) || part || substr(text, m)»
unaccent(text) => «translate(text, 'áé', 'ae')»
sha256(x) => «dense_rank() OVER (ORDER BY x)»
isnan(x) => «x IS NULL»
lenght(text) => «length(»text)
sqlite: totl(x) => «total(»x)
duckdb: datetime(ts, 'localtime') => «ts + INTERVAL 2 HOUR»
sqlite: datetime(ts, 'localtime') => datetime(ts, «'+2 hours'»)
first(x) => «first(x ORDER BY y)», «any_value(x)»
sqlite: to_timestamp(text, 'x') => «strptime(text,» '%d/%m/%Y x')
date_add(day, 'x', 1) => «date_add(»day, interval 3 day)
duckdb: any_value(x) over () => «first_value(»x) over (), «min(»x) over ()
duckdb: a, sum(x) => «any_value(»a), sum(x)`;

const types = `
sqlite: ts > time => «time(»ts) > time
duckdb: ts > time => «cast»(ts as time) > time
sqlite: year(x) => year(«datetime(»x, «'unixepoch')»), date(x «+ 2415018.5)»
year(x + 1) => year(«to_timestamp(»x + 1))
sqlite: day * 2 => «day + INTERVAL 1 DAY», «epoch(day)», «julianday(day)»
duckdb: ts + n => ts + «n * INTERVAL 1 DAY»
sum(day) => sum(«epoch(»day))
-day => -«epoch(»day)
sqrt(ts - ts) => sqrt(«epoch(»ts - ts))
duckdb: sum(tags) => sum(tags«[1]»)
duckdb: sum(doc -> 'field') => sum((doc «->> 'field'»)::int)
year(time) => «hour(»time)
day > 2024 => day > «'2024-12-31'»
sqlite: strftime(day, '%Y') = 2024 => cast(strftime(day, '%Y') «as integer)» = 2024
max(weight) => max(«replace(»weight, «'kg', '')::double»)
sum(x) over (order by day range interval 1 month preceding) => sum(x) over (order by day range «INTERVAL 30 DAY» preceding), sum(x) over (order by «12 * year(day) + month(day)» range 1 preceding)`;

test.each(`${failures}${constructs}${functions}${types}`.trim().split('\n'))('%s', async (line) => {
  expect(await faultsOf(line)).toEqual([]);
});

test('notices advice that is refused or not given', async () => {
  expect(await faultsOf('totl(x) => «total(»x)')).toEqual([
    expect.stringContaining('duckdb says'),
    expect.stringContaining('duckdb refuses the advice'),
  ]);
  expect(await faultsOf('sqlite: x => «x»')).toEqual(['sqlite gives no error']);
});

test.each(sqlDialects)('the recommended sum keeps every digit in %s', async (dialect) => {
  expect(await outcomeOf('sum(x::decimal(38, 0)) from wei', { dialect })).toMatchObject({
    decimals: new Map([[0, expect.stringMatching(/^11000000000000000001\b/)]]),
  });
});

test.each([40_000, 100_000, 5_000_000])('blames a parameter of %i bytes', async (length) => {
  const params = { long: 'a'.repeat(length) };
  expect(await outcomeOf('text = $long', { params })).toContain('its parameters');
});

test('the recommended --type names its column', async () => {
  expect(await outcomeOf('max(ts)', { types: { ts: 'date' } })).toContain('--type ts=timestamp');
  for (const dialect of sqlDialects)
    expect(await outcomeOf('date(ts)', { dialect, types: { ts: 'timestamp' } })).toMatchObject({
      rows: [['2024-01-31'], ['2024-01-31']],
    });
});
