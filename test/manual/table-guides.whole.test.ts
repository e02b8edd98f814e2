// Goal: the guides to tables, mirrors, deployments and shared tables, and the example of `transact`, work as written.
// Method: follow the pages in a terminal, on one development network, with a database server that the test starts.
// Needs: postgres, sqlite
import { spawnSync } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { runWords } from '../support/cli/command-line.ts';
import { followWithEdits } from '../support/manual/edits.ts';
import { blocksOf, codeBlock, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

const terminal = new Terminal();
terminal.install('valibot');
afterAll(terminal.close);
const tablesGuide = 'docs/guides/tables.md';
const paymentsGuide = 'docs/guides/payments.md';
beforeAll(() => terminal.startDev(devFlags(paymentsGuide)));

const table = (line: string) =>
  runWords(tableCommands, `table ${line}`.split(' '), {
    directory: terminal.env.PWD!,
    environment: terminal.env as Record<string, string>,
  });

test('a table is created, proved, queried and restored', async () => {
  expect(devFlags(paymentsGuide)).toContain(devFlags(tablesGuide));
  const [project] = blocksOf('docs/start/first-transaction.md');
  const blocks = [project!, ...blocksOf(tablesGuide)];
  expect(await followWithEdits(terminal, blocks)).toBeGreaterThanOrEqual(12);
  expect((await table('get shop accounts:ama')).out).toContain('"cents":9800');
  expect((await table('list')).out).toContain('shop');
});

const lacksTools = !process.env.CI && (lacksPostgres || spawnSync('sqlite3', ['-version']).error);
// It needs Debian's packages postgresql and sqlite3. In CI it fails without them.
test.skipIf(lacksTools)('both databases of a mirror and a copy answer the queries', async () => {
  const guide = 'docs/guides/mirror.md';
  const postgres = await startPostgres();
  onTestFinished(postgres.remove);
  terminal.adapt = (text) => text.replace('postgres://USER@HOST/DATABASE', postgres.url);
  expect(await terminal.follow(guide)).toBe(8);
  for (const target of [terminal.at('shop.db'), terminal.at('shop-june.db'), postgres.url]) {
    const database = await openDatabase(target, 'write');
    onTestFinished(database.close);
    const results: (readonly object[])[] = [];
    for (const sql of codeBlock(guide, 'sql').split(';').slice(0, -1))
      results.push(await database.query(sql));
    expect(results.map(({ length }) => length)).toEqual([0, 2, 4, 3, 1, 1]);
    expect(results[4]).toMatchObject([{ reply: '{"reply":{"left":9800}}', refusal: null }]);
    expect(results[5]).toMatchObject([{ value: expect.stringContaining('"cents":200') }]);
  }
});

test('a changed definition is deployed, and its rows are migrated', async () => {
  terminal.exitCodes = { TABLE_DEPLOY_REFUSED: 2 };
  expect(await followWithEdits(terminal, blocksOf('docs/guides/deploying.md'))).toBe(6);
});

test('partners audit, share and seal a table', async () => {
  terminal.exitCodes = { REFUTED: 4 };
  expect(await terminal.follow('docs/guides/shared-tables.md')).toBeGreaterThanOrEqual(8);
  expect(terminal.find('--trust dev --save joint.audit').printed).toContain('VERIFIED');
  expect((await table('audit joint --since 0')).out).toMatch(
    /row "accounts:ama": .*"cents":100.* -> .*"cents":0/,
  );
  const log = await table('log joint --limit 1 --json');
  expect(log.document.data.admin).toMatchObject({
    verified: false,
    firstHeight: 1,
    truncated: true,
  });
  expect((await table('configure shop --writers dev1')).err).not.toContain('no longer');
  expect((await table('configure shop --writers dev2')).err).toMatch(/no longer write: \w{64}\n/);
  const before = readFileSync(terminal.at('accounts.csv'));
  for (const line of [
    'audit joint',
    'audit joint --since 1 --save accounts.csv',
    'apply joint sample.jsonl --dry-run --receipt dry.receipt',
  ])
    expect([line, (await table(line)).exitCode]).toEqual([line, 2]);
  expect(readFileSync(terminal.at('accounts.csv'))).toEqual(before);
  expect((await table('delete shop')).out).toContain('shop is deleted');
});

test('a program of transactions is built, used and migrated', async () => {
  const guide = 'docs/reference/transact-example.md';
  expect(devFlags(guide)).toBe(devFlags(tablesGuide));
  terminal.env.PWD = terminal.place.directory;
  let count = 0;
  for (const block of blocksOf(guide)) {
    const { language, text } = block;
    if (language === 'ts') appendFileSync(terminal.at('till/source/program.ts'), text);
    // The comment at the end of a script is its whole output.
    else if (language === 'js')
      expect(await terminal.runScript(text)).toBe(text.split('; // ').at(-1));
    else count += await terminal.follow([block]);
  }
  expect(count).toBeGreaterThanOrEqual(12);
});

test('the example of the untyped library prints its comment', async () => {
  const code = codeBlock('docs/reference/tables.md', 'js', 'auditStatement');
  expect(await terminal.runScript(code)).toBe(code.split('; // ').at(-1));
});

test('the payments guide funds an owner on a development network', async () => {
  await terminal.paste(codeBlock(paymentsGuide, 'sh', 'net/trust.json'));
  await terminal.paste('anwansi node token backend --scope submit');
});
