// Goal: the library works in a page of a listed origin, can only read there without a token, and gets
// nothing in a page of another origin. Every kind of network takes the list.
// Method: Chromium loads the bundled client from two origins on loopback, and calls `anwansi dev`.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { operatorPaths } from '../../../node/base/paths.ts';
import { dev } from '../../../node/cli/network/dev.ts';
import * as library from '../../../node/client/index.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { createToken } from '../../../node/validator/api/named-tokens.ts';
import { seatDirectory } from '../../../node/validator/runtime/dev-network.ts';
import { formatCid } from '../../../protocol/merkle/blob.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { bundle } from '../../fixtures/browser/document.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import items from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import { startFleet } from '../../support/nodes/process-network.ts';

/** The global variable of the bundle, in the page. */
declare const anwansi: typeof library & { readonly items: typeof items };

const place = newPlace();
afterAll(place.remove);

const wallet = 'https://wallet.example';

async function statusesAt(url: string): Promise<number[]> {
  const statusOf = async (origin: string, path: string, method: string): Promise<number> =>
    (await fetch(`${url}${path}`, { method, headers: { origin } })).status;
  return [
    await statusOf(wallet, '/v1/status', 'GET'),
    await statusOf(wallet, '/v1/transactions', 'POST'),
    await statusOf('https://other.example', '/v1/status', 'GET'),
  ];
}

test('an embedded network listens for its listed origins until it stops', async () => {
  const network = await startNetwork({ seats: 4, origins: [`${wallet}/`] });
  const statuses = await statusesAt(network.node.url).finally(network.stop);
  expect(statuses).toEqual([200, 403, 403]);
  await expect(fetch(network.node.url)).rejects.toThrow();
  await expect(startNetwork({ origins: ['*'] })).rejects.toThrow(/^origins: "\*" has a wildcard/);
});

test('a node reads the list from its settings, and does not apply it to its metrics', async () => {
  const fleet = await startFleet(4, { origins: [wallet], started: [0] });
  onTestFinished(fleet.remove);
  expect(await statusesAt(fleet.client(0).url)).toEqual([200, 403, 403]);
  const metrics = `http://127.0.0.1:${fleet.machines[0]!.ports.metrics}/metrics`;
  expect((await fetch(metrics, { headers: { origin: wallet } })).status).toBe(403);
  expect((await fetch(metrics)).status).toBe(200);
});

test('`dev` refuses a path, and shows the origin', async () => {
  const words = ['dev', '--origin', `${wallet}/app`, '--data-dir', place.directory];
  const { exitCode, err } = await runWords([dev], words);
  expect(exitCode).toBe(2);
  expect(err).toMatch(/--origin.*write\s+https:\/\/wallet\.example\s/s);
});

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('in a browser', () => {
  const site = createServer((_, response) => response.end('<!doctype html><title>Wallet</title>'));
  let network: Dev;
  let browser: Browser;
  let listed: Page;
  let other: Page;
  let url: string;
  let token: string;

  beforeAll(async () => {
    await once(site.listen(0, '127.0.0.1'), 'listening');
    const { port } = site.address() as AddressInfo;
    const origin = `http://localhost:${port}`;
    network = await startDev(`--nodes 4 --data-dir net --origin ${origin}`, { place });
    const { outputFiles } = await bundle({
      stdin: {
        contents: `export * from 'anwansi/client'; export { default as items } from '../../support/definition/items.ts';`,
        resolveDir: import.meta.dirname,
      },
      globalName: 'anwansi',
    });
    browser = await startChromium(chromiumPath!);
    const open = async (address: string): Promise<Page> => {
      const page = await browser.context.newPage();
      await page.goto(address);
      await page.addScriptTag({ content: outputFiles![0]!.text });
      return page;
    };
    listed = await open(origin);
    other = await open(`http://127.0.0.1:${port}`);
    url = network.api;
    const { tokens } = await operatorPaths(seatDirectory(join(place.directory, 'net'), 0));
    token = (await createToken(tokens, { name: 'page', scope: 'submit' }))!;
    const tables = await library.openTables({ node: library.createClient({ url }) });
    await tables.create('stock', { tableFormat: 1, rows: [{ key: 'bolt', value: 40 }] });
    await tables.create('shelves', { separator: '/', rows: [{ key: 'top/bolt', value: 7 }] });
  });
  afterAll(async () => {
    await browser?.close();
    site.close();
    await network?.stop();
  });

  /** Edits a row from a page, and returns its value or the code of the error. */
  const edit = (page: Page, access: { url: string; token?: string }) =>
    page.evaluate(async (access) => {
      try {
        const tables = await anwansi.openTables({ node: anwansi.createClient(access) });
        await tables.apply('stock', { isEdit: true, messages: [{ key: 'nut', message: 75 }] });
        return (await tables.get('stock', 'nut')).value;
      } catch (error) {
        return Object(error).code;
      }
    }, access);

  test('a listed page verifies a row and a range, and gets a statement, without a token', async () => {
    const values = await listed.evaluate(async (url) => {
      const tables = await anwansi.openTables({ node: anwansi.createClient({ url }) });
      const row = await tables.get('stock', 'bolt');
      const stated = await tables.statement('stock', 'bolt');
      // A range in table format 2 comes from a POST.
      const { rows } = await tables.range('shelves', 'top/');
      return [row.value, stated.value, rows[0]!.value];
    }, url);
    expect(values).toEqual([40, 40, 7]);
  });

  test('a listed page opens a typed table and runs a query, without a token', async () => {
    const node = library.createClient({ url });
    await (await library.openTables({ node })).create('typed', { program: await buildItems() });
    const typed = await library.openTable(items, { node, trust: 'dev', table: 'typed' });
    const value = { tag: null, rank: 1 };
    await typed.put([{ id: 'bolt', value }]);
    const seen = await listed.evaluate(async (url) => {
      const node = anwansi.createClient({ url });
      const table = await anwansi.openTable(anwansi.items, { node, trust: 'dev', table: 'typed' });
      const row = await table.$rows.items.get('bolt');
      const page = await table.page({ index: 'all' });
      return [row.value, page.value.rows];
    }, url);
    expect(seen).toEqual([value, [{ id: 'bolt', value }]]);
  });

  test('a listed page gets no blob but the installed definition of a table', async () => {
    const node = library.createClient({ url });
    const tables = await library.openTables({ node });
    const blobs = [await buildItems(), await buildExample('bank'), Buffer.from('an input file')];
    const [definition, plain, input] = await Promise.all(
      blobs.map(async (blob) => formatCid(await node.putBlob(blob))),
    );
    const { address } = await tables.create('changing', { program: blobs[0]! });
    const paths = [definition, plain, input].flatMap((cid) => [
      `tables/${address}/definition/${cid}`,
      `blobs/${cid}`,
    ]);
    const statuses = () =>
      listed.evaluate(
        (all) => Promise.all(all.map(async (one) => (await fetch(one)).status)),
        paths.map((path) => `${url}/v1/${path}`),
      );
    const refused = [404, 403, 404, 403, 404, 403];
    expect(await statuses()).toEqual(refused.with(0, 200));
    for (const program of blobs.slice(1)) {
      await tables.configure('changing', { program, unchecked: true });
      expect(await statuses()).toEqual(refused);
    }
    const code = await listed.evaluate((url) => {
      const node = anwansi.createClient({ url });
      const opening = anwansi.openTable(anwansi.items, { node, trust: 'dev', table: 'changing' });
      return opening.catch((error) => error.code);
    }, url);
    expect(code).toBe('TABLE_NO_DEFINITION');
  });

  test('a listed page writes only with a token, and reads the code of a refusal', async () => {
    expect(await edit(listed, { url })).toBe('API_SCOPE_REFUSED');
    expect(await edit(listed, { url, token: 'wrong' })).toBe('API_UNAUTHORIZED');
    expect(await edit(listed, { url, token })).toBe(75);
  });

  test('a listed page follows the events of a job, and reads the headers of a response', async () => {
    const node = library.createClient({ url });
    const { jobs } = await library.run('wordcount', { node, input: Buffer.from('to be') });
    const seen = await listed.evaluate(
      async ({ url, job }) => {
        let events = 0;
        for await (const _ of anwansi.createClient({ url }).events(job)) events++;
        const { headers } = await fetch(`${url}/v1/status`, { method: 'DELETE' });
        return { hasEvents: events > 0, allow: headers.get('allow') };
      },
      { url, job: jobs[0]! },
    );
    expect(seen).toEqual({ hasEvents: true, allow: 'GET, HEAD' });
  });

  test('a page of another origin gets nothing, even with a token', async () => {
    const code = await other.evaluate(
      (access) =>
        anwansi
          .createClient(access)
          .status()
          .catch((error) => error.code),
      { url, token },
    );
    expect(code).toBe('CLIENT_UNREACHABLE');
  });
});
