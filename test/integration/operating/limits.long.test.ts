// Goal: a network that runs out of table space, and then of tokens, continues after a motion each.
// Method: four validator processes, whose owners have no tokens, under a stream of payments with retries.
import { expect, onTestFinished, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { founders } from '../../support/nodes/consortium.ts';
import { newLedgerNetwork } from '../../support/tables/ledger-network.ts';
import { newPayments } from '../../support/tables/payments.ts';
import { until } from '../../support/until.ts';

const funds = 1_000_000;

test('payments continue after a motion for space and one for tokens', {
  timeout: 600_000,
}, async () => {
  const network = newLedgerNetwork(10);
  const { cli, json, client, firms } = network;
  onTestFinished(network.remove);
  await network.found('--open --admit --table-bytes 3000', funds);
  await Promise.all(founders.map((name) => network.start(name)));
  await network.advances(...founders);
  await network.createTable();
  const payer = network.accountAt('a').keys.publicKey;
  const { key: other } = await json('a', 'account key --key-file other.key');
  const send = (name: string, keyFile: string, tokens: number) =>
    cli(name, `account send --to ${other} --tokens ${tokens} --key-file ${keyFile}`);
  await Promise.all(founders.map((name) => send(name, `${name}/keys/seat.key`, funds - 1)));
  const vote = async (name: string, flags: string) => {
    const { out, err } = await cli(name, `node vote ${flags}`);
    return out + err;
  };

  const payments = newPayments(network);
  const stream = await payments.stream(4, ['a', 'b']);
  await until('the tables are full', () => stream.errors.TABLES_FULL !== undefined);
  const more = '--number 1 --table-bytes 1MB';
  expect(await vote('a', more)).toContain('has 1 of the 3 votes');
  expect(await vote('b', more)).toContain('has 2 of the 3 votes');
  expect(await vote('b', '')).toContain(
    '2 for `anwansi node vote --number 1 --table-bytes 1000000`',
  );
  expect((await client('b').status()).tableSpace!.limitBytes).toBe(3_000);
  expect(await vote('c', more)).toContain('has passed');
  await stream.progress(4);

  // What is left pays for a few more payments.
  await until('the payer has almost nothing', async () => {
    const tokens = Number((await client('a').account(payer)).tokens);
    if (tokens > 1_000) await send('a', 'jobs.key', tokens - 500).catch(() => undefined);
    return stream.errors.TRANSACTION_TOKENS !== undefined;
  });
  const issue = `--number 2 --issue ${funds} --to ${hex(payer)}`;
  for (const name of ['b', 'c']) expect(await vote(name, issue)).toContain('of the 3 votes');
  for (const name of ['d', 'a', 'a']) expect(await vote(name, issue)).toContain('has passed');
  await stream.progress(4);

  for (const name of ['a', 'b', 'c']) await vote(name, '--number 3 --least-fee 3');
  await stream.progress(4);
  await stream.finish();
  await payments.expectRows('d');
  const job = await cli('a', 'run primes --params {"from":0,"to":100} --key-file jobs.key');
  expect(job.err).toContain('now charges 3 tokens');

  const { issued, leastFee, log } = await json('d', 'node vote');
  expect([issued, leastFee]).toEqual([`${funds}`, '3']);
  expect(log.changes).toMatchObject([
    { details: { number: 3, kind: 'fee', tokens: '3' } },
    { details: { number: 2, kind: 'issue', to: hex(payer) }, actor: firms.d!.key },
    { details: { number: 1, kind: 'space', bytes: 1_000_000 } },
  ]);
  await network.expectAgreement();
});
