// Goal: `verify --input` says how it compared a folder, and which file differs if the receipt shows that.
// Method: verify released receipts against their inputs, before and after changing a file.

import { appendFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { verify } from '../../../../node/cli/verify/verify.ts';
import type { ReadItem } from '../../../../node/program/input.ts';
import { compareInput } from '../../../../node/verifier/jobs/input.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { unpackRelease } from '../../../fixtures/release-0.2-second/unpack.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const { directory, remove } = newPlace();
beforeAll(() => unpackRelease(directory));
afterAll(remove);

async function inputLine(receipt: string, folder: string): Promise<string | undefined> {
  const words = ['verify', receipt, '--trust', 'trust.json', '--input', folder];
  return (await runWords([verify], words, { directory })).out.match(/^input .*/m)?.[0];
}

test('the input of a query is compared after parsing', async () => {
  expect(await inputLine('orders.receipts', 'orders')).toContain('(compared after parsing)');
  const file = join(directory, 'orders', readdirSync(join(directory, 'orders')).at(-1)!);
  appendFileSync(file, 'Accra,1\n');
  expect(await inputLine('orders.receipts', 'orders')).toContain('at least one file differs');
});

test('the receipt of a command does not mention parsing, and cannot name the file', async () => {
  expect(await inputLine('outputs.receipt', 'logs')).toMatch(/the same as \S+$/);
  appendFileSync(join(directory, 'logs', 'b.log'), 'more\n');
  expect(await inputLine('outputs.receipt', 'logs')).toContain('cannot show which file differs');
});

test('a bundle names the file of the first item that it does not list', async () => {
  const files = ['a', 'b', 'c'];
  const read = async (_: unknown, keep: (item: ReadItem) => Promise<unknown>) => {
    for (const file of files) await keep({ bytes: Buffer.from(file), file, line: 0, start: 0 });
    return { reading: null, notes: [] };
  };
  const listed = ['a', 'x', 'c'].map((text) => blobCid(Buffer.from(text)));
  const { comparison } = await compareInput(
    { name: 'in', isSingle: true, source: { files, read } } as never,
    { items: 3, listed, match: () => 'different' } as never,
  );
  expect(comparison).toMatchObject({ where: 'the first mismatch is in b' });
});
