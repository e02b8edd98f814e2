// Goal: tables beyond one item: skewed keys, misleading samples, and what has to be refused.
// Method: run queries over 30 MB in this process, and count their jobs.
import { expect, test } from 'vitest';
import { utf8 } from '../../../../../protocol/bytes.ts';
import { table } from '../run-query.ts';
import { localHost, runAdvised, verified, withItems } from './local.ts';

const rowsPerItem = 2_000;

/** Items of 1 MB. */
function large(name: string, items: number, keyOf: (id: number) => number | '') {
  const row = (id: number) => `${id}\t${keyOf(id)}\t${String(id).padStart(490, 'x')}\n`;
  const item = (at: number) =>
    utf8(Array.from({ length: rowsPerItem }, (_, index) => row(at * rowsPerItem + index)).join(''));
  return withItems(
    table(name, 'id integer, k integer, s text', []),
    Array.from({ length: items }, (_, at) => item(at)),
  );
}

const tables = [
  large('even', 30, (id) => id),
  large('skewed', 30, (id) => (id % 10 ? 7 : id)),
  large('sparse', 30, (id) => (id % 10 ? '' : id)),
  large('runs', 30, (id) => Math.floor(id / 6_000)),
  large('medium', 8, (id) => id),
];

async function run(text: string) {
  let jobs = 0;
  const host = localHost((items) => (++jobs ? items : []));
  return runAdvised(text, tables, {}, host).then(
    (done) => verified(done).rows.join('|'),
    ({ code, message }) => `${code} after ${jobs} jobs: ${message}`,
  );
}

test.each([
  [
    'a skewed key, by broadcasting',
    'select count(*), sum(a.s = b.s) from skewed a join medium b using (k)',
    '55600,1601',
  ],
  [
    'NULL keys of an outer join',
    'select count(*), sum(a.s = b.s) from sparse a left join even b using (k)',
    '60000,6000',
  ],
  [
    'a skewed group with DISTINCT',
    'select k, count(distinct s), count(*) from skewed group by 1 order by 2 desc limit 1',
    '7,54000,54000',
  ],
  [
    'a skewed correlated aggregate',
    'select count(*) from skewed a where s = (select max(s) from skewed b where b.k = a.k)',
    '6001',
  ],
  [
    'a file sorted by the key of a window',
    'select max(r) from (select rank() over (partition by k order by s) r from runs)',
    '6000',
  ],
  [
    'rows that no sample sees',
    'select sum(a.s = b.s) from even a join even b using (k) where a.id / 2000 % 6 <> 3 and b.id / 2000 % 6 <> 3',
    '50000',
  ],
  [
    'a join that multiplies its rows',
    'select count(distinct a.s || b.id) from medium a join medium b on a.k / 8 = b.k / 8',
    '128000',
  ],
  [
    'a LIMIT that every item reaches',
    'select min(id), max(length(s)) from (select * from even order by id desc limit 1900)',
    '58100,490',
  ],
])('answers %s', async (_, text, rows) => {
  expect(await run(text)).toBe(rows);
});

test.each([
  ['one key of a join', 'select sum(a.s = b.s) from skewed a join even b using (k)'],
  [
    'one partition of a window',
    'select max(r) from (select rank() over (partition by k order by s) r from skewed)',
  ],
  [
    'a window without PARTITION BY',
    'select max(r) from (select rank() over (order by s) r from even)',
  ],
  ['one group, for median', 'select k, median(length(s)) from skewed group by 1'],
  ['a join without =', 'select count(*) from even a join runs b on a.s < b.s'],
  ['NOT IN', 'select count(*) from even where s not in (select s from runs)'],
  [
    'a recursive WITH',
    'with r(s) as (select s from even union select substr(s, 490) from r) select count(*) from r',
  ],
  ['the rows of the result', 'select * from even'],
])('refuses %s before any job', async (what, text) => {
  expect(await run(text)).toMatch(new RegExp(`^SQL_TOO_LARGE after 0 jobs: .*${what}`));
});

test('a join of all pairs gets items that its fuel suffices for', async () => {
  const numbers = (name: string, items: number, length: number) =>
    withItems(
      table(name, 'n integer', []),
      Array(items).fill(utf8(Array.from({ length }, (_, at) => `${at}\n`).join(''))),
    );
  const itemsWith = async (operator: string) => {
    const local = localHost();
    const runJob: typeof local.runJob = (job, keep) =>
      job.scan ? local.runJob(job, keep) : Promise.reject(job.items);
    const text = `select count(*) from a join b on a.n ${operator} b.n`;
    return runAdvised(
      text,
      [numbers('a', 300, 2_000), numbers('b', 1, 1_000)],
      {},
      { ...local, runJob },
    ).catch((items) => items);
  };
  expect(await itemsWith('<')).toBeGreaterThan(8);
  expect(await itemsWith('=')).toBe(1);
});

test('a scan of more than 65,536 items takes two jobs, and needs both', async () => {
  const item = utf8('3\n');
  const many = withItems(table('many', 'n integer', []), Array(65_540).fill(item));
  const local = localHost();
  // All items are equal, so one execution gives the value of each.
  const runJob: typeof local.runJob = async (job, keep) => {
    if (job.scan === undefined) return local.runJob(job, keep);
    const value = await local.tryItem(job.parameters, item);
    for (let at = 0; at < job.items; at++) await keep(at, value);
    return { ...job, root: Uint8Array.of(0), values: Array(job.items).fill(value) };
  };
  const done = await runAdvised(
    'select sum(n), max(n), avg(n) from many',
    [many],
    {},
    { ...local, runJob },
  );
  expect(done.stages[0]!.jobs.map(({ items }) => items)).toEqual([65_536, 4]);
  expect(verified(done).rows).toEqual([[196_620n, 3n, 3]]);
  const stages = done.stages.map((stage) => ({ ...stage, jobs: stage.jobs.slice(-1) }));
  expect(() => verified({ ...done, stages })).toThrow('stage 2');
});
