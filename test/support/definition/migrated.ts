/** Equal collections with different migrations, for comparing their fuel. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Account = v.object({ city: v.string(), cents: v.number(), level: v.optional(v.number()) });
const accounts = collection(Account, { byCity: { group: (row) => row.city } });

const data = defineData({
  rows: { plain: accounts, moved: accounts, shaped: accounts, tested: accounts },
  migrations: [
    { from: 'former', into: 'moved' },
    { over: 'shaped', rename: { town: 'city' } },
    { over: 'shaped', remove: ['note'] },
    { over: 'shaped', fill: { level: () => 7 } },
    { over: 'tested', when: (row) => row.cents < 0, run: (row) => ({ ...row, cents: 0 }) },
  ],
});

const Raise = v.object({
  name: v.picklist(['plain', 'moved', 'shaped', 'tested']),
  ids: v.array(v.string()),
});

export default defineTable(data, {
  raise: data.transaction(Raise, ({ db }, { name, ids }) =>
    ids.map((id) => db[name].update(id, (row) => ({ ...row, cents: row.cents + 1 }))).at(-1),
  ),
  spend: data.transaction(v.string(), ({ db }, id) => db.tested.set(id, { city: 'x', cents: -1 })),
});
