// Goal: a verifier shows a query only if the engine is known and the parameters are exactly that query's
// plan.
// Method: honest jobs, then the same jobs with each part changed; programs and parameters with damaged
// bytes.

import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { sqlEngine } from '../../../../node/engines/sql/engine.ts';
import { withTables } from '../../../../node/engines/sql/linked-tables.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../node/engines/sql/planner/plan.ts';
import { sqlQuestionOf } from '../../../../node/engines/sql/question.ts';
import { queryCautions } from '../../../../node/verifier/sql/cautions.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { programBytesMax } from '../../../../protocol/params.ts';
import { drawing } from './generated.ts';
import { linkedTable, openEngine, runQuery, table } from './run-query.ts';

const engine = await sqlEngine();
const input = { name: 't.csv', columns: table('', 'k integer, x real, note text', []).columns };
const u = linkedTable(table('u.csv', 'k integer, name text', [[1n, 'one']]));
const v = linkedTable(table('v.csv', 'k integer', [[1n]]));
const program = withTables(engine, [v, u]);
const query =
  'select name, sum(x) from t.csv join u.csv using (k) join v.csv using (k) where x > 5 group by 1';
const { parameters } = planQuery(parseQuery(query), { input, linked: [u, v], options: { a: [1] } });
const text = new TextDecoder().decode(parameters);

test('an honest job shows its query and its tables', () => {
  const linked = [u, v].map((one) => ({
    ...one,
    sha256: createHash('sha256').update(one.rows).digest('hex'),
  }));
  expect(sqlQuestionOf(program, parameters)).toEqual({
    ...{
      engine: 'SQLite 3.55.0',
      version: 3,
      planner: 3,
      reader: 3,
      query,
      input: { ...input, nulls: [] },
      linked,
      options: { a: [1] },
    },
    statements: [expect.stringContaining('gather(name)'), expect.stringContaining('"sum(x)"')],
  });
  expect(withTables(engine, [])).toBe(engine);
});

test.for([
  ['["5"]', '["6"]'],
  ['x > 5', 'x > 6'],
  ['gather(name)', 'gather(1)'],
  ['"states":"s"', '"states":"a"'],
  ['"version":3', '"version":1'],
  ['"options"', ' "options"'],
  ['"query":', '"query":"select 1","query":'],
] as const)('no query is shown with %s changed to %s', ([before, after]) => {
  const changed = text.replace(before, after);
  expect(changed).not.toBe(text);
  expect(sqlQuestionOf(program, utf8(changed))).toMatchObject({
    query: null,
    statements: [changed],
  });
});

test('no query is shown if the linked tables do not match, or the plan is invalid', () => {
  for (const tables of [
    [],
    [u],
    [u, v, { ...v, name: 'w.csv' }],
    [u, { ...v, columns: u.columns }],
  ])
    expect(sqlQuestionOf(withTables(engine, tables), parameters)?.query).toBeNull();
  for (const other of ['', 'null', '{"tables":[{}]}', '['.repeat(32_768)])
    expect(sqlQuestionOf(program, utf8(other))?.query).toBeNull();
});

test('a program that differs outside of its tables is not the engine', () => {
  const draw = drawing(3);
  for (const at of [0, 8, 9, program.length - 1, ...Array.from({ length: 8 }, () => draw(900_000))])
    expect(sqlQuestionOf(program.with(at, program[at]! ^ 1), parameters)).toBeNull();
  for (const length of [0, 8, 1_000])
    expect(sqlQuestionOf(program.slice(0, length), parameters)).toBeNull();
});

test('a short query that expands to very many column references is rejected', () => {
  const names = Array.from({ length: 1_000 }, (_, at) => `c${at}`);
  const wide = table('t', names.map((name) => `${name} text`).join(', '), []);
  const many = `with w as (select coalesce(${names}) a from t) select ${Array(2_000).fill('a+a')} from w`;
  expect(() => planQuery(parseQuery(many), { input: wide, linked: [], options: null })).toThrow(
    'too many times',
  );
});

test('linked tables may fill the program, and are searched by an index', async () => {
  const rows = new Uint8Array(programBytesMax - engine.length);
  expect(() => withTables(engine, [{ ...u, rows }])).toThrow('a program has room for');
  const large = table(
    'u',
    'k integer, name text',
    Array.from({ length: 31_000 }, (_, k) => [BigInt(k), `${k}`.padEnd(95)]),
  );
  expect(linkedTable(large).rows.length).toBeGreaterThan(3 * 2 ** 20);
  const self = 'select count(*), max(trim(b.name)) from t, u a join u b on b.k = a.k + t.k';
  // Comparing all pairs of rows would need more fuel than one call has.
  const { rows: found } = runQuery(
    await openEngine([large]),
    self,
    table('t', 'k integer', [[1n]]),
    [large],
  );
  expect(found).toEqual([[30_999n, '9999']]);
});

test.each([
  ['k / 2', [expect.stringContaining('integer division')]],
  ['x / 2', []],
])('the report repeats the warnings about %s, without a copy of the input', (value, expected) => {
  const parsed = parseQuery(`select ${value} from t.csv`);
  const plan = planQuery(parsed, { input, linked: [], options: {} });
  expect(queryCautions(sqlQuestionOf(engine, plan.parameters)!)).toEqual(expected);
});

test('a job that is not the plan of a query has a caution', () => {
  expect(queryCautions(sqlQuestionOf(engine, new Uint8Array())!)).toEqual([
    expect.stringContaining('does not match the plan'),
  ]);
});
