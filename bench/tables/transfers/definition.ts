/** The transfer of the `definitions` benchmark, for the schemas of any library. */
import { collection, defineData, defineTable } from 'anwansi/table';
import type { StandardSchema } from '../../../node/definition/types.ts';

export function transfersWith(
  account: StandardSchema<{ writer: string; cents: number }>,
  input: StandardSchema<{ from: string; to: string; cents: number }>,
) {
  const data = defineData({ rows: { accounts: collection(account) }, refusals: ['declined'] });
  return defineTable(data, {
    pay: data.transaction(input, ({ db, writer, refuse }, { from, to, cents }) => {
      const payer = db.accounts.get(from);
      const payee = db.accounts.get(to);
      if (payer?.writer !== writer || payee === null || from === to || cents > payer.cents)
        return refuse('declined');
      const reply = { left: payer.cents - cents };
      db.accounts.set(from, { ...payer, cents: reply.left });
      db.accounts.set(to, { ...payee, cents: payee.cents + cents });
      return reply;
    }),
  });
}
