// Goal: an id or a request runs at most once, a reader learns of every event or of a gap, and mistakes are named.
// Method: scenarios on a table in memory with a settable time, on the source and on the built program.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import items, { data, hourMs, operations } from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import { itemsScene } from '../../support/definition/scene.ts';

const mayHaveRun = { code: 'TABLE_FATE_UNKNOWN', mayBeApplied: true };

describe.each(['source', 'built'])('the %s program', (kind) => {
  const open = async () =>
    memoryTable(items, { program: kind === 'built' ? await buildItems() : null });

  test('an id belongs to its caller, also after a change of key', async () => {
    const table = await open();
    const once = { id: 'a', createdMs: table.$clock.timeMs };
    for (const name of ['owner', 'new key']) await table.$as(name).join('acme');
    expect(await table.join.attempt('other')).toMatchObject({
      refusal: 'row-exists',
      isFinal: true,
    });
    expect(await table.count.attempt(-1, once)).toMatchObject({
      refusal: 'declined',
      reason: 'below zero',
      isFinal: false,
    });
    expect(await table.count.attempt(1, once)).toMatchObject({ reply: 1, repeated: false });
    expect(await table.$as('stranger').count(1, once)).toBe(2);
    expect(await table.$as('new key').count.attempt(1, once)).toMatchObject({
      reply: 1,
      repeated: true,
    });
    const reused = { refusal: 'id-reused', mayBeApplied: true };
    await expect(table.count(2, once)).rejects.toMatchObject(reused);
    await expect(table.count(1, { ...once, createdMs: once.createdMs + 1 })).rejects.toMatchObject(
      reused,
    );
    await expect(
      table.count(1, { id: 'b', createdMs: once.createdMs + 25 * hourMs }),
    ).rejects.toThrow('future');
    await expect(table.count(1, { key: 'a' } as never)).rejects.toMatchObject({
      code: 'USAGE',
      mayBeApplied: false,
    });
    expect(table.$fuel() > 0n).toBe(kind === 'built');
    // Each call would pay more than this for its memory alone, if the build kept the pages that it has added.
    expect(table.$fuel()).toBeLessThan(1_200_000n);
  });

  test('a signed call is used up by its refusal, and expires', async () => {
    const table = await open();
    const signer = table.$signer('ama');
    const sign = () => table.take.sign('x', { signer });
    const early = await sign();
    const late = await sign();
    expect(await table.$submit(early)).toMatchObject({ refusal: 'no-row', isFinal: true });
    await table.put([{ id: 'x', value: { tag: null, rank: 0 } }]);
    expect(await table.$submit(early)).toMatchObject({ refusal: 'no-row', repeated: true });
    expect(await table.take.outcome(early)).toMatchObject({ status: 'refused' });
    expect(await table.take('x', { signer })).toEqual({ tag: signer.id, rank: 0 });
    table.$clock.timeMs += hourMs;
    expect(await table.$submit(late)).toMatchObject({ refusal: 'invalid-request' });
    expect(await table.take.outcome(late)).toMatchObject({ status: 'expired' });
    table.$clock.timeMs += hourMs;
    await expect(table.$submit(late)).rejects.toMatchObject(mayHaveRun);
  });

  test('a reader gets each event once, or learns that some have expired', async () => {
    const table = await open();
    const { read } = table.$events.counted;
    const valuesAfter = async (after: string) =>
      (await read({ after })).events.map(({ value }) => value);
    const start = await read();
    for (const amount of [1, -5, 1]) await table.count.attempt(amount);
    table.$clock.timeMs += hourMs;
    await table.count(1);
    expect(await valuesAfter(start.cursor)).toEqual([1, 2, 3]);
    const { cursor, hasMore } = await read({ limit: 1 });
    expect([hasMore, await valuesAfter(cursor)]).toEqual([true, [2, 3]]);
    table.$clock.timeMs += 1;
    await table.count(1);
    const error = await read({ after: cursor }).catch((thrown) => thrown);
    expect(error.code).toBe('TABLE_EVENTS_MISSED');
    expect(await valuesAfter(error.detail.cursor)).toEqual([3, 4]);
    await expect(read({ after: '1-3' })).rejects.toThrow('earlier table');
    await expect(read({ after: cursor.replace(/-1-.*/, '-10') })).rejects.toMatchObject({
      code: 'TABLE_READ_STALE',
    });
  });

  test('an exception names its source line, and missing settings are a refusal', async () => {
    const table = await open();
    await expect(table.crash()).rejects.toThrow(/crash has failed: TypeError.*items\.ts:\d+/);
    await expect(table.shift({ drop: '' })).rejects.toMatchObject({ refusal: 'no-settings' });
  });
});

test('expired ids are removed, and stay refused under a longer lifetime', async () => {
  const { table, state, rows, install } = await itemsScene();
  const sendAll = async (prefix: string, count: number) => {
    for (let at = 0; at < count; at++)
      await table.count(1, { id: `${prefix}${at}`, createdMs: state.clock.timeMs });
  };
  const stored = (prefix: string) =>
    Object.keys(rows()).filter((key) => key.includes(`/${prefix}`));
  const first = { id: 'old0', createdMs: state.clock.timeMs };
  await sendAll('old', 80);
  state.clock.timeMs += 2 * hourMs;
  await sendAll('kept', 70);
  expect(stored('old')).toHaveLength(80);
  state.clock.timeMs += hourMs;
  expect(await table.count(1, first)).toBe(1);
  await sendAll('new', 200);
  expect([stored('old').length, stored('kept').length]).toEqual([0, 70]);
  await expect(table.count.attempt(1, first)).rejects.toMatchObject(mayHaveRun);
  await install(defineTable(data, operations, { ids: { lifetimeMs: 99 * hourMs } }));
  await expect(table.count.attempt(1, first)).rejects.toMatchObject(mayHaveRun);
});

test.each<[string, () => unknown]>([
  ['letters and digits', () => defineData({ rows: { 'a:b': collection(v.any()) } })],
  ['reserved', () => defineData({ rows: { settings: collection(v.any()) } })],
  ['Standard Schema', () => defineData({ rows: { a: collection({} as never) } })],
  [
    '{ group, sort, unique }',
    () => defineData({ rows: { a: collection(v.any(), { by: String as never }) } }),
  ],
  ['built in', () => defineData({ rows: {}, refusals: ['may-have-run'] })],
  ['and then a function', () => data.transaction({ allow: Boolean, run: Boolean } as never)],
  ['function allow', () => data.import({ into: 'items' } as never)],
  ['at least an hour', () => defineTable(data, {}, { ids: { lifetimeMs: 60_000 } })],
])('a wrong definition throws: %s', (message, define) => {
  expect(define).toThrow(message);
});

test('ids can live forever, and a shorter lifetime takes effect at once', async () => {
  const { table, state, rows, install } = await itemsScene();
  const sendAll = async (prefix: string, lifetimeMs: number) => {
    await install(defineTable(data, operations, { ids: { lifetimeMs } }));
    state.clock.timeMs += 2 * hourMs;
    for (let at = 0; at < 400; at++)
      await table.count(1, { id: `${prefix}${at}`, createdMs: state.clock.timeMs });
    return Object.keys(rows()).filter((key) => /^_ids:.*\//.test(key)).length;
  };
  expect(await sendAll('forever', Infinity)).toBe(400);
  expect(await sendAll('long', 10_000 * hourMs)).toBe(800);
  expect(await sendAll('short', hourMs)).toBeLessThan(1_200);
});
