/** A definition whose callers choose what it does with its counters and streams. */

import { collection, defineData, defineTable, type WriteContext } from 'anwansi/table';
import * as v from 'valibot';

const Counter = v.picklist(['stock', 'free']);
const Step = v.variant('kind', [
  v.object({ kind: v.literal('add'), counter: Counter, id: v.string(), amount: v.number() }),
  v.object({ kind: v.literal('get'), counter: Counter, id: v.string() }),
  v.object({ kind: v.literal('emit'), stream: v.picklist(['short', 'long']), times: v.number() }),
  v.object({ kind: v.literal('write'), count: v.number() }),
  v.object({ kind: v.picklist(['refuse', 'throw']) }),
]);
export type CounterStep = v.InferInput<typeof Step>;

const data = defineData({
  rows: { notes: collection(v.number()) },
  counters: { stock: { min: 0, max: 10, refusal: 'no-stock' }, free: {} },
  events: {
    short: { schema: v.number(), lifetimeMs: 1_000 },
    long: { schema: v.number(), lifetimeMs: 86_400_000 },
  },
  refusals: ['no-stock', 'unwanted'],
});

/** Replies with the values that it has read. */
function run({ db, emit, refuse, timeMs }: WriteContext<typeof data>, steps: CounterStep[]) {
  const values: number[] = [];
  for (const step of steps) {
    if (step.kind === 'add') db[step.counter].add(step.id, step.amount);
    else if (step.kind === 'get') values.push(db[step.counter].get(step.id));
    else if (step.kind === 'emit') for (let at = 0; at < step.times; at++) emit(step.stream, at);
    else if (step.kind === 'write')
      for (let at = 0; at < step.count; at++) db.notes.set(`${at}`, timeMs);
    else if (step.kind === 'refuse') refuse('unwanted');
    else throw new Error('as asked');
  }
  return values;
}

export default defineTable(data, {
  run: data.transaction(v.array(Step), run),
  signedRun: data.signed(v.array(Step), run),
  stockOf: data.query(v.string(), ({ db }, id) => db.stock.get(id)),
});
