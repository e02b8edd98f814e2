/** The payments of the template `table`, except that the payee's balance is a counter. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));
const Cents = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Payment = v.object({ from: Name, to: Name, cents: Cents });

const data = defineData({
  rows: { accounts: collection(v.object({ branch: Name, cents: Cents })) },
  counters: { takings: { min: 0 } },
  settings: v.object({ operator: Name, percent: v.number() }),
  events: { paid: { schema: Payment, lifetimeMs: 7 * 86_400_000 } },
  refusals: ['forbidden', 'not-enough-money'],
});

export default defineTable(data, {
  pay: data.transaction(Payment, ({ db, writer, emit, refuse }, { from, to, cents }) => {
    if (writer !== db.settings.get().operator) refuse('forbidden');
    db.accounts.update(from, (payer) =>
      cents > payer.cents ? refuse('not-enough-money') : { ...payer, cents: payer.cents - cents },
    );
    db.takings.add(to, cents);
    emit('paid', { from, to, cents });
    return { left: db.accounts.get(from)!.cents };
  }),
});
