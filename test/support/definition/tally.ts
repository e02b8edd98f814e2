/** Votes that a scan counts, and scheduled calls that log, fail or run out of fuel. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Vote = v.object({ party: v.string(), weight: v.number() });
const data = defineData({
  rows: {
    votes: collection(Vote, { all: {} }),
    results: collection(v.object({ weight: v.number() })),
  },
});

export default defineTable(data, {
  vote: data.transaction(v.string(), ({ db }, id) =>
    db.votes.insert(id, { party: 'late', weight: 1 }),
  ),
  count: data.scan(v.string(), {
    allow: () => true,
    over: () => ({ rows: 'votes', index: 'all' }),
    map: ({ row, total }) => total.add(row.party, row.weight),
    finish: ({ db }, { totals }, id) => {
      db.results.insert(id, { weight: Number(totals.get('red')) });
      return totals.size;
    },
  }),
  plan: data.transaction(v.array(v.string()), ({ schedule }, names) => {
    for (const name of names) schedule('note', name);
  }),
  note: data.transaction(v.string(), ({ db }, name) => {
    if (name === 'throw') throw new Error('as planned');
    while (name === 'loop');
    db.results.insert(name, { weight: 0 });
  }),
});
