// Goal: the verifier that a web page imports is small, needs neither Node nor a network, and can be
// embedded in HTML.
// Method: bundle it, and search the text. `browser.long.test.ts` runs it in Chromium.
import { gzipSync } from 'node:zlib';
import type { BuildOptions } from 'esbuild';
import { expect, test } from 'vitest';
import { bundle, bundleVerifier, bundleWorker } from '../../fixtures/browser/document.ts';
import { budgets } from '../../support/budgets.ts';

const compressedBytes = (text: string): number => gzipSync(text, { level: 9 }).length;

/** Matches the APIs that load more code or use the network. */
const networkWords =
  /\b(require|importScripts|fetch|XMLHttpRequest|WebSocket|EventSource|WebTransport|RTC\w+|sendBeacon|(import|eval|Function)(?=\())\b/g;

test('imports no Node module and references no network API', async () => {
  const { text, inputs } = await bundleVerifier();
  expect(text.match(/['"`]node:\w+/g)).toBeNull();
  expect(text.match(networkWords)).toBeNull();
  expect('fetch(a); import("b")'.match(networkWords)).toHaveLength(2);
  const own = /(^|\/)(protocol\/|contracts-sim\/|<stdin>$)/;
  const packages = /\/node_modules\/(cborg|@noble\/\w+)\//;
  expect(inputs.filter((path) => !own.test(path) && !packages.test(path))).toEqual([]);
  const twin = bundle({ stdin: { contents: "import 'node:fs';", resolveDir: '.' } });
  await expect(twin).rejects.toThrow('node:fs');
});

test('uses process and Buffer only behind the feature checks of cborg', async () => {
  const free = { process: 'freeProcess', Buffer: 'freeBuffer' };
  const used = async (options: BuildOptions = {}): Promise<readonly string[]> => {
    const { text } = await bundleVerifier({ define: free, ...options });
    return [...new Set(text.match(/\bfree(Process|Buffer)\b|\bglobalThis\.\w+/g))].sort();
  };
  const crypto = 'globalThis.crypto';
  expect(await used()).toEqual(['globalThis.Buffer', crypto, 'globalThis.process']);
  // If `process` is undefined, the bundler removes all code that depends on it.
  expect(await used({ define: { ...free, 'globalThis.process': 'undefined' } })).toEqual([crypto]);
  const stdin = { contents: 'export const a = Buffer.from(process.argv);' };
  expect(await used({ stdin })).toEqual(['freeBuffer', 'freeProcess']);
});

test('contains no raw or escaped NUL, which HTML would replace with another character', async () => {
  const nul = /\0|\\(0(?!\d)|x00|u0000|u\{0+\})/g;
  const texts = [(await bundleVerifier()).text, await bundleWorker()];
  expect(texts.flatMap((text) => text.match(nul) ?? [])).toEqual([]);
  const stdin = { contents: 'export const tag = (a) => a + "\\0";' };
  expect((await bundleVerifier({ stdin })).text.match(nul)).toHaveLength(1);
});

test('stays within the size limits', async () => {
  const verifier = await bundleVerifier();
  const worker = await bundleWorker();
  expect(compressedBytes(verifier.text)).toBeLessThan(budgets.compressedBytes.verifier);
  expect(compressedBytes(worker)).toBeLessThan(budgets.compressedBytes.worker);
});
