// Goal: no bid is sent before `beforeSend` has finished, and only a result of `until` replaces the outcome.
// Method: `transactOn` against a scripted node that outbids the first bid, with a fake clock.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import {
  type TransactionOptions,
  transactOn,
} from '../../../../node/client/accounts/transaction.ts';
import { ApiError } from '../../../../node/client/http/error.ts';
import type { Client, Status } from '../../../../node/client/http/http.ts';
import { ClientError } from '../../../../node/program/error.ts';
import type { SignedTransaction } from '../../../../protocol/account/transaction.ts';
import { devAccount, devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const genesis = devGenesis({
  seats: 4,
  nonce: new Uint8Array(32),
  timeMs: 1,
  version: defaultRules,
});
const status = { final: { timeMs: 1 }, rules: genesis.version, transactionPrice: '1' } as Status;
const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens: 100n }] as const;

type Hooks = Partial<Omit<TransactionOptions<string>, 'genesis'>>;

/** The node orders the transaction after 5 s. `log` gets every bid and poll that reaches it. */
async function run(log: string[], hooks: Hooks, refusal?: ApiError) {
  const endsAt = performance.now() + 5_000;
  // A field of the node's answer must not pass for a result of `until`.
  const view = (id: string) =>
    performance.now() < endsAt
      ? { id, state: 'pending', found: 'forged' }
      : { id, state: 'ordered', height: 7 };
  const node = {
    account: async () => ({ tokens: '1000', entryPrice: '9' }),
    submitTransaction: async ({ transaction: { price } }: SignedTransaction) => {
      log.push(`send ${price}`);
      if (refusal) throw refusal;
      return view(`bid ${price}`);
    },
    transaction: async (id: string) => {
      log.push('poll');
      return view(id);
    },
  } as unknown as Client;
  const end = transactOn({ node, actions }, { genesis, status, ...hooks }).catch((error) => error);
  await vi.advanceTimersByTimeAsync(10_000);
  return end;
}

const withoutPolls = (log: readonly string[]) => log.filter((line) => line !== 'poll');

test('every bid is sent after beforeSend has finished, and before afterSend', async () => {
  const log: string[] = [];
  const end = await run(log, {
    beforeSend: ({ transaction }) => wait(10).then(() => log.push(`keep ${transaction.price}`)),
    afterSend: (id) => log.push(`sent ${id}`),
  });
  expect(end).toMatchObject({ state: 'ordered', price: 9n });
  expect(withoutPolls(log).join()).toBe('keep 1,send 1,sent bid 1,keep 9,send 9,sent bid 9');
});

test.each([
  [1n, []],
  [9n, ['send 1']],
])('the bid of %i tokens is not sent if beforeSend fails', async (price, sent) => {
  const log: string[] = [];
  const full = new Error('the disk is full');
  const beforeSend = async ({ transaction }: SignedTransaction) => {
    if (transaction.price === price) throw full;
  };
  expect(await run(log, { beforeSend })).toBe(full);
  expect(withoutPolls(log)).toEqual(sent);
});

test.each([
  [0, 2],
  [15_000, 1],
])('with repeatMs %i, a bid that stays pending is sent %i times', async (repeatMs, count) => {
  const log: string[] = [];
  await run(log, { repeatMs, status: { ...status, transactionPrice: '9' } });
  expect(withoutPolls(log)).toEqual(new Array(count).fill('send 9'));
});

test('a refused bid reaches neither afterSend nor until', async () => {
  const code = 'TRANSACTION_TOKENS';
  const detail = { code, status: 422, title: code, remedy: '', retryable: false };
  const hooks = { afterSend: vi.fn(), until: vi.fn() };
  expect(await run([], hooks, new ApiError(detail, code))).toMatchObject({ code });
  expect([hooks.afterSend.mock.calls, hooks.until.mock.calls]).toEqual([[], []]);
});

test('until is asked before each poll and through an outage, and its result ends the bidding', async () => {
  const log: string[] = [];
  const down = new ClientError({ code: 'CLIENT_UNREACHABLE', url: 'node', reason: 'refused' });
  const answers = [null, down, 'receipt'];
  const until = async () => {
    log.push('until');
    const answer = answers.shift()!;
    if (answer instanceof Error) throw answer;
    return answer;
  };
  expect(await run(log, { until })).toBe('receipt');
  expect(log).toEqual(['send 1', 'until', 'poll', 'until', 'until']);
});

test('the outcome is returned if until finds nothing', async () => {
  expect(await run([], { until: async () => null })).toMatchObject({ state: 'ordered', height: 7 });
});
