// Goal: the engine has the released bytes, parses and adds numbers exactly, and fails with readable
// messages.
// Method: small tables with one row per item; JavaScript's number parsing and exact sums are the
// oracles.
import { expect, test } from 'vitest';
import { sqlEngine } from '../../../../node/engines/sql/engine.ts';
import { currentVersions, legacyVersions } from '../../../../node/engines/sql/features.ts';
import { wholeSteps, writeParameters } from '../../../../node/engines/sql/planner/parameters.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../node/engines/sql/planner/plan.ts';
import { readSqlResult } from '../../../../node/engines/sql/result.ts';
import { knownEngine } from '../../../../node/engines/sql/versions.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../../protocol/merkle/cid.ts';
import { drawing } from './generated.ts';
import { exactTotal, sqliteAnswer } from './oracle.ts';
import {
  openEngine,
  type Rows,
  type Run,
  rowBytes,
  runItems,
  runQuery,
  table,
} from './run-query.ts';

const program = await openEngine();
const rowsOf = (text: string, columns = 'n integer', rows: Rows = [[1n]]): Rows =>
  runQuery(program, text, table('t', columns, rows)).rows;

function runText(text: string, columns: string, ...items: string[]): Run {
  const input = table('t', columns, []);
  const { parameters } = planQuery(parseQuery(text), { input, linked: [], options: null });
  return runItems(program, parameters, items.map(utf8));
}

test('the engines are the known ones', async () => {
  expect(knownEngine(await sqlEngine())).toMatchObject(currentVersions);
  expect(formatCid(blobCid(await sqlEngine(legacyVersions)))).toBe(
    'bafyreihee6amn7vsaoqmow7zlbn2wxknqriuopuzbeeleldy27auhdnhiq',
  );
});

test('doubles are parsed with correct rounding, and printed so that they round-trip', () => {
  const draw = drawing(1);
  const digits = (count: number): string => Array.from({ length: count }, () => draw(10)).join('');
  const anyDouble = (): number =>
    new Float64Array(Uint32Array.of(draw(2 ** 32), draw(0x7ff00000)).buffer)[0]!;
  const tie = (): string => `${(2n ** 53n + BigInt(2 * draw(1e9) + 1)) * 5n ** 3n}e-3`;
  const texts = [
    ...['9007199254740993', `9007199254740993.${'0'.repeat(900)}1`, '1e23', '1E+400', '1e-400'],
    ...['2.4703282292062327e-324', '2.4703282292062328e-324', '2.2250738585072011e-308', '0.0'],
    ...['1.7976931348623158e308', '1.7976931348623159e308', '18446744073709551616', '00012.50'],
    ...Array.from({ length: 2_000 }, () => [
      ...[String(anyDouble()), tie(), String(draw(1e9) / (1 + draw(1e6)))],
      `-${1 + draw(999)}.${digits(1 + draw(18))}`,
      `${digits(1 + draw(25))}e${draw(60) - 30}`,
    ]).flat(),
  ];
  const item = texts.map((text, at) => `${at}\t${text}\n`).join('');
  const { rows } = runText('select i, x from t', 'i integer, x real', item).result;
  expect(rows).toHaveLength(texts.length);
  expect(texts.filter((text, at) => rows[at]![1] !== Number(text))).toEqual([]);
});

test('rows may be short or empty, and may have escapes and non-numeric cells', () => {
  const items = ['a\\tb\\n\\\\\t-9223372036854775808\n\n\\e\tNA\n', '\\z\n', 'c\n'];
  expect(runText('select * from t', 's text, n integer', ...items).result.rows).toEqual([
    [null, null],
    ['', null],
    ['a\tb\n\\', -(2n ** 63n)],
    ['c', null],
  ]);
  expect(runText('select count(*), sum(n) from t', 'n integer', '\\z\n').result.rows).toEqual([
    [0n, null],
  ]);
});

test('sums are exact whether or not the query is split', () => {
  const numbers = [1e308, 0.1, 1e308, 5e-324, -1e308, 0.2, -1e308, 0.3];
  const rows = numbers.map((one) => [one]);
  expect(numbers.reduce((a, b) => a + b)).not.toBe(exactTotal(numbers));
  for (const from of ['t', '(select * from t)'])
    expect(rowsOf(`select sum(x), avg(x) from ${from}`, 'x real', rows)).toEqual([[0.6, 0.6 / 8]]);
  const most = 2n ** 63n - 1n;
  expect(rowsOf('select sum(n) from t', 'n integer', [[most], [most], [-most]])).toEqual([[most]]);
  const infinite = 'select sum(n * 9e999), sum(abs(n) * -9e999) from t';
  expect(rowsOf(infinite, 'n integer', [[1n], [-1n]])).toEqual([[null, -Infinity]]);
});

test.for([
  'select iif(n, 1, 1.0) from t group by 1',
  'select distinct iif(n, 1, 1.0) from t limit 5',
  'select min(iif(n, 1, 1.0)) from t',
  'select max(iif(n, 1, 1.0)) from t',
  'select sum(distinct iif(n, 1, 1.0)) from t',
])('1 wins over 1.0 in any order: %s', (text) => {
  for (const items of [['0\n1\n'], ['1\n0\n'], ['0\n', '1\n'], ['1\n', '0\n']])
    expect(runText(text, 'n integer', ...items).result.rows).toEqual([[1n]]);
});

test('thousands of groups and distinct values equal those of SQLite', () => {
  const draw = drawing(2);
  const rows = Array.from({ length: 6_000 }, () => [
    `${draw(2) ? 'a common prefix ' : ''}${draw(2_000)}`,
    BigInt(draw(5_000) - 2_500),
  ]);
  const input = table('t', 's text, n integer', rows);
  for (const text of [
    'select s, count(*), min(n) from t group by s order by 3 desc, 1',
    'select count(distinct s), count(distinct n), count(distinct n / 7.0) from t',
    'select * from t order by n desc, s limit 700 offset 5',
  ]) {
    const { parameters } = planQuery(parseQuery(text), { input, linked: [], options: null });
    const items = [rows.slice(0, 4_000), rows.slice(4_000)].map(rowBytes);
    expect(runItems(program, parameters, items).result).toMatchObject(sqliteAnswer([input], text));
  }
});

test('a file is referred to by its stem, and a column is named by its text in the query', () => {
  const input = table('dir/Flights.csv.gz', 'Delay integer, a "b" text', [[3n, 'x']]);
  const answer = (list: string) =>
    runQuery(program, `select ${list} from 'dir/Flights.csv.gz'`, input);
  expect(answer('flights.delay, flights.delay  + 1, flights.*')).toMatchObject({
    columns: ['Delay', 'flights.delay  + 1', 'Delay', 'a "b"'],
    rows: [[3n, 4n, 3n, 'x']],
  });
  const inner = "(select max(flights.delay) from 'dir/Flights.csv.gz')";
  expect(answer(inner)).toMatchObject({ columns: [inner], rows: [[3n]] });
});

test('a table of 3,000 columns works', () => {
  const places = Array.from({ length: 3_000 }, (_, at) => BigInt(at));
  const columns = places.map((at) => `a rather long title ${at} integer`).join(', ');
  const text = 'select sum("a rather long title 2999"), max("a rather long title 70") from t';
  expect(rowsOf(text, columns, [places, places])).toEqual([[5_998n, 70n]]);
});

test('the result is JSON, and anything else is rejected as a result', () => {
  const text = "select n, 2.0 x, 'é\"' || char(10, 1) || cast(x'ff' as text) s, 9e999 i from t";
  const { rendered } = runText(text, 'n integer', '1\n\n');
  const row = ',2.0,"é\\"\\n\\u0001\ufffd",9e999]';
  const json = `{"columns":["n","x","s","i"],"types":"IRTR","rows":[\n[null${row},\n[1${row}\n]}\n`;
  expect(new TextDecoder().decode(rendered)).toBe(json);
  for (const other of [
    '',
    json.slice(0, -2),
    `${json} `,
    json.replace('[1,', '['),
    json.replace('"n"', '1'),
  ])
    expect(() => readSqlResult(utf8(other))).toThrow('not a table');
});

test.for([
  ['select sum(9223372036854775807) from t', 'integer overflow'],
  ["select json_extract('{' || n, '$.a') from t", 'malformed JSON'],
  ["select date('n' || 'ow') from t", 'present time'],
  ["select date(n, 'unixepoch', 'local' || 'time') from t", 'time zone'],
  ["select x'00' from t", 'select hex()'],
  ["select n, printf('%.9000000c', 'x') from t", 'more than 16 MiB'],
  ["select n, printf('%.9000000c', 'x') from t group by 1, 2", 'more than 16 MiB'],
  ["select length(printf('%.300000000c', 'x') || n) from t", 'memory'],
  ['select substr(n) from t', 'wrong number of arguments'],
] as const)('%s fails with a readable message', ([text, words]) => {
  expect(() => rowsOf(text, 'n integer', [[1n], [2n]])).toThrow(words);
});

test('invalid input or an invalid plan fails with a readable message', () => {
  expect(() => runText('select n from t', 'n integer', '1.5\n')).toThrow('"1.5" is not an integer');
  expect(() => runText('select n from t', 'n integer', '1')).toThrow('no line feed');
  expect(() => runText('select median(n) from t', 'n integer', '1\n', '2\n')).toThrow('one item');
  expect(() => runItems(program, utf8('{}'), [utf8('1\n')])).toThrow('not a plan');
});

test('the deepest queries run, and a deeper statement cannot overflow the stack', () => {
  const chain = (count: number): string => {
    const more = Array.from(
      { length: count },
      (_, at) => `,c${at + 1} as(select distinct a from c${at})`,
    );
    return `with c0 as (select 1 a)${more.join('')} select a from c${count}`;
  };
  expect(rowsOf(chain(195))).toEqual([[1n]]);
  expect(rowsOf(`select ${Array(490).fill('n').join('+')} from t`)).toEqual([[490n]]);
  const tables = [{ name: 't', types: '', columns: [], notations: '', nulls: [], kept: [] }];
  const parameters = writeParameters(
    {
      ...wholeSteps(chain(5_000)),
      tables,
      query: '',
      options: null,
    },
    currentVersions,
  );
  expect(() => runItems(program, parameters, [utf8('\n')])).toThrow('too deep');
});
