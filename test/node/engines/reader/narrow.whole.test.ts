// Goal: large files lose the cells that a query does not name, but their items still depend on every cell.
// Method: read generated files of more than 16 MiB, and compare their rows.
import { expect, test } from 'vitest';
import { completeBytes, narrowed } from '../../../../node/engines/reader/narrow.ts';
import { splitRows } from '../../../../node/engines/reader/rows.ts';
import { currentVersions } from '../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { tableReader } from '../../../../node/engines/sql/table-reader.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { joinBytes, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { drawing, pick, some } from '../sql/generated.ts';
import { queryFiles } from '../sql/query-files.ts';

test('keeps every needed cell of ragged rows', async () => {
  const start = utf8(`${'x'.repeat(completeBytes - 1)}\n`);
  for (let seed = 0; seed < 100; seed++) {
    const draw = drawing(seed);
    const needed = some(1 + draw(7), () => draw(2) === 0);
    const rows = some(1 + draw(60), () =>
      some(1 + draw(9), () => pick(draw, ['', '1', 'ab', '\u0001\u000b', 'ĉĊ', 'a longer cell'])),
    );
    async function* chunks() {
      yield start;
      yield utf8(rows.map((row) => `${row.join('\t')}\n`).join(''));
    }
    let block: Uint8Array | undefined;
    for await (const one of narrowed(chunks(), () => needed)) block = one;
    const cells = (all: string[][], isNeeded: boolean) =>
      all.map((row) => needed.map((one, at) => (one === isNeeded ? (row[at] ?? '') : '')));
    expect(cells(splitRows(block!), true)).toEqual(cells(rows, true));
    expect(cells(splitRows(block!).slice(1), false).flat().join('')).toBe('');
  }
});

const file = (last: string) =>
  `id,note,tag,n\n${`1,"${'long, '.repeat(80)}",t,2\n`.repeat(50_000)}${last}\n`;

async function rowsOf(query: string, text: string, chunkBytes = 1_000_000) {
  const bytes = utf8(text);
  async function* open() {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.slice(at, at + chunkBytes);
  }
  const items: Uint8Array[] = [];
  await tableReader(parseQuery(query), {}, currentVersions).cut(
    { ...memoryFile('t', bytes), open },
    {},
    async (item) => items.push(item),
  );
  return joinBytes(items);
}

test('the rows depend on a cell that was left out, but not on the chunks', async () => {
  const rows = await rowsOf('select n from t', file('2,secret,t,3'));
  expect(Buffer.from(rows).includes('secret')).toBe(false);
  expect(sameBytes(rows, await rowsOf('select n from t', file('2,secret,t,3'), 77_777))).toBe(true);
  expect(sameBytes(rows, await rowsOf('select n from t', file('2,sacred,t,3')))).toBe(false);
});

test.each([
  ['select * from (select n from t) where exists (select * from t)', false],
  ['select count(*) from (select distinct * from t)', true],
  ['select * exclude (id) from t', true],
  ['select b from t as u(a, b)', true],
  ['from t', true],
  ['select 1 where exists (select * from t except select * from t where id = 1)', true],
])('%s reads an unnamed column: %s', async (query, isRead) => {
  expect(Buffer.from(await rowsOf(query, file('2,secret,t,3'))).includes('secret')).toBe(isRead);
});

test('late rows still decide types, and are checked for their width', async () => {
  const query = 'select sum(n) from t';
  expect((await queryFiles(query, { t: file('2,a,t,0.5') })).text).toBe('100000.5');
  expect((await queryFiles(query, { t: file('2,a') })).notes.join()).toContain('fewer cells');
  await expect(queryFiles(query, { t: file('2,a,b,t,3') })).rejects.toThrow('has 5 cells');
});
