/** Delivery versus payment of bonds against cash, for banks and a clearing house. It keeps no journal of its own. */
import { collection, defineData, defineTable, type TransactionContext } from 'anwansi/table';
import * as v from 'valibot';

const Name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));
const Units = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
/** Minor units as decimal text, because a number in a row ends at 2^53. */
const Amount = v.pipe(v.string(), v.regex(/^(0|[1-9][0-9]{0,29})$/));
const Deal = v.object({ id: Name, isin: Name, units: Units, price: Amount });
const Offer = v.object({ ...Deal.entries, seller: Name, from: Name, buyer: Name });

/** @param cashFields - The fields that a later program adds to each cash account. */
export function bondLedger(cashFields: Record<never, never> = {}) {
  const data = defineData({
    rows: {
      members: collection(v.object({ bank: Name })),
      bonds: collection(v.object({ issuer: Name, face: Amount })),
      holdings: collection(
        v.object({ custodian: Name, units: Units }),
        { byCustodian: { group: (holding) => holding.custodian } },
        { idParts: ['string', 'string'] },
      ),
      cash: collection(v.object({ balance: Amount, ...cashFields })),
      offers: collection(Offer),
      trades: collection(v.object({ ...Offer.entries, to: Name })),
    },
    settings: v.object({ house: Name }),
    refusals: ['forbidden', 'no-cash', 'no-bonds', 'bad-terms'],
  });
  type Context = TransactionContext<typeof data>;

  const requireHouse = ({ db, writer, refuse }: Context) => {
    if (writer !== db.settings.get().house) refuse('forbidden');
  };
  const requireBank = ({ db, writer, refuse }: Context, bank: string) => {
    if (db.members.get(writer)?.bank !== bank) refuse('forbidden');
  };
  const post = ({ db, refuse }: Context, account: string, change: bigint) => {
    const row = db.cash.get(account) ?? { balance: '0' };
    const balance = BigInt(row.balance) + change;
    if (balance < 0n) refuse('no-cash', account);
    db.cash.set(account, { ...row, balance: `${balance}` });
  };
  const move = ({ db, refuse }: Context, id: [string, string], bank: string, change: number) => {
    const row = db.holdings.get(id) ?? { custodian: bank, units: 0 };
    if (row.custodian !== bank) refuse('forbidden');
    if (row.units + change < 0) refuse('no-bonds');
    db.holdings.set(id, { ...row, units: row.units + change });
  };

  return defineTable(data, {
    found: data.transaction(Name, ({ db, isOwner, refuse }, house) => {
      if (!isOwner) refuse('forbidden');
      db.members.insert('founded', { bank: '-' });
      db.settings.set({ house });
    }),
    admit: data.transaction(v.object({ key: Name, bank: Name }), (context, { key, bank }) => {
      requireHouse(context);
      context.db.members.insert(key, { bank });
    }),
    fund: data.transaction(v.object({ account: Name, amount: Amount }), (context, input) => {
      requireHouse(context);
      post(context, input.account, BigInt(input.amount));
    }),
    issue: data.transaction(v.object({ isin: Name, issuer: Name }), (context, { isin, issuer }) => {
      requireHouse(context);
      context.db.bonds.insert(isin, { issuer, face: '100000000001' });
    }),
    offer: data.transaction(Offer, (context, offer) => {
      requireBank(context, offer.seller);
      context.db.offers.insert(offer.id, offer);
    }),
    /** Settles both legs, or neither. The buyer repeats the terms that it agrees to. */
    accept: data.transaction(v.object({ ...Deal.entries, to: Name }), (context, deal) => {
      const { db, refuse } = context;
      const { id, isin, units, price, to } = deal;
      const offer = db.offers.get(id) ?? refuse('bad-terms');
      requireBank(context, offer.buyer);
      if (offer.isin !== isin || offer.units !== units || offer.price !== price)
        refuse('bad-terms');
      move(context, [isin, offer.from], offer.seller, -units);
      move(context, [isin, to], offer.buyer, units);
      post(context, offer.buyer, -BigInt(price));
      post(context, offer.seller, BigInt(price));
      db.offers.delete(id);
      db.trades.insert(id, { ...offer, to });
      return { settled: units };
    }),
    balance: data.query(Name, ({ db }, account) => db.cash.get(account)?.balance ?? null),
    importHoldings: data.import({
      into: 'holdings',
      allow: ({ writer, settings }) => writer === settings.house,
    }),
  });
}

export default bondLedger();
