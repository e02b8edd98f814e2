/** Tests the definition on a table in memory, whose clock moves only when a test sets it. */
import { memoryTable } from 'anwansi/table/test';
import { expect, test } from 'vitest';
import definition from '../source/program.ts';

const dayMs = 86_400_000;
const funds = 10n ** 20n;

async function openMarket(issuerFunds = funds) {
  const house = await memoryTable(definition);
  const alpha = house.$as('alpha');
  const beta = house.$as('beta');
  await house.found(house.$writer!);
  await house.admit({ key: alpha.$writer!, bank: 'alpha' });
  await house.admit({ key: beta.$writer!, bank: 'beta' });
  await house.addIssuer({ id: 'acme', agent: 'alpha' });
  await house.fund({ account: 'acme', amount: issuerFunds });
  await house.fund({ account: 'beta', amount: funds });
  const nowMs = house.$clock.timeMs;
  const datesMs = [nowMs + 10 * dayMs, nowMs + 20 * dayMs];
  const terms = { issuer: 'acme', face: 100_000n, couponBps: 250, datesMs };
  await alpha.issue({ isin: 'B1', account: 'alpha.0', units: 1_000, ...terms });
  const deal = { id: 't1', isin: 'B1', units: 400, price: 2n ** 53n + 1n };
  const offer = { ...deal, seller: 'alpha', from: 'alpha.0', buyer: 'beta', endMs: nowMs + dayMs };
  const cash = async (account: string) => (await house.$rows.cash.get(account)).value?.balance;
  return { house, alpha, beta, offer, accept: { ...deal, to: 'beta.0' }, cash };
}

test('a trade moves both legs, and cancels the expiry of its offer', async () => {
  const { house, alpha, beta, offer, accept, cash } = await openMarket();
  await alpha.offer(offer);
  await beta.accept(accept);
  expect([await cash('alpha'), await cash('beta')]).toEqual([offer.price, funds - offer.price]);
  expect((await house.report({ isin: 'B1' })).units).toEqual({ alpha: 600n, beta: 400n });
  expect((await house.$schedule.list()).calls).toMatchObject([{ operation: 'pay' }]);
});

test('a trade without enough cash moves neither leg', async () => {
  const { house, alpha, beta, offer, accept } = await openMarket();
  await alpha.offer({ ...offer, price: funds + 1n });
  const outcome = await beta.accept.attempt({ ...accept, price: funds + 1n });
  expect(outcome).toMatchObject({ refusal: 'no-cash' });
  expect((await house.report({ isin: 'B1' })).units).toEqual({ alpha: 1_000n });
});

test('an offer is removed when it expires', async () => {
  const { house, alpha, offer } = await openMarket();
  await alpha.offer(offer);
  expect((await house.$rows.offers.get('t1')).value).not.toBe(null);
  house.$clock.timeMs += dayMs;
  expect((await house.$rows.offers.get('t1')).value).toBe(null);
});

test('the coupons and the redemption are paid once, and then the holdings go', async () => {
  const { house, cash } = await openMarket();
  const value = { custodian: 'beta', units: 1 };
  await house.importHoldings(
    Array.from({ length: 600 }, (_, at) => ({ id: ['B1', `beta.${at}`] as const, value })),
  );
  house.$clock.timeMs += 10 * dayMs;
  expect([await cash('alpha'), await cash('beta')]).toEqual([2_500_000n, funds + 1_500_000n]);
  house.$clock.timeMs += 10 * dayMs;
  expect(await cash('acme')).toBe(funds - 1_600n * 105_000n);
  expect((await house.report({ isin: 'B1' })).units).toEqual({});
  expect((await house.$schedule.list()).calls).toEqual([]);
});

test('if the issuer cannot pay, nobody is paid, and trading waits for a retry', async () => {
  const { house, alpha, beta, offer, accept, cash } = await openMarket(1n);
  await alpha.offer({ ...offer, price: 0n, endMs: offer.endMs + 15 * dayMs });
  house.$clock.timeMs += 10 * dayMs;
  const trade = { ...accept, price: 0n };
  expect(await beta.accept.attempt(trade)).toMatchObject({ refusal: 'payment-due' });
  const [failure] = (await house.$schedule.failures()).calls;
  await house.fund({ account: 'acme', amount: funds });
  await house.$schedule.retry(failure!.id);
  expect(await cash('alpha')).toBe(2_500_000n);
  await beta.accept(trade);
});
