// Goal: the README of `certificates` works as it is written, and the wallet shows only what is proved.
// Method: run its blocks with free ports, and use the wallet in Chromium with a virtual passkey. Each
// comment after a command must appear in its output. The gateway's lies are replaced responses.
// `SCREENSHOTS=FOLDER` saves pictures of the wallet.
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import type { Page, Route } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { type Browser, chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeBlocks, devFlags, parseCommands } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { until } from '../support/until.ts';

const slow = { timeout: 100_000 };
const esbuild = join(packageRoot, 'node_modules/.bin/esbuild');
const steps = ['dev', 'create', 'configure', 'serve', 'setUp', 'issue', 'prove'] as const;
const readme = 'programs/tables/certificates/README.md';
const blocks = codeBlocks(readme, 'sh');

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('the certificates example', () => {
  const terminal = new Terminal();
  const { at, env } = terminal;
  const ports: Record<string, string> = {};
  const complaints: string[] = [];
  let browser: Browser;
  let seller: Page;
  let buyer: Page;

  const withPorts = (text: string): string =>
    text.replace(/(?<=:)(8080|8081)\b/g, (port) => ports[port]!);
  const block = (step: (typeof steps)[number]): string => withPorts(blocks[steps.indexOf(step)]!);
  const gatewayUrl = (): string => withPorts('http://127.0.0.1:8081/');
  const post = (body: string) => fetch(gatewayUrl(), { method: 'POST', body });

  const shows = (page: Page, selector: string, pattern: RegExp) =>
    expect.poll(() => page.locator(selector).innerText(), slow).toMatch(pattern);
  const press = (page: Page, name: string) => page.getByRole('button', { name }).click();
  const isIdle = (page: Page) => page.locator('#refresh:enabled').waitFor();
  const refresh = (page: Page) => press(page, 'Refresh').then(() => isIdle(page));
  const meters = async (page: Page): Promise<string[]> =>
    (await page.locator('summary').allInnerTexts()).map((text) => text.split(' ').at(-1)!);
  const submit = async (page: Page, meter: string, form: string, value: string): Promise<void> => {
    const item = page.locator('details', { hasText: `· ${meter}` });
    await item.locator('summary').click();
    await item.locator(`[name=${form}] input`).fill(value);
    await item.locator(`[name=${form}] button`).click();
  };
  const ends = async (page: Page, pattern: RegExp): Promise<void> => {
    await isIdle(page);
    expect(await page.locator('#status').innerText()).toMatch(pattern);
  };
  /** Answers the page's next request in place of the gateway, and returns that request. */
  const intercept = (page: Page, status: number, body: string) =>
    new Promise<string>((resolve) => {
      const answer = async (route: Route): Promise<void> => {
        await route.fulfill({ status, body, headers: { 'access-control-allow-origin': '*' } });
        resolve(route.request().postData()!);
      };
      void page.route(gatewayUrl(), answer, { times: 1 });
    });
  const looksTidy = async (page: Page, name: string): Promise<void> => {
    for (const width of [1024, 360]) {
      await page.setViewportSize({ width, height: 740 });
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
      const folder = process.env.SCREENSHOTS;
      if (folder) await page.screenshot({ path: `${folder}/${name}-${width}.png`, fullPage: true });
    }
    const violations = 'axe.run().then(({ violations }) => violations.map(({ id }) => id))';
    expect(await page.evaluate(`${axe.source}; ${violations}`)).toEqual([]);
  };
  const newPage = async (url = 'http://localhost:8080'): Promise<Page> => {
    const page = await browser.context.browser()!.newPage();
    page.setDefaultTimeout(slow.timeout);
    page.on('pageerror', ({ message }) => complaints.push(message));
    await page.goto(withPorts(url));
    return page;
  };

  beforeAll(async () => {
    expect(blocks).toHaveLength(steps.length);
    for (const port of ['8080', '8081']) ports[port] = `${await freePort()}`;
    await terminal.startDev(withPorts(devFlags(readme)));
    Object.assign(env, { npm_config_offline: 'true', PORT: ports[8081] });
    symlinkSync(esbuild, at('node_modules/.bin/esbuild'));
    await terminal.paste(block('create') + block('configure'));
    for (const { text } of parseCommands(block('serve'))) terminal.start(text.replace(/^npx /, ''));
    browser = await startChromium(chromiumPath!);
    for (const port of [ports[8080], ports[8081]])
      await until('a server listens', () =>
        fetch(`http://127.0.0.1:${port}`).then(Boolean, () => false),
      );
  });
  afterEach(() => expect(complaints.splice(0)).toEqual([]));
  afterAll(async () => {
    await browser?.close();
    await terminal.close();
  });

  test('two users create keys, and a utility issues certificates once', async () => {
    [seller, buyer] = await Promise.all([newPage(), newPage()]);
    const devtools = await seller.context().newCDPSession(seller);
    await devtools.send('WebAuthn.enable');
    await devtools.send('WebAuthn.addVirtualAuthenticator', {
      options: {
        protocol: 'ctap2',
        transport: 'internal',
        hasResidentKey: true,
        hasUserVerification: true,
        isUserVerified: true,
      },
    });
    await shows(seller, 'main', /Choose your key.*trust\.json.*same site as this page/s);
    await looksTidy(seller, 'welcome');
    await buyer.evaluate('void (navigator.storage.persist = async () => (window.isAsked = true))');
    await press(seller, 'Create a passkey');
    await press(buyer, 'Create a browser key');
    for (const [name, page] of Object.entries({ seller, buyer })) {
      await shows(page, '#balance', /€0\.00/);
      env[name] = await page.locator('#holder').innerText();
    }
    expect(await buyer.evaluate('window.isAsked')).toBe(true);
    const warnings = [seller, buyer].map((page) => page.locator('#key-warning').isVisible());
    expect(await Promise.all(warnings)).toEqual([false, true]);
    await terminal.paste(block('setUp') + block('issue'));
    await Promise.all([refresh(seller), refresh(buyer)]);
    expect([await meters(seller), await meters(buyer)]).toEqual([['m0', 'm1', 'm2'], []]);
    await shows(seller, '#proved', /verified and complete/);
  });

  test('a passkey offers a certificate, and a stored browser key buys it', async () => {
    await submit(seller, 'm0', 'offer', '12.35');
    await ends(seller, /^Done \(verified\)/);
    await buyer.reload();
    await press(buyer, 'Buy');
    await ends(buyer, /^Done \(verified\)/);
    await refresh(seller);
    expect([await meters(seller), await meters(buyer)]).toEqual([['m1', 'm2'], ['m0']]);
    await shows(seller, '#balance', /€12\.35/);
    await shows(buyer, '#balance', /€7\.65/);
    await terminal.paste(block('prove'));
  });

  test('a passkey is found again after the storage is lost', async () => {
    await seller.evaluate("void indexedDB.deleteDatabase('wallet')");
    await seller.reload();
    await press(seller, 'Use my passkey');
    await shows(seller, '#holder', new RegExp(env.seller!));
    await submit(seller, 'm1', 'offer', '50');
    await ends(seller, /^Done \(verified\)/);
    await seller.locator('summary').last().click();
    await looksTidy(seller, 'wallet');
  });

  test('a gateway that claims success is not believed', async () => {
    await refresh(buyer);
    const held = intercept(buyer, 200, 'relayed');
    await press(buyer, 'Buy');
    const request = await held;
    await shows(buyer, '#status', /^Waiting for proof/);
    const altered = await post(request.replace('5000', '1'));
    expect([altered.status, await altered.text()]).toEqual([
      400,
      expect.stringMatching(/signature/),
    ]);
    await post(request);
    await ends(buyer, /^Not done \(verified\): not enough money/);
  });

  test('a gateway that claims failure is not believed, and its text is not markup', async () => {
    await seller.reload();
    const held = intercept(seller, 400, '<img src=x>');
    await submit(seller, 'm2', 'transfer', env.buyer!);
    const request = await held;
    await shows(seller, '#status', /^Waiting for proof.*\(not verified\): <img src=x>/);
    await post(request);
    await ends(seller, /^Done \(verified\)/);
    expect(await meters(seller)).toEqual(['m1']);
  });

  test('a request that the gateway drops is proved to have expired', async () => {
    const config = JSON.parse(readFileSync(at('wallet/config.json'), 'utf8'));
    await seller.route('**/config.json', (route) =>
      route.fulfill({ json: { ...config, lifetimeMs: 1 } }),
    );
    await seller.reload();
    void intercept(seller, 200, 'relayed');
    await press(seller, 'Withdraw');
    await ends(seller, /^Not done \(verified\): it was not submitted before its deadline/);
    await shows(seller, '#offers', /€50\.00/);
  });

  test('the gateway relays only signed requests of a limited size', async () => {
    const unsigned = JSON.stringify({ key: 'setting', message: { lossPercent: 0 } });
    const bodies = [unsigned, 'null', '{', '{"message":{"signed":{}}}', ' '.repeat(5_000)];
    const responses = await Promise.all(bodies.map(post));
    expect(responses.map(({ status }) => status)).toEqual([400, 400, 400, 400, 413]);
    expect(await responses[0]!.text()).toBe('expected a signed request');
  });

  test('a page whose origin is not listed cannot read', async () => {
    const page = await newPage('http://127.0.0.1:8080');
    await shows(page, '#status', /^Error: .*lists the origin http:\/\/127\.0\.0\.1:/);
    expect(await page.getByRole('button').count()).toBe(0);
  });
});
