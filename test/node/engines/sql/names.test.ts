// Goal: names resolve as they do in SQLite, and a query whose columns prevent a split runs as a single
// item.
// Method: fixed queries with one row per item, compared with node:sqlite; item counts of jobs on
// synthetic files.

import { expect, test } from 'vitest';
import { currentVersions } from '../../../../node/engines/sql/features.ts';
import { sqlInput } from '../../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import type { InputFile } from '../../../../node/program/input.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { sqliteAnswer } from './oracle.ts';
import { openEngine, runQuery, table } from './run-query.ts';

const o = table('o', 'id integer, cid integer, price integer, qty integer, name text', [
  [3n, 1n, 5n, 1n, 'b'],
  [1n, 2n, 4n, 9n, 'C'],
  [2n, 1n, 3n, 2n, 'a'],
]);
const c = table('c', 'id integer, cid integer, y integer', [
  [1n, 1n, 7n],
  [2n, 2n, 0n],
]);
const program = await openEngine([c]);

test.for([
  'select o.cid, sum(price) from o join c on c.cid = o.cid group by c.cid',
  'select c.id, count(*) from o join c using (id) group by id',
  'select distinct * from o order by lower(name)',
  'select qty * 2 as price, count(*) from o group by price',
  'select o.* from o join c on o.cid = c.id order by id',
  'select c.*, o.* from o join c on o.cid = c.id order by id desc, price',
  'select o.* from o join c on o.cid = c.id order by (id collate nocase)',
  'select *, price * qty as price from o order by price desc limit 2',
  'select price * qty as price, * from o order by price desc limit 2',
  'select *, price * qty as price from o order by -price',
  'select CAST(price / 2 AS INTEGER), count(*) from o group by cast(price / 2 as integer)',
  'select o.qty from o union select c.y from c order by c.y desc',
  'select qty from o union select y + 1 from c order by c.y + 1 desc',
  'select qty from o union select y from c order by y desc',
  'select qty from o union select y as z from c order by z desc',
  'select 1, 2, 3 union select c.* from c, o order by id desc, y',
])('matches SQLite: %s', (text) => {
  expect(runQuery(program, text, o, [c])).toMatchObject(sqliteAnswer([o, c], text));
});

test('a sort term may refer to the file of a later SELECT by its stem', async () => {
  const linked = [{ ...c, name: 'dir/c.csv' }];
  const text = "select qty from o union select -c.y from 'dir/c.csv' order by -c.y limit 1";
  expect(runQuery(await openEngine(linked), text, o, linked).rows).toEqual([[-7n]]);
});

/** The number of items of a job on files with these contents. */
async function itemCount(text: string, ...contents: string[]): Promise<number> {
  const files = contents.map(utf8).map(
    (bytes, at): InputFile => ({
      ...{ path: `${at}.csv`, name: `${at}.csv`, bytes: bytes.length },
      open: async function* () {
        yield bytes;
      },
    }),
  );
  const job = { program: new Uint8Array(), parameters: new Uint8Array() };
  let count = 0;
  await sqlInput(
    { query: parseQuery(text), ...currentVersions, options: {} },
    { name: 't', files },
    [],
  ).read(job, async () => ++count);
  return count;
}

const grouped = 'select a as b, count(*) from t group by b';

test('the columns of all files decide whether the input is one item', async () => {
  expect(await itemCount(grouped, 'a,c\n1,2\n', 'a,c\n3,4\n')).toBe(2);
  expect(await itemCount(grouped, 'a,c\n1,2\n', 'a,b\n3,4\n')).toBe(1);
  expect(await itemCount(grouped, 'a,b\n1,2\n')).toBe(1);
});

test('a large input is rejected if a column of a later file prevents the split', async () => {
  const large = `a,c\n${`1,${'x'.repeat(2 ** 15)}\n`.repeat(513)}`;
  expect(await itemCount('select b from t', large, 'a,b\n3,4\n')).toBe(18);
  await expect(itemCount(grouped, large, 'a,b\n3,4\n')).rejects.toThrow('(a is neither in GROUP');
});
