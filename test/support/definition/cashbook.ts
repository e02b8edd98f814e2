/** Accounts with a counter, a bulk operation and an import. `cashbook-levels.ts` adds a migration. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Payment = v.object({ from: v.string(), to: v.string(), cents: v.number() });

export function cashbook(hasLevels: boolean) {
  const Account = v.object({ cents: v.number(), level: v.optional(v.number()) });
  const data = defineData({
    rows: { accounts: collection(Account) },
    counters: { turnover: {} },
    migrations: hasLevels ? [{ over: 'accounts', fill: { level: () => 7 } }] : [],
    refusals: ['not-enough-money'],
  });
  return defineTable(data, {
    pay: data.transaction(Payment, ({ db, refuse }, { from, to, cents }) => {
      // A refusal must undo these two writes.
      db.turnover.add('all', cents);
      db.accounts.update(to, (row) => ({ ...row, cents: row.cents + cents }));
      db.accounts.update(from, (row) =>
        cents > row.cents ? refuse('not-enough-money') : { ...row, cents: row.cents - cents },
      );
    }),
    count: data.transaction(v.number(), ({ db }, cents) => db.turnover.add('all', cents)),
    bonus: data.bulk({
      over: 'accounts',
      input: v.number(),
      allow: () => true,
      run: ({ row }, cents) => ({ ...row, cents: row.cents + cents }),
    }),
    load: data.import({ into: 'accounts', allow: () => true }),
  });
}

export default cashbook(false);
