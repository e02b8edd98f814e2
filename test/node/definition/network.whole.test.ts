// Goal: the table in memory agrees with a network, and the library checks edits and programs as the commands do.
// Method: the same random operations on the source in memory, and on the built program with four validators.
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { installProgram } from '../../../node/client/deploy/install.ts';
import { openTable, openTables } from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { openEarlier } from '../../../node/client/typed/open-version.ts';
import { readRows } from '../../../node/client/typed/reads.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import items, { hourMs } from '../../support/definition/items.ts';
import {
  act,
  buildDefinition,
  buildItems,
  checkIndexes,
  itemAction,
} from '../../support/definition/model.ts';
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

const value = { tag: 'a', rank: 1 };

test('the first rows and an edit are checked, and leave the indexes right', async () => {
  const refused = { code: 'TABLE_EDIT_REFUSED' };
  const rows = ['items:x', 'items:y'].map((key) => ({ key, value }));
  for (const wrong of [
    { key: 'z', value },
    { key: 'items:z', value: { tag: 'a', rank: 'high' } },
  ]) {
    await expect(
      tables.create('edited', { program, rows: [...rows, wrong] }),
    ).rejects.toMatchObject(refused);
    await expect(tables.status('edited')).rejects.toMatchObject({ code: 'TABLE_UNKNOWN' });
  }
  await tables.create('edited', { program, rows });
  const table = await open('edited');
  await checkIndexes(
    table,
    new Map([
      ['x', value],
      ['y', value],
    ]),
    5,
  );
  const edit = (message: unknown) => ({ isEdit: true, messages: [{ key: 'items:y', message }] });
  for (const run of [tables.dryRun, tables.apply])
    await expect(run('edited', edit({ ...value, extra: 1 }))).rejects.toMatchObject(refused);
  const moved = { tag: 'b', rank: 2 };
  await tables.apply('edited', edit(moved));
  await checkIndexes(
    table,
    new Map([
      ['x', value],
      ['y', moved],
    ]),
    5,
  );

  const exported = await tables.rows('edited');
  const messages = [];
  for await (const { key, value: message } of exported) messages.push({ key, message });
  await tables.apply('edited', { isEdit: true, each: null, messages });
  expect(await tables.status('edited')).toMatchObject({
    version: exported.version + 1,
    root: exported.root,
  });
  expect(advice).toEqual([]);
});

test('after an unchecked edit, the indexes can be built again', async () => {
  const table = await open('edited');
  const messages = [{ key: 'items:y', message: null }];
  await tables.apply('edited', { isEdit: true, unchecked: true, messages });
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

test('a program is installed only if it suits the rows, and only over the program that was checked', async () => {
  const other = await buildDefinition('lines.ts');
  for (const next of [other, null])
    await expect(tables.configure('edited', { program: next })).rejects.toMatchObject({
      code: 'TABLE_DEPLOY_REFUSED',
    });
  const session = await openSession({ node });
  const onPlan = () => tables.configure('edited', { program: other, unchecked: true });
  await expect(
    installProgram(session, tables.address('edited'), { program }, { onPlan }),
  ).rejects.toMatchObject({ code: 'TABLE_SETTINGS_CHANGED' });
  expect((await tables.status('edited')).program).toBe(formatCid(blobCid(other)));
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

test('a node cannot choose the version of a time, and a deployment ends earlier reads', async () => {
  await tables.create('past', { program });
  const table = await open('past');
  const valueAt = async (at: number | Date) => {
    const { value, version } = await table.$rows.counters.get('all', { at });
    expect(value ?? 0).toBe(version);
    return version;
  };
  for (let count = 0; count < 5; count++) await table.count(1);
  // A transition that fails leaves a record, but makes no version.
  await tables.apply('past', { each: 'invalid' }).catch(() => undefined);
  await table.count(1);
  const made = (await tables.log('past')).data.filter(({ after }) => after !== null).reverse();
  expect([made.length, (await tables.status('past')).transitions]).toEqual([6, 7]);
  for (const [before, { timeMs }] of made.entries()) {
    expect(await valueAt(new Date(timeMs - 1))).toBe(before);
    expect(await valueAt(new Date(timeMs))).toBe(before + 1);
    const page = await table.page({ index: 'all' }, { at: before + 1 });
    expect(page).toMatchObject({ version: before + 1, timeMs });
  }
  expect([await valueAt(0), await valueAt(new Date())]).toEqual([0, 6]);
  expect((await table.$rows.counters.get('all')).version).toBe(6);
  const code = 'TABLE_VERSION_UNKNOWN';
  for (const at of [7, new Date(0), new Date(Date.now() + hourMs)])
    await expect(valueAt(at)).rejects.toMatchObject({ code });

  const honest = await openSession({ node });
  const address = tables.address('past');
  const readWith = async (lies: Partial<typeof honest.ask>) => {
    const session = { ...honest, ask: { ...honest.ask, ...lies } };
    const opened = await openEarlier(session, address, new Date(made[2]!.timeMs), undefined);
    return readRows(opened, ['counters:all']).then(([value]) => value);
  };
  const deny = () => honest.ask.receipt(address, 1_000);
  const answers = [];
  for (let hidden = 0; hidden < 7; hidden++) {
    const receipt = (_: Uint8Array, number: number) =>
      number === hidden ? deny() : honest.ask.receipt(address, number);
    answers.push(await readWith({ receipt }).catch((error) => error.code));
  }
  expect(new Set(answers)).toEqual(new Set([3, code]));
  const receipt = (_: Uint8Array, number: number) => honest.ask.receipt(address, number ^ 1);
  await expect(readWith({ receipt })).rejects.toThrow('another transition');
  await expect(readWith({ witness: deny })).rejects.toMatchObject({
    code,
    message: expect.stringContaining('mirror'),
  });

  await tables.configure('past', { program: await buildDefinition('lines.ts'), unchecked: true });
  await expect(valueAt(5)).rejects.toMatchObject({ code: 'TABLE_READ_BEFORE_DEPLOY' });
  expect(await tables.getAt('past', 'counters:all', 5)).toMatchObject({ value: 5 });
});
