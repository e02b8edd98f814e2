/** Tests the definition on a table in memory, which needs no network. */
import { createSigner } from 'anwansi/client';
import { memoryTable } from 'anwansi/table/test';
import { expect, test } from 'vitest';
import definition from '../source/program.ts';

const payment = { to: 'cafe', cents: 300 };

async function openWallet() {
  const wallet = await memoryTable(definition);
  const signer = await createSigner();
  await wallet.addShop({ id: 'cafe', name: 'Café' });
  await wallet.join({ name: 'ama' }, { signer });
  const balances = async () =>
    (await wallet.$rows.accounts.list('byName')).rows.map(({ value }) => value.cents);
  return { wallet, signer, balances };
}

test('a payment moves the money of its signer', async () => {
  const { wallet, signer, balances } = await openWallet();
  expect(await wallet.pay(payment, { signer })).toEqual({ left: 9_700 });
  expect(await balances()).toEqual([9_700, 300]);
});

test('a request that is submitted twice pays once', async () => {
  const { wallet, signer, balances } = await openWallet();
  const request = await wallet.pay.sign(payment, { signer });
  await wallet.$submit(request);
  expect(await wallet.$submit(request)).toMatchObject({ repeated: true });
  expect(await balances()).toEqual([9_700, 300]);
});

test.each([
  ['not-enough-money', { cents: 10_001 }],
  ['invalid-input', { cents: -1 }],
  ['no-row', { to: 'nobody' }],
])('a payment that is refused with %s changes nothing', async (refusal, change) => {
  const { wallet, signer, balances } = await openWallet();
  const outcome = await wallet.pay.attempt({ ...payment, ...change }, { signer });
  expect(outcome).toMatchObject({ refusal });
  expect(await balances()).toEqual([10_000, 0]);
});

test('a user joins once, a stranger cannot pay, and only an owner adds shops', async () => {
  const { wallet, signer } = await openWallet();
  await expect(wallet.join({ name: 'again' }, { signer })).rejects.toThrow('row-exists');
  await expect(wallet.pay(payment, { signer: await createSigner() })).rejects.toThrow('no-row');
  await expect(wallet.$as('relay').addShop({ id: 'a', name: 'A' })).rejects.toThrow('forbidden');
});

test('the longest name fits into the index', async () => {
  const { wallet, balances } = await openWallet();
  await wallet.join({ name: '語'.repeat(20) }, { signer: await createSigner() });
  expect(await balances()).toHaveLength(3);
});
