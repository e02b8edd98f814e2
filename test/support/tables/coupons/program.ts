/** A bond's coupon, as a scan and in pages, with payments and scheduled calls to run beside it. */
import { collection, defineData, defineTable, type TransactionContext } from 'anwansi/table';
import * as v from 'valibot';

/** `paid` counts the coupons, and `cursor` is the place of one that is being paid in pages. */
const Bond = v.object({
  face: v.string(),
  couponBps: v.number(),
  paid: v.number(),
  cursor: v.nullable(v.string()),
});
const Holding = v.object({ custodian: v.string(), units: v.number() });

const data = defineData({
  rows: {
    bonds: collection(Bond),
    holdings: collection(Holding, {}, { idParts: ['string', 'string'] }),
    cash: collection(v.object({ balance: v.string() })),
    accounts: collection(v.object({ cents: v.number() })),
    alarms: collection(v.object({ rings: v.number() })),
  },
});
type CouponContext = TransactionContext<typeof data>;

const pageRowCount = 150;

function couponOf({ face, couponBps }: v.InferOutput<typeof Bond>, units: number): bigint {
  return (BigInt(units) * BigInt(face) * BigInt(couponBps)) / 10_000n;
}

function credit({ db }: CouponContext, amounts: Iterable<readonly [string, bigint]>): void {
  for (const [bank, amount] of amounts)
    db.cash.set(bank, { balance: `${BigInt(db.cash.get(bank)?.balance ?? 0) + amount}` });
}

export default defineTable(data, {
  /** `turns` of a loop make each row more expensive. */
  payCoupon: data.scan(v.object({ isin: v.string(), turns: v.number() }), {
    allow: () => true,
    over: ({ isin }) => ({ rows: 'holdings', prefix: [isin] }),
    map: ({ db, row, total }, { isin, turns }) => {
      for (let turn = 0; turn < turns; turn++);
      total.add(row.custodian, couponOf(db.bonds.get(isin)!, row.units));
    },
    finish: (context, { totals }, { isin }) => {
      credit(context, totals);
      return context.db.bonds.update(isin, (bond) => ({ ...bond, paid: bond.paid + 1 })).paid;
    },
  }),

  payPage: data.transaction(v.string(), (context, isin) => {
    const { db } = context;
    const bond = db.bonds.get(isin)!;
    const { rows, next } = db.holdings.list({
      prefix: [isin],
      after: bond.cursor,
      limit: pageRowCount,
    });
    const owed = new Map<string, bigint>();
    for (const { value } of rows)
      owed.set(value.custodian, (owed.get(value.custodian) ?? 0n) + couponOf(bond, value.units));
    credit(context, owed);
    db.bonds.set(isin, { ...bond, cursor: next, paid: bond.paid + (next === null ? 1 : 0) });
  }),

  pay: data.transaction(v.object({ from: v.string(), to: v.string() }), ({ db }, { from, to }) => {
    db.accounts.set(from, { cents: (db.accounts.get(from)?.cents ?? 0) - 1 });
    db.accounts.set(to, { cents: (db.accounts.get(to)?.cents ?? 0) + 1 });
  }),

  setAlarm: data.transaction(
    v.object({ name: v.string(), atMs: v.number(), count: v.number() }),
    ({ schedule }, { name, atMs, count }) => {
      for (let at = 0; at < count; at++) schedule('ring', name, { atMs });
    },
  ),

  ring: data.transaction(
    v.string(),
    ({ db }, name) => db.alarms.set(name, { rings: (db.alarms.get(name)?.rings ?? 0) + 1 }),
    { scheduledOnly: true },
  ),
});
