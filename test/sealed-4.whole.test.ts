// Goal: rules 4 are frozen. Data stored under them must always open, resume and verify.
// Method: fixtures/rules-4 holds a network that ran jobs, machines, tables and a seat change, and was
// stopped during a transition. A fresh node applies all its blocks with the current code.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createClient } from '../node/client/http/http.ts';
import { freePort } from '../node/validator/operator/dev-network.ts';
import { commandLine } from './fixtures/released-2/checkout.ts';
import { newPlace, packageRoot } from './support/cli/anwansi-process.ts';
import { type Answer, broken } from './support/released/released.ts';
import { until } from './support/until.ts';

const fixture = (name: string) => readFileSync(join(import.meta.dirname, 'fixtures/rules-4', name));
const answers: Record<'offline' | 'online', readonly Answer[]> = JSON.parse(
  fixture('answers.json').toString(),
);
const { directory, remove } = newPlace();
const { start, ask, run, dev } = commandLine(packageRoot, directory);
const words = (line: string): string[] => line.split(' ');

beforeAll(() => {
  const input = brotliDecompressSync(fixture('files.tar.br'));
  execFileSync('tar', ['-x'], { cwd: directory, input });
});
afterAll(remove);

test('receipts and proofs verify, but not with the trust file of another network', async () => {
  for (const was of answers.offline) expect(broken(was, await ask(was.words))).toEqual([]);
  const other = join(import.meta.dirname, 'fixtures/rules-2/trust.json');
  expect((await ask(['verify', 'row.proof', '--trust', other])).exitCode).toBe(5);
});

test('the interrupted transition completes once, and a new node applies all blocks', async () => {
  const { api, joining, close } = await dev('net');
  onTestFinished(close);
  const data: unknown[] = [];
  for (const was of answers.online) {
    const is = await ask(was.words, api);
    expect(broken(was, is)).toEqual([]);
    data.push(is.documents.at(-1)!.data);
  }
  const { root } = answers.online[0]!.documents.at(-1)!.data as { root: string };
  expect(data).toMatchObject([{ resumed: true, version: 4, root }, { root }, {}, { answer: 7 }]);

  const port = await freePort();
  const [init = '', follow = ''] = joining.replaceAll('anwansi ', '').split(' && ');
  await run(words(init));
  const newcomer = start(words(follow.replace('--api-port 0', `--api-port ${port}`)));
  onTestFinished(async () => {
    newcomer.child.kill();
    await newcomer.ended;
  });
  const heightAt = async (url: string) => (await createClient({ url }).status()).final.height;
  const url = `http://127.0.0.1:${port}`;
  const height = await heightAt(api);
  await until('it has caught up', async () => (await heightAt(url).catch(() => 0)) >= height);
  // The new node's only peer holds only some of the pages.
  const exported = (from: string) => run(words(`table export bank --out rows.jsonl --api ${from}`));
  const { rows } = await exported(api);
  expect(await exported(url)).toMatchObject({ version: 4, root, rows });
});
