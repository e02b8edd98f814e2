// Goal: docs/extras/collections.md and docs/reference/collections.md work as written, in a shell and in
// two browsers that go offline and reconnect.
// Method: save the page's files and run its commands in order, on free ports. Open its web page in
// Chromium.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { parseBlocks, parseCommands, readPage } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { until } from '../support/until.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const [peerPort, pagePort] = [await freePort(), await freePort()];
const read = (name: string) => readPage(`docs/${name}`);
// The folder commands need the server that the collections page starts.
const page = (read('extras/collections.md') + read('reference/collections.md'))
  .replace('## Folders\n', () => read('extras/folder-sync.md'))
  .replaceAll('26924', `${peerPort}`)
  .replaceAll(':8000', `:${pagePort}`);
const blocks = parseBlocks(page).map(({ text }) => text);
const nameOf = (block: string) => /^(?:\/\/|#|<!--) (\w+\.\w+)/.exec(block)?.[1];
const commands = blocks
  .filter((block) => nameOf(block) === undefined)
  .flatMap((block) => block.trim().split('\n'));
const timeLimit = { timeout: 60_000 };

async function run(line: string): Promise<void> {
  await terminal.paste(line);
  const last = terminal.history.at(-1)!;
  if (line.endsWith(' &')) await until(line, () => /serving at|Local:|buy milk/.test(last.printed));
  else expect(last.out, line).toContain(parseCommands(line)[0]!.comment);
}

beforeAll(async () => {
  for (const who of ['AUTHOR', 'COMMITTER']) {
    terminal.env[`GIT_${who}_NAME`] = 'Ada';
    terminal.env[`GIT_${who}_EMAIL`] = 'ada@example.org';
  }
  terminal.adapt = (text) =>
    text
      .replace(/collection serve(?! --port)/, `$& --port ${peerPort}`)
      .replace(/collection prove \S+/, '$& --api embedded');
  for (const name of ['yjs', 'esbuild', '.bin/esbuild'])
    symlinkSync(join(packageRoot, 'node_modules', name), terminal.at(`node_modules/${name}`));
  for (const block of blocks) if (nameOf(block)) terminal.save(nameOf(block)!, block);
  for (const line of commands.slice(0, 3)) await run(line);
});

test('two browsers and a second tab share the list, offline and after reconnecting', async (context) => {
  if (chromiumPath === null) return context.skip('Chromium is not installed');
  const browsers = [await startChromium(chromiumPath), await startChromium(chromiumPath)];
  context.onTestFinished(
    async () => void (await Promise.all(browsers.map(({ close }) => close()))),
  );
  const [a, b, tab] = (await Promise.all(
    [0, 1, 1].map((at) => browsers[at]!.context.newPage()),
  )) as [Page, Page, Page];
  const shows = async (one: Page, items: readonly string[], status: string): Promise<void> => {
    await expect.poll(() => one.locator('li').allTextContents(), timeLimit).toEqual(items);
    await expect.poll(() => one.getByRole('status').textContent(), timeLimit).toBe(status);
  };
  const add = async (one: Page, text: string): Promise<void> => {
    await one.getByLabel('To do').fill(text);
    await one.getByText('Add').click();
  };
  for (const one of [a, b, tab]) {
    await one.goto(`http://127.0.0.1:${pagePort}`);
    await shows(one, [], 'in sync');
  }
  await add(a, '<b>tea</b>');
  await shows(b, ['<b>tea</b>'], 'in sync');

  await terminal.find('collection serve').stop();
  await add(a, 'rice');
  await add(b, 'salt');
  await b.getByText('tea').click();
  await shows(tab, ['salt'], 'only copy');
  await shows(a, ['<b>tea</b>', 'rice'], 'only copy');
  await a.reload();
  await shows(a, ['<b>tea</b>', 'rice'], 'only copy');

  await run(commands[1]!);
  for (const one of [a, b, tab]) await shows(one, ['rice', 'salt'], 'in sync');
});

test('each remaining command prints what its comment says', async () => {
  expect(commands.length).toBeGreaterThan(30);
  for (const line of commands.slice(3)) await run(line);
  expect(terminal.find('collection watch').out).toMatch(/^milk {2}"buy milk"\nmilk {2}removed$/m);
});

test('the demo prints estimates, then the exact value, then the proved value and its payout', async () => {
  const shell = await terminal.run(`${/`(anwansi collection demo)`/.exec(page)![1]} --json`);
  expect(
    shell.out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { S: 95, N: 5 },
    { S: 98, N: 4 },
    { S: 89, N: 3 },
    { S: 193, N: 9 },
    { S: 282, N: 12, final: false },
    { mean: 23.5, count: 12, since: 1, final: true },
    { mean: 23.5, count: 12, paid: 12, repeated: 'refused', balances: new Array(12).fill(100) },
    { success: true },
  ]);
});
