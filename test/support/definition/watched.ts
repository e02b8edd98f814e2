/** A definition for the tests of watchers. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Account = v.object({ branch: v.string(), cents: v.number(), friend: v.optional(v.string()) });

export const data = defineData({
  rows: {
    accounts: collection(Account, {
      byBranch: { group: (account) => account.branch },
      byCents: { sort: (account) => account.cents },
    }),
  },
  counters: { stock: {} },
  refusals: ['no-account'],
});

export const operations = {
  put: data.transaction(v.record(v.string(), v.nullable(Account)), ({ db }, accounts) => {
    for (const [id, account] of Object.entries(accounts))
      if (account === null) db.accounts.delete(id);
      else db.accounts.set(id, account);
  }),
  restock: data.transaction(v.string(), ({ db }, product) => db.stock.add(product, 5)),
  balance: data.query(
    v.object({ id: v.string() }),
    ({ db, refuse }, { id }) => (db.accounts.get(id) ?? refuse('no-account')).cents,
  ),
  friendBalance: data.query(
    v.string(),
    ({ db }, id) => db.accounts.get(db.accounts.get(id)?.friend ?? 'nobody')!.cents,
  ),
  deposits: data.query(v.string(), ({ db }, group) =>
    db.accounts.list('byBranch', { group }).rows.reduce((sum, { value }) => sum + value.cents, 0),
  ),
  time: data.query(({ timeMs }) => timeMs),
};

export default defineTable(data, operations);
