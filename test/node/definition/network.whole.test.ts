// Goal: the table in memory agrees with a network, and indexes can be built again after an owner's edit.
// Method: the same random operations on the source in memory, and on the built program with four validators.
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { openTable, openTables } from '../../../node/client/index.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import items from '../../support/definition/items.ts';
import { act, buildItems, checkIndexes, itemAction } from '../../support/definition/model.ts';
import { itemsScene } from '../../support/definition/scene.ts';

const { node, executor, signal, stop } = await startNetwork({ seats: 4 });
afterAll(stop);
const advice: string[] = [];
const tables = await openTables({ node, onAdvice: (text) => advice.push(text) });
const program = await buildItems();
const open = (table: string) => openTable(items, { node, trust: 'dev', table });

test('a network has the same rows and indexes as the table in memory', async () => {
  await tables.create('items', { program });
  const table = await open('items');
  const memory = await itemsScene();
  await table.setSettings(memory.settings);
  const model = new Map();
  const memoryModel = new Map();
  const load = Array.from({ length: 600 }, (_, at) => ({
    id: `i${at}`,
    value: { tag: 'b', rank: at },
  }));
  for (const action of [{ load }, { drop: 'b' }, ...fc.sample(itemAction, 12)]) {
    await act(table, model, action);
    await act(memory.table, memoryModel, action);
    const rows: Record<string, unknown> = {};
    for await (const { key, value } of await tables.rows('items')) rows[key] = value;
    expect(rows).toEqual(memory.rows());
  }
  expect(model.size).toBeGreaterThan(10);
  await checkIndexes(table, model, 25);
  expect(advice).toEqual([]);
});

test("a client can run transactions in an embedded network's sandbox, as a query does", async () => {
  const spare = { fuel: 0n, bytes: 0 };
  const task = { context: '', separator: '/', lines: [], fuel: 1n, limit: 1n, spare };
  const programPath = await executor.files.write(program);
  const run = { programPath, task, rows: {} as never, explains: false };
  expect(await executor.transact!(run, signal)).toMatchObject({ kind: 'transacted' });
});

test('an edit gets a warning, and its indexes can be built again', async () => {
  const value = { tag: 'a', rank: 1 };
  await tables.create('edited', {
    program,
    rows: ['items:x', 'items:y'].map((key) => ({ key, value })),
  });
  expect(advice).toEqual([expect.stringContaining('bypasses the schemas and indexes')]);
  const table = await open('edited');
  await table.$reindex({ collection: 'items' });
  await tables.apply('edited', { isEdit: true, messages: [{ key: 'items:y', message: null }] });
  await expect(table.$rows.items.list('all')).rejects.toMatchObject({
    refusal: 'index-incomplete',
  });
  const line = { key: '_indexes:items', message: { reindex: 'items', from: 0, to: 256 } };
  expect((await tables.apply('edited', { entry: 'step', messages: [line] })).refused).toBe(1);
  await table.$reindex({ collection: 'items' });
  await checkIndexes(table, new Map([['x', value]]), 5);
  const each = {
    bulk: 'shift',
    settings: { operator: table.$writer, step: 1 },
    input: { drop: 'a' },
  };
  await expect(tables.apply('edited', { each })).rejects.toMatchObject({
    code: 'TABLE_SENT_REFUSED',
  });
});

test('a definition and a table without its separator do not go together', async () => {
  const noSeparator = { code: 'TABLE_NO_SEPARATOR' };
  await expect(tables.create('plain', { program, separator: ':' })).rejects.toMatchObject(
    noSeparator,
  );
  await tables.create('plain', { tableFormat: 2 });
  await expect(tables.configure('plain', { program })).rejects.toMatchObject(noSeparator);
  await expect(open('plain')).rejects.toMatchObject({ code: 'TABLE_NO_DEFINITION' });
});
