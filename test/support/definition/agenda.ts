/** A definition whose callers choose what it schedules, scans and iterates over. */
import { collection, defineData, defineTable, type WriteContext } from 'anwansi/table';
import * as v from 'valibot';

const Id = v.tuple([v.string(), v.number()]);
const Holding = v.object({ bank: v.string(), units: v.number() });
const Write = v.object({ id: v.nullable(Id), value: v.nullable(Holding) });
const Plan = v.object({
  calls: v.array(v.object({ name: v.string(), input: v.any(), atMs: v.optional(v.number()) })),
  end: v.optional(v.picklist(['refuse', 'throw', 'overdraw', 'cancel'])),
});
export type AgendaHolding = v.InferOutput<typeof Holding>;
export type AgendaWrite = v.InferOutput<typeof Write>;

const indexes = {
  all: {},
  byUnits: { sort: (row: AgendaHolding) => row.units },
  byBank: { group: (row: AgendaHolding) => row.bank, sort: (row: AgendaHolding) => row.units },
};
export const agendaData = defineData({
  rows: { holdings: collection(Holding, indexes, { idParts: ['string', 'number'] }) },
  counters: { plans: { min: 0, refusal: 'no' } },
  events: { ran: { schema: v.any(), lifetimeMs: 2 ** 40 } },
  refusals: ['no'],
});
const data = agendaData;

function plan(context: WriteContext<typeof data>, { calls, end }: v.InferOutput<typeof Plan>) {
  const ids = calls.map(({ name, input, atMs }) =>
    context.schedule(name, input, atMs === undefined ? {} : { atMs }),
  );
  context.db.plans.add('all', end === 'overdraw' ? -1e9 : 1);
  if (end === 'refuse') context.refuse('no');
  if (end === 'throw') throw new Error('planned');
  if (end === 'cancel') context.cancel(ids[0]!);
  return ids.slice(0, 20);
}

function write(
  { db }: WriteContext<typeof data>,
  id: [string, number],
  value: AgendaHolding | null,
) {
  if (value === null) db.holdings.delete(id);
  else db.holdings.set(id, value);
}

const texts = (totals: Map<string, bigint>) =>
  Object.fromEntries([...totals].map(([name, total]) => [name, `${total}`]));

export default defineTable(data, {
  put: data.transaction(v.array(Write), (context, writes) => {
    for (const { id, value } of writes) write(context, id!, value);
  }),
  load: data.import({ into: 'holdings', allow: () => true }),
  plan: data.transaction(Plan, plan),
  signedPlan: data.signed(Plan, plan),
  unplan: data.transaction(v.string(), ({ cancel }, id) => cancel(id)),
  bump: data.transaction(
    Id,
    ({ db, emit }, id) => {
      db.holdings.update(id, (row) => ({ ...row, units: row.units + 1 }));
      emit('ran', { bump: id });
    },
    { scheduledOnly: true },
  ),
  who: data.transaction(({ emit, writer, isOwner, isScheduled, newId }) =>
    emit('ran', { writer, isOwner, isScheduled, id: isScheduled ? newId() : null }),
  ),
  /** Schedules itself `width` times. */
  spread: data.transaction(v.number(), ({ db, schedule }, width) => {
    db.plans.add('spread', 1);
    for (let at = 0; at < width; at++) schedule('spread', width);
  }),
  tally: data.scan(v.any(), {
    allow: ({ isOwner }) => isOwner,
    over: (list) => ({ rows: 'holdings' as const, ...(list as { index: 'all' }) }),
    map: ({ id, row, total }) => {
      total.add(row.bank, BigInt(row.units) * 10n ** 20n);
      total.min('number', id[1]);
      total.max(id[0], row.units);
    },
    finish: ({ emit }, { totals, minimums, maximums }) => {
      const tally = { sums: texts(totals), least: texts(minimums), most: texts(maximums) };
      emit('ran', { tally });
      return tally;
    },
  }),
  /** Has one total for each row, and fails for the units -1. Its finish needs the row `gate`. */
  count: data.scan(v.object({ bond: v.string(), note: v.optional(v.string()) }), {
    allow: () => true,
    over: ({ bond }) => ({ rows: 'holdings', prefix: [bond] }),
    map: ({ id, row, total, refuse }) =>
      row.units === -1 ? refuse('no', 'negative') : total.add(`${id[1]}`.padStart(16), row.units),
    finish: ({ db, emit, refuse }, { totals }) => {
      if (db.holdings.get(['gate', 0]) === null) refuse('no', 'closed');
      emit('ran', { count: totals.size });
      return totals.size;
    },
  }),
  sum: data.scan(v.string(), {
    over: (bond) => ({ rows: 'holdings', prefix: [bond] }),
    map: ({ row, total }) => total.add(row.bank, row.units),
    finish: () => null,
  }),
  double: data.transaction(v.bigint(), ({ schedule, isScheduled, emit }, number) =>
    isScheduled ? emit('ran', `${2n * number}`) : void schedule('double', number),
  ),
  ping: data.transaction(() => null),
  guarded: data.scan(undefined, {
    over: () => ({ rows: 'holdings', index: 'byBank', group: 'north', min: 0 }),
    map: ({ total, row }) => total.add('half', row.units / 2),
    finish: ({ emit }) => emit('ran', 'finished'),
    onFailure: ({ emit }, { cause }) => emit('ran', cause),
  }),
  /** Step n of the loop makes the writes `script[n]`, where the id null is that of its own row. */
  walk: data.transaction(
    v.object({ list: v.any(), script: v.array(v.array(Write)) }),
    (context, { list: { index, ...options }, script }) => {
      const visited: unknown[] = [];
      const given = (index === undefined ? [options] : [index, options]) as ['all'];
      for (const { id, value } of context.db.holdings.each(...given)) {
        for (const one of script[visited.length] ?? [])
          write(context, one.id ?? [...id], one.value);
        visited.push([id, value]);
      }
      return visited;
    },
  ),
  page: data.query(v.nullable(v.string()), ({ db }, after) =>
    Array.from(db.holdings.each('byUnits', { after, limit: 7 }), ({ id, cursor }) => ({
      id,
      cursor,
    })),
  ),
});
