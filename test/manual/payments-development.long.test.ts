// Goal: the payments guide's preparation of a development network provides what its later blocks need.
// Method: run its blocks up to the new ledger, and then read a row with the back end's key, token and trust file.
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, startAnwansi } from '../support/cli/anwansi-process.ts';
import { codeBlocks, paste } from '../support/cli/pasted.ts';
import { until } from '../support/until.ts';

test('the back end can use a ledger on a development network', async () => {
  const place = newPlace();
  const dev = startAnwansi('dev --nodes 4 --data-dir net --api-port 0 --json'.split(' '), {
    place,
  });
  onTestFinished(async () => {
    dev.child.kill();
    await dev.ended;
    place.remove();
  });
  await until('it starts', () => dev.out().includes('\n'));
  const { api } = JSON.parse(dev.out().split('\n')[0]!);
  const [, prepare, setUp] = codeBlocks('docs/guides/payments.md', 'sh');
  expect(prepare).toContain('net/trust.json');
  const backEnd = '--key-file backend.key --token-file backend.token --trust trust.json';
  const read = `anwansi table get "$(cat table.txt)" account/issuer ${backEnd}   # "balance":0`;
  await paste(`${prepare}${setUp}${read}`, {
    cwd: place.directory,
    env: { ...process.env, ANWANSI_API: api },
  });
});
