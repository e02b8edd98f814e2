// Goal: a verifier that runs programs in workers also checks the number of generated items.
// Method: give anwansi-verify a receipt with the right number, and one with an item too many.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { verifierText } from '../../../packaging/bundle.ts';
import { primes } from '../../support/choices/program.ts';
import { signedReceipt } from '../../support/choices/submission.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
afterAll(remove);

test('anwansi-verify gives no verdict for a wrong number of items', async () => {
  writeFileSync(join(directory, 'verifier.mjs'), verifierText());
  const report = async (items: number) => {
    writeFileSync(join(directory, 'receipt'), await signedReceipt({ ...primes, items }));
    const words = ['verifier.mjs', 'receipt', '--trust', 'dev'];
    return spawnSync(process.execPath, words, { cwd: directory, encoding: 'utf8' });
  };
  expect((await report(1)).status).toBe(0);
  expect(await report(2)).toMatchObject({
    status: 5,
    stdout: expect.stringContaining('the job ran 2 items, but'),
  });
});
