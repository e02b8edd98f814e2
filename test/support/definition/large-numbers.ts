/** A table with a `bigint` in every kind of place, next to fields that can hold any JSON. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';
import * as z from 'zod';

const Account = v.object({
  balance: v.bigint(),
  limit: v.optional(v.bigint(), 10n ** 20n),
  parts: v.optional(v.array(v.tuple([v.string(), v.nullable(v.bigint())]))),
  byName: v.optional(v.record(v.string(), v.bigint())),
  either: v.optional(v.union([v.string(), v.number(), v.bigint()])),
  note: v.optional(v.unknown()),
});
const Deposit = z.object({ id: z.string(), amount: z.bigint().min(1n) });

const data = defineData({
  rows: {
    accounts: collection(Account, {
      byBalance: { sort: (account) => account.balance },
      byLimit: { group: (account) => account.limit },
    }),
  },
  settings: v.object({ fee: v.optional(v.bigint(), 0n) }),
  events: { deposited: { schema: Deposit, lifetimeMs: 86_400_000 } },
});

export default defineTable(data, {
  put: data.transaction(v.object({ id: v.string(), row: Account }), ({ db }, { id, row }) => {
    db.accounts.set(id, row);
    return db.accounts.get(id);
  }),
  echo: data.transaction(v.unknown(), (_, input) => input),
  hide: data.transaction(({ db }) => db.accounts.set('hidden', { balance: 0n, note: 1n })),
  setFee: data.transaction(v.bigint(), ({ db }, fee) => db.settings.set({ fee })),
  deposit: data.signed(Deposit, ({ db, emit }, { id, amount }) => {
    emit('deposited', { id, amount });
    return db.accounts.update(id, (old) => ({ ...old, balance: old.balance + amount })).balance;
  }),
  sumFrom: data.query(v.bigint(), ({ db }, min) =>
    db.accounts.list('byBalance', { min }).rows.reduce((sum, { value }) => sum + value.balance, 0n),
  ),
  charge: data.bulk({
    over: 'accounts',
    allow: () => true,
    input: v.bigint(),
    run: ({ row, settings }, times) => ({ ...row, balance: row.balance - times * settings.fee }),
  }),
  load: data.import({ into: 'accounts', allow: () => true }),
});
