// Goal: the explorer shows the network live, and runs a job on a file and verifies the result
// before showing it. It works with the keyboard alone and never renders untrusted text as markup.
// Method: Chromium opens the page of a real node in a network of four. Responses are mocked when a test
// needs a very large or dishonest job. Each check also runs on a case that must fail.

import { readFileSync } from 'node:fs';
import type { Page, Route } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, type TestContext, test } from 'vitest';
import type { JobView } from '../../../node/api-schema/schemas.ts';
import { bundledProgram } from '../../../node/authoring/load-program.ts';
import { createClient, openTables, sql, verify } from '../../../node/client/index.ts';
import type { App } from '../../../node/validator/api/app.ts';
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex } from '../../../protocol/bytes.ts';
import { jobId, signedJobCodec } from '../../../protocol/job/job.ts';
import { devAccount, devSeatKeys } from '../../../protocol/receipt/trust/dev-keys.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { flipped } from '../../fixtures/browser/mutants.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { ask } from '../../support/nodes/api.ts';
import { primesJob } from '../../support/nodes/in-process.ts';
import {
  type ServedApi,
  startTestNetwork,
  type TestNetwork,
} from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const timeLimit = { timeout: 100_000 };
const token = 't'.repeat(40);
const html = { accept: 'text/html,*/*;q=0.8' };

let network: TestNetwork;
let browser: Browser | null = null;
let open: App;
let guarded: App;
let watched: App;
const listening: ServedApi[] = [];

beforeAll(async () => {
  network = await startTestNetwork({ parameters: { stepMinMs: 100, heartbeatMs: 1_000 } });
  const withToken = await network.serve({ token });
  const readable = await network.serve({ token, openToRead: true });
  listening.push(network, withToken, readable);
  [open, guarded, watched] = [network.app, withToken.app, readable.app];
  // A checkout builds the page on its first request, which can time out on a busy machine.
  for (const app of [open, guarded, watched])
    await until('the page is built', async () => (await ask(app, '/', { headers: html })).ok);
  if (chromiumPath !== null) browser = await startChromium(chromiumPath);
});
afterAll(async () => {
  await browser?.close();
  await network.stop();
});

describe('the route', () => {
  test('serves the page to browsers, and API errors to other clients', async () => {
    const answer = await ask(guarded, '/', { headers: html });
    expect([answer.status, answer.headers.get('vary')]).toEqual([
      200,
      'accept, accept-encoding, origin',
    ]);
    const policy = answer.headers.get('content-security-policy')!;
    expect(policy).toMatch(/default-src 'none'; connect-src 'self'; .*; frame-ancestors 'none'$/);
    expect(policy).not.toMatch(/unsafe-(inline|eval')(?<!wasm-unsafe-eval')/);
    for (const [app, method, expected] of [
      [open, 'GET', '404 API_NOT_FOUND'],
      [open, 'POST', '404 API_NOT_FOUND'],
      [guarded, 'GET', '401 API_UNAUTHORIZED'],
    ] as const) {
      const refused = await ask(app, '/', { method });
      const { code } = (await refused.json()) as { code: string };
      expect(`${refused.status} ${code}`).toBe(expected);
    }
    const strange = await ask(open, '/', { headers: { ...html, host: 'evil.example' } });
    expect(strange.status).toBe(403);
  });
});

/** A test that needs a browser. */
function browse(name: string, run: (context: TestContext) => Promise<void>): void {
  test(name, (context) => {
    if (chromiumPath === null) context.skip('Chromium is missing: apt-get install chromium');
    return run(context);
  });
}

/** The errors that the browser reported. */
const complaints: string[] = [];
afterEach(() => expect(complaints.splice(0)).toEqual([]));

/** Opens a page of the explorer in a new tab. */
async function openPage(
  path = '/run',
  at = 0,
  prepare: (page: Page) => Promise<unknown> = async () => undefined,
): Promise<Page> {
  const page = await browser!.context.newPage();
  page.on('pageerror', ({ message }) => complaints.push(message));
  page.on('console', (line) => {
    if (line.type() === 'error' && !/status of 40[14]/.test(line.text()))
      complaints.push(line.text());
  });
  await prepare(page);
  await page.goto(`${listening[at]!.url}/#${path}`);
  return page;
}

const height = async (page: Page): Promise<number> =>
  Number((await page.innerText('#height')).replace(/\D/g, ''));

/** Asserts that the page fits a narrow screen and that dark mode changes the background. */
async function fitsPhone(page: Page): Promise<void> {
  await page.setViewportSize({ width: 360, height: 640 });
  const overhang = 'document.documentElement.scrollWidth - innerWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  const ground = 'getComputedStyle(document.documentElement).backgroundColor';
  const seen = new Set<unknown>();
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    seen.add(await page.evaluate(ground));
  }
  expect(seen.size).toBe(2);
  await page.evaluate(`document.body.append('x'.repeat(200))`);
  expect(await page.evaluate(overhang)).toBeGreaterThan(0);
}

describe('the page', () => {
  browse('shows the epoch, and a seat that wants to leave', async () => {
    const page = await openPage('/validators');
    const shown = () => page.locator('main').innerText();
    await expect.poll(shown, timeLimit).toMatch(/Epoch \d+\s+Ends/);
    const [node, keys] = [network.nodes[0]!, devSeatKeys(3)];
    const key = keys.publicKey;
    const send = (from: typeof keys, action: Action): string =>
      node.submitTransaction(
        signedTransfer(from, key, node.state().final, { price: 1n, actions: [action] }),
      ).verdict;
    expect(send(devAccount(9), { kind: 'transfer', to: key, tokens: 9n })).toBe('accept');
    await expect.poll(() => send(keys, { kind: 'leave', key }), timeLimit).toBe('accept');
    await expect.poll(shown, timeLimit).toContain('waiting to leave');
    await page.close();
  });

  browse('shows new blocks live, and which seats are participating', async () => {
    const page = await openPage('/');
    const first = await height(page);
    await expect.poll(() => height(page), timeLimit).toBeGreaterThan(first);
    await page.getByRole('link', { name: '4 of 4' }).click();
    await page.route('**/v1/status', async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, json: { ...(await response.json()), heard: [0, 1, 3] } });
    });
    await page.getByRole('row', { name: /^2 .*missing/ }).waitFor();
    await fitsPhone(page);
    // When requests fail, the page stops updating and shows a notice.
    await page.route('**/v1/**', (route) => route.abort());
    await page.locator('#notice:not(:empty)').waitFor();
    await page.close();
    expect(complaints.splice(0).join('\n')).toMatch(/^(.*ERR_FAILED\n?)+$/);
  });

  browse(
    'runs a program on a file with the keyboard alone, and shows the verified result',
    async () => {
      const page = await openPage();
      await page
        .locator('#program option', { hasText: 'wordcount' })
        .waitFor({ state: 'attached' });
      await page.bringToFront();
      await page.getByRole('link', { name: 'Check a file' }).focus();
      await page.keyboard.press('Tab');
      await page.keyboard.press('ArrowDown');
      await page.keyboard.press('Tab');
      const chooser = page.waitForEvent('filechooser');
      // Make sure that the browser has registered the listener above before the key press.
      await page.evaluate('0');
      await page.keyboard.press('Enter');
      const buffer = Buffer.from('to be or not to be');
      await (await chooser).setFiles({ name: 'hamlet.txt', mimeType: 'text/plain', buffer });
      for (const key of ['Tab', 'Enter']) await page.keyboard.press(key);
      await page.locator('#job .verdict').waitFor(timeLimit);
      expect(await page.locator('#job .verdict h2').innerText()).toBe('VERIFIED');
      expect(await page.locator('#job .report .tree').innerText()).toMatch(
        /be: 2\nnot: 1\nor: 1\nto: 2/,
      );
      expect(await page.locator('#job h2').first().innerText()).toBe('wordcount: hamlet.txt');
      await page.close();
    },
  );

  browse('hides the result of a refuted receipt', async () => {
    const wrong = async (route: Route): Promise<void> => {
      const answer = await route.fetch();
      const body = Buffer.from(flipped(await answer.body(), 8 * 5_411));
      await route.fulfill({ response: answer, body });
    };
    const page = await openPage('/jobs', 0, (one) => one.route('**/receipt', wrong));
    await page.locator('.job-name').first().click();
    await page.locator('#job .verdict').waitFor(timeLimit);
    expect(await page.locator('#job .verdict h2').innerText()).toBe('REFUTED');
    expect(await page.locator('#job .result').count()).toBe(0);
    await page.close();
  });

  browse('runs a query over files, and shows its rows as plain text in a table', async () => {
    const page = await openPage();
    const file = (name: string, text: string) => ({
      name,
      mimeType: '',
      buffer: Buffer.from(text),
    });
    await page.setInputFiles('#file', [
      file('sales.csv', 'id;total\n1;2,5\n1;4,0\n2;1,0\n'),
      file('n.csv', 'id,name\n1,<b>x</b>\n'),
    ]);
    const run = async (query: string): Promise<void> => {
      await page.fill('#query', query);
      await page.click('#start:not([aria-disabled=true])');
    };
    await run('select totl from sales');
    await expect.poll(() => page.locator('#run-error').innerText(), timeLimit).toContain('totl');
    const query = "select name, sum(total) as sum from sales join 'n.csv' using (id) group by 1";
    await run(query);
    await page.locator('#job .rows').waitFor(timeLimit);
    expect(await page.locator('#job .rows :is(th, td)').allInnerTexts()).toEqual([
      'name',
      'sum',
      '<b>x</b>',
      '6.5',
    ]);
    expect(await page.locator('#job .question').innerText()).toContain(query);
    await fitsPhone(page);
    await page.close();
  });

  browse('runs a program that the user uploads', async () => {
    const page = await openPage();
    await page.selectOption('#program', 'your own program');
    await page.setInputFiles('#module', bundledProgram('nqueens-as'));
    await page.fill('[name=field]', '{"size":6}');
    await page.click('#start');
    await page.locator('#job .number').waitFor(timeLimit);
    expect(await page.locator('#job .number').innerText()).toBe('4');
    await page.close();
  });

  browse('does not render a job name as markup', async () => {
    const name = '<img src=x onerror="document.title=2">';
    const signed = await primesJob({ executor: network.executor } as never, network.nodes[0]!);
    const headers = { 'content-type': 'application/vnd.ipld.dag-cbor' };
    const body = signedJobCodec.encode(signed) as never;
    const named = { ...headers, 'job-name': encodeURIComponent(name) };
    expect((await ask(open, '/v1/jobs', { method: 'POST', headers: named, body })).status).toBe(
      202,
    );
    const page = await openPage(`/jobs/${hex(jobId(signed.job))}`);
    await expect.poll(() => page.locator('#job h2').first().innerText(), timeLimit).toBe(name);
    expect([await page.locator('img').count(), await page.title()]).toEqual([
      0,
      expect.stringMatching(/^Job /),
    ]);
    // The browser would refuse markup in any case.
    await expect(page.evaluate(`document.body.innerHTML = '<img>'`)).rejects.toThrow(/TrustedHTML/);
    await page.close();
    expect(complaints.splice(0).join('\n')).toMatch(/^(.*TrustedHTML.*\n?)+$/);
  });

  browse('asks for the token if the node requires one, and keeps it only in the tab', async () => {
    const page = await openPage('/', 1);
    await page.locator('#token').waitFor();
    expect(await page.locator('#height').isVisible()).toBe(false);
    for (const [typed, isRight] of [
      ['w'.repeat(40), false],
      [token, true],
    ] as const) {
      await page.fill('#token', typed);
      await page.keyboard.press('Enter');
      const expected = isRight ? '#height' : 'text=does not accept this token';
      await page.locator(expected).first().waitFor();
    }
    expect(await page.evaluate('[localStorage.length, document.cookie]')).toEqual([0, '']);
    const other = await openPage('/', 1);
    await other.locator('#token').waitFor();
    for (const one of [page, other]) await one.close();
  });

  browse('is read-only on a publicly readable node until the token is entered', async () => {
    const page = await openPage('/run', 2);
    await page.locator('#token:focus').waitFor();
    expect(await page.locator('#start').isVisible()).toBe(false);
    await page.keyboard.type(token);
    await page.keyboard.press('Enter');
    await page.locator('#start').waitFor();
    await page.close();
  });

  browse('queries a table, and saves the proof of its version', async () => {
    const node = createClient({ url: listening[0]!.url });
    const rows = Array.from({ length: 12 }, (_, n) => ({ key: `<b>${n}`, value: { n } }));
    const writer = devAccount(1).publicKey;
    const page = await openPage();
    await (await openTables({ node })).create('stock', { rows, writers: [writer] });
    await page.getByRole('checkbox', { name: 'stock' }).waitFor(timeLimit);
    await page.setInputFiles('#file', {
      name: 'other.csv',
      mimeType: '',
      buffer: Buffer.from('n\n1\n'),
    });
    await page.fill('#query', 'select sum(n) from stock');
    await page.click('#start');
    await expect.poll(() => page.innerText('#run-error'), timeLimit).toContain('To query stock');
    await page.getByRole('checkbox', { name: 'stock' }).check();
    await page.click('#start[aria-disabled=false]');
    await page.locator('#job .rows, #run-error:not(:empty)').waitFor(timeLimit);
    expect(await page.locator('#run-error, #job .rows td').allInnerTexts()).toEqual(['', '66']);
    const saved = async (name: string) => {
      const download = page.waitForEvent('download');
      await page.getByRole('link', { name }).click();
      return readFileSync(await (await download).path());
    };
    const exported = Buffer.from(rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
    const table = await saved('Save the table proof');
    expect(
      await verify(await saved('Save the receipt'), { trust: 'dev', table, rows: exported }),
    ).toMatchObject({
      verdict: 'verified',
      proved: { tables: [{ version: 1 }] },
    });
    await fitsPhone(page);
    await page.close();
  });

  browse('lists jobs, named by their query or command', async () => {
    const node = createClient({ url: listening[0]!.url });
    await sql('select max(n)\n  from t', {
      node,
      trust: 'dev',
      tables: { t: Buffer.from('n\n1\n') },
    });
    const page = await openPage('/jobs');
    const first = page.locator('.job-name').first();
    expect(await first.innerText()).toBe('select max(n) from t');
    const job = {
      ...largeJob(1),
      name: null,
      parameters: '{"args":["grep","-c","a b"],"env":["A=…',
    };
    await page.route('**/v1/jobs?*', (route) =>
      route.fulfill({ json: { data: [job], next: null } }),
    );
    await page.reload();
    expect(await first.innerText()).toBe('grep -c "a b"');
    job.parameters = '{"version":2,"notations":"---"}';
    await page.reload();
    expect(await first.innerText()).not.toContain('notations');
    await page.close();
  });

  browse('says what a node with pruned history no longer has', async () => {
    const real = network.nodes[0]!;
    const start = real.state().final.header.height - 2;
    const node = Object.create(real, {
      history: { value: { ...real.history, start: () => start } },
      block: { value: async (at: number) => (at < start ? null : real.block(at)) },
    });
    listening.push(await network.serve({ node }));
    const page = await openPage(`/blocks/from/${start + 1}`, listening.length - 1);
    await page.getByText('This node does not keep earlier blocks.').waitFor(timeLimit);
    await page.getByRole('link', { name: `${start}`, exact: true }).click();
    await page.getByRole('link', { name: 'Previous block' }).click();
    expect(await page.locator('main .failure').innerText()).toMatch(
      new RegExp(`block ${start - 1}.*${start}`, 'i'),
    );
    await page.close();
    complaints.splice(0);
  });

  browse('draws the most parts that a job can have', async () => {
    const job = largeJob(65_536);
    const lanes = new Array(32).fill({
      result: null,
      drawn: [{ validator: 1, status: 'working' }],
    });
    const json = { state: 'running', parts: job.subtasks, table: null, lanes };
    const page = await openPage(`/jobs/${job.id}`, 0, async (one) => {
      await one.route(`**/v1/jobs/${job.id}`, (route) => route.fulfill({ json: job }));
      await one.route('**/lanes', (route) => route.fulfill({ json }));
      await one.route('**/events', () => {});
    });
    await page.getByRole('button', { name: 'Show all 32 lanes' }).click();
    await expect.poll(() => page.getByText('2,048 parts').count(), timeLimit).toBe(32);
    await page.close();
  });
});

/** A running job in twenty lanes, some of them done. */
function largeJob(subtasks: number): JobView {
  const lanes = Array.from({ length: 20 }, (_, lane) => ({
    ...({
      lane,
      phase: lane % 3 === 0 ? 'closed' : 'committing',
      accepted: lane % 3 === 0,
    } as const),
    ...{ leading: null, votes: 3, needed: 3, wave: 0, awaited: [1, 2], until: null, bound: '1' },
  }));
  const coverage = { lanes: 7, lanesAll: 20, items: 1, itemsAll: subtasks };
  return {
    ...{ id: 'ab'.repeat(32), name: 'large', state: 'running', reason: null, awaits: null },
    ...{ submitter: null, items: subtasks, subtasks, fee: '1', fuelItem: '1', mapFuel: null },
    ...{
      includedHeight: 1,
      endedHeight: null,
      at: 2,
      provisional: { bound: '1', coverage, lanes },
    },
  };
}
