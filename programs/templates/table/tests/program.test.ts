/** Tests the definition on a table in memory, which needs no network. */
import { memoryTable } from 'anwansi/table/test';
import { expect, test } from 'vitest';
import definition from '../source/program.ts';

const payment = { from: 'ama', to: 'jonas', cents: 30 };

async function openBank() {
  const bank = await memoryTable(definition);
  await bank.setSettings({ percent: 2 });
  await bank.open({ name: 'ama', branch: 'north', cents: 100 });
  await bank.importAccounts([{ id: 'jonas', value: { branch: 'south', cents: 0 } }]);
  return bank;
}

test('a payment moves money, and emits an event', async () => {
  const bank = await openBank();
  expect(await bank.pay(payment)).toEqual({ left: 70 });
  expect((await bank.deposits({ branch: 'south' })).value).toEqual({ cents: 30 });
  expect((await bank.$events.paid.read()).events).toMatchObject([{ value: payment }]);
});

test('the deposits of a large branch are added up', async () => {
  const bank = await openBank();
  const value = { branch: 'west', cents: 2 };
  await bank.importAccounts(Array.from({ length: 1_100 }, (_, at) => ({ id: `a${at}`, value })));
  expect((await bank.deposits({ branch: 'west' })).value).toEqual({ cents: 2_200 });
  expect(await bank.report({ branch: 'west' })).toEqual({ cents: 2_200 });
});

test('a payment to the same account creates no money', async () => {
  const bank = await openBank();
  expect(await bank.pay({ ...payment, to: 'ama' })).toEqual({ left: 100 });
});

test.each([
  ['not-enough-money', { cents: 101 }],
  ['invalid-input', { cents: -1 }],
  ['no-row', { to: 'nobody' }],
])('a payment that is refused with %s changes nothing', async (refusal, change) => {
  const bank = await openBank();
  expect(await bank.pay.attempt({ ...payment, ...change })).toMatchObject({ refusal });
  expect((await bank.$rows.accounts.get('ama')).value?.cents).toBe(100);
});

test('a stranger cannot pay, change the settings, add interest or scan', async () => {
  const stranger = (await openBank()).$as('stranger');
  await expect(stranger.pay(payment)).rejects.toThrow('forbidden');
  await expect(stranger.setSettings({ percent: 99 })).rejects.toThrow('forbidden');
  await expect(stranger.addInterest({ year: 2027 })).rejects.toThrow('not-allowed');
  await expect(stranger.report({ branch: 'north' })).rejects.toThrow('not-allowed');
});

test('interest is added once a year', async () => {
  const bank = await openBank();
  await bank.addInterest({ year: 2027 });
  await bank.addInterest({ year: 2027 });
  expect((await bank.$rows.accounts.get('ama')).value?.cents).toBe(102);
});
