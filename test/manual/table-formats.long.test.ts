// Goal: the conversion in docs/compatibility.md works as written, and the explorer shows tables of format 2.
// Method: the command line in real processes, and Chromium, against a development network.
// `SCREENSHOTS=FOLDER` saves pictures of the pages of a registry.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { ed25519 } from '@noble/curves/ed25519.js';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createClient, openTables } from '../../node/client/index.ts';
import { signRequest } from '../../node/client/requests/request.ts';
import { provedHead } from '../../node/client/tables/read/read.ts';
import { openSession } from '../../node/client/tables/tables.ts';
import { links } from '../../pages/explorer/links.ts';
import { unhex } from '../../protocol/bytes.ts';
import { chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { inFormat2 } from '../support/tables/tags.ts';
import { buildTableProgram } from '../support/tables/transactions.ts';
import { until } from '../support/until.ts';

const manual = 'docs/compatibility.md';
const terminal = new Terminal();
afterAll(terminal.close);
let api: string;

beforeAll(async () => {
  for (const file of ['accounts.csv', 'transfers.jsonl'])
    cpSync(join(packageRoot, 'programs/tables/bank', file), terminal.at(file));
  api = await terminal.startDev(devFlags(manual));
});

test('the commands print what their comments say', async () => {
  expect(await terminal.follow(manual)).toBe(3);
});

// It needs Debian's chromium.
test.skipIf(chromiumPath === null)(
  'the explorer follows a table through its conversion',
  async () => {
    const rows = '--program bank --from accounts.csv --key id';
    const created = await terminal.run(
      `anwansi table create joint ${rows} --table-format 1 --owners dev0 dev1 --threshold 2`,
    );
    const address = created.out.trim();
    await terminal.run('anwansi table convert joint');
    // A clone builds the page on its first request.
    await until(
      'it is built',
      async () => (await fetch(api, { headers: { accept: 'text/html' } })).ok,
    );
    const browser = await startChromium(chromiumPath!);
    try {
      const page = await browser.context.newPage();
      const text = () => page.locator('main').innerText();
      const shows = async (hash: string, pattern: RegExp): Promise<void> => {
        await page.goto(`${api}/${hash}`);
        await expect.poll(text, { timeout: 100_000 }).toMatch(pattern);
      };
      await shows(links.table(address), /Format\s+1\s.*It would convert the table.*Budget/s);
      await terminal.run('anwansi table convert dev0/joint --account dev1');
      await terminal.run('anwansi table apply joint transfers.jsonl --refusals refused.jsonl');
      await shows(links.version(address, 2), /conversion to format 2.*No row changed/s);
      await shows(links.version(address, 3), /Messages.*Changed rows.*acct-0002/s);
      await shows(links.table(address), /acct-0009.*Format\s+2\s.*conversion to format 2/s);
      await shows(links.row(address, 'acct-0002'), /14,?500.*Save the proof/s);
      await shows(
        links.row(address, 'acct-0002'),
        /History\s+Verified.*\n3\s.*12000.*14500\s+1\s.*no row.*back to version 0/s,
      );
      expect(await text()).not.toContain('other rows in plain text');
      await shows(links.row(address, 'acct-0002', 1), /12,?000.*7 other rows in plain text/s);
      expect(await text()).not.toContain('Save the proof');
    } finally {
      await browser.close();
    }
  },
);

const registrySource = `
import { runSigned } from 'anwansi:requests';
export function transact(message, db, context) {
  return runSigned(message, db, context, ({ body }) => {
    const row = db.get(context.key);
    if (row.state === 'retired') context.refuse('it is already retired');
    db.set(context.key, { ...row, state: 'retired', retiredMonth: body.retire });
    return { wh: row.energy.wh };
  });
}`;

// It needs Debian's chromium.
test.skipIf(chromiumPath === null)(
  'the explorer shows partitions, a long history and signed requests',
  async () => {
    const node = createClient({ url: api });
    const tables = await openTables({ node });
    const keyAt = (at: number) => `cert/m${`${at}`.padStart(5, '0')}.2026-12-29`;
    const certificate = (wh: number) => ({
      ...(wh === 1 && { avoidedG: 5_124 }),
      day: '2026-12-29',
      energy: { source: 'solar', wh, meter: 'roof' },
      holder: 'ab'.repeat(32),
      region: 'north',
      state: 'active',
    });
    const rows = [
      ...Array.from({ length: 25 }, (_, at) => ({ key: keyAt(at), value: certificate(at) })),
      ...['b', 'a'].map((name) => ({ key: `holder/ama/${name}`, value: { wh: 1 } })),
    ];
    const program = await buildTableProgram(registrySource);
    const { address } = await tables.create('registry', { program, rows, separator: '/' });
    const { createdMs } = inFormat2(await provedHead(await openSession({ node }), unhex(address)!));
    const secret = new Uint8Array(32).fill(7);
    const signer = {
      kind: 'ed25519',
      publicKey: ed25519.getPublicKey(secret),
      sign: async (text: Uint8Array) => ({ signature: ed25519.sign(text, secret) }),
    } as const;
    const scope = { table: address, createdMs: createdMs! };
    const deadlineMs = createdMs! + 3_600_000;
    const retire = (month: string) =>
      signRequest(signer, scope, { key: keyAt(0), body: { retire: month }, deadlineMs });
    const first = await retire('2026-12');
    const second = await retire('2027-01');
    const { version } = await tables.apply(address, { messages: [first, second, first] });
    for (let wh = 100; wh < 110; wh++)
      await tables.apply(address, {
        isEdit: true,
        messages: [{ key: keyAt(0), message: certificate(wh) }],
      });

    await until(
      'it is built',
      async () => (await fetch(api, { headers: { accept: 'text/html' } })).ok,
    );
    const browser = await startChromium(chromiumPath!);
    onTestFinished(browser.close);
    const page = await browser.context.newPage();
    const shows = (pattern: RegExp) =>
      expect.poll(() => page.locator('main').innerText(), { timeout: 100_000 }).toMatch(pattern);
    const fits = async (name: string): Promise<void> => {
      for (const width of [390, 1_280]) {
        await page.setViewportSize({ width, height: 800 });
        const { SCREENSHOTS } = process.env;
        if (SCREENSHOTS)
          await page.screenshot({
            path: join(SCREENSHOTS, `${name}-${width}.png`),
            fullPage: true,
          });
        const isCut = `[document.documentElement, ...document.querySelectorAll('.listing')]
          .some((one) => one.scrollWidth > one.clientWidth)`;
        expect.soft(await page.evaluate(isCut), `${name} at ${width} pixels`).toBe(false);
      }
    };

    await page.goto(`${api}/${links.version(address, version)}`);
    await shows(
      /1 refused or failed.*retire 2026-12.*applied.*retire 2027-01.*request refused: it is already retired.*not applied again.*does not check the signatures/s,
    );
    expect(await page.locator('.badge.settled').count()).toBe(1);
    await page.getByText('Signed request', { exact: true }).first().click();
    await fits('requests');

    await page.goto(`${api}/${links.row(address, keyAt(0))}`);
    const further = page.getByRole('button', { name: 'Search further back' });
    await further.waitFor({ timeout: 100_000 });
    // A slow node stops sooner, so the number of steps can vary.
    for (let step = 0; step < 12 && (await further.isVisible()); step++) {
      await further.click();
      await page.getByText('Searched from version').waitFor({ timeout: 100_000 });
    }
    await shows(/state active\s+retiredMonth 2026-12\s+state retired.*no row.*back to version 0/s);
    expect(await page.getByLabel('List of changes').locator('tbody tr').count()).toBe(12);
    await fits('history');

    // The node claims that the rows of all earlier versions have expired.
    const expired = { changes: [], reached: version + 10, end: 'expiry' };
    await browser.context.route(/\/row\/changes/, (route) => route.fulfill({ json: expired }));
    await page.reload();
    await further.waitFor({ timeout: 100_000 });
    for (let step = 0; step < 12 && (await further.isVisible()); step++) {
      await further.click();
      await page.getByText('Searched the journal').waitFor({ timeout: 100_000 });
    }
    await shows(
      /Earlier messages\s+Verified.*no longer available.*written by an edit.*not applied again.*request refused.*retire 2026-12.*applied.*journal back to version 0.*does not check the signatures/s,
    );
    expect(await page.getByLabel('List of earlier messages').locator('tbody tr').count()).toBe(14);
    await fits('messages');

    const row = page.url();
    await page.getByRole('button', { name: 'Get a statement' }).click();
    await page.getByRole('link', { name: 'Open the statement in the audit page' }).click();
    await page.click('#trust-dev');
    await shows(/VERIFIED.*m00000.*energy\s+meter: roof\s+source: solar\s+wh: 109/s);
    await fits('statement');
    await page.goto(row);

    await page.getByRole('link', { name: 'List the rows in cert/' }).click();
    await shows(/state\s+energy\s+holder\s+avoidedG.*m00000.*m00019.*20 rows.*more rows follow/s);
    await fits('range');
    await page.getByRole('link', { name: 'Next' }).click();
    await shows(/m00020.*m00024.*5 rows.*a part of the list.*no row follows/s);
    await page.goto(`${api}/${links.search('holder/')}`);
    await shows(/Verified.*holder\/ama\/a.*holder\/ama\/b.*2 rows.*The list is complete/s);
    await page.goto(`${api}/${links.search('nobody/')}`);
    await shows(/Nothing was found/);
  },
);
