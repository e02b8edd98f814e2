// Goal: tokens move only as the account authorizes, a transaction is atomic, and no sequence of
// transactions creates tokens. Pending transactions use no more space than they pay for.
// Method: check random transactions, including hostile ones, against laws that planted bugs must break.
// Then test one replica in a harness that holds all keys.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type SignedTransaction,
  signedTransactionCodec,
} from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { orderTransaction } from '../../../../protocol/ledger/accounts/transactions.ts';
import { blockItemCodec, itemsRoot } from '../../../../protocol/ledger/block.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { leastPrice } from '../../../../protocol/ledger/contract-calls.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { applyBlock } from '../../../../protocol/ledger/transition.ts';
import { mapRoot, type StateMap } from '../../../../protocol/merkle/map.ts';
import { blockTransactionCountMax, secondNonceCountMax } from '../../../../protocol/params.ts';
import { pooledTransactionsOfAccountMax } from '../../../../protocol/replica/transaction-pool.ts';
import { judgeGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { laboratory, lone, only } from '../../../simulation/lone.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { fakeWorld, hiddenWorld, smallProgram } from '../../../support/ledger/world.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

const seatsElsewhere = 'epochs.test.ts: transactions with keys of seats';
const poolElsewhere = 'transaction-pool.test.ts: ranks and eviction';
const expiryElsewhere = 'expiry-proof.test.ts';
reachEveryLine('account', {
  Q21: seatsElsewhere,
  Q22: seatsElsewhere,
  Q23: seatsElsewhere,
  Q25: poolElsewhere,
  Q26: poolElsewhere,
  Q27: poolElsewhere,
  Q28: poolElsewhere,
  Q24: poolElsewhere,
  Q29: expiryElsewhere,
  Q30: expiryElsewhere,
  Q31: expiryElsewhere,
  Q32: expiryElsewhere,
});

const seeded = fakeWorld(4, 9);
const accounts = [0, 1, 2, 3].map((index) => seeded.keys.account(index));
const key = (index: number): Uint8Array => accounts[index]!.publicKey;
const funds = [1_000n, 7n, 2n, 0n];
const world = () =>
  hiddenWorld(4, 9, {
    version: 2,
    leastFee: 2n,
    accounts: funds.map((tokens, index) => ({ key: key(index), tokens })),
  });
const { tip, rules } = world();
const { timeMs } = tip.header;

type Step = {
  readonly from: number;
  readonly nonce: number;
  readonly lifeMs: number;
  readonly price: bigint;
  readonly transfers: readonly { readonly to: number; readonly tokens: bigint }[];
  readonly forged: 'no' | 'network' | 'signature';
};

const account = fc.nat({ max: accounts.length - 1 });
/** An arbitrary that usually yields its first argument. */
const mostly = <T>(usual: T, ...others: readonly T[]): fc.Arbitrary<T> =>
  fc.oneof({ weight: 5, arbitrary: fc.constant(usual) }, fc.constantFrom(...others));
const steps: fc.Arbitrary<readonly Step[]> = fc.array(
  fc.record({
    from: mostly(0, 1, 2, 3),
    nonce: fc.nat({ max: 4 }),
    lifeMs: mostly(30_000, -1, 0, 60_000, 60_001),
    price: mostly(2n, 0n, 1n, 3n, 2n ** 64n - 1n),
    transfers: fc.array(
      fc.record({
        to: account,
        tokens: fc.oneof(fc.bigInt(1n, 12n), fc.constantFrom(998n, 1_000n, 2n ** 64n - 1n)),
      }),
      { minLength: 1, maxLength: 4 },
    ),
    forged: mostly<Step['forged']>('no', 'network', 'signature'),
  }),
  { maxLength: 16 },
);

function signedStep({ from, nonce, lifeMs, price, transfers, forged }: Step): SignedTransaction {
  const signed = signedTransfer(accounts[from]!, key(0), tip, {
    nonce: BigInt(nonce),
    latestMs: timeMs + lifeMs,
    price,
    actions: transfers.map(({ to, tokens }) => ({ kind: 'transfer', to: key(to), tokens })),
    ...(forged === 'network' ? { network: hash('dev', 'another network') } : {}),
  });
  return forged === 'signature' ? { ...signed, signature: new Uint8Array(64) } : signed;
}

/** Orders the transactions in sequence. Returns the law that was broken, or null. */
function broken(
  list: readonly Step[],
  cursorOf = (map: StateMap) => new StateCursor(map),
  given: LedgerRules = rules,
): string | null {
  const cursor = cursorOf(tip.map);
  const told = new StateCursor(tip.map);
  const used = new Set<string>();
  const sum = (): bigint =>
    accounts.reduce((all, { publicKey }) => all + told.tokens(publicKey), 0n);
  for (const step of list) {
    const signed = signedStep(step);
    if (orderTransaction(cursor, signed, { timeMs, height: 1 }, given) !== null) continue;
    const name = `${step.from}/${step.nonce}`;
    if (step.forged !== 'no') return 'only its account signs a transaction';
    if (used.has(name)) return 'a nonce is used once';
    if (step.lifeMs < 0 || step.lifeMs > 60_000) return 'a transaction is ordered in its time';
    if (step.price < 2n) return 'nobody pays less than the least price';
    used.add(name);
    // Apply the same transfers to a reference state.
    const before = sum();
    const { publicKey } = accounts[step.from]!;
    const moves = [{ to: null, tokens: step.price }, ...step.transfers];
    for (const { to, tokens } of moves) {
      if (told.tokens(publicKey) < tokens) return 'nobody spends what he does not have';
      told.setTokens(publicKey, told.tokens(publicKey) - tokens);
      if (to !== null) told.setTokens(key(to), told.tokens(key(to)) + tokens);
    }
    if (before - sum() !== step.price) return 'only the price is lost';
    told.useNonce(publicKey, BigInt(step.nonce), timeMs + step.lifeMs);
  }
  const isSame = hex(mapRoot(cursor.finish())) === hex(mapRoot(told.finish()));
  return isSame ? null : 'what is ordered counts wholly, and what is refused not at all';
}

describe('transactions', () => {
  test('move tokens as specified and create none', () => {
    fc.assert(
      fc.property(steps, (list) => broken(list) === null),
      { numRuns: 500, seed: 1 },
    );
  });

  class Leaky extends StateCursor {
    override attempt(change: () => string | null): string | null {
      return change();
    }
  }
  class Forgetful extends StateCursor {
    override usedNonce(): boolean {
      return false;
    }
  }
  class Stale extends StateCursor {
    readonly #seen = new Map<string, bigint>();
    override tokens(publicKey: Uint8Array): bigint {
      const tokens = this.#seen.get(hex(publicKey)) ?? super.tokens(publicKey);
      this.#seen.set(hex(publicKey), tokens);
      return tokens;
    }
  }
  const trusting = { ...rules, suite: { ...rules.suite, verify: () => true } };
  test.each([
    ['keeps half of what it refuses', Leaky, rules],
    ['forgets nonces', Forgetful, rules],
    ['counts with balances of before', Stale, rules],
    ['checks no signature', StateCursor, trusting],
  ] as const)('a ledger that %s breaks a law', (_, Cursor, given) => {
    const law = fc.property(
      steps,
      (list) => broken(list, (map) => new Cursor(map), given) === null,
    );
    expect(fc.check(law, { numRuns: 500, seed: 1 }).failed).toBe(true);
  });

  test('share nonces with jobs, and cost more when more jobs are open', () => {
    const chain = world();
    const pay = (nonce: bigint, from = 0) =>
      ({
        kind: 'transaction',
        signed: signedTransfer(accounts[from]!, key(3), chain.tip, { nonce }),
      }) as const;
    const job = { kind: 'job', signed: chain.job(smallProgram, { nonce: 5n, fee: 2n }) } as const;
    expect(chain.block([pay(5n), pay(6n, 3), job])).toMatchObject([
      { code: 'TRANSACTION_TOKENS' },
      { code: 'JOB_REPLAYED' },
    ]);
    expect(chain.block([pay(5n)])).toMatchObject([{ code: 'TRANSACTION_REPLAYED' }]);
    expect([0, 511, 512, 4_095].map((open) => leastPrice(rules, open))).toEqual([
      ...[2n, 2n, 4n, 256n],
    ]);
    expect(leastPrice({ genesis: { ...rules.genesis, leastFee: 0n } }, 0)).toBe(1n);
  });

  test('are limited per block, not counting rejected ones', () => {
    const chain = world();
    const many = Array.from({ length: blockTransactionCountMax + 2 }, (_, index) => ({
      kind: 'transaction' as const,
      signed: signedTransfer(accounts[index === 0 ? 3 : 0]!, key(1), chain.tip, {
        nonce: BigInt(index),
      }),
    }));
    expect(chain.block(many)).toMatchObject([
      { code: 'TRANSACTION_TOKENS' },
      { code: 'BLOCK_TOO_MANY_TRANSACTIONS' },
    ]);
  });

  test('are rejected if too many nonces would expire in the same second', () => {
    const cursor = new StateCursor(tip.map);
    const untilMs = timeMs + 7_000;
    for (let used = 1; used < secondNonceCountMax; used++)
      cursor.useNonce(key(1), BigInt(used), untilMs);
    const order = (nonce: bigint, latestMs: number) =>
      orderTransaction(
        cursor,
        signedTransfer(accounts[0]!, key(1), tip, { nonce, latestMs }),
        { timeMs, height: 1 },
        rules,
      );
    expect([order(1n, untilMs), order(2n, untilMs), order(2n, untilMs + 1_000)]).toEqual([
      ...[null, 'TRANSACTION_SECOND_FULL', null],
    ]);
  });

  test('are malformed items in a network of version 1', () => {
    const old = fakeWorld(4, 9, { version: 1 });
    const signed = signedTransfer(accounts[0]!, key(1), old.tip);
    const item = { kind: 'transaction', signed } as const;
    const parent = old.tip;
    expect(old.block([item])).toMatchObject([{ code: 'BLOCK_ITEM_MALFORMED' }]);
    const items = [blockItemCodec.encode(item)];
    const header = { ...old.tip.header, itemsRoot: itemsRoot(items) };
    expect(applyBlock(parent, header, items, old.rules)).toEqual({
      ok: false,
      code: 'BLOCK_ITEM_MALFORMED',
    });
  });
});

describe('a replica', () => {
  const lab = laboratory(4, 1);
  const { network, genesis } = lab;
  const rich = network.keys(1_000);
  const poor = network.keys(2_000);
  const transfer = (nonce: bigint, changes = {}, from = rich) =>
    signedTransfer(from, poor.publicKey, genesis, { nonce, ...changes });
  const { encode } = signedTransactionCodec;
  const waiting = (one: ReturnType<typeof lone>) =>
    [...one.state().pool.transactions.waiting.values()].map(({ transaction }) => transaction.nonce);

  test('checks the network and signature of a transaction, and rejects all in version 1', () => {
    const judge = (signed: SignedTransaction, given = network.rules) => {
      const verdict = judgeGossip('jobs', encode(signed), given);
      return verdict.verdict === 'accept' ? 'accept' : verdict.code;
    };
    expect(judge(transfer(1n))).toBe('accept');
    expect(judge({ ...transfer(1n), signature: new Uint8Array(64) })).toBe('TRANSACTION_SIGNATURE');
    const old = laboratory(4, 1, 1).network.rules;
    expect(judge(transfer(1n, { network: old.network }))).toBe('TRANSACTION_OTHER_NETWORK');
    expect(judge(transfer(1n, { network: old.network }), old)).toBe('GOSSIP_MALFORMED');
    const one = lone(laboratory(4, 1, 1));
    const effects = one.feed({ kind: 'submitted-transaction', signed: transfer(1n) });
    expect(only(effects, 'notice')).toMatchObject([
      { notice: { kind: 'transaction-refused', code: 'TRANSACTION_UNSUPPORTED' } },
    ]);
  });

  test('rebroadcasts its own transactions until final, and proposes pending ones', () => {
    const one = lone(lab, { seat: lab.leader(1) });
    const said = (effects: ReturnType<typeof one.tick>) =>
      only(effects, 'publish').filter(({ topic }) => topic === 'jobs').length;
    expect(said(one.feed({ kind: 'submitted-transaction', signed: transfer(1n) }))).toBe(1);
    one.hear('jobs', encode(transfer(2n)));
    expect(waiting(one)).toEqual([1n, 2n]);
    // Both are in the block that this seat proposes as soon as it may.
    const effects = one.tick(network.rules.genesis.parameters.stepMinMs);
    const [made] = only(effects, 'log-proposal');
    expect(made?.block.items).toHaveLength(2);
    expect(said(one.tick(1_000))).toBe(1);
    const items = [{ kind: 'transaction', signed: transfer(1n) }] as const;
    const two = lone(lab, { seat: null });
    two.feed({ kind: 'submitted-transaction', signed: transfer(1n) });
    two.hear('jobs', encode(transfer(2n)));
    two.settle(lab.block(genesis, 1, { items }));
    expect(waiting(two)).toEqual([2n]);
    expect(said(two.tick(1_000))).toBe(0);
  });

  test('pools only transactions that the chain would accept, up to a limit per account', () => {
    const one = lone(lab);
    const tokens = 10n ** 12n;
    const all = { actions: [{ kind: 'transfer', to: poor.publicKey, tokens }] };
    for (const signed of [transfer(1n, {}, poor), transfer(1n, all)])
      one.hear('jobs', encode(signed));
    expect(waiting(one)).toEqual([]);
    for (let nonce = 0n; nonce <= pooledTransactionsOfAccountMax; nonce++)
      one.hear('jobs', encode(transfer(nonce)));
    expect(waiting(one)).toHaveLength(pooledTransactionsOfAccountMax);
    const effects = one.feed({ kind: 'submitted-transaction', signed: transfer(99n) });
    expect(only(effects, 'notice')).toMatchObject([{ notice: { code: 'POOL_FULL' } }]);
  });

  test("drops others' transactions once unaffordable, and its own once expired", () => {
    const one = lone(lab);
    const spend = (tokens: bigint) => ({
      actions: [{ kind: 'transfer', to: poor.publicKey, tokens }] as const,
    });
    const latestMs = genesis.header.timeMs + 3_000;
    one.feed({
      kind: 'submitted-transaction',
      signed: transfer(1n, { ...spend(10n ** 11n), latestMs }),
    });
    one.hear('jobs', encode(transfer(2n, spend(10n ** 11n))));
    const signed = transfer(3n, spend(10n ** 12n - 2n));
    const first = lab.block(genesis, 1, { items: [{ kind: 'transaction', signed }] });
    one.settle(first);
    // A transaction that passed the check one block ago is not rechecked yet.
    expect(waiting(one)).toEqual([1n, 2n]);
    one.tick(1_000);
    const second = lab.block(first.chain, 2);
    one.settle(second);
    expect(waiting(one)).toEqual([1n]);
    one.tick(3_000);
    one.settle(lab.block(second.chain, 3, { timeMs: latestMs }));
    expect(waiting(one)).toEqual([]);
  });
});
