// Goal: the guide to mirrors works as it is written, with SQLite and with PostgreSQL.
// Method: follow the page in a terminal, on a development network, with a database server that the test starts.
// Needs: postgres, sqlite
import { spawnSync } from 'node:child_process';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openDatabase } from '../../node/mirror/database.ts';
import { codeBlock, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const guide = 'docs/guides/mirror.md';
const lacksTools = !process.env.CI && (lacksPostgres || spawnSync('sqlite3', ['-version']).error);

// It needs Debian's packages postgresql and sqlite3. In CI it fails without them.
test.skipIf(lacksTools)('both databases and a copy answer the queries', async () => {
  const postgres = await startPostgres();
  onTestFinished(postgres.remove);
  await terminal.startDev(devFlags(guide));
  terminal.adapt = (text) => text.replace('postgres://USER@HOST/DATABASE', postgres.url);
  expect(await terminal.follow(guide)).toBe(8);
  expect(await terminal.runScript(codeBlock(guide, 'js'))).toMatch(/u acct-0002.*checkpoint 2/s);

  for (const target of [terminal.at('bank.db'), terminal.at('bank-june.db'), postgres.url]) {
    const database = await openDatabase(target, 'write');
    onTestFinished(database.close);
    const results: (readonly object[])[] = [];
    for (const sql of codeBlock(guide, 'sql').split(';').slice(0, -1))
      results.push(await database.query(sql));
    expect(results.map(({ length }) => length)).toEqual([3, 0, 2, 2, 9, 1, 5]);
    expect(results[3]).toMatchObject([
      { value: expect.stringContaining('12000') },
      { value: expect.stringContaining('14500') },
    ]);
    expect(results[5]).toMatchObject([{ key: 'acct-0003', refusal: 'not enough money' }]);
  }
});
