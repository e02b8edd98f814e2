// Goal: docs/extras/collections.md and docs/reference/collections.md work as written, in a shell and in
// two browsers that go offline and reconnect.
// Method: save the page's files and run its commands in order, on free ports. Open its web page in
// Chromium.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { wait } from '../../node/base/async.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { newPlace, packageRoot, script } from '../support/cli/anwansi-process.ts';

const place = newPlace();
const { directory } = place;
const [peerPort, pagePort] = [await freePort(), await freePort()];
const read = (name: string) => readFileSync(join(packageRoot, 'docs', name), 'utf8');
// The folder commands need the server that the collections page starts.
const page = (read('extras/collections.md') + read('reference/collections.md'))
  .replace('## Folders\n', () => read('extras/folder-sync.md'))
  .replaceAll('26924', `${peerPort}`)
  .replaceAll(':8000', `:${pagePort}`);
const blocks = [...page.matchAll(/^```\w+\n([\s\S]*?)^```$/gm)].map(([, text]) => text!);
const nameOf = (block: string) => /^(?:\/\/|#|<!--) (\w+\.\w+)/.exec(block)?.[1];
const commands = blocks
  .filter((block) => nameOf(block) === undefined)
  .flatMap((block) => block.trim().split('\n'));
const timeLimit = { timeout: 60_000 };

type Shell = { readonly child: ChildProcess; out: string; err: string };
const running = new Map<string, Shell>();

function start(line: string): Shell {
  const { INIT_CWD: _, FORCE_COLOR: __, ...inherited } = process.env;
  const names = ['AUTHOR', 'COMMITTER'].flatMap((who) => [
    [`GIT_${who}_NAME`, 'Ada'],
    [`GIT_${who}_EMAIL`, 'ada@example.org'],
  ]);
  const env = {
    ...{ ...inherited, ...Object.fromEntries(names), TMPDIR: place.temporary },
    PATH: [join(directory, 'node_modules/.bin'), dirname(process.execPath), inherited.PATH].join(
      delimiter,
    ),
    ANWANSI_DATA_DIR: join(directory, 'data'),
  };
  const words = line
    .replace(/collection serve(?! --port)/, `collection serve --port ${peerPort}`)
    .replace(/collection prove \S+/, '$& --api embedded');
  const child = spawn('sh', ['-c', words], { cwd: directory, env, detached: true });
  const shell = { child, out: '', err: '' };
  child.stdout.on('data', (text) => (shell.out += text));
  child.stderr.on('data', (text) => (shell.err += text));
  return shell;
}

async function stop({ child }: Shell): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-child.pid!, 'SIGTERM');
  await once(child, 'close');
}

async function run(line: string): Promise<void> {
  const [, text = '', told = ''] = /^(.*?)(?: +# (.*))?$/.exec(line)!;
  const shell = start(text.replace(/ &$/, ''));
  if (text.endsWith(' &')) {
    running.set(/gossip|serve (?!.*gossip)|esbuild|watch /.exec(text)![0].trim(), shell);
    const said = (): string => shell.out + shell.err;
    for (let turn = 0; !/serving at|Local:|buy milk/.test(said()); turn++) {
      expect(turn, said()).toBeLessThan(600);
      await wait(100);
    }
    return;
  }
  expect((await once(shell.child, 'close'))[0], `${line}\n${shell.err}`).toBe(0);
  expect(shell.out, line).toContain(told);
}

beforeAll(async () => {
  const modules = join(directory, 'node_modules');
  mkdirSync(join(modules, '.bin'), { recursive: true });
  symlinkSync(packageRoot, join(modules, 'anwansi'));
  symlinkSync(script, join(modules, '.bin/anwansi'));
  for (const name of ['yjs', 'esbuild', '.bin/esbuild'])
    symlinkSync(join(packageRoot, 'node_modules', name), join(modules, name));
  for (const block of blocks)
    if (nameOf(block)) writeFileSync(join(directory, nameOf(block)!), block);
  for (const line of commands.slice(0, 3)) await run(line);
});
afterAll(async () => {
  await Promise.all([...running.values()].map(stop));
  place.remove();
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

  await stop(running.get('serve')!);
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
  expect(running.get('watch')!.out).toMatch(/^milk {2}"buy milk"\nmilk {2}removed$/m);
});

test('the demo prints estimates, then the exact value, then the proved value and its payout', async () => {
  const shell = start(`${/`(anwansi collection demo)`/.exec(page)![1]} --json`);
  expect((await once(shell.child, 'close'))[0], shell.err).toBe(0);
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
