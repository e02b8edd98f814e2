/**
 * Makes the pictures of docs/images/: the pages of a node of a development network at work.
 *
 *     node packaging/screenshots.ts [FOLDER]
 *
 * It needs Chromium. The network is a new one, and ends with the script.
 */
import { mkdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildExample } from '../node/authoring/load-program.ts';
import { createClient, openTables } from '../node/client/index.ts';
import { links } from '../pages/explorer/links.ts';
import { chromiumPath, startChromium } from '../test/fixtures/browser/chromium.ts';
import { startTestNetwork } from '../test/support/nodes/test-network.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = resolve(process.argv[2] ?? join(root, 'docs/images'));
const longTimeout = { timeout: 180_000 };
const size = { width: 1200, height: 840 };

if (chromiumPath === null) throw new Error('Chromium is missing: apt-get install chromium');
mkdirSync(folder, { recursive: true });
const temporary = await mkdtemp(join(tmpdir(), 'anwansi-screenshots-'));
// Six seats make three lanes of two, so the dishonest one is always drawn.
const network = await startTestNetwork({
  seats: 6,
  faulty: 1,
  fault: 'wrong-result',
  parameters: { commitWindowMs: 30_000, revealWindowMs: 30_000 },
});
const browser = await startChromium(chromiumPath);
try {
  const tables = await openTables({ node: createClient({ url: network.url }) });
  const rows = Array.from({ length: 12_000 }, (_, at) => ({
    key: `acct-${at}`,
    value: { cents: 10_000 },
  }));
  const { address } = await tables.create('bank', { program: await buildExample('bank'), rows });
  const messages = rows.map(({ key }) => ({ key, message: { kind: 'interest' } }));
  const { version } = await tables.apply('bank', { messages });
  const page = await browser.context.newPage();
  await page.setViewportSize({ ...size, height: 1_040 });
  await page.goto(`${network.url}/${links.version(address, version)}`);
  const split = page.getByLabel('Who computed it');
  await split.locator('.checked').waitFor(longTimeout);
  await split.screenshot({ path: join(folder, 'explorer.png') });

  await page.goto(`${network.url}/#/run`);
  await page.fill(
    '#query',
    "select strftime('%Y', date) as year, max(temp_max) as hottest from weather group by 1",
  );
  await page.setInputFiles('#file', join(root, 'programs/data/seattle-weather.csv'));
  await page.click('#start[aria-disabled=false]');
  await page.locator('#job .question', { hasText: 'SQLite' }).waitFor(longTimeout);

  const saved = page.waitForEvent('download');
  await page.click('text=Save the receipt');
  const receipt = join(temporary, (await saved).suggestedFilename());
  await (await saved).saveAs(receipt);
  const audit = await browser.context.newPage();
  await audit.setViewportSize(size);
  await audit.goto(`${network.url}/audit`);
  await audit.click('#trust-dev');
  await audit.setInputFiles('#file', receipt);
  await audit.locator('.verdict').waitFor(longTimeout);
  await audit.evaluate('scrollTo(0, 0)');
  await audit.screenshot({ path: join(folder, 'audit.png') });
} finally {
  await browser.close();
  await network.stop();
  await rm(temporary, { recursive: true });
}
