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
  /** Uses enough fuel for a few dozen calls to make a heavy group. */
  count: data.transaction(v.string(), ({ db }, shelf) => {
    let sum = db.stock.get(shelf) ?? 0;
    for (let item = 0; item < 50_000; item++) sum = (sum + item) % 1_009;
    db.stock.set(shelf, sum);
  }),
  ping: data.transaction(() => 'pong'),
});
