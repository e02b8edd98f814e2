/** The definition of `before.ts`, with a renamed collection and a renamed field. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Customer = v.object({ branch: v.string(), balance: v.number() });
const data = defineData({
  rows: { customers: collection(Customer, { byBranch: { group: (row) => row.branch } }) },
  migrations: [
    { from: 'accounts', into: 'customers' },
    { over: 'customers', rename: { cents: 'balance' } },
  ],
});

export default defineTable(data, {
  pay: data.transaction(v.object({ from: v.string(), to: v.string() }), ({ db }, { from, to }) => {
    db.customers.update(from, (row) => ({ ...row, balance: row.balance - 1 }));
    db.customers.update(to, (row) => ({ ...row, balance: row.balance + 1 }));
  }),
});
