// Goal: while an attacker keeps every pool full of heavy transactions above the minimum price, a plain
// `account send` gets through and pays once, and a table is created and completes a transition.
// Method: run four real nodes in one process, and a peer without a seat that keeps refilling the pools.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import type { Network } from '../../../node/base/interfaces.ts';
import { accountSend } from '../../../node/cli/account/account.ts';
import { transact } from '../../../node/client/accounts/transaction.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { type Listening, startApi } from '../../../node/validator/api/server.ts';
import { type AnwansiNode, startNode } from '../../../node/validator/runtime/node.ts';
import {
  type Action,
  signedTransactionCodec,
  transactionId,
} from '../../../protocol/account/transaction.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { devAccount, devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { pooledTransactionCountMax } from '../../../protocol/replica/transaction-pool.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { createMemoryNetworks } from '../../support/network/memory-network.ts';
import { testApi } from '../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../support/nodes/in-process.ts';
import { accountsBatch, recordAt, tableOwner } from '../../support/tables/owner.ts';
import { until } from '../../support/until.ts';

const timeoutMs = 240_000;
const floodPrice = 20n;
const strangers = Array.from({ length: 64 }, (_, at) => nativeKeys(hash('dev', 'stranger', at)));
const nothing: Action = { kind: 'table', change: { kind: 'delete', table: hash('dev', 'none') } };

let machines: Machines;
let nodes: readonly AnwansiNode[];
let api: Listening;
let peer: Network;
let stopFlood: () => Promise<void>;
const poolSize = (node: AnwansiNode): number => node.state().pool.transactions.waiting.size;
const tokensOf = (key: Uint8Array): bigint =>
  new StateCursor(nodes[0]!.state().final.map).tokens(key);

beforeAll(async () => {
  const { nonce: _, ...dev } = devGenesis({
    seats: 4,
    nonce: new Uint8Array(32),
    timeMs: Date.now(),
    version: defaultRules,
  });
  const funded = strangers.map(({ publicKey }) => ({ key: publicKey, tokens: 10n ** 7n }));
  machines = await createMachines(4, {
    changes: { ...dev, accounts: [...dev.accounts, ...funded] },
  });
  const { genesis, executor, scratch, directoryOf } = machines;
  const networks = createMemoryNetworks();
  nodes = await Promise.all(
    [0, 1, 2, 3].map((seat) =>
      startNode({
        genesis,
        seat,
        executor,
        keys: nativeKeys(devSeatSeed(seat)),
        network: networks.create(`seat ${seat}`),
        directory: directoryOf(seat),
        blobQuotaBytes: 2 ** 28,
      }),
    ),
  );
  const node = nodes[0]!;
  const { app, deps } = testApi({ node, executor, scratch });
  api = await startApi({ app, host: '127.0.0.1', port: 0, allowRemote: false, log: deps.log });
  peer = networks.create('stranger');
  await peer.start({
    judge: () => ({ verdict: 'ignore', code: 'NONE' }),
    heard: () => {},
    answer: () => Promise.reject(new Error('a stranger answers nothing')),
  });
  let nonce = 0;
  const timer = setInterval(() => {
    const count = Math.min(80, 2 + pooledTransactionCountMax - Math.min(...nodes.map(poolSize)));
    for (let sent = 0; sent < count; sent++) {
      const keys = strangers[nonce % strangers.length]!;
      const signed = signedTransfer(keys, keys.publicKey, node.state().final, {
        nonce: BigInt(nonce++),
        price: 32n * floodPrice,
        priceMax: 10n ** 4n,
        latestMs: node.state().final.header.timeMs + 55_000,
        // This makes 32 parts. Only one such transaction fits in a block, so the minimum price barely
        // rises.
        actions: Array(13).fill(nothing),
      });
      peer.publish('jobs', signedTransactionCodec.encode(signed));
    }
  }, 100);
  stopFlood = async () => {
    clearInterval(timer);
    await peer.stop();
  };
  await until('the pool is full', () => poolSize(node) >= pooledTransactionCountMax, timeoutMs);
});

afterAll(async () => {
  await stopFlood?.();
  await api?.stop();
  await Promise.all(nodes.map((node) => node.stop()));
  await machines.remove();
});

async function expectFlood(): Promise<void> {
  const { entryPrice } = await createClient({ url: api.address }).status();
  expect(BigInt(entryPrice!)).toBeGreaterThan(floodPrice);
}

test('account send outbids the flood and pays once', async () => {
  const before = tokensOf(devAccount(0).publicKey);
  const words = ['account', 'send', '--to', 'dev1', '--tokens', '5', '--json'];
  const { document } = await runWords([accountSend], [...words, '--api', api.address]);
  const price = BigInt(document.data.price);
  expect(price).toBeLessThanOrEqual(floodPrice + 1n);
  expect(before - tokensOf(devAccount(0).publicKey)).toBe(5n + price);
  await expectFlood();
});

const editOf = (table: Uint8Array, batch: Uint8Array): Action => ({
  kind: 'table',
  change: {
    kind: 'apply',
    table,
    tag: 1n,
    batch: { cid: blobCid(batch), bytes: batch.length },
    each: null,
    isEdit: true,
    program: null,
    fuel: 1n,
    rounds: 1,
    expected: null,
    budget: 10n ** 6n,
  },
});

test('a table completes a transition, and no pool accepts a batch that no node has', async () => {
  const node = nodes[0]!;
  const client = createClient({ url: api.address });
  const order = (action: Action) => transact({ node: client, actions: [action] });
  const table = tableAddress(node.rules.network, tableOwner.publicKey, 'bank');
  const settings = { program: null, writers: null, lossExponent: 9, adversary: 'max' } as const;
  await order({ kind: 'table', change: { kind: 'create', name: 'bank', ...settings } });
  const bogus = signedTransfer(tableOwner, table, node.state().final, {
    price: 1_000n,
    priceMax: 1_000n,
    actions: [editOf(table, accountsBatch(11))],
  });
  peer.publish('jobs', signedTransactionCodec.encode(bogus));
  await expect(client.submitTransaction(bogus)).rejects.toMatchObject({
    code: 'TABLE_BATCH_MISSING',
  });
  // The node that receives the transaction fetches the batch from the node that has it.
  const batch = accountsBatch(10);
  await nodes[2]!.blobs.put(batch);
  expect(await order(editOf(table, batch))).toMatchObject({ state: 'ordered' });
  expect(await recordAt(node, table, 0, timeoutMs)).toMatchObject({
    outcome: { kind: 'done', rows: 10 },
  });
  for (const one of nodes) expect(one.transaction(transactionId(bogus.transaction))).toBeNull();
  await expectFlood();
});
