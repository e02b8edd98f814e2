// Goal: the guide to live pages works as it is written, and its pages show only what is proved.
// Method: follow the guide, and use its wallet in two Chromium profiles. The browser's requests pass through a
// proxy that can lie or stay silent. `SCREENSHOTS=FOLDER` saves pictures of the wallet.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import type { Page, Route } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createClient, devAccount, openTable } from '../../node/client/index.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import definition from '../../programs/templates/web/source/program.ts';
import { type Browser, chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { followWithEdits } from '../support/manual/edits.ts';
import { blocksOf } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { expectAccessible } from '../support/pages/accessibility.ts';
import { until } from '../support/until.ts';

const slow = { timeout: 150_000 };
const staleNotice = /balances may be out of date/;

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('the template web', () => {
  const terminal = new Terminal();
  const browsers: Browser[] = [];
  const pageErrors: string[] = [];
  let url: string;
  let ama: Page;
  let jonas: Page;

  const textOf = (page: Page) => page.locator('main').innerText();
  const shows = (page: Page, pattern: RegExp) =>
    expect.poll(() => textOf(page), slow).toMatch(pattern);
  const hasBalance = (page: Page, text: string) =>
    expect.poll(() => page.getByLabel('Your balance').innerText(), slow).toBe(text);
  const ofNode = (): string => `${terminal.env.ANWANSI_API}/**`;

  async function join(name: string): Promise<Page> {
    const browser = await startChromium(chromiumPath!);
    browsers.push(browser);
    const page = await browser.context.newPage();
    page.setDefaultTimeout(slow.timeout);
    page.on('pageerror', ({ message }) => pageErrors.push(message));
    await page.clock.install();
    await page.goto(url);
    await page.getByLabel('Your name').fill('  ');
    await page.getByRole('button', { name: 'Open account' }).click();
    await shows(page, /Enter your name\./);
    await page.getByLabel('Your name').fill(name);
    if (name === 'Ama') await expectAccessible(page, 'wallet-new');
    await page.getByRole('button', { name: 'Open account' }).click();
    await hasBalance(page, '€100.00');
    return page;
  }

  const payButton = (page: Page) => page.getByRole('button', { name: 'Pay', exact: true });

  async function pay(page: Page, name: string, euros: string): Promise<void> {
    const value = await page.locator('option', { hasText: name }).getAttribute('value');
    await page.getByLabel('Recipient').selectOption(value);
    await page.getByLabel('Amount').fill(euros);
    await payButton(page).click();
  }

  /** Lets the page's time limit pass, and then sets its clock right again. */
  async function expectStale(page: Page): Promise<void> {
    await page.clock.fastForward(21_000);
    await shows(page, staleNotice);
    await page.clock.setSystemTime(Date.now());
  }

  beforeAll(async () => {
    terminal.install('valibot', 'vite', 'vitest', 'react', 'react-dom', '.bin/vite', '.bin/vitest');
    const port = `${await freePort()}`;
    terminal.adapt = (text) => text.replaceAll('5173', port);
    await followWithEdits(terminal, blocksOf('docs/guides/live-pages.md'));
    const imports = "import { Takings } from './takings.tsx';\nimport { Tip } from './tip.tsx';\n";
    const app = readFileSync(terminal.at('page/app.tsx'), 'utf8');
    terminal.save('page/app.tsx', imports + app.replace('<Accounts />', '$&<Takings /><Tip />'));
    url = `http://localhost:${port}`;
    await until('Vite', async () => (await fetch(url).catch(() => null))?.ok === true);
  });
  afterAll(async () => {
    await Promise.all(browsers.map((browser) => browser.close()));
    await terminal.close();
    expect(pageErrors).toEqual([]);
  });

  test('two pages see each other’s payments', async () => {
    [ama, jonas] = await Promise.all([join('Ama'), join('<b>Jonas')]);
    await pay(ama, '<b>Jonas', '12.34');
    await hasBalance(jonas, '€112.34');
    await shows(ama, /You paid €12\.34 to <b>Jonas/);
    await jonas.getByRole('button', { name: 'Tip the café' }).click();
    await shows(ama, /<b>Jonas \w{8}\s+€111\.34.*The shops have 100 cents\./s);
    await expectAccessible(ama, 'wallet');
  });

  test('a refusal is shown in the page, and with its source line in the terminal', async () => {
    await pay(ama, 'Café', '500');
    await shows(ama, /€500\.00 to Café \(cafe\) did not go through\. You do not have enough money/);
    const refused = () => terminal.loop!.events.find(({ status }) => status === 'refused');
    await expect.poll(refused, slow).toMatchObject({
      input: '{"cents":50000,"to":"cafe"}',
      source: expect.stringMatching(/^in program\.ts:\d+/),
    });
  });

  test('a reload submits the saved request again, and pays once', async () => {
    const bodies: string[] = [];
    // The relay submits the request, but the page hears from neither the relay nor the node.
    await ama.route('**/relay', async (route) => {
      await ama.route(ofNode(), (blocked) => blocked.abort());
      await route.fetch();
      await route.abort();
    });
    ama.on(
      'request',
      (sent) => void (sent.url().endsWith('/relay') && bodies.push(sent.postData()!)),
    );
    await pay(ama, '<b>Jonas', '1');
    await hasBalance(jonas, '€112.34');
    expect(await ama.getByRole('button', { name: 'Paying…' }).isDisabled()).toBe(true);
    await ama.getByLabel('Amount').press('Enter');

    await ama.goto('about:blank');
    await ama.unrouteAll({ behavior: 'ignoreErrors' });
    const earlierCount = bodies.length;
    await ama.goto(url);
    await shows(ama, /Your payment of €1\.00 to <b>Jonas \S+ went through/);
    await hasBalance(ama, '€86.66');
    expect([bodies.length > earlierCount, new Set(bodies).size]).toEqual([true, 1]);
    expect(await ama.evaluate('localStorage.length')).toBe(0);
  });

  test('a lying node cannot change what a page shows', async () => {
    let lieCount = 0;
    const lie = async (route: Route): Promise<void> => {
      const response = await route.fetch();
      const honest = (await response.body()).toString('latin1');
      const forged = honest.replaceAll('"cents":8766', '"cents":9999');
      await route.fulfill({ response, body: Buffer.from(forged, 'latin1') });
      if (forged !== honest) lieCount++;
    };
    await ama.evaluate(`window.shown = '';
      new MutationObserver(() => (shown += document.body.innerText))
        .observe(document.body, { subtree: true, childList: true, characterData: true })`);
    await ama.route(ofNode(), lie);
    await pay(jonas, 'Ama', '1');
    await until('several lies', () => lieCount >= 3);
    await expectStale(ama);
    await hasBalance(ama, '€86.66');
    await ama.unrouteAll({ behavior: 'ignoreErrors' });
    await hasBalance(ama, '€87.66');
    expect(await ama.evaluate('shown')).toContain('€87.66');
    expect(await ama.evaluate('shown')).not.toContain('99.99');
  });

  test('a silent node is reported, until it answers again', async () => {
    expect(await textOf(jonas)).not.toMatch(staleNotice);
    const held: Route[] = [];
    await jonas.route(ofNode(), (route) => void held.push(route));
    await expectStale(jonas);
    await hasBalance(jonas, '€111.34');
    await expectAccessible(jonas, 'wallet-stale');
    await jonas.unrouteAll({ behavior: 'ignoreErrors' });
    await Promise.allSettled(held.map((route) => route.continue()));
    await expect.poll(() => textOf(jonas), slow).not.toMatch(staleNotice);
  });

  test('an amount is paid as it was meant, or not at all', async () => {
    for (const amount of ['1,000', '1.000,50', '1e2', '0', '-1', '0.001', '9'.repeat(20)]) {
      await pay(ama, 'Bookshop', amount);
      await shows(ama, /Nothing was paid\. Enter an amount/);
      await ama.getByLabel('Amount').fill('');
      expect(await textOf(ama)).not.toMatch(/Nothing was paid|You paid/);
    }
    await ama.getByLabel('Amount').pressSequentially('0,50');
    await payButton(ama).press('Enter');
    await shows(ama, /You paid €0\.50 to Bookshop/);
    await hasBalance(ama, '€87.16');
    expect(await ama.evaluate('document.activeElement.textContent')).toBe('Pay');
  });

  test('another click after a payment sends nothing, and keeps the confirmation', async () => {
    await payButton(ama).click();
    expect(await textOf(ama)).toMatch(/You paid €0\.50/);
    expect(await ama.evaluate('localStorage.length')).toBe(0);
    await ama.getByLabel('Amount').fill('2');
    expect(await textOf(ama)).not.toMatch(/You paid/);
  });

  test('a payment that was not sent says so, after a reload or without a network', async () => {
    await ama.route(ofNode(), () => {});
    await pay(ama, 'Bookshop', '3');
    await ama.goto('about:blank');
    await ama.unrouteAll({ behavior: 'ignoreErrors' });
    await ama.goto(url);
    await shows(ama, /€3\.00 to Bookshop \S+ did not go through\. The page was closed/);

    await ama.locator('option', { hasText: 'Bookshop' }).waitFor({ state: 'attached' });
    await ama.route(ofNode(), (route) => route.abort());
    await pay(ama, 'Bookshop', '4');
    await shows(ama, /€4\.00 to Bookshop \S+ did not go through\. The service cannot be reached/);
    expect(await textOf(ama)).not.toContain('€3.00');
    await ama.unrouteAll({ behavior: 'ignoreErrors' });
    await hasBalance(ama, '€87.16');
  });

  test('the payment of a closed tab is finished before the next, and is not repeated', async () => {
    const tab = await ama.context().newPage();
    await tab.route('**/relay', () => {});
    await tab.goto(url);
    await Promise.all([tab.waitForRequest('**/relay', slow), pay(tab, 'Bookshop', '5')]);
    await pay(ama, 'Bookshop', '5');
    await shows(ama, /€5\.00 to Bookshop \S+ was already on its way/);
    await ama.route('**/relay', () => {}, { times: 1 });
    await tab.close();
    await pay(ama, 'Bookshop', '6');
    await shows(ama, /€5\.00 to Bookshop \S+ went through.*You paid €6\.00/s);
    await hasBalance(ama, '€76.16');
    await expectAccessible(ama, 'wallet-resumed');
  });

  test('a search finds an account that is not among the first 50', async () => {
    const wallet = await openTable(definition, {
      node: createClient({ url: terminal.env.ANWANSI_API! }),
      table: (await ama.evaluate('NETWORK.table')) as string,
      trust: 'dev',
      keys: devAccount(0),
    });
    const names = [...Array.from({ length: 50 }, (_, at) => `Shop ${at}`), 'Zoë'];
    await Promise.all(names.map((name) => wallet.addShop({ id: name, name })));
    await wallet.$close();
    await shows(ama, /Search by name to find more/);
    expect(await textOf(ama)).not.toContain('Zoë');
    await ama.getByRole('searchbox').fill('ZO');
    await pay(ama, 'Zoë', '1');
    await shows(ama, /You paid €1\.00 to Zoë/);
  });

  test('a clock that is 30 s ahead gives no alarm, and one that is far off is named', async () => {
    await jonas.clock.setSystemTime(Date.now() + 30_000);
    await jonas.reload();
    await pay(jonas, 'Café', '1');
    await hasBalance(jonas, '€110.34');
    expect(await jonas.getByRole('alert').count()).toBe(0);
    await jonas.clock.setSystemTime(Date.now() + 600_000);
    await jonas.reload();
    await expect.poll(() => jonas.locator('details').first().textContent(), slow).toMatch(/clock/);
    await jonas.goto('about:blank');
  });

  test('the node also accepts the page from 127.0.0.1, but not from another port', async () => {
    const allowed = async (origin: string) =>
      (await fetch(`${terminal.env.ANWANSI_API}/v1/status`, { headers: { origin } })).headers.get(
        'access-control-allow-origin',
      );
    const origin = url.replace('localhost', '127.0.0.1');
    expect([await allowed(origin), await allowed('http://127.0.0.1:1')]).toEqual([origin, null]);
  });

  test('Vite replaces its old bundle of the client when it starts', async () => {
    const bundle = terminal.at('node_modules/.vite/deps/anwansi_client.js');
    writeFileSync(bundle, 'old');
    appendFileSync(terminal.at('vite.config.ts'), '\n');
    await expect.poll(() => readFileSync(bundle, 'utf8'), slow).toContain('openTable');
  });

  test('the tests of the template pass', async () => {
    const { printed } = await terminal.run('NO_COLOR=1 vitest run --project source');
    expect(printed).toMatch(/Test Files +2 passed/);
  });
});
