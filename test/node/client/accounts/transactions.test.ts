// Goal: a transaction is never reported as gone while it can still be ordered, and a node's restart
// never causes a duplicate transfer.
// Method: a node's transaction book on top of a test replica, and a client with a node that forgets.
import { expect, test } from 'vitest';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import { ApiError } from '../../../../node/client/http/error.ts';
import type { Client, TransactionView } from '../../../../node/client/http/http.ts';
import {
  createTransactionBook,
  transactionAnswers,
} from '../../../../node/validator/runtime/transactions.ts';
import {
  type Transaction,
  transactionHexId,
  transactionId,
} from '../../../../protocol/account/transaction.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { devAccount, devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { laboratory, lone } from '../../../simulation/lone.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { noProofs } from '../../../support/nodes/client-answers.ts';

const lab = laboratory(4, 1);
const { network, genesis } = lab;

function scene() {
  const replica = lone(lab);
  const book = createTransactionBook();
  const node = transactionAnswers(book, {
    state: replica.state,
    take: (happening) => replica.feed(happening as never).length > 0,
  });
  const { publicKey } = network.keys(2_000);
  const make = (changes: Partial<Transaction>) =>
    signedTransfer(network.keys(1_000), publicKey, genesis, changes);
  return { replica, book, node, make };
}

test('a transaction that became unaffordable while pending is reported gone with that reason', () => {
  const { book, node, make } = scene();
  const { timeMs } = genesis.header;
  const most = (new StateCursor(genesis.map).tokens(network.keys(1_000).publicKey) * 2n) / 3n;
  const [first, second] = [1n, 2n].map((nonce) =>
    make({ nonce, price: most, latestMs: timeMs + 2_000 }),
  );
  expect(node.submitTransaction(second!).verdict).toBe('accept');
  const fate = () => node.transaction(transactionId(second!.transaction));
  const items = [{ kind: 'transaction', signed: first! }] as const;
  const spent = lab.block(genesis, 1, { items, timeMs: timeMs + 1_000 });
  book.follow([spent.sealed], spent.chain);
  expect(fate()).toMatchObject({ state: 'pending' });
  const over = lab.block(spent.chain, 2, { timeMs: timeMs + 2_000 });
  book.follow([over.sealed], over.chain);
  expect(fate()).toMatchObject({ state: 'gone', reason: 'TRANSACTION_TOKENS' });
});

test('a transaction is pending until a processed block orders, supersedes or expires it', () => {
  const { replica, book, node, make } = scene();
  const latestMs = genesis.header.timeMs + 1_000;
  const [first, rival, late] = [
    make({ nonce: 1n }),
    make({ nonce: 1n, price: 3n }),
    make({ nonce: 2n, latestMs }),
  ] as const;
  const fates = () =>
    [first, rival, late].map(({ transaction }) => {
      const fate = node.transaction(transactionId(transaction));
      return fate && (fate.reason ?? fate.height ?? fate.state);
    });
  expect(fates()).toEqual([null, null, null]);
  for (const signed of [first, rival, late])
    expect(node.submitTransaction(signed).verdict).toBe('accept');
  expect(fates()).toEqual(['pending', 'pending', 'pending']);
  const items = [{ kind: 'transaction', signed: first }] as const;
  const block = lab.block(genesis, 1, { items, timeMs: latestMs });
  replica.tick(2_000);
  replica.settle(block);
  // The replica is ahead of what the node has written.
  expect(replica.state().final.header.height).toBe(1);
  expect(fates()).toEqual(['pending', 'pending', 'pending']);
  book.follow([block.sealed], block.chain);
  expect(fates()).toEqual([1, 'TRANSACTION_REPLAYED', 'TRANSACTION_NOT_INCLUDED_IN_TIME']);
  expect(node.submitTransaction(first).verdict).toBe('accept');
  expect(node.submitTransaction(rival)).toMatchObject({ code: 'TRANSACTION_REPLAYED' });
});

test('a node remembers the terms of many transactions, but only the latest submissions whole', () => {
  const { book, make } = scene();
  const first = make({ nonce: 1n });
  const block = new Uint8Array(1_000);
  block.set(first.transaction.account);
  const numbered = (nonce: number) => ({
    ...first,
    transaction: { ...first.transaction, nonce: BigInt(nonce), account: block.subarray(0, 32) },
  });
  const submitted = Array.from({ length: 1_000 }, (_, at) => numbered(at));
  for (const signed of submitted) book.add(signed);
  const ordered = make({ nonce: 5_000n });
  const { sealed, chain } = lab.block(genesis, 1, {
    items: [{ kind: 'transaction', signed: ordered }],
  });
  book.follow([sealed], chain);

  const ids = [submitted[0]!, submitted.at(-1)!, ordered].map(({ transaction }) =>
    transactionHexId(transaction),
  );
  expect(ids.map((id) => book.whole(id) !== undefined)).toEqual([false, true, false]);
  for (const id of ids) {
    const { terms } = book.find(id)!;
    expect(Object.keys(terms)).toEqual(['account', 'nonce', 'price', 'latestMs']);
    expect(terms.account.buffer.byteLength).toBe(32);
  }
});

const refusal = (code: string, status: number) =>
  new ApiError({ ...{ code, status, title: code, remedy: '', retryable: false } }, code);

/** A fake client that gives these responses in order. Each is a state or an error code. */
function scripted(answers: readonly string[]): { readonly node: Client; readonly asked: string[] } {
  const asked: string[] = [];
  const left = [...answers];
  const answer = async (question: string): Promise<TransactionView> => {
    asked.push(question);
    const next = left.shift()!;
    if (/^[A-Z]/.test(next)) throw refusal(next, next.startsWith('API') ? 404 : 422);
    return { state: next, height: next === 'ordered' ? 7 : null, reason: null } as TransactionView;
  };
  const dev = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 1, version: defaultRules });
  const node = {
    ...noProofs,
    status: async () => ({ final: { timeMs: 1 }, rules: defaultRules, transactionPrice: '1' }),
    genesis: async () => dev,
    account: async () => ({ tokens: '1', seats: [] }),
    submitTransaction: () => answer('submit'),
    transaction: () => answer('ask'),
  } as unknown as Client;
  return { node, asked };
}

test.each([
  [['pending', 'pending', 'ordered'], 'ordered', 7],
  [['pending', 'gone'], 'unknown', null],
  [['pending', 'API_TRANSACTION_UNKNOWN', 'pending', 'ordered'], 'ordered', 7],
  [['pending', 'API_TRANSACTION_UNKNOWN', 'TRANSACTION_REPLAYED'], 'ordered', null],
  // The nonce has been forgotten by now, so the outcome cannot be determined.
  [['pending', 'API_TRANSACTION_UNKNOWN', 'TRANSACTION_NOT_INCLUDED_IN_TIME'], 'unknown', null],
] as const)(
  'reports the right outcome if the node responds with %j',
  async (answers, state, height) => {
    const { node, asked } = scripted(answers);
    const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens: 1n }] as const;
    expect(await transact({ node, actions })).toMatchObject({ state, height, price: 1n });
    expect(asked).toHaveLength(answers.length);
    expect(asked.filter((one) => one === 'submit')).toHaveLength(
      answers.includes('API_TRANSACTION_UNKNOWN' as never) ? 2 : 1,
    );
  },
);
