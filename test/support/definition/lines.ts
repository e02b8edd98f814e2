/** A definition with ids of several parts, a unique index, derived ids, and an import for any collection. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

export const data = defineData({
  rows: {
    lines: collection(
      v.object({ count: v.number() }),
      { byItem: { group: (_, [, , item]) => item, sort: (row) => row.count } },
      { idParts: ['string', 'number', 'string'] },
    ),
    users: collection(v.object({ email: v.nullable(v.string()), age: v.number() }), {
      byEmail: { group: (user) => user.email, unique: true },
    }),
  },
});

export default defineTable(data, {
  order: data.transaction(({ newId }) => [newId(), newId()]),
  signedOrder: data.signed(({ newId }) => [newId(), newId()]),
  register: data.transaction(v.string(), ({ db, newId }, email) =>
    db.users.insert(newId(), { email, age: 0 }),
  ),
  lines: data.query(v.string(), ({ db }, shop) => db.lines.list({ prefix: [shop] }).rows),
  countLines: data.transaction(
    v.string(),
    ({ db }, shop) => db.lines.list({ prefix: [shop] }).rows.length,
  ),
  number: data.bulk({ over: 'lines', allow: () => true, run: ({ id }) => ({ count: id[1] }) }),
  load: data.import({ allow: () => true }),
  loadUsers: data.import({ into: 'users', allow: () => true }),
});
