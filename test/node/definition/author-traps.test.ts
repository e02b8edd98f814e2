// Goal: ordinary code in a definition cannot give a silently wrong result.
// Method: one definition with the traps, on a table in memory.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { expect, test } from 'vitest';

const Box = v.object({ at: v.object({ site: v.string(), bin: v.number() }) });
const data = defineData({
  rows: {
    boxes: collection(Box, {
      byPlace: { group: ({ at }) => Object.values(at).join() },
      byBin: { sort: ({ at }) => at.bin },
    }),
  },
  settings: v.object({
    fee: v.optional(
      v.pipe(
        v.number(),
        v.transform((fee) => fee * 100),
      ),
    ),
  }),
});
const definition = defineTable(data, {
  put: data.transaction(Box, ({ db }, box) => db.boxes.set('a', box)),
  setFee: data.transaction(v.number(), ({ db }, fee) => db.settings.set({ fee })),
  echo: data.query(v.optional(v.number(), 5), (_, number) => number),
  load: data.import({ into: 'boxes', allow: () => true }),
  assign: data.bulk({
    over: 'boxes',
    input: v.array(Box),
    allow: () => true,
    run: ({ row }, boxes) => boxes.pop() ?? row,
  }),
  forget: data.bulk({ over: 'boxes', allow: () => true, run: () => null as never }),
});
const box = (bin: number) => ({ at: { site: 'S', bin } });

test('an index function always sees fields in the same order', async () => {
  const table = await memoryTable(definition);
  const countAt = async (group: string) =>
    (await table.$rows.boxes.list('byPlace', { group })).rows.length;
  await table.load([{ id: 'a', value: box(1) }]);
  expect(await countAt('1,S')).toBe(1);
  await table.put(box(2));
  expect([await countAt('1,S'), await countAt('2,S')]).toEqual([0, 1]);
});

test('an index function that changes its argument changes no row', async () => {
  const debts = defineData({
    rows: {
      debts: collection(v.object({ parties: v.array(v.string()) }), {
        byParties: { group: ({ parties }) => parties.sort().join() },
      }),
    },
  });
  const table = await memoryTable(
    defineTable(debts, {
      load: debts.import({ into: 'debts', allow: () => true }),
      keep: debts.bulk({ over: 'debts', allow: () => true, run: ({ row }) => row }),
    }),
  );
  const value = { parties: ['zoe', 'ama'] };
  for (const _ of [1, 2]) await table.load([{ id: 'a', value }]);
  await table.keep();
  await table.$as('stranger').$reindex({ collection: 'debts' });
  const { rows } = await table.$rows.debts.list('byParties', { group: 'ama,zoe' });
  expect(rows).toEqual([{ id: 'a', value }]);
});

test('an import refuses only the row that an index cannot take', async () => {
  const table = await memoryTable(definition);
  const rows = [1, 1.5].map((bin) => ({ id: `${bin}`, value: box(bin) }));
  await expect(table.load(rows)).rejects.toThrow(/imported 1; line 2.*byBin.*whole number/);
});

test('a bulk operation cannot change its input, or delete a row by returning null', async () => {
  const table = await memoryTable(definition);
  await table.put(box(1));
  await expect(table.assign([box(2)])).rejects.toThrow('TypeError');
  await expect(table.forget()).rejects.toThrow('invalid-row');
  await expect(table.put(box(3), { signal: AbortSignal.abort() })).rejects.toThrow('abort');
  expect((await table.$rows.boxes.get('a')).value).toEqual(box(1));
});

test('settings are not transformed twice, and an optional input gets its default', async () => {
  const table = await memoryTable(definition);
  await table.setFee(0);
  await expect(table.setFee(2)).rejects.toThrow('its own output unchanged');
  expect((await table.echo()).value).toBe(5);
});

test('an index on a new field with a default lists the old rows too', async () => {
  const table = await memoryTable(definition);
  await table.put(box(1));
  const Colored = v.object({ ...Box.entries, color: v.optional(v.string(), 'brown') });
  const colored = defineData({
    rows: { boxes: collection(Colored, { byColor: { group: ({ color }) => color } }) },
  });
  const paint = colored.transaction(({ db }) =>
    db.boxes.update('a', (row) => ({ ...row, color: 'red' })),
  );
  const next = await table.$install(defineTable(colored, { paint }));
  const countOf = async (group: string) =>
    (await next.$rows.boxes.list('byColor', { group })).rows.length;
  await next.$reindex({ collection: 'boxes' });
  expect([await countOf('brown'), await countOf('red')]).toEqual([1, 0]);
  await next.paint();
  expect([await countOf('brown'), await countOf('red')]).toEqual([0, 1]);
});

test('a row that changes its variant loses the fields of the old one', async () => {
  const Offer = v.variant('state', [
    v.object({ state: v.literal('open'), endMs: v.number() }),
    v.object({ state: v.literal('closed'), fee: v.optional(v.number(), 2) }),
  ]);
  const offers = defineData({ rows: { offers: collection(Offer) } });
  const close = offers.transaction(({ db }) => {
    db.offers.set('a', { state: 'open', endMs: 1 });
    return db.offers.update('a', (offer) => ({ ...offer, state: 'closed' }));
  });
  const table = await memoryTable(defineTable(offers, { close }));
  expect(await table.close()).toEqual({ state: 'closed', fee: 2 });
});
