/** Tests the relay over HTTP, with a table in memory. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createSigner } from 'anwansi/client';
import { memoryTable } from 'anwansi/table/test';
import { expect, onTestFinished, test } from 'vitest';
import { createRelay } from '../server/relay.ts';
import definition from '../source/program.ts';

test('the relay submits signed requests, and nothing else', async () => {
  const wallet = await memoryTable(definition);
  const server = createServer(createRelay(wallet)).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const post = async (value: unknown) =>
    (await fetch(url, { method: 'POST', body: JSON.stringify(value) })).status;

  const request = await wallet.join.sign({ name: 'ama' }, { signer: await createSigner() });
  expect(await post(request)).toBe(200);
  expect(await post({ key: 'addShop', message: { input: { id: 'a', name: 'A' } } })).toBe(400);
  expect(await post('x'.repeat(5_000))).toBe(413);
  const { rows } = await wallet.$rows.accounts.list('byName');
  expect(rows.map(({ value }) => value.name)).toEqual(['ama']);
});
