// Goal: a browser store keeps working after its database is cleared or deleted, and reports a full
// quota.
// Method: Chromium loads a page from a loopback server. The DevTools protocol clears and limits
// storage.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buildSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';

const contents = `
  import { browserStore, latest, openPeer } from 'anwansi/replicate';
  navigator.storage.persist = async () => (globalThis.asked = true);
  globalThis.open = () => openPeer({ store: browserStore('a') });
  globalThis.peer = open();
  const { put } = peer.collection('c', latest);
  globalThis.write = (key, bytes) =>
    put(key, crypto.getRandomValues(new Uint8Array(bytes))).then(() => 'stored', ({ code }) => code);`;

// Skipped if Chromium is not installed.
test.skipIf(chromiumPath === null)(
  'a page reports a full quota, and keeps writing after its database is cleared or deleted',
  async () => {
    const built = buildSync({
      stdin: { contents, resolveDir: packageRoot },
      bundle: true,
      write: false,
    });
    const server = createServer((_request, response) => {
      response.setHeader('content-type', 'text/html; charset=utf-8');
      response.end(`<script>${built.outputFiles![0]!.text}</script>`);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { context, close } = await startChromium(chromiumPath!);
    onTestFinished(close);
    const page = await context.newPage();
    const debugging = await context.newCDPSession(page);
    // The page writes its key when it loads, and Chromium then remembers how much space was free.
    await debugging.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 600_000 });
    await page.goto(origin);
    await page.evaluate('peer.publicKey()');
    const ends = new Set<unknown>();
    for (let at = 0; at < 40; at++) ends.add(await page.evaluate(`write('${at}', 30000)`));
    expect([...ends, await page.evaluate('asked')]).toEqual(['stored', 'COLLECTION_FULL', true]);
    await debugging.send('Storage.overrideQuotaForOrigin', { origin });
    await debugging.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' });
    // A call that is interrupted by the clearing fails, so retry.
    await expect.poll(() => page.evaluate(`write('k', 1)`), { timeout: 30_000 }).toBe('stored');
    await page.evaluate(
      `new Promise((done) => (indexedDB.deleteDatabase('anwansi/a').onsuccess = done))`,
    );
    expect(await page.evaluate(`write('k', 1)`)).toBe('stored');
    expect(await page.evaluate('open().publicKey()')).toBe(await page.evaluate('peer.publicKey()'));
  },
);
