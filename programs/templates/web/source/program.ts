/** A wallet whose users sign their own payments. docs/guides/live-pages.md in the Anwansi package explains it. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

/** This lets anyone create money. Set it to 0 before you go public. */
const welcomeCents = 10_000;

const Id = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));
const Name = v.pipe(v.string(), v.trim(), v.nonEmpty(), v.maxLength(20));
const Cents = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Account = v.object({ name: Name, cents: Cents });
const Payment = v.object({ to: Id, cents: v.pipe(Cents, v.minValue(1)) });

const data = defineData({
  rows: {
    accounts: collection(Account, { byName: { sort: (account) => account.name.toLowerCase() } }),
  },
  refusals: ['forbidden', 'not-enough-money'],
});

export default defineTable(data, {
  // A user's account has the id of the key that has signed the call.
  join: data.signed(v.object({ name: Name }), ({ db, signer }, { name }) => {
    db.accounts.insert(signer, { name, cents: welcomeCents });
  }),

  pay: data.signed(Payment, ({ db, signer, refuse }, { to, cents }) => {
    db.accounts.update(signer, (payer) =>
      cents > payer.cents ? refuse('not-enough-money') : { ...payer, cents: payer.cents - cents },
    );
    db.accounts.update(to, (payee) => ({ ...payee, cents: payee.cents + cents }));
    return { left: db.accounts.get(signer)!.cents };
  }),

  addShop: data.transaction(v.object({ id: Id, name: Name }), ({ db, isOwner, refuse }, shop) => {
    if (!isOwner) return refuse('forbidden');
    db.accounts.insert(shop.id, { name: shop.name, cents: 0 });
  }),
});
