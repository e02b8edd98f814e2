/** A small bank. docs/guides/applications.md in the Anwansi package explains it. */
import { collection, defineData, defineTable, type TransactionContext } from 'anwansi/table';
import * as v from 'valibot';

const Name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));
const Cents = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Account = v.object({ branch: Name, cents: Cents, interestYear: v.optional(v.number()) });
const Payment = v.object({ from: Name, to: Name, cents: Cents });
const Settings = v.object({ operator: Name, percent: v.number() });

const data = defineData({
  rows: {
    accounts: collection(Account, { byBranch: { group: (account) => account.branch } }),
  },
  settings: Settings,
  events: { paid: { schema: Payment, lifetimeMs: 7 * 86_400_000 } },
  refusals: ['forbidden', 'not-enough-money'],
});

const NewSettings = v.partial(Settings, ['operator']);
const NewAccount = v.object({ name: Name, branch: Name, cents: Cents });

function requireOperator({ db, writer, refuse }: TransactionContext<typeof data>) {
  if (writer !== db.settings.get().operator) refuse('forbidden');
}

export default defineTable(data, {
  setSettings: data.transaction(NewSettings, ({ db, writer, isOwner, refuse }, input) => {
    if (!isOwner) return refuse('forbidden');
    db.settings.set({ operator: input.operator ?? writer, percent: input.percent });
  }),

  open: data.transaction(NewAccount, (context, { name, ...account }) => {
    requireOperator(context);
    context.db.accounts.insert(name, account);
  }),

  pay: data.transaction(Payment, (context, { from, to, cents }) => {
    requireOperator(context);
    const { db, emit, refuse } = context;
    db.accounts.update(from, (payer) =>
      cents > payer.cents ? refuse('not-enough-money') : { ...payer, cents: payer.cents - cents },
    );
    db.accounts.update(to, (payee) => ({ ...payee, cents: payee.cents + cents }));
    emit('paid', { from, to, cents });
    return { left: db.accounts.get(from)!.cents };
  }),

  deposits: data.query(v.object({ branch: Name }), ({ db }, { branch }) => {
    const pageAfter = (after: string | null) =>
      db.accounts.list('byBranch', { group: branch, limit: 500, after });
    let cents = 0;
    for (let page = pageAfter(null); ; page = pageAfter(page.next)) {
      for (const { value } of page.rows) cents += value.cents;
      if (page.next === null) return { cents };
    }
  }),

  addInterest: data.bulk({
    over: 'accounts',
    input: v.object({ year: v.pipe(v.number(), v.integer()) }),
    allow: ({ writer, settings }) => writer === settings.operator,
    run({ row, settings }, { year }) {
      if (year <= (row.interestYear ?? 0)) return row; // A retry must not pay twice.
      const interest = Math.floor((row.cents * settings.percent) / 100);
      return { ...row, cents: row.cents + interest, interestYear: year };
    },
  }),

  report: data.scan(v.object({ branch: Name }), {
    allow: ({ db, writer }) => writer === db.settings.get().operator,
    over: ({ branch }) => ({ rows: 'accounts', index: 'byBranch', group: branch }),
    map: ({ row, total }) => total.add('cents', row.cents),
    finish: (_, { totals }) => ({ cents: Number(totals.get('cents') ?? 0n) }),
  }),

  importAccounts: data.import({
    into: 'accounts',
    allow: ({ writer, settings }) => writer === settings.operator,
  }),
}, { ids: { caller: () => 'bank' } });
