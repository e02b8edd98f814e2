/** A definition with hints: the stock of several warehouses. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Delivery = v.object({ warehouse: v.number(), note: v.optional(v.string()) });
const data = defineData({ rows: { stock: collection(v.number()) } });

export default defineTable(data, {
  deliver: data.transaction(
    Delivery,
    ({ db }, { warehouse }) => {
      const count = (db.stock.get(`${warehouse}`) ?? 0) + 1;
      db.stock.set(`${warehouse}`, count);
      return count;
    },
    { hint: ({ warehouse }) => warehouse },
  ),
  ask: data.signed(Delivery, (_, { warehouse }) => warehouse, {
    hint: ({ warehouse }) => warehouse,
  }),
  ping: data.transaction(() => 'pong'),
});
