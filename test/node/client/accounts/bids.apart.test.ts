// Goal: a client that is outbid raises its price up to a limit, with one nonce and one expiry time, and
// reports the bid that was really ordered.
// Method: `transact` against a scripted node, with a fake clock.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { lifeMs } from '../../../../node/api-schema/bids.ts';
import { type TransactionRequest, transact } from '../../../../node/client/accounts/transaction.ts';
import { ApiError } from '../../../../node/client/http/error.ts';
import type { Client } from '../../../../node/client/http/http.ts';
import { type Submitting, submissionQueue } from '../../../../node/client/http/overload.ts';
import {
  type SignedTransaction,
  type Transaction,
  transactionId,
} from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { devAccount, devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { noProofs } from '../../../support/nodes/client-answers.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const genesis = devGenesis({
  seats: 4,
  nonce: new Uint8Array(32),
  timeMs: 1,
  version: defaultRules,
});
const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens: 100n }] as const;

type Script = Pick<TransactionRequest, 'priceLimit' | 'keys'> & {
  /** Null for a node that quotes no price. */
  readonly quote: bigint;
  readonly tokens?: bigint;
  readonly minimum?: bigint;
  /** The index of the distinct bid that a block orders after 10 s, or -1 for the last bid. */
  readonly ordered?: number;
  /** Whether the node no longer knows the earlier bids by then. */
  readonly forgets?: boolean;
};

async function run({
  quote,
  tokens = 10n ** 6n,
  ordered = -1,
  forgets,
  priceLimit,
  keys,
  minimum = 1n,
}: Script) {
  const bids = new Map<string, Transaction>();
  const endsAt = performance.now() + 10_000;
  let submissions = 0;
  const view = async (id: string) => {
    if (performance.now() < endsAt) return { state: 'pending' };
    const ids = [...bids.keys()];
    if (forgets && id !== ids.at(-1)) {
      const code = 'API_TRANSACTION_UNKNOWN';
      throw new ApiError({ code, status: 404, title: code, remedy: '', retryable: false }, code);
    }
    return id === ids.at(ordered)
      ? { state: 'ordered', height: 7, price: `${bids.get(id)!.price}` }
      : { state: 'gone', height: null, reason: { code: 'TRANSACTION_REPLAYED' } };
  };
  const node = {
    ...noProofs,
    genesis: async () => genesis,
    status: async () => ({
      final: { timeMs: 1 },
      rules: genesis.version,
      transactionPrice: `${minimum}`,
    }),
    account: async () => ({ tokens: `${tokens}`, entryPrice: `${quote}` }),
    transaction: view,
    submitTransaction: ({ transaction }: SignedTransaction) => {
      const id = hex(transactionId(transaction));
      submissions++;
      bids.set(id, transaction);
      return view(id);
    },
  } as unknown as Client;
  const outcome = transact({ node, actions, priceLimit, keys });
  await vi.advanceTimersByTimeAsync(lifeMs + 15_000);
  return { outcome: await outcome, bids: [...bids.values()], submissions };
}

test.each<[string, Script, bigint[]]>([
  ['the minimum price', { quote: 1n }, [1n]],
  ['a higher price', { quote: 50n }, [1n, 50n]],
  ['more than the default limit', { quote: 10n ** 5n }, [1n, 1_024n]],
  ['more than a given limit', { quote: 50n, priceLimit: 5n }, [1n, 5n]],
  ['a minimum above the default limit', { quote: 10n ** 5n, minimum: 10n ** 5n }, [1_024n]],
  ['a minimum above a given limit', { quote: 50n, minimum: 50n, priceLimit: 5n }, [5n]],
  ['more than the account can spare', { quote: 50n, tokens: 120n }, [1n, 20n]],
])('bids against a node with %s', async (_, script, prices) => {
  const { outcome, bids } = await run(script);
  expect(bids.map(({ price }) => price)).toEqual(prices);
  expect(new Set(bids.map(({ nonce, latestMs }) => `${nonce}/${latestMs}`)).size).toBe(1);
  for (const { priceMax } of bids)
    expect(priceMax).toBeLessThanOrEqual(script.priceLimit ?? 1_024n);
  expect(outcome).toMatchObject({ state: 'ordered', height: 7, price: prices.at(-1) });
});

const { publicKey, sign } = devAccount(0);

test.each<[string, (message: Uint8Array) => Promise<Uint8Array>, bigint[]]>([
  ['signs', async (message) => sign(message), [1n, 50n]],
  ['refuses', () => Promise.reject(new Error('no')), [1n]],
  ['never answers', () => new Promise(() => {}), [1n]],
  ['returns a wrong signature for', async (message) => devAccount(1).sign(message), [1n]],
])('reports the outcome if the signer %s the second bid', async (_, second, prices) => {
  const signer = vi.fn(second).mockImplementationOnce(async (message) => sign(message));
  const { outcome, bids } = await run({ quote: 50n, keys: { publicKey, sign: signer } });
  expect(bids.map(({ price }) => price)).toEqual(prices);
  expect(outcome).toMatchObject({ state: 'ordered', price: prices.at(-1) });
  expect(signer).toHaveBeenCalledTimes(2);
});

test('gives up on a signer that never answers the first bid', async () => {
  const status = async () => ({
    final: { timeMs: 1 },
    rules: genesis.version,
    transactionPrice: '1',
  });
  const node = { genesis: async () => genesis, status } as unknown as Client;
  const failed = vi.fn();
  transact({ node, actions, keys: { publicKey, sign: () => new Promise(() => {}) } }).catch(failed);
  await vi.advanceTimersByTimeAsync(lifeMs - 1_000);
  expect(failed).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(failed.mock.lastCall).toMatchObject([{ code: 'ACCOUNT_SIGNER_FAILED' }]);
});

test('repeats a pending bid in case it was evicted', async () => {
  expect((await run({ quote: 1n })).submissions).toBeGreaterThan(1);
});

test('reports an earlier bid that a block ordered after it was replaced', async () => {
  const { outcome, bids } = await run({ quote: 50n, ordered: 0 });
  const id = hex(transactionId(bids[0]!));
  expect(outcome).toEqual({ id, state: 'ordered', height: 7, price: 1n, reason: null });
});

test('does not say "gone" when the node has forgotten an earlier bid', async () => {
  const { outcome } = await run({ quote: 50n, ordered: 0, forgets: true });
  expect(outcome.state).toBe('unknown');
});

test.each([
  ['POOL_FULL', 0],
  ['API_OVERLOADED', 3_000],
])('a bid that is refused with %s is raised after %i ms', async (code, waitMs) => {
  const refusal = new ApiError(
    { code, status: 503, title: code, remedy: '', retryable: true },
    code,
  );
  const inTurn = submissionQueue();
  const startedAt = performance.now();
  let acceptedMs = -1;
  const node = {
    genesis: async () => genesis,
    status: async () => ({
      final: { timeMs: 1 },
      rules: genesis.version,
      transactionPrice: '1',
      entryPrice: '9',
    }),
    account: async () => ({ tokens: '1000', entryPrice: '9' }),
    submitTransaction: ({ transaction }: SignedTransaction, options: Submitting) =>
      inTurn(async () => {
        if (transaction.price < 9n) throw refusal;
        acceptedMs = performance.now() - startedAt;
        return { state: 'ordered', height: 7 };
      }, options),
  } as unknown as Client;
  const outcome = transact({ node, actions });
  await vi.advanceTimersByTimeAsync(waitMs + 1_500);
  expect(await outcome).toMatchObject({ state: 'ordered', price: 9n });
  expect(acceptedMs).toBeGreaterThanOrEqual(waitMs);
});
