// Goal: the explorer shows a definition's collections and calls, runs its operations, and marks a node's lies.
// Method: Chromium opens a development network with a bank. The lies are replaced responses.
import { readFileSync } from 'node:fs';
import type { Page, Route } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { createClient, devAccount, openTable, openTables } from '../../../node/client/index.ts';
import { links } from '../../../pages/explorer/links.ts';
import template from '../../../programs/templates/table/source/program.ts';
import { hex } from '../../../protocol/bytes.ts';
import { portableSuite } from '../../../protocol/crypto/signature.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import bank from '../../support/definition/bank.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { expectAccessible } from '../../support/pages/accessibility.ts';
import { until } from '../../support/until.ts';

const slow = { timeout: 100_000 };
const markup = '<img src=x>/%\u202e';

const servesPage = (url: string) =>
  until(
    'the page is built',
    async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
  );

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('a table with a definition', () => {
  const complaints: string[] = [];
  let network: TestNetwork;
  let browser: Browser;
  let page: Page;
  let address: string;
  let paid: number;
  const card = (name: string) => page.getByRole('region', { name, exact: true });
  const shows = (name: string, pattern: RegExp) =>
    expect.poll(() => card(name).innerText(), slow).toMatch(pattern);
  const open = (hash: string) => page.goto(`${network.url}/${hash}`);
  const accessible = async (name: string): Promise<void> => {
    await expect.poll(() => page.locator('.waiting').count(), slow).toBe(0);
    await expectAccessible(page, `definition-${name}`);
    await page.setViewportSize({ width: 1_280, height: 800 });
  };
  const replace = (pattern: RegExp, text: string, lie: string) =>
    browser.context.route(pattern, async (route) => {
      const response = await route.fetch();
      const body = (await response.body()).toString('latin1').replaceAll(text, lie);
      await route.fulfill({ response, body: Buffer.from(body, 'latin1') });
    });

  /** The node answers as it does for a transition that it lacks. */
  const lose = (part: 'orders' | 'program') =>
    browser.context.route(new RegExp(`/transitions/\\d+/${part}`), async (route) => {
      const asked = route.request().url();
      const url = asked.replace(/transitions\/\d+/, 'transitions/9999');
      await route.fulfill({ response: await route.fetch({ url }) });
    });
  /** What the proof on a call's page shows. */
  const savedProof = async () => {
    const download = page.waitForEvent('download');
    await page.getByRole('link', { name: 'Save the proof' }).click();
    const proof = readFileSync(await (await download).path());
    const trust = parseTrust(await createClient({ url: network.url }).trust());
    return auditTableProof(proof, trust, { suite: portableSuite, nowMs: Date.now() }).proved;
  };

  beforeAll(async () => {
    network = await startTestNetwork();
    const node = createClient({ url: network.url });
    const tables = await openTables({ node });
    ({ address } = await tables.create('shop', {
      program: await buildDefinition('bank.ts'),
    }));
    const shop = await openTable(bank, { node, trust: 'dev', table: address });
    await shop.importAccounts([
      { id: 'ama', value: { branch: 'north', cents: 5_000 } },
      { id: 'jonas', value: { branch: 'north', cents: 0 } },
      ...Array.from({ length: 100 }, (_, at) => ({
        id: `customer-${at}`,
        value: { branch: at % 4 ? 'west' : 'south', cents: 10 * at },
      })),
    ]);
    await shop.addInterest({ year: 2028 });
    const keys = devAccount(3);
    const sign = async (text: Uint8Array) => ({ signature: keys.sign(text) });
    const signer = { kind: 'ed25519', publicKey: keys.publicKey, sign } as const;
    await shop.note({ id: markup, text: markup }, { signer });
    [{ version: paid }] = await Promise.all([
      shop.pay.attempt({ from: 'ama', to: 'jonas', cents: 1_234 }),
      shop.pay.attempt({ from: 'jonas', to: 'ama', cents: 99_999 }),
    ]);
    await shop.$close();
    await servesPage(network.url);
    browser = await startChromium(chromiumPath!);
    page = await browser.context.newPage();
    page.setDefaultTimeout(slow.timeout);
    page.on('pageerror', ({ message }) => complaints.push(message));
  });
  afterEach(async () => {
    await browser.context.unrouteAll({ behavior: 'ignoreErrors' });
    expect(complaints.splice(0)).toEqual([]);
    expect(await page.locator('main img').count()).toBe(0);
  });
  afterAll(async () => {
    await browser?.close();
    await network?.stop();
  });

  test('its page counts the collections, and lists the calls', async () => {
    await open(links.table(address));
    await shows(
      'Collections',
      /Verified.*accounts\s+102\s+byBranch\s+byBalance\s+notes\s+1\s.*exact/s,
    );
    await shows(
      'Recent calls',
      /Verified.*pay\s+dev0 .*99999.*refused: not-enough-money.*pay\s+dev0 .*1234.*applied.*note\s+signed by dev3 .*<img src=x>\/%\\u\{202e\}.*addInterest.*2028.*importAccounts.*102 rows\s+applied/s,
    );
    await shows('Terms', /Verified.*Each version is correct unless 2 or more validators colluded/s);
    await accessible('table');
    await page.getByRole('link', { name: 'Overview' }).click();
    await shows('Recent calls', /Verified.*pay\s+shop\s+dev0/s);
    await accessible('overview');
  });

  test('a search leads to a collection, whose rows follow an index', async () => {
    await page.getByLabel('Search').fill('accounts:');
    await page.keyboard.press('Enter');
    await shows('Rows of accounts', /Verified.*\nama\s+north\s+4266\s+jonas.*customer-99\s/s);
    await page.getByLabel('Index').selectOption('byBranch');
    await shows('Rows of accounts', /choose one of these:\s+north\s+south\s+west\s*$/);
    await accessible('groups');
    await page.getByLabel('Group').fill('south');
    await page.keyboard.press('Enter');
    await shows('Rows of accounts', /\ncustomer-0\s+south.*20 rows/s);
    await accessible('collection');
    await page.getByRole('link', { name: 'Next' }).click();
    await shows('Rows of accounts', /\ncustomer-96\s+south\s+1056\s+5 rows/);
    await open(links.collection(address, { collection: 'notes', index: 'byText', group: markup }));
    await page.getByRole('link', { name: '["<img src=x>/%\\u{202e}",1]' }).click();
    await shows('Value', /Verified.*text\s+<img.*List the rows in notes:/s);
  });

  test('a call has a page with its proof, or else the receipt of its version', async () => {
    await open(links.version(address, paid));
    await shows('Changed rows', /1\.1 pay\s+accounts:ama\s+cents 5500\s+cents 4266/);
    await accessible('version');
    await card('Calls')
      .getByRole('row', { name: /1234/ })
      .getByRole('link', { name: 'pay' })
      .click();
    await shows('Call', /Verified.*applied.*dev0.*cents 1234.*Reply\s+left 4266/s);
    await accessible('call');
    const proved = await savedProof();
    expect(proved).toMatchObject({ kind: 'outcome', key: 'pay', reply: '{"reply":{"left":4266}}' });

    await lose('orders');
    await page.reload();
    await shows('Proof', /no longer has a proof of this call alone.*Save the receipt/s);
  });

  test('reported calls appear before their mark, and false ones are marked', async () => {
    const held: Route[] = [];
    await browser.context.route(/\/receipt/, (route) => void held.push(route));
    await open(links.version(address, paid));
    await shows('Summary', /Reported, verifying.*\d calls?/s);
    await shows('Calls', /Reported, verifying.*1234/s);
    expect(await page.locator('main').innerText()).not.toContain('Verified');
    await browser.context.unrouteAll({ behavior: 'ignoreErrors' });

    for (const [pattern, text, lie] of [
      [/\/batch/, '"cents":1234', '"cents":4321'],
      [/\/transitions\?/, '2028', '4321'],
    ] as const) {
      await replace(pattern, text, lie);
      await open('#/');
      await shows('Recent calls', /False.*This node’s answer is false.*4321/s);
      expect(await card('Recent calls').innerText()).not.toContain('Verified');
      if (text === '2028') await accessible('false');
      await open('#/blocks');
      await browser.context.unrouteAll({ behavior: 'ignoreErrors' });
    }

    await replace(/\/witness/, '"cents":4266', '"cents":4321');
    await open(links.collection(address, { collection: 'accounts' }));
    await shows('Rows of accounts', /False.*This node’s answer is false/s);
    expect(await page.locator('main').innerText()).not.toMatch(/Verified|4321/);
  });

  test('it runs queries and calls', async () => {
    await open(links.table(address));
    const run = async (name: string, input: string, pattern: RegExp): Promise<void> => {
      await card('Run an operation').getByLabel('Operation').selectOption(name);
      await page.getByLabel('Input (JSON)').fill(input);
      await page.getByRole('button', { name: 'Run', exact: true }).click();
      await shows('Run an operation', pattern);
    };
    await run('balance', '{', /must be JSON/);
    await run('balance', '"ama"', /Verified.*Answer in version \d+\s+4266/s);
    await run('pay', '{"from":"ama","to":"jonas","cents":9999}', /refused with not-enough-money/);
    await run('note', '{"id":"b","text":"<img>"}', /Applied in version \d+\s+"<img>"/);
    await shows('Collections', /notes\s+2\s/);
    await run(
      'importAccounts',
      '[{"id":"mei","value":{"branch":"east","cents":1}}]',
      /"imported": 1/,
    );
    await run('addInterest', '{"year":2029}', /Applied in version \d+\s*$/);
    await shows('Recent calls', /Verified.*addInterest.*2029/s);
  });

  test('the form has an example, forgets a result, and keeps its input', async () => {
    const input = page.getByLabel('Input (JSON)');
    await card('Run an operation').getByLabel('Operation').selectOption('pay');
    expect(JSON.parse(await input.inputValue())).toEqual({ from: '', to: '', cents: 0 });
    expect(await card('Run an operation').innerText()).not.toMatch(/Verified|Applied/);
    await input.fill('{"from":"ama"}');
    await page.getByRole('link', { name: 'All versions' }).click();
    await input.waitFor({ state: 'detached' });
    await page.goBack();
    expect(await input.inputValue()).toBe('{"from":"ama"}');
    expect(await card('Run an operation').getByLabel('Operation').inputValue()).toBe('pay');
  });

  const search = async (text: string): Promise<void> => {
    await open('#/blocks');
    await page.getByLabel('Search').fill(text);
    await page.keyboard.press('Enter');
  };
  const hasTitle = (pattern: RegExp) =>
    expect.poll(() => page.locator('.page-title').innerText(), slow).toMatch(pattern);

  test('a row is found by the id that its user knows', async () => {
    const node = createClient({ url: network.url });
    const shop = await openTable(bank, { node, trust: 'dev', table: address });
    const ids = ['INV/2027/1', '50% off', 'a%2Fb', 'José García', 'Иван', '\u0430ma'];
    await shop.importAccounts(ids.map((id, cents) => ({ id, value: { branch: 'ids', cents } })));
    await shop.$close();
    await open(
      links.collection(address, { collection: 'accounts', index: 'byBranch', group: 'ids' }),
    );
    await shows('Rows of accounts', /José García\s+ids.*Иван\s+ids.*\(\\u\{430\}ma\)/s);
    await page.getByLabel('Key of a row').fill('accounts:INV/2027/1');
    await page.keyboard.press('Enter');
    await shows('Value', /Verified.*cents\s+0/s);
    await hasTitle(/accounts:INV\/2027\/1$/);
    await shows('History', /Verified.*cents/s);
    await accessible('row');
    expect(await card('Value').innerText()).not.toContain('List the rows');
    await search('50% off');
    await shows('Value', /Verified.*cents\s+1/s);
    await search('accounts:a%2Fb');
    await shows('Value', /Verified.*cents\s+2/s);
    await open(links.row(address, 'accounts:INV/2027/2'));
    await shows('Value', /Verified.*has no row with this key/s);
  });

  test("a row's history has each call of an order, and leads to a payment and its proof", async () => {
    const tables = await openTables({ node: createClient({ url: network.url }) });
    const pay = (from: string, to: string, cents: number) => ({
      key: 'pay',
      message: { input: { from, to, cents } },
    });
    const own = 'customer-10';
    const other = 'customer-20';
    const { value } = await tables.get(address, `accounts:${own}`);
    const { cents } = value as { readonly cents: number };
    await tables.apply(address, {
      messages: [
        pay(own, other, 7),
        pay(other, own, 7),
        pay(own, other, 9_999),
        pay(own, other, 31),
      ],
    });
    // This version leaves the row as it was.
    await tables.apply(address, { messages: [pay(own, other, 5), pay(other, own, 5)] });
    const entry = (amount: number, before: number, after: number): string =>
      `dev0 [^{]*pay \\{"cents":${amount},[^}]*\\}\\s+cents ${before}\\s+cents ${after}\\s`;
    const entries = [
      entry(5, cents - 36, cents - 31),
      entry(5, cents - 31, cents - 36),
      entry(31, cents, cents - 31),
      entry(7, cents - 7, cents),
      entry(7, cents, cents - 7),
    ];
    await open(links.row(address, `accounts:${own}`));
    await shows(
      'History',
      new RegExp(`Verified.*${entries.join('.*')}.*addInterest.*importAccounts.*no row`, 's'),
    );
    expect(await card('History').innerText()).not.toContain('9999');
    await accessible('history');
    await card('History').getByRole('link', { name: 'pay' }).nth(2).click();
    await shows('Call', /Verified.*applied.*dev0.*cents 31.*Position\s+1\.4/s);
    expect(await savedProof()).toMatchObject({
      kind: 'outcome',
      key: 'pay',
      reply: `{"reply":{"left":${cents - 31}}}`,
    });

    await lose('program');
    await page.goBack();
    await shows(
      'History',
      new RegExp(`not be run again\\.\\s+cents ${cents}\\s+cents ${cents - 31}\\s`),
    );
  });

  test('a search finds a collection, an account and a validator by their names', async () => {
    await search('accounts');
    await hasTitle(/Collection of.*accounts$/s);
    const { seats } = await createClient({ url: network.url }).epoch();
    for (const [text, key] of [
      ['dev0', hex(devAccount(0).publicKey)],
      ['validator 1', seats[1]!.key],
    ] as const) {
      await search(text);
      await expect.poll(() => page.url(), slow).toContain(links.account(key));
    }
    await search('validator 9');
    await shows('Results', /Nothing was found/);
  });

  test('the query of the template adds up 1,100 accounts', async () => {
    const node = createClient({ url: network.url });
    const folder = `${packageRoot}/programs/templates/table/source`;
    const program = await buildDefinition('program.ts', { folder });
    const { address: table } = await (await openTables({ node })).create('large', { program });
    const large = await openTable(template, { node, trust: 'dev', table });
    await large.setSettings({ percent: 1 });
    const value = { branch: 'north', cents: 3 };
    await large.importAccounts(Array.from({ length: 1_100 }, (_, at) => ({ id: `a${at}`, value })));
    await large.$close();
    await open(links.table(table));
    await page.getByLabel('Input (JSON)').fill('{"branch":"north"}');
    await page.getByRole('button', { name: 'Run', exact: true }).click();
    await shows('Run an operation', /Verified.*"cents": 3300/s);
  });

  test('a reader who may not write gets only the queries', async () => {
    const { url } = await network.serve({ token: 't'.repeat(32), openToRead: true });
    await servesPage(url);
    await page.goto(`${url}/${links.table(address)}`);
    await shows('Run a query', /balance/);
    expect(await card('Run a query').getByRole('option').count()).toBe(1);
  });
});
