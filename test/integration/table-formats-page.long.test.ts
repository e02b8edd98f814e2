// Goal: docs/reference/table-formats.md works as written, and the explorer shows tables of format 2.
// Method: the command line in real processes, and Chromium, against a development network with rules 6.
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { links } from '../../pages/explorer/links.ts';
import { chromiumPath, startChromium } from '../fixtures/browser/chromium.ts';
import { newPlace, packageRoot, startAnwansi } from '../support/cli/anwansi-process.ts';
import { wordsOf } from '../support/pages/commands.ts';
import { until } from '../support/until.ts';

const manual = readFileSync(join(packageRoot, 'docs/reference/table-formats.md'), 'utf8');
const place = newPlace();
let dev: ReturnType<typeof startAnwansi>;
let api: string;

beforeAll(async () => {
  for (const file of ['accounts.csv', 'transfers.jsonl'])
    cpSync(join(packageRoot, 'programs/bank', file), join(place.directory, file));
  const words = /`anwansi (dev [^`]*)`/.exec(manual)![1]!.split(' ');
  dev = startAnwansi([...words, '--api-port', '0', '--json'], { place });
  await until('it starts', () => dev.out().includes('\n'));
  ({ api } = JSON.parse(dev.out().split('\n')[0]!));
});
afterAll(async () => {
  dev.child.kill();
  await dev.ended;
  place.remove();
});

async function run(text: string, expectedCode = 0) {
  const words = wordsOf({ text }, place.directory);
  const all = words[0] === 'table' ? [...words, '--api', api] : words;
  const { exitCode, out, err } = await startAnwansi(all, { place }).ended;
  expect(exitCode, `${text}\n${err}`).toBe(expectedCode);
  return { out: new TextDecoder().decode(out), err };
}

test('the commands print what their comments say', async () => {
  const lines = [...manual.matchAll(/^(anwansi .*?) +# (.*)$/gm)];
  expect(lines).toHaveLength(5);
  for (const [, text = '', told = ''] of lines) {
    const { out, err } = await run(text);
    expect(out + err).toContain(told);
  }
});

// It needs Debian's chromium.
test.skipIf(chromiumPath === null)(
  'the explorer follows a table through its conversion',
  async () => {
    const rows = '--program bank --from accounts.csv --key id';
    const created = await run(
      `anwansi table create joint ${rows} --owners dev0 dev1 --threshold 2`,
    );
    const address = created.out.trim();
    await run('anwansi table convert joint', 5);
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
      await run('anwansi table convert dev0/joint --account dev1');
      await run('anwansi table apply joint transfers.jsonl');
      await shows(links.version(address, 2), /conversion to format 2.*No row changed/s);
      await shows(links.version(address, 3), /Messages.*Changed rows.*acct-0002/s);
      await shows(links.table(address), /acct-0009.*Format\s+2\s.*conversion to format 2/s);
      await shows(links.row(address, 'acct-0002'), /14,?500.*Save the proof/s);
      expect(await text()).not.toContain('other rows in plain text');
      await shows(links.row(address, 'acct-0002', 1), /12,?000.*7 other rows in plain text/s);
    } finally {
      await browser.close();
    }
  },
);
