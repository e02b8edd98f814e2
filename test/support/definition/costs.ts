/** A definition whose callers choose its replies, events and ids, with the longest possible caller. */

import { collection, defineData, defineTable, type WriteContext } from 'anwansi/table';
import * as v from 'valibot';
import type { Untyped } from './untyped.ts';

type Item = { tag: string; rank: number };
const any = v.any();
const indexes = {
  byTag: { group: (row: Item) => row.tag },
  byRank: { sort: (row: Item) => row.rank },
};
const data = defineData({
  rows: {
    items: collection(v.object({ tag: v.string(), rank: v.number() }), indexes),
    counts: collection(any),
  },
  events: { noted: { schema: any, lifetimeMs: 1000 } },
});
const note = (
  { db, emit }: WriteContext<typeof data>,
  { reply, event, times = 1, reads = 0 }: Untyped,
) => {
  for (let at = 0; at < reads; at++) db.counts.get('row-' + at);
  for (let at = 0; at < times; at++) emit('noted', event);
  return reply;
};
export default defineTable(
  data,
  {
    note: data.transaction(any, note),
    signedNote: data.signed(any, note),
    put: data.transaction(any, ({ db }, { id, rank }) => db.items.set(id, { tag: 'north', rank })),
    list: data.transaction(any, ({ db }, { index, own, ...options }) => {
      db.items.set(own, { tag: 'north', rank: 7 });
      return db.items.list(index, options).rows.length;
    }),
  },
  { ids: { caller: () => '\u{1f600}'.repeat(32) } },
);
