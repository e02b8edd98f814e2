// Goal: the guides to tables and shared tables, and the example of `transact`, work as they are written.
// Method: follow the pages in a terminal, on the development network that they name.
import { appendFileSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { runWords } from '../support/cli/command-line.ts';
import { blocksOf, codeBlock, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const tablesGuide = 'docs/guides/tables.md';
beforeAll(() => terminal.startDev(devFlags(tablesGuide)));

/** The comment at the end of a script is its whole output. */
async function checkScript(code: string): Promise<void> {
  expect(await terminal.runScript(code)).toBe(code.split('; // ').at(-1));
}

test('a table is created, changed, proved and deleted', async () => {
  expect(await terminal.follow(tablesGuide)).toBeGreaterThanOrEqual(13);
  await checkScript(codeBlock(tablesGuide, 'js'));
});

test('partners audit, share and seal a table', async () => {
  terminal.exitCodes = { REFUTED: 4, TABLE_APPROVAL_PENDING: 5 };
  expect(await terminal.follow('docs/guides/shared-tables.md')).toBeGreaterThanOrEqual(9);
  const table = (line: string) =>
    runWords(tableCommands, `table ${line}`.split(' '), {
      directory: terminal.place.directory,
      environment: terminal.env as Record<string, string>,
    });
  const { out } = await table('audit joint --since 1');
  expect(out).toContain('row "acct-0002": {"branch":"east","cents":14500} -> {"cents":0}');
  const log = await table('log joint --limit 1 --json');
  expect(log.document.data.admin).toMatchObject({
    verified: false,
    firstHeight: 1,
    truncated: true,
  });
  expect((await table('configure joint --writers dev1')).err).not.toContain('no longer');
  expect((await table('configure joint --writers dev2')).err).toMatch(/no longer write: \w{64}\n/);
  const before = readFileSync(terminal.at('accounts.csv'));
  for (const line of [
    'audit joint',
    'audit joint --since 1 --save accounts.csv',
    'apply joint transfers.jsonl --dry-run --receipt dry.receipt',
  ])
    expect([line, (await table(line)).exitCode]).toEqual([line, 2]);
  expect(readFileSync(terminal.at('accounts.csv'))).toEqual(before);
});

test('a program of transactions is built, used and migrated', async () => {
  const guide = 'docs/reference/transact-example.md';
  expect(devFlags(guide)).toBe(devFlags(tablesGuide));
  let count = 0;
  for (const block of blocksOf(guide)) {
    if (block.language === 'ts') appendFileSync(terminal.at('shop/source/program.ts'), block.text);
    else if (block.language === 'js') await checkScript(block.text);
    else count += await terminal.follow([block]);
  }
  expect(count).toBe(19);
});
