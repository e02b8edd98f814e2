// Goal: an index that can be read equals the one that its rows give, under any writes and any change of program.
// Method: random operations against a model without indexes, and scenarios that build an index in slices.

import { collection, defineData, defineTable } from 'anwansi/table';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { buildIndexes } from '../../../node/client/typed/bulk-calls.ts';
import { shardOf } from '../../../node/definition/keys.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import items, { data, operations } from '../../support/definition/items.ts';
import { act, checkIndexes, itemAction } from '../../support/definition/model.ts';
import { itemsScene } from '../../support/definition/scene.ts';
import { rounds } from '../../support/effort.ts';

const unindexed = defineTable(
  defineData({
    ...data.data,
    rows: { ...data.data.rows, items: collection(data.data.rows.items.schema) },
  }),
  operations,
);
const someRows = (length: number) =>
  Array.from({ length }, (_, at) => ({ id: `i${at}`, value: { tag: 'a', rank: at % 5 } }));
const incomplete = { refusal: 'index-incomplete' };

test('every index equals one that is computed from the rows', async () => {
  const property = fc.asyncProperty(
    fc.array(itemAction, { minLength: 3 }),
    fc.integer({ min: 3, max: 40 }),
    async (actions, limit) => {
      const { table, rows } = await itemsScene();
      const model = new Map();
      for (const action of actions) await act(table, model, action);
      await checkIndexes(table, model, limit);
      const tagged = [...model.values()].filter(({ tag }) => tag !== null);
      expect(Object.keys(rows()).filter((key) => key.startsWith('items.'))).toHaveLength(
        2 * (model.size + tagged.length),
      );
      model.set('absent', { tag: null, rank: 0 });
      await expect(checkIndexes(table, model, limit)).rejects.toThrow();
    },
  );
  await fc.assert(property, { numRuns: rounds(30, 8) });
});

test('a list is right if its rows crowd into one shard', async () => {
  const { table } = await itemsScene();
  const model = new Map();
  await act(table, model, {
    load: someRows(1_500).filter(({ id }, at) => shardOf(id) === '3' || at % 99 === 0),
  });
  await checkIndexes(table, model, 50);
});

test('a list without a limit is never cut short', async () => {
  const { table } = await itemsScene();
  await table.load(someRows(500));
  expect((await table.$rows.items.list('all')).rows).toHaveLength(500);
  await table.load(someRows(501).slice(-1));
  await expect(table.$rows.items.list('all')).rejects.toThrow('more than 500 rows');
});

test.each([{ put: [{ id: 'i1', value: null }] }, { drop: 'b' }, { load: someRows(31) }])(
  'an index that has missed a write is unreadable until all slices are built (%#)',
  async (missed) => {
    const { table, install, step } = await itemsScene();
    const model = new Map();
    await act(table, model, { load: someRows(30) });
    await install(unindexed);
    await act(table, model, missed);
    await install(items);
    for (const [from, to] of [
      [100, 256],
      [0, 100],
      [101, 256],
      [90, 256],
    ]) {
      await expect(table.$rows.items.list('all')).rejects.toMatchObject(incomplete);
      await expect(table.page({ index: 'all' })).rejects.toMatchObject(incomplete);
      await step([], { reindex: 'items', from, to });
      await act(table, model, { put: [{ id: `i${from! % 30}`, value: { tag: 'b', rank: -to! } }] });
    }
    await checkIndexes(table, model, 20);
  },
);

test('a line cannot declare an index complete', async () => {
  const { table, install, step } = await itemsScene();
  await install(unindexed);
  await table.load(someRows(3));
  await install(items);
  const message = { reindex: 'items', from: 0, to: 256 };
  expect(
    (await step(['_indexes:items', 'items:i1'].map((key) => ({ key, message })))).refused,
  ).toBe(2);
  await expect(table.$rows.items.list('all')).rejects.toMatchObject(incomplete);
});

test('building indexes takes fewer slices or more fuel if a batch fails for those', async () => {
  const { table, install, access } = await itemsScene();
  const model = new Map();
  await install(unindexed);
  await act(table, model, { load: someRows(30) });
  await install(items);
  const apply: typeof access.apply = async (batch, options) => {
    const { from, to } = Object(options.each);
    if (options.fuel === undefined) throw new TableError('STEP_OUT_OF_FUEL', '');
    if (to - from > 100) throw new TableError('TABLE_TOO_LARGE', '');
    return access.apply(batch, options);
  };
  await buildIndexes({ ...access, apply }, { collection: 'items' });
  await checkIndexes(table, model, 30);
});

test('building removes the entries of indexes that are no longer declared', async () => {
  const { table, install, rows } = await itemsScene();
  await table.load(someRows(1));
  await install(unindexed);
  await table.$reindex({ collection: 'items' });
  expect(Object.keys(rows()).sort()).toEqual(['_indexes:items', '_settings', 'items:i0']);
});

test('keys are those that the reference documents', async () => {
  const { table, rows } = await itemsScene();
  await table.put([{ id: 'a/b', value: { tag: '5% x', rank: -1 } }]);
  const shard = shardOf('a/b');
  expect(rows()).toMatchObject({
    'items:a%2Fb': { rank: -1 },
    'items.byTag:5%25 x/a/b': 'a/b',
    'items.bySign:true/5%!20x a/b': 'a/b',
    [`items.byRank:${shard}/-9007199254740991 a/b`]: 'a/b',
    '_indexes:items': { bySign: { by: 'group and sort', built: 256 } },
  });
});
