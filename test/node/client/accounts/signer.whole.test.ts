// Goal: every call of the library works with an asynchronous signer. A signer that fails, hangs or returns
// a wrong signature ends the call with its code, and nothing is sent.
// Method: wrap a development account's keys in such signers, and use them on a network of four.
import { afterAll, expect, test, vi } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import {
  type AccountKeys,
  createClient,
  devAccount,
  openAccount,
  openTable,
  openTables,
  publishAddress,
  run,
  transact,
} from '../../../../node/client/index.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { seedOf } from '../../../../protocol/crypto/signature.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import items from '../../../support/definition/items.ts';
import { buildItems } from '../../../support/definition/model.ts';
import { startTestNetwork } from '../../../support/nodes/test-network.ts';

const network = await startTestNetwork();
afterAll(network.stop);
const client = createClient({ url: network.url });
const submitTransaction = vi.fn(client.submitTransaction);
const node = { ...client, submitTransaction };
const own = devAccount(1);
const keysWith = (sign: AccountKeys['sign']): AccountKeys => ({ publicKey: own.publicKey, sign });
const remote = keysWith(async (message) => Buffer.from(own.sign(message)));
const ofAnother = keysWith(async (message) => devAccount(2).sign(message));

const table = 'items';
await (await openTables({ node, keys: remote })).create(table, { program: await buildItems() });
const settings = { operator: hex(own.publicKey), step: 1 };
const line = { key: 'x', message: 1 };
const actions = [{ kind: 'transfer', to: devAccount(3).publicKey, tokens: 1n }] as const;
const job = { node, input: utf8('to be'), trust: 'dev' } as const;

const calls: Record<string, (keys: AccountKeys) => Promise<unknown>> = {
  transact: async (keys) => expect((await transact({ node, keys, actions })).state).toBe('ordered'),
  run: async (keys) => expect((await run('wordcount', { ...job, keys })).verdict).toBe('verified'),
  forget: async (keys) =>
    node.forget(['ab'.repeat(32)], { keys, network: networkId(await node.genesis()) }),
  writer: async (keys) => (await openTables({ node, keys })).writer(table).send(line),
  openTable: async (keys) =>
    (await openTable(items, { node, keys, table, trust: 'dev' })).setSettings(settings),
};

test.each(Object.keys(calls))('%s awaits the signer, and checks its signature', async (name) => {
  await calls[name]!(remote);
  await expect(calls[name]!(ofAnother)).rejects.toMatchObject({ code: 'ACCOUNT_SIGNATURE_WRONG' });
});

test('an address record with a wrong signature is not sent', async () => {
  const publish = (keys: AccountKeys) => publishAddress(node, { keys, places: [] });
  await expect(publish(ofAnother)).rejects.toMatchObject({ code: 'ACCOUNT_SIGNATURE_WRONG' });
  // This node keeps no address records.
  await expect(publish(remote)).rejects.toMatchObject({ code: 'API_NOT_FOUND' });
});

const cause = new Error('access denied');
const wrong = { code: 'ACCOUNT_SIGNATURE_WRONG' };

test.each<[string, AccountKeys, object]>([
  ['rejects', keysWith(() => Promise.reject(cause)), { code: 'ACCOUNT_SIGNER_FAILED', cause }],
  ['throws', keysWith(() => JSON.parse('')), { code: 'ACCOUNT_SIGNER_FAILED' }],
  ['returns text', keysWith((message) => hex(own.sign(message)) as never), wrong],
  ['returns too little', keysWith((message) => own.sign(message).subarray(1)), wrong],
  ['changes the message', keysWith((message) => own.sign(message.fill(0))), wrong],
  ['comes from another seed', { ...own, sign: devAccount(2).sign }, wrong],
])('nothing is sent if the signer %s', async (_, keys, expected) => {
  submitTransaction.mockClear();
  await expect(calls.writer!(keys)).rejects.toMatchObject({ ...expected, mayBeApplied: false });
  expect(submitTransaction).not.toHaveBeenCalled();
});

test('a signal ends a write whose signer hangs, and its late signature is not sent', async () => {
  const stop = new AbortController();
  const late = Promise.withResolvers<void>();
  const keys = keysWith(async (message) => {
    stop.abort(new Error('stopped'));
    await late.promise;
    return own.sign(message);
  });
  const tables = await openTables({ node, keys });
  submitTransaction.mockClear();
  await expect(
    tables.apply(table, { messages: [line], signal: stop.signal }),
  ).rejects.toMatchObject({
    message: 'stopped',
    mayBeApplied: false,
  });
  late.resolve();
  await node.status();
  expect(submitTransaction).not.toHaveBeenCalled();
});

test('a timeout ends a write whose signer hangs', async () => {
  const tables = await openTables({ node, keys: keysWith(() => new Promise(() => {})) });
  const timedOut = { code: 'TABLE_WRITE_TIMEOUT' };
  const timeoutMs = 500;
  await expect(tables.apply(table, { messages: [line], timeoutMs })).rejects.toMatchObject(
    timedOut,
  );
  await expect(tables.writer(table).send(line, { timeoutMs })).rejects.toMatchObject(timedOut);
});

test('only a seed can seal a context', async () => {
  const account = await openAccount({ node, keys: remote });
  await expect(account.seal('disk', {}, 'report')).rejects.toThrow('seed');
});

test('only the unchanged keys of a seed skip the check', () => {
  const hasSeed = (keys: AccountKeys): boolean => seedOf(keys) !== undefined;
  expect([own, { ...own }, nativeKeys(new Uint8Array(32))].map(hasSeed)).not.toContain(false);
  const mixed = { ...own, publicKey: devAccount(2).publicKey };
  expect([mixed, remote].map(hasSeed)).not.toContain(true);
});
