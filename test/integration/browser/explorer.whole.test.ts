// Goal: a partner finds a payment in the explorer, and gets its verified statement with a `read` token. No
// page shows a lie as verified, or text as markup. All pages are accessible, and survive a restart.
// Method: Chromium opens a node of a closed network of four processes. The lies are replaced responses.
// `SCREENSHOTS=FOLDER` saves a picture of each page. explorer-jobs.long.test.ts covers jobs.
import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { openTables, type TableAccount } from '../../../node/client/index.ts';
import { links } from '../../../pages/explorer/links.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { portableKeys } from '../../../protocol/index.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { budgets } from '../../support/budgets.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { cutLists, expectAccessible, violations } from '../../support/pages/accessibility.ts';
import { stepLedger } from '../../support/tables/step-ledger.ts';
import { until } from '../../support/until.ts';

const slow = { timeout: 100_000 };
const oddKey = '../%2F~#?<img src=x>\u202e\n';

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('on a closed network', () => {
  const { firms, path, client, cli, start, stop, advances, found, remove } = newConsortium();
  const complaints: string[] = [];
  let browser: Browser;
  let page: Page;
  let tables: TableAccount;
  let address: string;
  let url: string;
  const keysOf = (file: string) => portableKeys(unhex(readFileSync(path(file), 'utf8').trim())!);
  const shown = () => page.locator('main').innerText();
  const shows = (pattern: RegExp) => expect.poll(shown, slow).toMatch(pattern);
  const open = (hash: string) => page.goto(`${url}/${hash}`);
  const search = async (text: string): Promise<void> => {
    await page.getByLabel('Search').fill(text);
    await page.keyboard.press('Enter');
  };

  beforeAll(async () => {
    await found('--closed');
    await Promise.all(
      founders.map((name) =>
        start(name, {
          network: {
            validator_name: name === 'd' ? 'Firm D & Co.' : `Firm ${name.toUpperCase()}`,
          },
        }),
      ),
    );
    await advances(...founders);
    url = `http://127.0.0.1:${firms.a!.apiPort}`;
    // A clone builds the page on its first request.
    await until(
      'the page is built',
      async () => (await fetch(url, { headers: { accept: 'text/html' } })).ok,
    );
    browser = await startChromium(chromiumPath!);
    page = await browser.context.newPage();
    page.setDefaultTimeout(slow.timeout);
    page.on('pageerror', ({ message }) => complaints.push(message));
    page.on(
      'console',
      (line) =>
        line.type() === 'error' &&
        !/Failed to load resource/.test(line.text()) &&
        complaints.push(line.text()),
    );
  });
  afterEach(() => expect(complaints.splice(0)).toEqual([]));
  afterAll(async () => {
    await browser?.close();
    await remove();
  });

  test('an empty network opens with a read token, and loads little', async () => {
    const scripts: string[] = [];
    page.on(
      'request',
      (request) => request.url().includes('/scripts/') && scripts.push(request.url()),
    );
    const response = (await open(''))!;
    expect(response.headers()['content-encoding']).toBe('gzip');
    expect(gzipSync(await response.body()).length).toBeLessThan(budgets.compressedBytes.explorer);
    await page
      .getByLabel('Token')
      .fill((await cli('a', 'node token reader --scope read')).out.trim());
    await page.keyboard.press('Enter');
    await shows(/Running.*4 of 4.*no tables yet.*no jobs yet/s);
    expect(scripts).toEqual([]);
    await search('nothing');
    await shows(/Nothing was found/);
  });

  test('a payment is followed from the search box to its verified statement', async () => {
    tables = await openTables({ node: client('b'), keys: keysOf('jobs.key') });
    const account = (name: string, overdraft = 0) => ({
      key: `account/${name}`,
      value: { currency: 'EUR', balance: 0, overdraft, writer: hex(tables.account) },
    });
    const rows = [
      account('issuer', 1e8),
      account('ama'),
      ...Array.from({ length: 40 }, (_, at) => account(`customer-${at}`)),
    ];
    const owners = [tables.account, unhex(firms.b!.key)!, keysOf('other.key').publicKey];
    ({ address } = await tables.create('payments', {
      program: stepLedger(),
      rows,
      owners,
      threshold: 2,
    }));
    const pay = (id: string, to: string, amount: unknown) => ({
      key: `transfer/${id}`,
      message: { createdMs: Date.now(), legs: [{ from: 'issuer', to, amount, currency: 'EUR' }] },
    });
    await tables.apply(address, {
      messages: [pay('invoice-4711', 'ama', 2_500), pay('invoice-4712', 'ama', 'much')],
    });
    await Promise.all(
      [1, 2, 3, 4].map((at) =>
        tables.apply(address, { messages: [pay(`rent-${at}`, `customer-${at}`, 100 * at)] }),
      ),
    );
    await advances('a');

    await search('invoice-4711');
    await shows(/transfer\/invoice-4711.*Verified.*2500\s+EUR\s+issuer\s+ama.*settled/s);
    await shows(/chain of the proof.*matches the table's root.*signed by validators/s);
    await page.reload();
    await page.getByRole('button', { name: 'Get a statement' }).press('Enter');
    const download = page.waitForEvent('download');
    await page.getByRole('link', { name: 'Save the statement' }).click();
    expect(
      (await cli('auditor', `verify ${await (await download).path()} --trust trust.json`)).out,
    ).toContain('"amount":2500');
    const row = page.url();
    await page.getByRole('link', { name: 'Open the statement in the audit page' }).click();
    await shows(/CANNOT TELL/);
    await page.setInputFiles('#trust-file', path('trust.json'));
    await shows(/VERIFIED.*invoice-4711.*2 of 3 owners.*matches the statement's root/s);
    expect(page.url()).toBe(`${url}/audit`);
    await page.goBack();
    expect(page.url()).toBe(row);
  });

  test('a version shows who sent what, and the rows before and after', async () => {
    await open(links.version(address, 2));
    await shows(
      new RegExp(
        `Messages.*${hex(tables.account).slice(0, 12)}.*invoice-4711.*applied.*invoice-4712.*refused: .*Changed rows`,
        's',
      ),
    );
    expect(await page.getByRole('row', { name: /^account\/ama/ }).innerText()).toMatch(
      /ama\s+balance 0\s+balance 2500\s*$/,
    );
    const { data } = await tables.log(address);
    await open(`${links.table(address)}/versions`);
    await shows(/edit of 42 rows/);
    for (const { group, writer } of data)
      expect((await shown()).includes(writer.slice(0, 12))).toBe(!group);
  });

  test('a row lists the versions that changed it, and a node cannot leave one out', async () => {
    await open(links.row(address, 'account/ama'));
    await shows(
      /History\s+Verified.*\n2\s.*balance 0\s+balance 2500\s+1\s.*no row.*back to version 0\. According/s,
    );
    await page.getByLabel('List of changes').getByRole('link', { name: '2', exact: true }).click();
    await shows(/Version 2.*2 messages from writers and \d+ between rows.*invoice-4711/s);
    for (const changes of [[0], [2, 1, 0]]) {
      await browser.context.route(/\/row\/changes/, (route) =>
        route.fulfill({ json: { changes, reached: 0, end: 'creation' } }),
      );
      await open(links.row(address, 'account/ama'));
      await page.reload();
      await page.getByLabel('History').locator('.failure').waitFor();
      expect(await page.getByLabel('History').innerText()).not.toMatch(/Verified|balance/);
      await browser.context.unrouteAll({ behavior: 'ignoreErrors' });
    }
  });

  test('a table has pages of rows, and says what an approval would change', async () => {
    await tables
      .configure(address, { writers: [unhex(firms.c!.key)!] })
      .catch(({ code }) => expect(code).toBe('TABLE_APPROVAL_PENDING'));
    await search('PAYM');
    await shows(
      /1 to 20 of 47 rows.*Firm B.*Pending approval: configure.*What it would change\s+Writers\s+Firm C \w{12}…\s+Latest/s,
    );
    const keys = new Set<string>();
    for (const end of ['20', '40', '47']) {
      await shows(new RegExp(`to ${end} of 47`));
      for (const key of await page.getByLabel('List of rows').getByRole('link').allInnerTexts())
        keys.add(key);
      if (end !== '47') await page.getByRole('link', { name: 'Next' }).click();
    }
    expect(keys.size).toBe(47);
    await page.getByLabel('Key of a row').fill('account/\u0430ma');
    await page.keyboard.press('Enter');
    await shows(/account\/\\u\{430\}ma.*Verified.*has no row with this key/s);
  });

  test('the search finds every kind of subject, and no text becomes markup', async () => {
    const other = await openTables({ node: client('b'), keys: keysOf('other.key') });
    await other.create('payments', {
      rows: [{ key: oddKey, value: { '<b>field': '<script>alert(1)</script>\u0007' } }],
    });
    await advances('a');
    await search('payments');
    await shows(
      new RegExp(
        `owned by ${hex(other.account).slice(0, 12)}.*owned by (?=.*Firm B).*${hex(tables.account).slice(0, 12)}`,
        's',
      ),
    );
    await page.getByRole('link', { name: 'payments' }).first().click();
    await page.getByLabel('List of rows').getByRole('link').click();
    await page.reload();
    await shows(
      /<img src=x>\\u\{202e\}\\n.*Verified.*<b>field\s+<script>alert\(1\)<\/script>\\u\{7\}/s,
    );
    await search('firm d');
    await shows(/Account\s+Firm D & Co./);
    expect(await page.locator('main :is(b, img, script)').count()).toBe(0);

    const { height } = (await tables.changes(address)).data[0]!;
    await search(`${height}`);
    await page.getByLabel('List of transactions').getByRole('link').first().click();
    await shows(/accepted.*table configure/s);
    const [id, { hash }] = [page.url().slice(-64), await client('a').header(height)];
    for (const [text, title] of [
      [hash.slice(0, 10), /Block \d+/],
      [id.slice(0, 10), /Transaction/],
      [address.slice(0, 10), /Table\s+payments/],
      [hex(tables.account), /Account.*Tokens/s],
    ] as const) {
      await search(text);
      await shows(new RegExp(`^\\s*${title.source}`, 's'));
    }
  });

  test('a transfer is found among many other kinds of row', async () => {
    const rows = Array.from({ length: 2_000 }, (_, at) => ({ key: `kind${at}/x`, value: at }));
    await tables.create('mixed', { rows: [...rows, { key: 'transfer/rare', value: 1 }] });
    await advances('a');
    await search('rare');
    await shows(/transfer\/rare.*Verified/s);
  });

  test('every page is accessible, in light and dark, and fits a phone', async () => {
    const { height } = (await tables.changes(address)).data[0]!;
    await cli('a', 'run wordcount --input trust.json --key-file jobs.key');
    const { data: jobs } = await client('a').jobs({ limit: 1 });
    await open(links.block(height));
    const pages = {
      transaction: (await page
        .getByLabel('List of transactions')
        .getByRole('link')
        .first()
        .getAttribute('href'))!,
      overview: '#/',
      tables: '#/tables',
      table: links.table(address),
      versions: `${links.table(address)}/versions`,
      version: links.version(address, 2),
      row: links.row(address, 'transfer/invoice-4711'),
      blocks: '#/blocks',
      block: links.block(height),
      account: links.account(hex(tables.account)),
      validators: '#/validators',
      jobs: '#/jobs',
      job: links.job(jobs[0]!.id),
      machines: '#/machines',
      run: '#/run',
      search: links.search('payments'),
    };
    for (const [name, hash] of Object.entries(pages)) {
      await open(hash);
      await page.locator('main h1').waitFor();
      await expect.poll(() => page.locator('.waiting').count(), slow).toBe(0);
      await expectAccessible(page, name);
    }
    const { height: lineHeight } = (await page.locator('nav > a').first().boundingBox())!;
    expect((await page.locator('nav').boundingBox())!.height).toBe(lineHeight);
    await page.getByText('More', { exact: true }).click();
    await page.getByRole('link', { name: 'Validators' }).click();
    await page.getByLabel('List of validators').waitFor();
    await page.evaluate("document.querySelector('.listing table').style.width = '200%'");
    expect(await page.evaluate(cutLists), 'the twin').toHaveLength(1);
    await page.evaluate("document.querySelector('main').append(document.createElement('button'))");
    expect(await violations(page), 'the twin').toHaveLength(1);
    await page.reload();
  });

  test('a version whose messages have expired says so', async () => {
    const texts = { type: '', title: '', detail: '', remedy: '' };
    const json = { ...texts, status: 404, code: 'API_TABLE_UNKNOWN', retryable: false };
    await browser.context.route(/\/batch/, (route) =>
      route.fulfill({ status: 404, contentType: 'application/problem+json', json }),
    );
    await open(links.version(address, 2));
    await shows(/Verified.*not shown: the node no longer has.*A mirror/s);
    await browser.context.unrouteAll({ behavior: 'ignoreErrors' });
  });

  test('a node that lies gets nothing shown as verified', async () => {
    const lies = [
      [links.row(address, 'account/ama'), /\/row\?/, '"balance":2500', '"balance":9500'],
      [links.table(address), /\/witness/, '"balance":2500', '"balance":9500'],
      [links.version(address, 2), /\/batch/, '"amount":2500', '"amount":9500'],
      [
        links.row(address, 'account/issuer'),
        /\/scripts\//,
        'TABLE_ANSWER_WRONG',
        'TABLE_ANSWER_RIGHT',
      ],
    ] as const;
    for (const [hash, pattern, text, lie] of lies) {
      await browser.context.route(pattern, async (route) => {
        const body = (await (await route.fetch()).body()).toString('latin1');
        await route.fulfill({ body: Buffer.from(body.replace(text, lie), 'latin1') });
      });
      await open(hash);
      await page.reload();
      await page.locator('main .failure').first().waitFor();
      expect(await shown()).not.toMatch(/Verified|9500/);
      // A script that does not load proves nothing about the node's data.
      expect((await shown()).includes('answer is false')).toBe(text.startsWith('"'));
      await browser.context.unrouteAll({ behavior: 'ignoreErrors' });
    }
    expect(complaints.splice(0).join()).toContain('integrity');
  });

  test('a page waits out a restart of its node, and then uses the reader’s trust file', async () => {
    await open(links.row(address, 'account/ama'));
    const names = [{ key: hex(tables.account), name: 'The issuer', url: '' }];
    const trust = { ...JSON.parse(readFileSync(path('trust.json'), 'utf8')), names };
    const buffer = Buffer.from(JSON.stringify(trust));
    await page.setInputFiles('footer input', {
      name: 'trust.json',
      mimeType: 'text/plain',
      buffer,
    });
    await shows(/Verified against trust.json.*2500.*History.*The issuer/s);
    await stop('a', 'SIGKILL');
    await page.locator('#notice:not(:empty)').waitFor();
    await page.getByRole('link', { name: 'Blocks' }).click();
    await start('a');
    await page.getByLabel('List of blocks').waitFor();
    await page.goBack();
    await shows(/^\s*Row of payments.*Verified.*2500/s);
  });
});
