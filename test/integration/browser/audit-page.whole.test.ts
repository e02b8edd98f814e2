// Goal: an auditor drops a file on the page and gets the right verdict. The page makes no requests,
// never treats a receipt's text as code, and works with the keyboard alone.
// Method: Chromium opens the page from a file and from a server. It is given released receipts,
// tampered ones, and one with liars whose result is markup (the harmless program of fixtures/programs
// on one line, seven seats, two of them with wrong results).

import { readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { buildSync } from 'esbuild';
import { parquetWriteBuffer } from 'hyparquet-writer';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, type TestContext, test } from 'vitest';
import { bundledProgram } from '../../../node/authoring/load-program.ts';
import { nodeAuditPage } from '../../../node/cli/node/audit-page.ts';
import { committedField, createOpening, runSql, sql } from '../../../node/client/index.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { type App, guardedApp } from '../../../node/validator/api/app.ts';
import { pageRoutes } from '../../../node/validator/api/pages.ts';
import { json, route } from '../../../node/validator/api/route.ts';
import { type Listening, startApi } from '../../../node/validator/api/server.ts';
import { auditPageText } from '../../../packaging/bundle.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { developmentSentence } from '../../../protocol/receipt/signers.ts';
import {
  checkpointOf,
  devPolicy,
  formatTrust,
  type Policy,
} from '../../../protocol/receipt/trust/trust.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { flipped } from '../../fixtures/browser/mutants.ts';
import { program } from '../../fixtures/programs/assemble.ts';
import { unpackRelease } from '../../fixtures/release-0.2-second/unpack.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { devWorld } from '../../support/ledger/world.ts';
import { ask } from '../../support/nodes/api.ts';
import { impostor } from '../../support/receipt/impostor.ts';
import { renewalScene } from '../../support/receipt/renewal-scene.ts';
import { scene } from '../../support/receipt/scene.ts';
import { everyKind } from '../../support/released/every-kind.ts';
import { fixtures } from '../../support/released/released.ts';
import { partScene } from '../../support/tables/part-proofs.ts';
import { tableScene } from '../../support/tables/scene.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';

/**
 * Limit on the compressed page, which includes both table readers, Excel, the SQL parser and
 * planners, both linkers, Python recipes and the rules for machines and both table formats.
 */
const pageBytesMax = 615 * 1000;

const timeLimit = { timeout: 20_000 };

const text = auditPageText();
const markup = fileURLToPath(new URL('../../fixtures/browser/markup.receipt', import.meta.url));
const released = (name: string): string => join(fixtures, name);

let directory: string;
let browser: Browser | null = null;
let app: App;
let listening: Listening;
const requests: string[] = [];

beforeAll(async () => {
  const secret = route(
    {
      method: 'get',
      path: '/secret',
      summary: 'What needs the token',
      answers: { 200: { description: 'It.' } },
      problems: [],
    },
    () => json('secret'),
  );
  const log = () => {};
  app = guardedApp({ token: 't'.repeat(40), allowedHosts: [] }, log, [...pageRoutes(), secret]);
  listening = await startApi({ app, host: '127.0.0.1', port: 0, allowRemote: false, log });
  directory = await mkdtemp(join(tmpdir(), 'anwansi-audit-page-'));
  await writeFile(join(directory, 'audit.html'), text);
  unpackRelease(directory);
  if (chromiumPath === null) return;
  browser = await startChromium(chromiumPath);
  browser.context.on('request', (request) => requests.push(request.url()));
});
afterAll(async () => {
  await browser?.close();
  await listening.stop();
  await rm(directory, { recursive: true, force: true });
});

describe('the route', () => {
  test('serves the page without a token, and keeps other routes protected', async () => {
    const headers = { 'sec-fetch-site': 'cross-site' };
    const answer = await ask(app, '/audit', { headers });
    expect(answer.status).toBe(200);
    expect(await answer.text()).toBe(text);
    const policy = answer.headers.get('content-security-policy');
    expect(policy).toMatch(/default-src 'none'; connect-src 'none'.*; sandbox allow-scripts/);
    expect(policy).not.toContain('unsafe-inline');
    expect(answer.headers.get('x-content-type-options')).toBe('nosniff');
    expect((await ask(app, '/secret')).status).toBe(401);
    expect((await ask(app, '/audit/')).status).toBe(401);
    expect((await ask(app, '/audit', { headers: { host: 'evil.example' } })).status).toBe(403);
    expect((await ask(app, '/audit', { method: 'POST' })).status).toBe(405);
  });
});

test('the page is a single file within the size limit', () => {
  expect(gzipSync(text, { level: 9 }).length).toBeLessThan(pageBytesMax);
  const address = /<[^>]*\b(src|href)=(?!"data:)/;
  const [head] = text.split('<script>');
  expect(head).not.toMatch(address);
  expect('<link href="a.css">').toMatch(address);
});

/** A test that needs a browser. */
function browse(name: string, run: (context: TestContext) => Promise<void>): void {
  test(name, (context) => {
    if (chromiumPath === null) context.skip('Chromium is missing: apt-get install chromium');
    return run(context);
  });
}

async function openPage(url = pathToFileURL(join(directory, 'audit.html')).href): Promise<Page> {
  const page = await browser!.context.newPage();
  await page.goto(url);
  return page;
}

type Chosen = string | { readonly name: string; readonly bytes: Uint8Array };

/** Gives files to the page and returns its report, which starts with the verdict. */
async function report(page: Page, ...files: readonly Chosen[]): Promise<string> {
  const chosen = files.map((file) => {
    const { name, bytes } =
      typeof file === 'string' ? { name: file, bytes: readFileSync(released(file)) } : file;
    return { name, mimeType: '', buffer: Buffer.from(bytes) };
  });
  await page.evaluate("document.getElementById('report').replaceChildren()");
  await page.setInputFiles('#file', chosen);
  return verdictOf(page);
}

/** The report, without the leading warning about a development network. */
async function verdictOf(page: Page): Promise<string> {
  await page.locator('.verdict').waitFor();
  const shown = await page.locator('#report').innerText();
  return shown.replace(/\n+/g, '\n').replace(`${developmentSentence}\n`, '');
}

describe('the page', () => {
  browse('gives the same verdict as the command for each file', async () => {
    const page = await openPage();
    expect(await report(page, 'primes.receipt')).toMatch(/^CANNOT TELL\n.*development network/);
    await page.click('#trust-dev');
    await expect.poll(() => verdictOf(page), timeLimit).toMatch(/^VERIFIED\n/);
    const shown = await verdictOf(page);
    expect(shown).toMatch(
      /\nResult\n.*\nProgram\nprimes 1\.0\.0, an example .*\nDate\n20.*unless 2 or more validators colluded/s,
    );
    expect(await page.locator('#report').innerText()).toMatch(/^Anyone could have made this file/);
    expect(await page.locator('.verdict').getAttribute('class')).toBe('verdict development');
    expect(await page.locator('.number').textContent()).toBe('78498');
    expect(shown).toContain('{"from":0,"to":1000000}');
    expect(await report(page, 'failed.receipt')).toMatch(
      /^PROVED: the job failed\nThe job failed: trap/,
    );
    const bytes = flipped(readFileSync(released('primes.receipt')), 8 * 5_411);
    const refuted = await report(page, { name: 'flipped.receipt', bytes });
    expect(refuted).toMatch(
      /^REFUTED\nDo not rely on this file: .*\n.*\.\nThe chain of the proof\n.*\nThe first link that fails/,
    );
    expect(refuted).not.toContain('78498');
    await page.close();
  });

  browse('leads with the verdict and the result, without hashes or protocol terms', async () => {
    const page = await openPage();
    await page.setViewportSize({ width: 390, height: 844 });
    const color = () =>
      page.evaluate("getComputedStyle(document.querySelector('.verdict')).backgroundColor");
    expect(await report(page, 'primes.receipt')).toMatch(/^CANNOT TELL/);
    const undecided = await color();
    await page.click('#trust-dev');
    await page.locator('.verdict.development').waitFor(timeLimit);
    expect(await color()).not.toBe(undecided);
    await page.evaluate('scrollTo(0, 0)');
    const { y, height } = (await page.locator('.number').boundingBox())!;
    expect(y + height).toBeLessThan(844);
    const technical = /\b(seat|lane|wave|beacon|quorum|loss)s?\b|\w{40}/i;
    const lead = async () => (await page.innerText('main')).split('The chain of the proof')[0];
    expect(await lead()).not.toMatch(technical);
    await page.click('text=Technical details');
    expect(await lead()).toMatch(technical);
    await page.close();
  });

  browse('shows a row and a transition of a table', async () => {
    const { honest, forged } = tableScene();
    const file = (bytes: Uint8Array) => ({ name: 'table.proof', bytes });
    const page = await openPage();
    const untrusting = await openPage();
    await report(untrusting, file(honest.failed));
    await untrusting.locator('.claim.question').waitFor();
    await untrusting.close();
    expect(await report(page, file(honest.row))).toMatch(/^CANNOT TELL\n.*development network/);
    await page.click('#trust-dev');
    await expect
      .poll(() => verdictOf(page), timeLimit)
      .toMatch(
        /^VERIFIED\n.*\nRow\nRow key\na\ncents\n50\n.*unless \d or more validators colluded/s,
      );
    expect(await verdictOf(page)).not.toMatch(/\w{40}/);
    await page.click('text=Technical details');
    expect(await verdictOf(page)).toMatch(/\nVersion: \d, root \w{59}\n.*Owner: \w{64}\n/s);
    expect(await report(page, file(honest.done))).toMatch(
      /^PROVED: 1 of \d messages had no effect\n.*\nAfter\nversion 2, /s,
    );
    expect(await report(page, file(honest.failed))).toMatch(
      /^PROVED: [^\n]*failed.*TABLE_STEP_THREW/s,
    );
    expect(await report(page, file(honest.undated))).toMatch(
      /^VERIFIED\n.*\nRow key\na\ncents\n70\n/s,
    );
    expect(await report(page, file(honest.earlier))).toMatch(
      /^VERIFIED\n.*nobody.*until at least/s,
    );
    const parts = partScene().honest;
    expect(await report(page, file(parts.complete))).toMatch(
      /^VERIFIED\n.*These are all the rows.*"ama\/2": \{"grade":2\}/s,
    );
    expect(await report(page, file(parts.first))).toMatch(/^VERIFIED\n.*only a part of the range/s);
    expect(await report(page, file(parts.refused))).toMatch(
      /^PROVED: the transaction was refused\n.*\nKey\n"ama\/1"\n.*no effect: the program refused it/s,
    );
    const statements = statementScene();
    expect(await report(page, file(statements.honest.row))).toMatch(
      /^VERIFIED\n.*its owner are the ones you expect.*\nRow key\na\ncents\n70\n.*neither shared nor sealed.*More caveats/s,
    );
    const folded = /check this key|may or may not|another key/g;
    expect(await page.innerText('main')).not.toMatch(folded);
    await page.getByText('More caveats').click();
    expect((await page.innerText('main')).match(folded)).toHaveLength(3);
    expect((await page.innerText('main')).match(/may have changed since/g)).toHaveLength(1);
    expect(await report(page, file(statements.forged[0]![1]))).toMatch(/^REFUTED\n(?!.*cents)/s);
    expect(await report(page, file(forged[0]![1]))).toMatch(/^REFUTED\n(?!.*cents)/s);
    await page.close();
  });

  browse('checks an opening against a statement, and shows its value as text', async () => {
    const { address, withRow } = statementScene();
    const value = { cents: 4200, headerHash: '<img src=x>\u202e' };
    const right = createOpening({ table: address, key: 'a', field: 'price' }, value);
    const statement = {
      name: 'a.statement',
      bytes: withRow('a', { price: committedField(right) }),
    };
    const file = (opening: unknown) => ({ name: 'opening', bytes: utf8(JSON.stringify(opening)) });
    const page = await openPage();
    await page.click('#trust-dev');
    expect(await report(page, file(right), statement)).toMatch(
      /^VERIFIED\n.*\nOpened fields\nprice\n.*4200.*<img src=x>.*u\{202e\}.*never saw the value/s,
    );
    expect(await page.locator('img').count()).toBe(0);
    expect(await report(page, file({ ...right, value: 4201 }))).toMatch(
      /^REFUTED\n(?!.*420[01]).*does not match the hash in the field "price"/s,
    );
    await page.close();
  });

  browse('shows a query with its rows, and compares a Parquet file with its table', async () => {
    const query = "select k, sum(x) as x from 'a.csv' group by 1";
    const network = await startNetwork({ seats: 4 });
    let bytes: Uint8Array = new Uint8Array();
    try {
      const tables = { 'a.csv': Buffer.from('k,x\n<i>,1\n<i>,2\n') };
      for await (const event of runSql({ query, tables }, network))
        if (event.kind === 'ended') bytes = event.receipt!;
    } finally {
      await network.stop();
    }
    const copy = (x: readonly bigint[]) => {
      const columnData = [
        { name: 'k', data: ['<i>', '<i>'] },
        { name: 'x', data: [...x] },
      ];
      return { name: 'a.parquet', bytes: new Uint8Array(parquetWriteBuffer({ columnData })) };
    };
    const page = await openPage();
    await page.click('#trust-dev');
    const shown = await report(page, { name: 'q.receipt', bytes }, copy([1n, 2n]));
    expect(shown).toMatch(/^VERIFIED\n.*\nEngine\nSQLite .*\nInput\nthe same as a\.parquet/s);
    expect(shown).toContain(`Query\n${query}\n`);
    expect(await page.locator('.rows td').allInnerTexts()).toEqual(['<i>', '3']);
    expect(await report(page, copy([2n, 1n]))).toMatch(/^CANNOT TELL\n/);
    await page.close();
  });

  browse('reads Excel and compressed files as the command does', async () => {
    const sheet = readFileSync(
      new URL('../../node/engines/reader/samples/openpyxl.xlsx', import.meta.url),
    );
    const csv = 'day;x\n31.12.2023;1.200,50\n';
    const copies = { 'a.xlsx': sheet, 'a.gz': gzipSync(csv), 'a.zst': zstdCompressSync(csv) };
    const network = await startNetwork({ seats: 4 });
    try {
      for (const [name, bytes] of Object.entries(copies)) {
        const { receipt } = await sql('select * from t', { ...network, tables: { t: bytes } });
        const page = await openPage();
        await page.click('#trust-dev');
        const shown = await report(page, { name: 'q.receipt', bytes: receipt }, { name, bytes });
        expect(shown).toContain(`Input\nthe same as ${name}`);
        expect(await report(page, { name, bytes: bytes.subarray(0, -9) })).toMatch(/^CANNOT TELL/);
        await page.close();
      }
    } finally {
      await network.stop();
    }
  });

  const saved = (name: string) => ({ name, bytes: readFileSync(join(directory, name)) });

  browse('verifies the answer of a machine, and compares its program', async () => {
    const page = await openPage();
    const shown = await report(page, saved('trust.json'), saved('answer.proof'));
    expect(shown).toMatch(
      /^VERIFIED\n.*\nAnswer\n5\n.*unless \d or more validators colluded.*a newer trust file/s,
    );
    const other = { name: 'mean.wasm', bytes: readFileSync(bundledProgram('mean')) };
    expect(await report(page, other)).toMatch(
      /^CANNOT TELL\n(?!.*\nAnswer\n).*NOT the same as mean/s,
    );
    await page.close();
  });

  for (const [{ read }, name] of Object.values(everyKind))
    browse(`marks the claim of ${name} as unverified, and shows no flag or bond`, async () => {
      const page = await openPage();
      const bytes = read(name);
      const unwanted = /--[a-z]|deposit|\bbond\b/;
      await report(page, { name, bytes });
      await page.locator('.claim.question').waitFor();
      expect(await verdictOf(page)).toMatch(/^CANNOT TELL\n.*\(not verified\)\nAnyone could/s);
      expect(await verdictOf(page)).not.toMatch(/VERIFIED|How sure|Save the/);
      expect(await page.textContent('main')).not.toMatch(unwanted);
      const trust = { name: 'trust.json', bytes: read('net/trust.json') };
      await page.setInputFiles('#file', {
        name: trust.name,
        mimeType: '',
        buffer: Buffer.from(trust.bytes),
      });
      await page.locator('.verdict.development').waitFor();
      expect(await page.locator('.claim').count()).toBe(0);
      expect(await page.textContent('main')).not.toMatch(unwanted);
      for (const other of [
        { name, bytes: bytes.subarray(0, -9) },
        ...(name.includes('.receipt')
          ? [{ name: 'sales.csv', bytes: utf8('zip,total\na,1\nb,2,3\n') }]
          : []),
      ]) {
        expect(await report(page, { name, bytes }, other)).not.toMatch(/^VERIFIED/);
        expect(await page.textContent('main')).not.toMatch(unwanted);
      }
      await page.close();
    });

  browse(
    'verifies with its built-in trust file, and with no other, once it is exported',
    async () => {
      const file = JSON.parse(readFileSync(released('trust.json'), 'utf8'));
      const names = file.seats.map(({ publicKey }: { publicKey: string }) => ({
        key: publicKey,
        name: '"><img src=x>$\'',
        url: '',
      }));
      await writeFile(join(directory, 'named.json'), JSON.stringify({ ...file, names }));
      const exported = async (words: string) =>
        (await runWords([nodeAuditPage], `node audit-page ${words}`.split(' '), { directory }))
          .exitCode;
      for (const words of ['own.html', 'named.json --trust named.json'])
        expect(await exported(words), words).toBe(2);
      expect(await exported('own.html --trust named.json')).toBe(0);
      const page = await openPage(pathToFileURL(join(directory, 'own.html')).href);
      expect(await report(page, 'primes.receipt')).toMatch(/^VERIFIED\n.*<img src=x>\$'/s);
      expect(await page.locator('img, #trust-dev:visible').count()).toBe(0);
      expect(await report(page, saved('trust.json'), saved('job.receipt'))).toMatch(
        /^CANNOT TELL\n.*its publisher chose/,
      );
      expect(await page.innerText('#notice')).toContain('trust.json was ignored');
      await page.close();
    },
  );

  browse('names a missing file, and accepts it in a second drop', async () => {
    const page = await openPage();
    await page.click('#trust-dev');
    const half = await report(page, saved('join.receipt'), saved('sales.csv'));
    expect(half).toMatch(
      /^CANNOT TELL\n.*the table places\.csv is still needed.*the same as sales\.csv/s,
    );
    expect(half).not.toContain('NOT the same');
    expect(await report(page, saved('places.csv'))).toMatch(/^VERIFIED\n.*Kumasi/s);
    const tables = [saved('bank.jsonl'), saved('tables.receipt'), saved('tables.receipt.table')];
    expect(await report(page, ...tables)).toMatch(/^CANNOT TELL\n.*"frozen" are needed/s);
    expect(await report(page, saved('frozen.jsonl'))).toMatch(
      /^VERIFIED\n.*the table "bank" was created/s,
    );
    // The job has a linked file of this name and content, but ran on another input.
    expect(await report(page, saved('exec.receipt'), saved('header.txt'))).toMatch(
      /^CANNOT TELL\n/,
    );
    const command = ['exec.receipt', 'cat.wasm', 'hamlet.txt', 'header.txt'].map(saved);
    expect(await report(page, ...command)).toMatch(/^VERIFIED\n(?!.*not compared)/s);
    expect(await report(page, { ...saved('hamlet.txt'), name: 'header.txt' })).toMatch(
      /^CANNOT TELL\n/,
    );
    await page.close();
  });

  browse('gets the same verdicts from the library bundled into another page', async () => {
    const { outputFiles } = buildSync({
      stdin: {
        contents: "export { verify } from './node/client/index.ts'",
        resolveDir: packageRoot,
      },
      bundle: true,
      format: 'iife',
      globalName: 'library',
      logLevel: 'error',
      write: false,
    });
    const page = await browser!.context.newPage();
    await page.addScriptTag({ content: outputFiles[0]!.text });
    const verified = (name: string) =>
      page
        .evaluate(
          `library.verify(Uint8Array.from(atob('${saved(name).bytes.toString('base64')}'), (c) => c.charCodeAt(0)),
           { trust: ${JSON.stringify(saved('trust.json').bytes.toString())} }).then((report) => JSON.stringify(report))`,
        )
        .then((json) => JSON.parse(json as string));
    expect(await verified('job.receipt')).toMatchObject({
      verdict: 'verified',
      result: { text: '9592' },
    });
    expect(await verified('answer.proof')).toMatchObject({ verdict: 'verified', answer: 5 });
    expect(await verified('unchecked.receipt')).toMatchObject({
      code: 'AUDIT_POLICY',
      result: null,
    });
    await page.close();
  });

  browse('crosses epochs in both directions from a renewed trust file', async () => {
    const { renewed, honest, forged } = renewalScene();
    const trust = { name: 'trust.json', bytes: Buffer.from(formatTrust(renewed)) };
    const page = await openPage();
    const told = (bytes: Uint8Array) => report(page, trust, { name: 'a.proof', bytes });
    expect(await told(honest.earlyProof)).toMatch(/^VERIFIED\n/);
    expect(await told(honest.lateProof)).toMatch(/^VERIFIED\n/);
    expect(await page.locator('#trusted').innerText()).toContain('renewed up to epoch 4');
    expect(await told(forged.nobodyLeft)).toMatch(/^REFUTED\n/);
    await page.close();
  });

  browse('shows the names of the trust file as text', async () => {
    const file = JSON.parse(readFileSync(released('trust.json'), 'utf8'));
    const names = file.seats.map(({ publicKey }: { publicKey: string }, seat: number) => ({
      key: publicKey,
      name: `<img src=x>\u202e${seat}`,
      url: 'javascript:1',
    }));
    const trust = { name: 'trust.json', bytes: Buffer.from(JSON.stringify({ ...file, names })) };
    const page = await openPage();
    const shown = await report(page, trust, 'mean.receipt');
    expect(shown).toMatch(/Computed (in parts )?by "<img src=x>.*, \d of the 4 validators/);
    expect(shown).toMatch(/"<img src=x>\\u\{202e\}(\d)"\s+\(validator \1\)/);
    expect(await page.locator('img, a[href^=javascript]').count()).toBe(0);
    await page.close();
  });

  browse('accepts a trust file together with the receipt, and shows JSON verbatim', async () => {
    const page = await openPage();
    expect(await report(page, 'trust.json', 'mean.receipt')).toMatch(/^VERIFIED\n/);
    expect(await page.locator('.tree').innerText()).toMatch(/mean: 13\.25000000\n/);
    expect(await page.locator('.tree').innerText()).toContain('21.50');
    expect(await page.locator('#trusted').innerText()).toContain(
      'trust.json: network fcdd6d990fcc',
    );
    expect(await report(page, 'job.proof')).toMatch(/^VERIFIED\n[\s\S]*a job that is settled/);
    const strange = await report(page, { name: 'markup.receipt', bytes: readFileSync(markup) });
    expect(strange).toMatch(/^CANNOT TELL\n.*different networks/);
    await page.close();
  });

  browse(
    'reports an unusable file, and keeps the previous verdict only for a trust file',
    async () => {
      const page = await openPage();
      const notice = async (name: string, content: string): Promise<string> => {
        await page.setInputFiles('#file', { name, mimeType: '', buffer: Buffer.from(content) });
        await page.locator('#notice', { hasText: name }).waitFor();
        return page.locator('#notice').innerText();
      };
      const useless = 'is not a receipt, a proof or a trust file, or it is damaged.';
      expect(await notice('a.txt', 'text')).toBe(`a.txt ${useless}`);
      await report(page, 'trust.json', 'primes.receipt');
      const still = 'What you see below is still about primes.receipt.';
      expect(await notice('b.json', '{"schema":"anwansi/trust/1"}')).toMatch(
        new RegExp(`^b\\.json is not a valid trust file: .*schema.* ${still}$`),
      );
      expect(await verdictOf(page)).toMatch(/^VERIFIED\n/);
      expect(await notice('c.receipt', 'damaged')).toBe(`c.receipt ${useless}`);
      expect(await page.innerText('main')).not.toMatch(/VERIFIED|primes/);
      await report(page, 'mean.receipt');
      expect(await notice('d.txt', '1')).toMatch(/^d\.txt .* taken as the input of mean\.receipt/);
      expect(await verdictOf(page)).toMatch(/^CANNOT TELL\n/);

      await page.click('#trust-dev');
      const proofs = [
        tableScene().honest.row,
        partScene().honest.refused,
        statementScene().honest.row,
      ];
      for (const [at, bytes] of proofs.entries()) {
        expect(await report(page, { name: 'first.proof', bytes })).toMatch(/^(VERIFIED|PROVED)/);
        expect(await notice(`${at}.txt`, 'text')).toBe(`${at}.txt ${useless}`);
        expect(await page.locator('.verdict').count()).toBe(0);
      }
      await report(page, { name: 'first.proof', bytes: tableScene().honest.done });
      await notice('e.txt', 'text');
      await expect
        .poll(() => page.innerText('#notice'), timeLimit)
        .toMatch(/^No verdict after comparing e\.txt: (?!\w+: )/);
      await page.close();
    },
  );

  browse('shows an ordinary name as it is, and a look-alike with escapes', async () => {
    const { withRow, absence } = statementScene();
    const page = await openPage();
    await page.click('#trust-dev');
    const shown = (bytes: Uint8Array) => report(page, { name: 'a.statement', bytes });
    expect(await shown(withRow('José García', { to: 'Иван' }))).toMatch(
      /^VERIFIED\n(?!.*\\u).*Row key\nJosé García\nto\nИван\n/s,
    );
    expect(await shown(withRow('\u0430ma', 1))).toContain('(\\u{430}ma)');
    expect(await shown(absence('José'))).toContain('Jos\\u{e9}');
    await page.close();
  });

  browse(
    'shows a program that impersonates an example as unknown, and compares its module',
    async () => {
      const page = await openPage();
      await page.click('#trust-dev');
      const { receipt, module } = await impostor();
      const shown = await report(page, { name: 'mean.receipt', bytes: receipt });
      expect(shown).toMatch(/^VERIFIED\n.*an unknown program that calls itself "mean 2\.0\.0"/s);
      expect(await page.locator('.doubtful').first().innerText()).toContain('unknown program');
      await page.click('text=The source inside the program');
      expect(await page.locator('.question pre').innerText()).toContain('13.25');
      const real = { name: 'mean.wasm', bytes: readFileSync(bundledProgram('mean')) };
      expect(await report(page, real)).toMatch(/^CANNOT TELL\n.*NOT the same as mean\.wasm/s);
      expect(await page.locator('.result').count()).toBe(0);
      expect(await report(page, { name: 'mine.wasm', bytes: module })).toMatch(
        /^VERIFIED\n.*\nthe same as mine\.wasm/s,
      );
      await page.close();
    },
  );

  browse('compares the input, and forgets it with the next receipt', async () => {
    const page = await openPage();
    expect(await report(page, 'trust.json', 'mean.receipt')).toContain('\nnot compared; ');
    expect(await page.innerText('.verdict.uncompared')).toContain('Input not compared');
    expect(await report(page, 'readings.csv')).toMatch(/^VERIFIED\n.*\nthe same as readings\.csv/s);
    expect(await page.locator('.uncompared, .banner').count()).toBe(0);
    expect(await report(page, 'hamlet.txt')).toMatch(/^CANNOT TELL\n.*NOT the same as hamlet/s);
    await page.click('#no-copies');
    await expect.poll(() => verdictOf(page), timeLimit).toMatch(/^VERIFIED\n/);
    await page.setInputFiles('#input-file', released('trust.json'));
    await expect.poll(() => verdictOf(page), timeLimit).toContain('NOT the same as trust.json');
    expect(await report(page, 'wordcount.receipt')).toMatch(/^VERIFIED\n.*not compared/s);
    await page.close();
  });

  browse('shows the dissenting seats, and never renders text as markup', async () => {
    const page = await openPage();
    await page.click('#trust-dev');
    const name = '<img src=x onerror="document.title=2">.receipt';
    const shown = await report(page, { name, bytes: readFileSync(markup) });
    expect(shown).toMatch(/^VERIFIED\n/);
    expect(shown).toContain('<h2>VERIFIED</h2>\\u{202e}gnorw</script>');
    expect(await page.locator('#chosen').innerText()).toBe(name);
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.title()).toBe('Anwansi audit');
    expect(shown.match(/\d of (the )?7 validators/g)).toHaveLength(1);
    expect(await page.locator('.drawn .dissenting').count()).toBe(2);
    expect(new Set(shown.match(/Validator \d/g)).size).toBe(6);
    expect(await page.locator('.drawn li').count()).toBe(6);
    await page.close();
  });

  browse('shows a seat that copied its result under rules 2', async () => {
    const page = await openPage();
    await page.click('#trust-dev');
    const roles = { 4: 'unproven', 5: 'unproven' } as const;
    const network = (seats: number) => devWorld(seats, 2);
    const { bytes } = scene({ seats: 7, roles, network });
    const shown = await report(page, { name: 'copied.receipt', bytes });
    expect(shown).toContain('repeated the result without proof of computing it');
    expect(await page.locator('.drawn .unproven').count()).toBeGreaterThan(0);
    await page.close();
  });

  browse('warns that nothing was checked, even if the trust file allows that', async () => {
    const network = (seats: number) => devWorld(seats, 2);
    const { bytes, world } = scene({
      seats: 4,
      job: { tier: 'none' },
      program: { program: program() },
      network,
    });
    const page = await openPage();
    const told = (tiers: Policy['tiers']) => {
      const trust = formatTrust(checkpointOf(world.genesis, { ...devPolicy, tiers }));
      return report(page, { name: 'trust.json', bytes: utf8(trust) }, { name: 'a.receipt', bytes });
    };
    expect(await told(['exact'])).toMatch(/^CANNOT TELL\n/);
    expect(await told(['exact', 'none'])).toMatch(/^VERIFIED.*\nNothing was checked: /s);
    await page.close();
  });

  browse('works with the keyboard alone, and accepts a drop anywhere', async () => {
    const page = await openPage();
    await page.bringToFront();
    await page.keyboard.press('Tab');
    expect(await page.evaluate('document.activeElement.id')).toBe('file');
    const chooser = page.waitForEvent('filechooser');
    // Make sure that the browser has registered the listener above before the key press.
    await page.evaluate('0');
    await page.keyboard.press('Enter');
    await (await chooser).setFiles(released('wordcount.receipt'));
    expect(await verdictOf(page)).toMatch(/^CANNOT TELL\n/);
    // The verdict has the focus. Next in tab order are the trust file and the development networks.
    for (const key of ['Tab', 'Tab', 'Space']) await page.keyboard.press(key);
    await expect.poll(() => verdictOf(page), timeLimit).toMatch(/^VERIFIED\n/);
    const bytes = [...readFileSync(released('primes.receipt'))];
    await page.evaluate(
      `{ const dataTransfer = new DataTransfer();
         dataTransfer.items.add(new File([new Uint8Array([${bytes}])], 'dropped.receipt'));
         document.body.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true })); }`,
    );
    await expect.poll(() => page.locator('#chosen').innerText(), timeLimit).toBe('dropped.receipt');
    await page.getByText('Technical details').press('Enter');
    expect(await verdictOf(page)).toContain('SHA-256 c9ab187dc9a3');
    await page.close();
  });

  browse('gives no verdict if the SHA-256 self-test fails', async () => {
    const page = await browser!.context.newPage();
    await page.addInitScript('DataView.prototype.getUint32 = () => 1;');
    await page.goto(pathToFileURL(join(directory, 'audit.html')).href);
    const file = released('primes.receipt');
    await page.setInputFiles('#file', file);
    await page.locator('#notice:not(:empty)').waitFor();
    expect(await page.locator('#notice').innerText()).toMatch(/^No verdict: .*wrong SHA-256/);
    expect(await page.locator('.verdict').count()).toBe(0);
    await page.close();
  });

  browse('works the same when served by a node, and makes no further requests', async () => {
    const page = await openPage(`${listening.address}/audit`);
    expect(await report(page, 'trust.json', 'primes.receipt')).toMatch(/^VERIFIED\n/);
    await expect(page.evaluate("fetch('/livez')")).rejects.toThrow(/fetch/);
    const elsewhere = requests.filter((url) => !/^(file|blob|data):/.test(url));
    expect(elsewhere).toEqual([`${listening.address}/audit`]);
    const saved = page.waitForEvent('download');
    await page.click('text=Save the result');
    const download = await saved;
    expect(download.suggestedFilename()).toBe('primes.txt');
    expect(readFileSync(await download.path(), 'utf8')).toBe('78498');
    await page.close();
  });
});
