// Goal: the first commands on a development network work as the manual shows them.
// Method: follow three pages in a terminal, on one network. It has four validators, to save time.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { blocksOf, codeBlocks, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const guide = 'docs/guides/development-network.md';
beforeAll(() => terminal.startDev(`${devFlags(guide)} --nodes 4`));

test('the check of an installation and the jobs of the guide count the primes', async () => {
  await terminal.follow('docs/start/install.md');
  // The first block starts the network.
  await terminal.follow(blocksOf(guide).slice(1));
  expect(terminal.history.length).toBeGreaterThanOrEqual(7);
  const jobs = terminal.history.filter(({ text }) => text.startsWith('anwansi run'));
  expect(jobs.map(({ out }) => out.trim())).toEqual(['78498', '78498', '78498']);
});

test('the back end of the payments guide can read its ledger', async () => {
  const [, prepare, setUp] = codeBlocks('docs/guides/payments.md', 'sh');
  expect(prepare).toContain('net/trust.json');
  const backEnd = '--key-file backend.key --token-file backend.token --trust trust.json';
  const read = `anwansi table get "$(cat table.txt)" account/issuer ${backEnd}   # "balance":0`;
  await terminal.paste(`${prepare}${setUp}${read}`);
});
