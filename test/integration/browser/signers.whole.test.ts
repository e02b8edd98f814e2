// Goal: a program accepts what a real browser signs with a passkey or a stored key, also after the page has lost
// its storage, and refuses the same passkey from a page that it does not name.
// Method: Chromium signs with a virtual authenticator, and a built program runs the requests on a table in memory.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type * as library from '../../../node/client/index.ts';
import { type RequestSigner, signRequest } from '../../../node/client/requests/request.ts';
import { type Browser, chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { bundle } from '../../fixtures/browser/document.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

/** The global variables of the page. */
declare const anwansi: typeof library;
declare const window: { signer: library.UserSigner };

const sourceFor = (origin: string) => `import { runSigned } from 'anwansi:requests';
const passkeys = { relyingParty: 'localhost', origins: ['${origin}'] };
export const transact = (message, db, context) =>
  runSigned(message, db, context, ({ body }) => body, { passkeys });`;

// It needs Debian's chromium.
describe.skipIf(chromiumPath === null)('in a browser', () => {
  const sites = [0, 1].map(() => createServer((_, response) => response.end('<!doctype html>')));
  const originOf = (site: number, host = 'localhost') =>
    `http://${host}:${(sites[site]!.address() as AddressInfo).port}`;
  let browser: Browser;
  let page: Page;
  let table: Awaited<ReturnType<typeof memoryTable>>;
  let saved: library.SavedPasskey;

  beforeAll(async () => {
    await Promise.all(sites.map((site) => once(site.listen(0, '127.0.0.1'), 'listening')));
    table = await memoryTable(await buildTableProgram(sourceFor(originOf(0))), new Map(), '/');
    const { outputFiles } = await bundle({
      stdin: { contents: `export * from 'anwansi/client';`, resolveDir: import.meta.dirname },
      globalName: 'anwansi',
    });
    browser = await startChromium(chromiumPath!);
    page = await browser.context.newPage();
    await page.addInitScript({ content: `${outputFiles![0]!.text};window.anwansi = anwansi` });
    const devtools = await browser.context.newCDPSession(page);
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
    await page.goto(originOf(0));
    saved = await page.evaluate(
      async () => (await anwansi.createPasskey({ userName: 'ama' })).saved,
    );
  });
  afterAll(async () => {
    await browser?.close();
    for (const site of sites) site.close();
  });

  /** Sends a request that the page's signer has signed. */
  async function send() {
    const { id, ...key } = await page.evaluate(() => {
      const { kind, publicKey, id } = window.signer;
      return { kind, publicKey, id };
    });
    const signer: RequestSigner = {
      ...key,
      sign: (text) => page.evaluate((bytes) => window.signer.sign(bytes), text),
    };
    const body = { key: 'k', body: 'hello', deadlineMs: table.timeMs + 60_000 };
    return { id, outcome: await table.send(await signRequest(signer, table.scope, body)) };
  }

  async function expectAccepted(): Promise<string> {
    const { id, outcome } = await send();
    expect(outcome).toEqual(['done', { signer: id, reply: 'hello' }]);
    return id;
  }

  const useSaved = () =>
    page.evaluate((passkey) => {
      window.signer = anwansi.passkeyOf(passkey);
    }, saved);

  test('a stored passkey signs, and is found again without the storage', async () => {
    await page.reload();
    await useSaved();
    const id = await expectAccepted();
    await page.reload();
    await page.evaluate(async () => {
      window.signer = await anwansi.findPasskey();
    });
    expect(await expectAccepted()).toBe(id);
  });

  test.each(['ed25519', 'p256'] as const)('a stored %s key signs', async (kind) => {
    const id = await page.evaluate(async (kind) => {
      const created = await anwansi.createSigner(kind);
      window.signer = await anwansi.signerOf(structuredClone(created.keys));
      return created.id;
    }, kind);
    expect(await expectAccepted()).toBe(id);
  });

  test('the passkey is refused from another origin of its site', async () => {
    await page.goto(originOf(1));
    await useSaved();
    expect((await send()).outcome).toEqual(['refused', expect.stringContaining('origin')]);
  });

  test('a page at an IP address is told that it cannot have passkeys', async () => {
    await page.goto(originOf(0, '127.0.0.1'));
    const code = await page.evaluate(() =>
      anwansi.createPasskey({ userName: 'ama' }).catch((error) => error.code),
    );
    expect(code).toBe('SIGNER_UNSUPPORTED');
  });
});
