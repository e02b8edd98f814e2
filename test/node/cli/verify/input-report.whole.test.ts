// Goal: `verify --input` says how it compared a folder, and which file differs if the receipt shows that.
// Method: verify released receipts against their inputs, before and after changing a file.
import { appendFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { verify } from '../../../../node/cli/verify/verify.ts';
import { unpackRelease } from '../../../fixtures/released-3/unpack.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const { directory, remove } = newPlace();
beforeAll(() => unpackRelease(directory));
afterAll(remove);

async function inputLine(receipt: string, folder: string): Promise<string | undefined> {
  const words = ['verify', receipt, '--trust', 'trust.json', '--input', folder];
  return (await runWords([verify], words, { directory })).out.match(/^input .*/m)?.[0];
}

test('a bundle names the file that differs', async () => {
  expect(await inputLine('orders.receipts', 'orders')).toContain('(compared after parsing)');
  const file = join(directory, 'orders', readdirSync(join(directory, 'orders')).at(-1)!);
  appendFileSync(file, 'Accra,1\n');
  expect(await inputLine('orders.receipts', 'orders')).toContain(`first mismatch is in ${file}`);
});

test('the receipt of a command does not mention parsing, and cannot name the file', async () => {
  expect(await inputLine('outputs.receipt', 'logs')).toMatch(/the same as \S+$/);
  appendFileSync(join(directory, 'logs', 'b.log'), 'more\n');
  expect(await inputLine('outputs.receipt', 'logs')).toContain('cannot show which file differs');
});
