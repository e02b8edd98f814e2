// Goal: the code of the guide to scans does what the page says.
// Method: put its operations into a definition with the data that they assume, and run that in memory.

import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import { transformSync } from 'esbuild';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import type { TableOperation } from '../../node/definition/types.ts';
import { codeBlock } from '../support/manual/page.ts';

const blockWith = (part: string): string => codeBlock('docs/guides/scans.md', 'ts', part);

function evaluate(code: string, given: Record<string, unknown>): unknown {
  const script = transformSync(`(${Object.keys(given)}) => ${code}`, { loader: 'ts' }).code;
  return new Function(`return ${script}`)()(...Object.values(given));
}

const Name = v.string();
const Offer = v.object({ id: Name, endMs: v.number() });
const Bond = v.object({
  couponCents: v.number(),
  couponDatesMs: v.array(v.number()),
  paid: v.number(),
  isSplitting: v.boolean(),
});
const Holding = v.object({ bank: Name, units: v.number() });
const data = defineData({
  rows: {
    offers: collection(v.object({ endMs: v.number(), expiry: Name })),
    bonds: collection(Bond),
    holdings: collection(Holding, {}, { idParts: ['string', 'number'] }),
    cash: collection(v.bigint()),
  },
  refusals: ['expired', 'already-paid', 'payment-due'],
});
const operations = ['offer: ', 'payCoupon: ', 'split: '].map(blockWith).join('');
const shown = evaluate(`({${operations}})`, { data, v, Name, Offer }) as {
  offer: TableOperation<'transaction'>;
  accept: TableOperation<'transaction'>;
};
const freeze = `(bond, { timeMs, refuse }) => {${blockWith('payment-due')}}`;
const checkTrade = evaluate(freeze, {}) as (bond: unknown, context: unknown) => void;

const timeMs = Date.UTC(2027, 0, 1);
const couponDateMs = timeMs + 1_000;
const definition = defineTable(data, {
  ...shown,
  issue: data.transaction(({ db, schedule }) => {
    const couponDatesMs = [couponDateMs, couponDateMs + 1_000];
    db.bonds.set('x', { couponCents: 5, couponDatesMs, paid: 0, isSplitting: true });
    for (let at = 0; at < 250; at++) db.holdings.set(['x', at], { bank: 'north', units: 1 });
    for (let at = 0; at < 2; at++)
      schedule('payCoupon', { isin: 'x', period: 0 }, { atMs: couponDateMs });
  }),
  trade: data.transaction((context) => checkTrade(context.db.bonds.get('x'), context)),
  startSplit: data.transaction(({ schedule }) => schedule('split', { isin: 'x' })),
});

test('an offer expires, unless it is accepted', async () => {
  const table = await memoryTable(definition, { timeMs });
  for (const id of ['a', 'b']) await table.offer({ id, endMs: timeMs + 1 });
  await table.accept('a');
  expect((await table.$schedule.list()).calls).toMatchObject([{ input: 'b' }]);
  table.$clock.timeMs++;
  expect((await table.$rows.offers.get('b')).value).toBeNull();
});

test('a coupon is paid once, trades wait for it, and a chain changes each holding once', async () => {
  const bonds = await memoryTable(definition, { timeMs });
  await bonds.issue();
  const release = bonds.$holdScans();
  bonds.$clock.timeMs = couponDateMs;
  expect(await bonds.trade.attempt()).toMatchObject({ refusal: 'payment-due' });
  release();
  await evaluate(`(async () => {${blockWith('$clock')}})()`, { bonds, couponDateMs, expect });
  await bonds.trade();
  expect((await bonds.$schedule.failures()).calls).toMatchObject([{ reason: 'already-paid' }]);
  await bonds.startSplit();
  expect((await bonds.$rows.bonds.get('x')).value).toMatchObject({ isSplitting: false });
  bonds.$clock.timeMs += 1_000;
  expect((await bonds.$rows.cash.get('north')).value).toBe(1_250n + 2_500n);
});
