/** The bank of the soak test. Its replies show the order in which an account's payments ran. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

/** Of events, and also of ids in the program that `buildBank` makes. */
export const lifetimeMs = 45_000;

const Payment = v.object({
  number: v.number(),
  from: v.string(),
  to: v.string(),
  cents: v.number(),
});

const data = defineData({
  rows: { accounts: collection(v.object({ cents: v.number() })) },
  events: { paid: { schema: Payment, lifetimeMs } },
});

export default defineTable(data, {
  pay: data.transaction(Payment, ({ db, emit }, payment) => {
    const { from, to, cents } = payment;
    const payer = db.accounts.update(from, (row) => ({ cents: row.cents - cents }));
    db.accounts.update(to, (row) => ({ cents: row.cents + cents }));
    emit('paid', payment);
    return { left: payer.cents };
  }),
  open: data.import({ into: 'accounts', allow: () => true }),
});
