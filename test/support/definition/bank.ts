/** A bank with each kind of operation and of index, for the explorer's tests. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Account = v.object({ branch: v.string(), cents: v.number() });
const Payment = v.object({ from: v.string(), to: v.string(), cents: v.number() });

const data = defineData({
  rows: {
    accounts: collection(Account, {
      byBranch: { group: (account) => account.branch },
      byBalance: { sort: (account) => -account.cents },
    }),
    notes: collection(
      v.object({ text: v.string() }),
      { byText: { group: (note) => note.text, unique: true } },
      { idParts: ['string', 'number'] },
    ),
  },
  settings: v.object({ percent: v.optional(v.number(), 10) }),
  refusals: ['not-enough-money'],
});

export default defineTable(data, {
  pay: data.transaction(Payment, ({ db, refuse }, { from, to, cents }) => {
    const payer = db.accounts.update(from, (row) =>
      cents > row.cents ? refuse('not-enough-money') : { ...row, cents: row.cents - cents },
    );
    db.accounts.update(to, (row) => ({ ...row, cents: row.cents + cents }));
    return { left: payer.cents };
  }),
  note: data.signed(v.object({ id: v.string(), text: v.string() }), ({ db }, { id, text }) => {
    db.notes.insert([id, 1], { text });
    return text;
  }),
  balance: data.query(v.string(), ({ db }, id) => db.accounts.get(id)?.cents),
  addInterest: data.bulk({
    over: 'accounts',
    input: v.object({ year: v.number() }),
    allow: () => true,
    run: ({ row, settings }) => ({
      ...row,
      cents: row.cents + Math.floor((row.cents * settings.percent) / 100),
    }),
  }),
  importAccounts: data.import({ into: 'accounts', allow: () => true }),
});
