// Goal: no stored value makes the library's own work use up the fuel or the keys of a later call.
// Method: fill ids, markers, events and indexes of a built definition with the most expensive legal values,
// let them expire, and compare the fuel of later calls. Runtime 2 is the twin that fails.

import { describe, expect, test } from 'vitest';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { transactionFuel } from '../../../node/base/defaults.ts';
import { signWithLifetime } from '../../../node/client/requests/lifetime.ts';
import { fuelForTransactions } from '../../../node/client/tables/calls/size.ts';
import { eventKey } from '../../../node/definition/keys.ts';
import { transactLimits } from '../../../protocol/table/transact/message.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';

const program = await buildDefinition('costs.ts');

type Table = Awaited<ReturnType<typeof memoryTable>>;
const shareOf = ({ fuel }: { fuel: bigint }) => Number(fuel) / Number(transactionFuel);
const dayMs = 86_400_000;
const signer = testSigner('ama');

/** Each is given the bytes that it may have. */
const expensiveValues: Record<string, (bytes: number) => unknown> = {
  numbers: (bytes) => Array(Math.min(1_400, Math.floor(bytes / 7))).fill(3e-295),
  arrays: (bytes) => Array(Math.floor(bytes / 3)).fill([]),
  'one string of escapes': (bytes) => '"\u{1f600}'.repeat(Math.floor(bytes / 6)),
  'false keys': (bytes) =>
    Array(Math.floor(bytes / 48)).fill(['signed-request/0', { createdMs: 1 }, ']"]']),
};

const kinds = {
  ids: async (table: Table, name: string, input: object) => ({
    key: 'note',
    message: { input, id: name.padEnd(64, '-'), createdMs: table.timeMs },
  }),
  markers: (table: Table, _: string, body: object) =>
    signWithLifetime(signer, { key: 'signedNote', body, lifetimeMs: undefined }, async () => table),
};

async function runAll(table: Table, count: number, lineOf: (at: number) => unknown) {
  const calls = [];
  for (let from = 0; from < count; from += 25) {
    const length = Math.min(25, count - from);
    const lines = await Promise.all(Array.from({ length }, (_, at) => lineOf(from + at)));
    calls.push(...(await table.run(lines as never)));
  }
  return calls;
}

/** Sends small calls until one has removed rows. One in 128 does, so 3,000 fail less than once in 10^10 runs. */
async function untilSweep(table: Table, lineOf: (at: number) => unknown) {
  const calls = [];
  for (let from = 0; from < 3_000; from += 50) {
    const before = table.rowCount();
    calls.push(...(await runAll(table, 50, (at) => lineOf(from + at))));
    if (table.rowCount() < before) return calls;
  }
  throw new Error('nothing was removed');
}

describe.each(Object.entries(expensiveValues))('after %s have expired', (_, valueFor) => {
  test.each(Object.entries(kinds))('a call that removes %s stays cheap', async (_, lineOf) => {
    const table = await memoryTable(program);
    const input = { reply: valueFor(1_020), times: 0 };
    const filling = await runAll(table, 256, (at) => lineOf(table, `a${at}`, input));
    for (const { outcome } of filling)
      expect(outcome).toMatchObject(['done', { reply: input.reply }]);
    table.timeMs += 3 * dayMs;
    const calls = await untilSweep(table, (at) => lineOf(table, `b${at}`, { reply: 1, times: 0 }));
    for (const { outcome } of calls) expect(outcome).toMatchObject(['done', { reply: 1 }]);
    // All 256 old rows are gone, and no other.
    expect(table.rowCount() - calls.length).toBe(lineOf === kinds.ids ? 2 : 0);
    const shares = calls.map(shareOf);
    expect(Math.max(...shares)).toBeLessThan(0.25);
    // The cheapest call has removed nothing.
    expect(Math.max(...shares) - Math.min(...shares)).toBeLessThan(1 / 6);
  });

  test('a call that removes events stays cheap', async () => {
    const table = await memoryTable(program);
    const emit = (input: object) => table.run([{ key: 'note', message: { input } }]);
    for (let at = 0; at < 22; at++) await emit({ event: valueFor(16_000) });
    expect(table.rowCount()).toBe(23);
    table.timeMs += dayMs;
    const calls = [...(await emit({ event: 1 })), ...(await emit({ event: 1, times: 10 }))];
    expect(table.rowCount()).toBe(12);
    expect(Math.max(...calls.map(shareOf))).toBeLessThan(0.05);
  });
});

test('a call that emits many events removes twice as many, for under 21,000 fuel per event', async () => {
  const table = await memoryTable(program);
  const line = { key: 'note', message: { input: { event: 1, times: 340 } } };
  const [, plain] = await table.run([line, line]);
  table.timeMs += dayMs;
  const [removing] = await table.run([line]);
  expect(table.rowCount()).toBe(341);
  expect(Number(removing!.fuel - plain!.fuel) / 340).toBeLessThan(21_000);
});

test.each([1, 341])(
  'large events cost a later call with %i events a limited amount',
  async (times) => {
    const orderFuelAfter = async (value: string): Promise<number> => {
      const last = 1_000;
      const rows = new Map<string, unknown>([['_events:noted', { first: 1, last }]]);
      for (let at = 1; at <= last; at++) rows.set(eventKey('noted', at), { timeMs: 1, value });
      const table = await memoryTable(program, rows, '/', { rules: 7 });
      await table.run([{ key: 'note', message: { input: { event: 1, times } } }]);
      expect(table.rowCount()).toBe(rows.size - times);
      return table.fuel;
    };
    const usual = await orderFuelAfter('');
    const worst = await orderFuelAfter('x'.repeat(16_384 - '{"timeMs":1,"value":""}'.length));
    expect(worst).toBeGreaterThan(usual);
    expect(worst - usual).toBeLessThanOrEqual(times * 2 ** 19);
    expect(worst).toBeLessThan(fuelForTransactions(1, transactionFuel));
  },
);

test.each(Object.entries(kinds))(
  'no caller can keep its calls from removing %s',
  async (_, lineOf) => {
    const table = await memoryTable(program);
    await runAll(table, 4, (at) => lineOf(table, `a${at}`, { reply: 1, times: 0 }));
    table.timeMs += 3 * dayMs;
    const { root, timeMs } = table;
    const before = table.rowCount();
    const line = await lineOf(table, 'b', { reply: 1, times: 0 });
    let sweeps = 0;
    for (let laterMs = 0; laterMs < 128; laterMs++) {
      Object.assign(table, { root, timeMs: timeMs + laterMs });
      await table.run([line]);
      if (table.rowCount() <= before) sweeps++;
    }
    expect(sweeps).toBe(1);
  },
);

test('a signed request that fails at its reply removes no events', async () => {
  const table = await memoryTable(program);
  await table.run([{ key: 'note', message: { input: { event: 1, times: 2 } } }]);
  table.timeMs += dayMs;
  const before = table.rowCount();
  const request = await kinds.markers(table, '', { event: 1, reply: 'x'.repeat(1_024) });
  const [call] = await table.run([request]);
  expect(call!.outcome).toMatchObject(['done', { failed: expect.stringContaining('reply') }]);
  // Its marker is the only change. The stream's row still counts both events.
  expect(table.rowCount()).toBe(before + 1);
});

test('in runtime 2, such events use more than a quarter of the fuel', async () => {
  const table = await memoryTable(await buildDefinition('costs.ts', { build: withOldRuntime(2) }));
  const emit = (event: unknown) => table.run([{ key: 'note', message: { input: { event } } }]);
  await emit(expensiveValues.numbers!(16_000));
  table.timeMs += dayMs;
  expect(shareOf((await emit(1))[0]!)).toBeGreaterThan(0.25);
});

test('the removal of rows takes only the keys that a call has left', async () => {
  const table = await memoryTable(program);
  await runAll(table, 256, (at) => kinds.ids(table, `a${at}`, { reply: 1 }));
  table.timeMs += 3 * dayMs;
  const before = table.rowCount();
  const reads = 1_000;
  // The id `b-10` starts a sweep.
  const [call] = await table.run([await kinds.ids(table, 'b-10', { reply: 1, reads })]);
  expect(call!.outcome).toEqual(['done', { reply: 1 }]);
  // The call also uses the keys of its id, its event and its stream, of which the first two are new rows.
  const spareKeys = transactLimits.keys - reads - 3;
  // Its event removes two older ones.
  const removedEvents = 2;
  // The sweep reserves two keys for its horizon and its position, whose rows exist already.
  const removedIds = spareKeys - removedEvents - 2;
  expect(before + 2 - table.rowCount()).toBe(removedEvents + removedIds);
});

test.each([
  ['letters', 'abcd'],
  ['emoji', '\u{1f600}'],
  ['half-width kana', '\uff76'],
])('a transaction can list a full page of ids with %s, and its own write', async (_, text) => {
  const table = await memoryTable(program);
  const idOf = (rank: number) => text.repeat(3) + rank;
  await runAll(table, 510, (rank) => ({
    key: 'put',
    message: { input: { id: idOf(rank), rank } },
  }));
  for (const options of [{ index: 'byTag', group: 'north' }, { index: 'byRank' }]) {
    const input = { ...options, own: idOf(1_000), limit: 500 };
    const [listed] = await table.run([{ key: 'list', message: { input } }]);
    expect(listed!.outcome).toEqual(['done', { reply: 500 }]);
    expect(shareOf(listed!)).toBeLessThan(0.7);
  }
});

test('finished migrations add almost no fuel, and old rows are still migrated', async () => {
  const ids = Array.from({ length: 100 }, (_, at) => `${at}`);
  const row = { city: 'x', cents: 0, level: 1 };
  const rows = new Map<string, unknown>([
    ...['plain', 'moved', 'shaped', 'tested'].flatMap((name) =>
      ids.map((id) => [`${name}:${id}`, row] as const),
    ),
    ['shaped:old', { town: 'y', cents: 0 }],
    ['shaped:unfilled', { city: 'y', cents: 0 }],
    ['tested:old', { city: 'y', cents: -5, level: 7 }],
  ]);
  const table = await memoryTable(await buildDefinition('migrated.ts'), rows);
  const raise = async (name: string, own = ids) =>
    (await table.run([{ key: 'raise', message: { input: { name, ids: own } } }]))[0]!;
  const plain = shareOf(await raise('plain'));
  for (const name of ['moved', 'shaped'])
    expect(shareOf(await raise(name)) / plain, name).toBeLessThan(1.02);
  expect(shareOf(await raise('tested')) / plain).toBeLessThan(1.15);
  for (const [name, id] of ['shaped:old', 'shaped:unfilled', 'tested:old'].map((key) =>
    key.split(':'),
  ))
    expect((await raise(name!, [id!])).outcome).toEqual([
      'done',
      { reply: { city: 'y', cents: 1, level: 7 } },
    ]);
  const spent = { key: 'spend', message: { input: '0' } };
  expect((await table.run([spent]))[0]!.outcome).toEqual([
    'refused',
    expect.stringContaining('for an old one'),
  ]);
});

test('a full page of a list by prefix fits into the default fuel', async () => {
  const rows = Array.from(
    { length: 500 },
    (_, at) => [`lines:shop/${`${at}`.padStart(16, '0')} item`, { count: at }] as const,
  );
  const table = await memoryTable(await buildDefinition('lines.ts'), new Map(rows));
  const [listed] = await table.run([{ key: 'countLines', message: { input: 'shop' } }]);
  expect(listed!.outcome).toEqual(['done', { reply: 500 }]);
  expect(shareOf(listed!)).toBeLessThan(0.8);
});
