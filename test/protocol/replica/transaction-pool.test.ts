// Goal: only an offer that will actually be paid displaces another, and a flood cannot keep a better
// bid, a holder's confirmation or evidence out of a block.
// Method: run the real pool on a bare ledger, and check its invariants over random sequences of offers.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type {
  Action,
  SignedTransaction,
  Transaction,
} from '../../../protocol/account/transaction.ts';
import { hex } from '../../../protocol/bytes.ts';
import { voteCodec, voteMessage } from '../../../protocol/consensus/message.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  emptyTransactions,
  entryPrice,
  insertTransaction,
  isWaiting,
  offeredTransactions,
  overtakes,
  pooledTransactionCountMax,
  pruneTransactions,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { fakeKeys } from '../../support/ledger/world.ts';
import { TableWorld } from '../../support/tables/world.ts';

const keys = fakeKeys(1);
const funds = 1_000_000n;
const user = 1;
const flooders = { first: 10, count: 16 };
const accounts = Array.from({ length: 30 }, (_, at) => ({
  key: keys.account(at).publicKey,
  tokens: at === 0 ? 10n ** 9n : funds,
}));
const transfer = (tokens: bigint): Action => ({ kind: 'transfer', to: accounts[0]!.key, tokens });
const nothing: Action = { kind: 'table', change: { kind: 'delete', table: hash('dev', 'none') } };
/** Weight 15,780 in 32 parts: one fits into a block, and two do not. */
const heavy = Array<Action>(13).fill(nothing);

function scene() {
  const changes = { accounts, leastFee: 1n, epochMs: 3_600_000, leastBond: 1n };
  const world = new TableWorld(4, 1, changes, keys);
  const pool = emptyTransactions();
  let nonce = 1_000n;
  const sign = (account: number, terms: Partial<Transaction> = {}): SignedTransaction =>
    signedTransfer(keys.account(account), accounts[0]!.key, world.tip, {
      nonce: nonce++,
      price: 1n,
      priceMax: funds,
      ...terms,
    });
  const signFree = (signer: ReturnType<typeof keys.seat>, action: Action): SignedTransaction =>
    signedTransfer(signer, signer.publicKey, world.tip, {
      nonce: nonce++,
      price: 0n,
      actions: [action],
    });
  const trialOf = (signed: SignedTransaction) => tryTransaction(world.tip, signed, world.rules);
  const offer = (signed: SignedTransaction): string => {
    const trial = trialOf(signed);
    return trial.code ?? insertTransaction(pool, signed, false, trial);
  };
  const flood = (terms: Partial<Transaction>): void => {
    for (let at = 0; at < pooledTransactionCountMax; at++)
      expect(offer(sign(flooders.first + (at % flooders.count), terms))).toBe('kept');
  };
  const block = (): void => {
    world.block(offeredTransactions(pool, world.tip), { stepMs: 250 });
    pruneTransactions(pool, world.tip, world.rules);
  };
  const isOrdered = ({ transaction }: SignedTransaction): boolean =>
    new StateCursor(world.tip.map).usedNonce(transaction.account, transaction.nonce);
  return { world, pool, sign, signFree, trialOf, offer, flood, block, isOrdered };
}

describe('a pool that is full of heavy transactions at 5 tokens per part', () => {
  const { world, pool, sign, signFree, trialOf, offer, flood, block, isOrdered } = scene();
  const table = world.create();
  world.step([0, world.request(table, [['a', 1]], { isEdit: true })]);
  world.settle(table, 'storing');
  flood({ price: 5n * 32n, actions: heavy });
  const { root } = world.store.run(table).get()!.stage;
  const { seatSet, network } = world.rules;
  const stored: Action = { kind: 'table', change: { kind: 'stored', table, root, seatSet } };
  const evidence = (epoch: number): Action => {
    const subject = { kind: 'notar', epoch, view: 1, block: hash('dev', 1) } as const;
    const signature = keys.seat(3).sign(voteMessage(network, subject, 3));
    const first = voteCodec.encode({ ...subject, seat: 3, signature });
    return { kind: 'accuse', about: 'early', first, second: keys.seat(3).publicKey };
  };

  test.each<[string, Partial<Transaction>]>([
    ['the same price per part, whatever its priceMax', { price: 5n }],
    ['a higher total at a lower price per part', { price: 100n, actions: heavy.slice(0, 9) }],
    ['under 5 s left', { price: 1_000n, latestMs: world.tip.header.timeMs + 4_999 }],
    ['a price that its transfer leaves no tokens for', { price: 9n, actions: [transfer(funds)] }],
    ['bogus evidence', { actions: [evidence(0)] }],
    ['a confirmation by a stranger', { actions: [stored] }],
  ])('rejects an offer with %s', (_, terms) => {
    const signed = sign(user, terms);
    expect([overtakes(pool, signed, trialOf(signed)), offer(signed)]).toEqual([false, 'full']);
  });

  test('rejects a high price that would not be paid if the action fails', () => {
    const actions = [{ kind: 'table', change: world.creation({ name: 'other' }) }] as const;
    const terms = { price: 1_000n, actions };
    expect(offer(signedTransfer(keys.account(user), root, world.tip, terms))).toBe('full');
  });

  test('lets an account evict only while it can pay all of its offers together', () => {
    const offers = [1, 2, 3].map(() => sign(2, { price: (2n * funds) / 5n }));
    expect(offers.map(offer)).toEqual(['kept', 'kept', 'full']);
  });

  test('quotes a price that gets in, and reserves one slot for each genuine subject', () => {
    expect(entryPrice(pool, 1n)).toBe(6n);
    const bid = sign(user, { price: 6n });
    expect(overtakes(pool, bid, trialOf(bid))).toBe(true);
    const stranger = keys.account(99);
    const genuine = [bid, signFree(keys.seat(0), stored), signFree(stranger, evidence(7))];
    expect(genuine.map(offer)).toEqual(['kept', 'kept', 'kept']);
    const copies = [signFree(keys.seat(0), stored), signFree(keys.account(98), evidence(8))];
    expect(copies.map(offer)).toEqual(['full', 'full']);
    const bogus = [signFree(stranger, stored), signFree(stranger, evidence(0))];
    expect(bogus.map(offer)).toEqual(['TABLE_NOT_STORING', 'EVIDENCE_INVALID']);
    expect(pool.waiting.size).toBe(pooledTransactionCountMax + 2);
    block();
    block();
    expect(genuine.map(isOrdered)).toEqual([true, true, true]);
  });
});

test('a block is filled by weight: a cheap transfer passes better bids that no longer fit', () => {
  const { sign, offer, block, isOrdered } = scene();
  const flood = Array.from({ length: 200 }, (_, at) =>
    sign(flooders.first + (at % flooders.count), { price: 320n, actions: heavy }),
  );
  const cheap = sign(user);
  for (const signed of [...flood, cheap]) offer(signed);
  block();
  expect([flood.filter(isOrdered).length, isOrdered(cheap)]).toEqual([1, true]);
});

test('a heavy bid pays even if a lighter one outranks it in each block', () => {
  const { sign, offer, block, isOrdered } = scene();
  const write = { key: 'k', value: { text: 'x'.repeat(15_000), capabilities: [] } };
  const update: Action = { kind: 'update', writes: [write], uses: [], sends: [], revokes: [] };
  const blocked = sign(2, { price: 9_000n, actions: [update, update, ...heavy, nothing] });
  offer(blocked);
  for (const _ of [1, 2]) {
    offer(sign(user, { price: 6_000n, actions: heavy.slice(0, 10) }));
    block();
  }
  expect(isOrdered(blocked)).toBe(true);
});

test('offers that cannot all be paid are evicted first, even by the minimum price', () => {
  const { pool, sign, offer, flood } = scene();
  flood({ price: funds / 2n });
  expect([entryPrice(pool, 1n), offer(sign(user))]).toEqual([1n, 'kept']);
});

test('a bid replaces one with its nonce only if it is over an eighth better, and only one is paid', () => {
  const { world, pool, sign, offer, block } = scene();
  const bids = [80n, 90n, 91n, 80n].map((price) => sign(user, { nonce: 1n, price }));
  expect(bids.map(offer)).toEqual(['kept', 'underbid', 'kept', 'underbid']);
  expect([...pool.waiting.values()]).toEqual([bids[2]]);
  block();
  expect(offer(bids[0]!)).toBe('TRANSACTION_REPLAYED');
  expect(new StateCursor(world.tip.map).tokens(accounts[user]!.key)).toBe(funds - 91n - 1n);
});

test('the quote for an account excludes its own transactions', () => {
  const { pool, sign, offer } = scene();
  offer(sign(user, { price: 7n * 32n, actions: heavy }));
  const quotes = [user, 2].map((account) => entryPrice(pool, 1n, accounts[account]!.key));
  expect(quotes).toEqual([1n, 8n]);
});

test('after any offers and blocks, nonces are distinct, sums match, and covered bids are sorted', () => {
  const step = fc.record({
    account: fc.integer({ min: 1, max: 3 }),
    nonce: fc.bigInt(0n, 7n),
    price: fc.bigInt(1n, funds / 2n),
    isBlock: fc.constantFrom(false, false, false, false, true),
  });
  const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), (steps) => {
    const { world, pool, sign, offer, block } = scene();
    for (const { account, isBlock, ...terms } of steps) {
      if (isBlock) block();
      const signed = sign(account, terms);
      if (offer(signed) === 'kept') expect(isWaiting(pool, signed)).toBe(true);
      const offered = offeredTransactions(pool, world.tip).map((one) => one.signed.transaction);
      const byAccount = Map.groupBy(offered, (one) => hex(one.account));
      const covered = new Set<Transaction>();
      expect(pool.accounts.size).toBe(byAccount.size);
      for (const [key, own] of byAccount) {
        expect(new Set(own.map(({ nonce }) => nonce)).size).toBe(own.length);
        const needed = own.reduce((sum, { price }) => sum + price + 1n, 0n);
        expect(pool.accounts.get(key)!.committed).toBe(needed);
        if (needed > new StateCursor(world.tip.map).tokens(own[0]!.account)) continue;
        for (const one of own) covered.add(one);
      }
      const prices = [...covered].map(({ price }) => price).sort((a, b) => Number(b - a));
      expect(offered.slice(0, covered.size).map(({ price }) => price)).toEqual(prices);
    }
  });
  fc.assert(property, { seed: 34, numRuns: 25 });
});

test('a bid that is about to expire does not raise the price of entry', () => {
  const quoteAfter = (leftMs: number): bigint => {
    const { world, pool, sign, offer } = scene();
    const latestMs = world.tip.header.timeMs + leftMs;
    expect(offer(sign(user, { price: 1_000n * 32n, actions: heavy, latestMs }))).toBe('kept');
    return entryPrice(pool, 1n);
  };
  expect([1, 4_999, 5_000].map(quoteAfter)).toEqual([2n, 2n, 1_001n]);
});
