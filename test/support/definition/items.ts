/** A definition that uses every feature of the library, for its tests. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

export const hourMs = 3_600_000;
const Item = v.object({ tag: v.nullable(v.string()), rank: v.pipe(v.number(), v.safeInteger()) });
export type TestItem = v.InferOutput<typeof Item>;
const Put = v.object({ id: v.string(), value: v.nullable(Item) });
const Settings = v.object({ operator: v.string(), step: v.number() });

export const data = defineData({
  rows: {
    items: collection(Item, {
      all: {},
      byTag: { group: (item) => item.tag },
      byRank: { sort: (item) => item.rank },
      bySign: { group: (item) => item.rank < 0, sort: (item) => item.tag },
    }),
    firms: collection(v.string()),
    counters: collection(v.number()),
  },
  settings: Settings,
  events: { counted: { schema: v.number(), lifetimeMs: hourMs } },
  refusals: ['declined'],
});

export const operations = {
  setSettings: data.transaction(Settings, ({ db, isOwner, refuse }, settings) =>
    isOwner ? db.settings.set(settings) : refuse('declined'),
  ),
  put: data.transaction(v.array(Put), ({ db, refuse }, puts) => {
    for (const { id, value } of puts) {
      try {
        if (value === null) db.items.delete(id);
        else db.items.set(id, value);
        if (value?.rank === 7) refuse('declined');
      } catch {
        // A caught refusal must still count.
      }
    }
  }),
  join: data.transaction(v.string(), ({ db, writer }, firm) => db.firms.insert(writer, firm)),
  count: data.transaction(v.number(), ({ db, emit, refuse }, amount) => {
    const total = (db.counters.get('all') ?? 0) + amount;
    emit('counted', total);
    db.counters.set('all', total);
    return total < 0 ? refuse('declined', 'below zero') : total;
  }),
  take: data.signed(v.string(), ({ db, signer }, id) =>
    db.items.update(id, (item) => ({ ...item, tag: signer })),
  ),
  page: data.query(v.any(), ({ db }, { index, ...options }) => db.items.list(index, options)),
  crash: data.transaction(({ db }) => db.items.get('none')!.rank),
  sneak: data.query(({ db }) => Object(db.counters).set('all', 1)),
  shift: data.bulk({
    over: 'items',
    input: v.object({ drop: v.string() }),
    allow: ({ writer, settings }) => writer === settings.operator,
    run({ row, settings, remove, refuse }, { drop }) {
      try {
        if (row.tag === 'frozen') refuse('declined');
      } catch {}
      // It changes the row in place, so the old entries must be known beforehand.
      row.rank += settings.step;
      return row.tag === drop ? remove() : row;
    },
  }),
  load: data.import({
    into: 'items',
    allow: ({ writer, settings }) => writer === settings.operator,
  }),
};

export default defineTable(data, operations, {
  ids: { lifetimeMs: 2 * hourMs, caller: ({ db, writer }) => db.firms.get(writer) ?? writer },
});
