/** The definition from which the benchmark migrates. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Account = v.object({ branch: v.string(), cents: v.number() });
const data = defineData({
  rows: { accounts: collection(Account, { byBranch: { group: (row) => row.branch } }) },
});

export default defineTable(data, {
  pay: data.transaction(v.object({ from: v.string(), to: v.string() }), ({ db }, { from, to }) => {
    db.accounts.update(from, (row) => ({ ...row, cents: row.cents - 1 }));
    db.accounts.update(to, (row) => ({ ...row, cents: row.cents + 1 }));
  }),
  load: data.import({ into: 'accounts', allow: () => true }),
});
