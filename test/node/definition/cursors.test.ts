// Goal: a cursor is valid only for the sequence that issued it, and a bound only with its index's type.
// Method: pass each cursor and bound to the wrong list or stream, in the client and in the program.

import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import items from '../../support/definition/items.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { itemsScene } from '../../support/definition/scene.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const refused = { refusal: 'invalid-input' };
const cardNumber = '4000000000000002';
const rows = [
  { id: 'red box', value: { tag: 'north', rank: 5 } },
  { id: 'order-2', value: { tag: 'north', rank: 50 } },
  { id: 'x !0123abcd', value: { tag: 'south', rank: 500 } },
  { id: 'y', value: { tag: 'south', rank: 501 } },
  { id: 'card', value: { tag: cardNumber, rank: -1 } },
];

describe.each(['client', 'program'])('a list in the %s', (place) => {
  const open = async () => {
    const table = await memoryTable(items, { program: null });
    await table.put(rows);
    return async (index: string, options: object = {}): Promise<Untyped> =>
      place === 'client'
        ? table.$rows.items.list(index as 'all', options)
        : (await table.page({ index, ...options })).value;
  };

  test('takes its own cursors, and no others', async () => {
    const list = await open();
    const lists = [
      ['all', {}],
      ['byRank', {}],
      ['byTag', { group: 'north' }],
      ['byTag', { group: 'south' }],
      ['bySign', { group: false }],
    ] as const;
    for (const issuer of lists) {
      const { next: after } = await list(issuer[0], { ...issuer[1], limit: 1 });
      for (const taker of lists) {
        const rest = list(taker[0], { ...taker[1], after });
        if (taker !== issuer) await expect(rest).rejects.toMatchObject(refused);
        else expect((await rest).rows).toEqual((await list(taker[0], taker[1])).rows.slice(1));
      }
    }
  });

  test("takes a cursor of runtime 2, but not a row's id in its place", async () => {
    const list = await open();
    expect((await list('byRank', { after: '0000000000000050 order-2' })).rows).toHaveLength(2);
    expect((await list('bySign', { group: false, after: 'north red box' })).rows).toHaveLength(2);
    for (const after of ['order-2', 'red box', 'north red box'])
      await expect(list('byRank', { after })).rejects.toMatchObject(refused);
    for (const after of ['order-2', 'red box'])
      await expect(list('bySign', { group: false, after })).rejects.toMatchObject(refused);
  });

  test('takes only bounds of its own type, even if they select nothing', async () => {
    const list = await open();
    expect((await list('byRank', { min: 50, max: 500 })).rows).toHaveLength(2);
    expect((await list('bySign', { group: true, min: '4' })).rows).toHaveLength(1);
    expect((await list('bySign', { group: false, max: 'o'.repeat(9_000) })).rows).toHaveLength(2);
    for (const bounds of [{ min: '10' }, { max: '' }, { min: 1, max: 'z' }])
      await expect(list('byRank', bounds)).rejects.toThrow('sorts by numbers');
    await expect(list('bySign', { group: true, min: 5 })).rejects.toThrow('sorts by strings');
    for (const bounds of [{ min: 10 }, { max: 10 }])
      await expect(list('bySign', { group: false, ...bounds })).rejects.toThrow('sorts by strings');
  });
});

test('a table of runtime 2 keeps its cursors, before and after it installs runtime 3', async () => {
  const table = await memoryTable(items, {
    program: await buildDefinition('items.ts', { build: withOldRuntime(2) }),
  });
  await table.put(rows);
  for (const amount of [1, 2]) await table.count(amount);
  const { next: after } = await table.$rows.items.list('all', { limit: 2 });
  const { cursor } = await table.$events.counted.read({ limit: 1 });
  expect([after, cursor]).toEqual(['order-2', `${table.$clock.timeMs}-1`]);
  expect((await table.$rows.items.list('all', { after: 'x !0123abcd' })).rows).toHaveLength(1);
  const upgraded = await table.$install(items);
  expect((await upgraded.$rows.items.list('all', { after })).rows).toHaveLength(3);
  expect((await upgraded.$events.counted.read({ after: cursor })).events).toMatchObject([
    { value: 3 },
  ]);
});

test.each([0, 1, 2, 3])(
  'a reader notices undone events, when %i new ones have followed',
  async (count) => {
    const { table, state } = await itemsScene();
    const { read } = table.$events.counted;
    const emit = async () => {
      state.clock.timeMs++;
      return table.count(1);
    };
    await emit();
    const backup = state.view;
    await emit();
    await emit();
    const { cursor } = await read();
    expect(await read({ after: cursor })).toMatchObject({ events: [], cursor });
    state.view = backup;
    const values = [];
    for (let at = 0; at < count; at++) values.push(await emit());
    // A new client has only the cursor, so it needs a new event to tell the edit from a node that is behind.
    const fresh = typedClient(items, memoryAccess(state, state.owners[0]!)).$events.counted;
    const code = count === 0 ? 'TABLE_READ_STALE' : 'TABLE_EVENTS_MISSED';
    await expect(fresh.read({ after: cursor })).rejects.toMatchObject({ code });
    const error = await read({ after: cursor }).catch((thrown) => thrown);
    expect(error.code).toBe('TABLE_EVENTS_MISSED');
    const { events } = await read({ after: error.detail.cursor });
    expect(events.map(({ value }) => value)).toEqual(values);
  },
);

const stream = { schema: v.number(), lifetimeMs: 1_000 };
const streams = defineData({
  rows: { a: collection(v.any()) },
  events: { paid: stream, sent: stream },
});
const twoStreams = defineTable(streams, {
  both: streams.transaction(({ emit }) => [emit('paid', 1), emit('sent', 1)].length),
});

test('a stream takes no cursor of another', async () => {
  const table = await memoryTable(twoStreams, { program: null });
  await table.both();
  const { cursor: after } = await table.$events.paid.read();
  await expect(table.$events.sent.read({ after })).rejects.toThrow('the stream paid');
});

test('closing a client ends its followers, and their own signal still throws', async () => {
  const table = await memoryTable(twoStreams, { program: null });
  await table.both();
  const stopping = new AbortController();
  const closed = table.$events.paid.follow()[Symbol.asyncIterator]();
  const aborted = table.$events.paid.follow({ signal: stopping.signal })[Symbol.asyncIterator]();
  await Promise.all([closed.next(), aborted.next()]);
  const ending = closed.next();
  const failing = aborted.next();
  stopping.abort(new Error('stopped'));
  await expect(failing).rejects.toThrow('stopped');
  await table.$close();
  expect(await ending).toEqual({ done: true, value: undefined });
});
