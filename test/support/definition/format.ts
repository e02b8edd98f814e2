/** A definition with every kind of row and message, for the test of their format. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

export const Item = v.object({ tag: v.nullable(v.string()), rank: v.number() });
const data = defineData({
  rows: {
    items: collection(Item, {
      all: {},
      byTag: { group: (item) => item.tag },
      byRank: { sort: (item) => item.rank },
      bySign: { group: (item) => item.rank < 0, sort: (item) => item.tag },
    }),
    counts: collection(v.number(), { byValue: { group: (count) => count } }),
  },
  settings: v.object({ step: v.number() }),
  events: { noted: { schema: v.string(), lifetimeMs: 1_000 } },
  refusals: ['declined'],
});
const Text = v.string();
export default defineTable(
  data,
  {
    put: data.transaction(v.tuple([Text, Item]), ({ db }, [id, item]) => db.items.insert(id, item)),
    touch: data.transaction(Text, ({ db }, id) => db.items.update(id, (item) => item)),
    configure: data.transaction(v.any(), ({ db }, settings) => db.settings.set(settings)),
    note: data.transaction(Text, ({ emit }, text) => emit('noted', text)),
    echo: data.transaction(v.any(), (_, input) => input),
    decline: data.transaction(v.nullable(Text), ({ refuse }, text) =>
      refuse('declined', text ?? undefined),
    ),
    vote: data.signed(Text, (_, choice) => choice),
    page: data.query(v.number(), ({ db }, limit) => db.items.list('byRank', { limit })),
    add: data.bulk({
      over: 'counts',
      input: v.number(),
      allow: ({ settings }) => settings.step > 0,
      run: ({ row, settings }, times) => row + times * settings.step,
    }),
    load: data.import({ into: 'counts', allow: () => true }),
  },
  { ids: { caller: () => 'firm/1%' } },
);
