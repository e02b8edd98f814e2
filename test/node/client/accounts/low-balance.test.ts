// Goal: a client warns before its tokens run out, and is silent otherwise.
// Method: series of balances at chosen times.
import { expect, test } from 'vitest';
import { balanceWarning, lowBalanceText } from '../../../../node/client/accounts/low-balance.ts';
import type { Genesis } from '../../../../protocol/ledger/genesis.ts';

const seats = [{ publicKey: new Uint8Array(32) }];
const genesis = { version: 5, contracts: 'fees', leastFee: 1n, seats } as never as Genesis;
const account = (tokens: number, held: number[] = []) => ({
  key: 'ab'.repeat(32),
  tokens: String(tokens),
  seats: held,
});
const minuteMs = 60_000;

test('what is low depends on the price, and on whether the account is a validator', () => {
  expect(lowBalanceText(account(209_999), genesis)).toMatch(/about 9999 writes/);
  expect(lowBalanceText(account(210_000), genesis)).toBeNull();
  expect(lowBalanceText(account(210_000), { ...genesis, leastFee: 10n })).toMatch(/1000 writes/);
  expect(lowBalanceText(account(100, [0]), genesis)).toBeNull();
  expect(lowBalanceText(account(99, [0]), genesis)).toMatch(/to vote/);
  expect(lowBalanceText(account(1), { ...genesis, contracts: 'none' })).toBeNull();
});

test('a falling balance is reported once an hour if it would not last a week', () => {
  const warned = (spentPerMinute: number): number[] => {
    const client = {};
    return Array.from({ length: 150 }, (_, minute) => minute).filter((minute) =>
      balanceWarning(client, account(1e12 - minute * spentPerMinute), genesis, minute * minuteMs),
    );
  };
  expect(warned(0)).toEqual([]);
  expect(warned(0.9e8)).toEqual([]);
  expect(warned(1.1e8)).toEqual([10, 70, 130]);
});
