// Goal: a transaction is found by its id or its first digits, until its block is pruned.
// Method: three blocks with one transfer each, in a store in memory.
import { expect, test } from 'vitest';
import {
  completeId,
  pruneTransactions,
  readTransaction,
  transactionChanges,
} from '../../../../node/validator/storage/chain/transaction-index.ts';
import { transactionId } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { blockItemCodec } from '../../../../protocol/ledger/block.ts';
import { fakeWorld } from '../../../support/ledger/world.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

test('finds transactions, and forgets only those of pruned blocks', async () => {
  const { header } = fakeWorld(4, 3).tip;
  const [key, signature] = [new Uint8Array(32), new Uint8Array(64)];
  const transfers = [1n, 2n, 3n].map((nonce) => ({
    account: key,
    nonce,
    latestMs: 1,
    price: 1n,
    network: key,
    actions: [{ kind: 'transfer', to: key, tokens: 1n }] as const,
  }));
  const blocks = transfers.map((transaction, at) => ({
    header: { ...header, height: at + 1 },
    items: [blockItemCodec.encode({ kind: 'transaction', signed: { transaction, signature } })],
    signature,
  }));
  const ids = transfers.map(transactionId);
  const charge = { tokens: 7n, failure: 'TRANSACTION_TOKENS' };
  const store = openMemoryStore();
  await store.batch(transactionChanges(blocks, new Map([[hex(ids[2]!), charge]])), {
    durable: false,
  });
  const found = () => Promise.all(ids.map((id) => readTransaction(store, id)));
  const kept = [
    { height: 2, charge: null },
    { height: 3, charge },
  ];
  expect(await found()).toEqual([{ height: 1, charge: null }, ...kept]);
  const digits = hex(ids[0]!).slice(0, 5);
  expect(await completeId(store, 'transaction', digits, 9)).toEqual([hex(ids[0]!)]);
  await pruneTransactions(store, 2);
  expect(await found()).toEqual([null, ...kept]);
  expect(await completeId(store, 'transaction', digits, 9)).toEqual([]);
});
