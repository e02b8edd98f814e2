/** An expensive transaction: it runs a loop, and counts its calls in one row. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';

const Tally = v.object({ calls: v.number(), hash: v.number() });
const data = defineData({ rows: { tallies: collection(Tally) } });

export default defineTable(data, {
  work: data.transaction(v.object({ id: v.string(), turns: v.number() }), ({ db }, input) => {
    const before = db.tallies.get(input.id) ?? { calls: 0, hash: 1 };
    let { hash } = before;
    for (let turn = 0; turn < input.turns; turn++) hash = (hash * 31 + turn) % 65_521;
    db.tallies.set(input.id, { calls: before.calls + 1, hash });
  }),
});
