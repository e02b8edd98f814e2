/** Bonds against cash, for banks and a clearing house. The network itself pays coupons, and expires offers. */
import { collection, defineData, defineTable, type TransactionContext } from 'anwansi/table';
import * as v from 'valibot';

const Name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(40));
const Key = v.pipe(v.string(), v.length(64));
const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Units = v.pipe(v.number(), v.safeInteger(), v.minValue(1));
/** In minor units, such as cents. */
const Amount = v.pipe(v.bigint(), v.minValue(0n), v.maxValue(10n ** 24n));

/** A coupon is paid at each of the dates. At the last one, the bond is also redeemed. */
const Terms = v.object({
  issuer: Name,
  face: Amount,
  couponBps: Count,
  datesMs: v.pipe(v.array(Count), v.nonEmpty(), v.maxLength(120)),
});
const Deal = v.object({ id: Name, isin: Name, units: Units, price: Amount });
const Offer = v.object({ ...Deal.entries, seller: Name, from: Name, buyer: Name, endMs: Count });

const data = defineData({
  rows: {
    members: collection(v.object({ bank: Name })),
    issuers: collection(v.object({ agent: Name })),
    /** `paid` counts the dates that have been paid. */
    bonds: collection(v.object({ ...Terms.entries, paid: Count })),
    holdings: collection(
      v.object({ custodian: Name, units: Count }),
      {},
      { idParts: ['string', 'string'] },
    ),
    cash: collection(v.object({ balance: v.bigint() })),
    offers: collection(v.object({ ...Offer.entries, expiry: v.string() })),
  },
  settings: v.object({ house: Key }),
  events: { settled: { schema: Deal, lifetimeMs: 7 * 86_400_000 } },
  refusals: ['forbidden', 'no-cash', 'no-bonds', 'expired', 'payment-due', 'bad-terms'],
});
type Context = TransactionContext<typeof data>;

function requireHouse({ db, writer, refuse }: Context): void {
  if (writer !== db.settings.get().house) refuse('forbidden');
}

function requireBank({ db, writer, refuse }: Context, bank: string): void {
  if (db.members.get(writer)?.bank !== bank) refuse('forbidden', `only ${bank} may do this`);
}

function post({ db, refuse }: Context, account: string, change: bigint): void {
  const balance = (db.cash.get(account)?.balance ?? 0n) + change;
  if (balance < 0n) refuse('no-cash', account);
  db.cash.set(account, { balance });
}

function move({ db, refuse }: Context, id: [string, string], bank: string, change: number): void {
  const row = db.holdings.get(id) ?? { custodian: bank, units: 0 };
  if (row.custodian !== bank) refuse('forbidden', `${id[1]} is not an account of ${bank}`);
  if (row.units + change < 0) refuse('no-bonds', id[1]);
  db.holdings.set(id, { ...row, units: row.units + change });
}

export default defineTable(data, {
  /** Works only once, because `isOwner` is true for each owner alone. */
  found: data.transaction(Key, ({ db, isOwner, refuse }, house) => {
    if (!isOwner) refuse('forbidden');
    db.members.insert('founded', { bank: '-' });
    db.settings.set({ house });
  }),

  admit: data.transaction(v.object({ key: Key, bank: Name }), (context, { key, bank }) => {
    requireHouse(context);
    context.db.members.insert(key, { bank });
  }),

  addIssuer: data.transaction(v.object({ id: Name, agent: Name }), (context, { id, agent }) => {
    requireHouse(context);
    context.db.issuers.insert(id, { agent });
  }),

  fund: data.transaction(v.object({ account: Name, amount: Amount }), (context, input) => {
    requireHouse(context);
    post(context, input.account, input.amount);
  }),

  issue: data.transaction(
    v.object({ isin: Name, account: Name, units: Units, ...Terms.entries }),
    (context, { isin, account, units, ...terms }) => {
      const { db, refuse, schedule, timeMs } = context;
      const { agent } = db.issuers.get(terms.issuer) ?? refuse('bad-terms', 'unknown issuer');
      requireBank(context, agent);
      if (terms.datesMs.some((date, at) => date <= (terms.datesMs[at - 1] ?? timeMs)))
        refuse('bad-terms', 'the dates must be in the future, and in order');
      db.bonds.insert(isin, { ...terms, paid: 0 });
      move(context, [isin, account], agent, units);
      schedule('pay', { isin, period: 0 }, { atMs: terms.datesMs[0]! });
    },
  ),

  offer: data.transaction(Offer, (context, offer) => {
    requireBank(context, offer.seller);
    const expiry = context.schedule('expire', offer.id, { atMs: offer.endMs });
    context.db.offers.insert(offer.id, { ...offer, expiry });
  }),

  expire: data.transaction(Name, ({ db }, id) => db.offers.delete(id), { scheduledOnly: true }),

  /** Settles both legs, or neither. The buyer repeats the terms that it agrees to. */
  accept: data.transaction(
    v.object({ ...Deal.entries, to: Name }),
    (context, { to, ...deal }) => {
      const { db, cancel, emit, refuse, timeMs } = context;
      const { id, isin, units, price } = deal;
      const offer = db.offers.get(id) ?? refuse('expired');
      requireBank(context, offer.buyer);
      // A scheduled call can be late.
      if (offer.endMs <= timeMs) refuse('expired');
      if (offer.isin !== isin || offer.units !== units || offer.price !== price)
        refuse('bad-terms');
      const bond = db.bonds.get(isin) ?? refuse('bad-terms', 'unknown bond');
      // The holdings stay as they are from a date until it is paid, and after the last one.
      if ((bond.datesMs[bond.paid] ?? 0) <= timeMs) refuse('payment-due');
      move(context, [isin, offer.from], offer.seller, -units);
      move(context, [isin, to], offer.buyer, units);
      post(context, offer.buyer, -price);
      post(context, offer.seller, price);
      db.offers.delete(id);
      cancel(offer.expiry);
      emit('settled', deal);
    },
    { hint: ({ isin }) => isin },
  ),

  /** Pays every holder's bank in one transaction. Without enough cash, it fails, and an owner can retry it. */
  pay: data.scan(v.object({ isin: Name, period: Count }), {
    over: ({ isin }) => ({ rows: 'holdings', prefix: [isin] }),
    map: ({ db, row, total }, { isin, period }) => {
      const { face, couponBps, datesMs } = db.bonds.get(isin)!;
      const held = BigInt(row.units) * face;
      const redeemed = period === datesMs.length - 1 ? held : 0n;
      total.add(row.custodian, redeemed + (held * BigInt(couponBps)) / 10_000n);
    },
    finish: (context, { totals }, { isin, period }) => {
      const { db, refuse, schedule } = context;
      const bond = db.bonds.get(isin)!;
      if (bond.paid !== period) refuse('bad-terms', 'this date has been paid');
      for (const [bank, amount] of totals) {
        post(context, bond.issuer, -amount);
        post(context, bank, amount);
      }
      db.bonds.set(isin, { ...bond, paid: period + 1 });
      const atMs = bond.datesMs[period + 1];
      if (atMs === undefined) schedule('removeHoldings', isin);
      else schedule('pay', { isin, period: period + 1 }, { atMs });
    },
  }),

  /** Deletes some holdings of a redeemed bond, and schedules itself for the others. */
  removeHoldings: data.transaction(
    Name,
    ({ db, schedule }, isin) => {
      const { rows, next } = db.holdings.list({ prefix: [isin], limit: 250 });
      for (const { id } of rows) db.holdings.delete(id);
      if (next !== null) schedule('removeHoldings', isin);
    },
    { scheduledOnly: true },
  ),

  /** The units that each bank holds. The proof of the reply shows a regulator no holding. */
  report: data.scan(v.object({ isin: Name }), {
    allow: ({ db, writer }) => writer === db.settings.get().house,
    over: ({ isin }) => ({ rows: 'holdings', prefix: [isin] }),
    map: ({ row, total }) => total.add(row.custodian, row.units),
    finish: (_, { totals, version }) => ({ version, units: Object.fromEntries(totals) }),
  }),

  importHoldings: data.import({
    into: 'holdings',
    allow: ({ writer, settings }) => writer === settings.house,
  }),
});
