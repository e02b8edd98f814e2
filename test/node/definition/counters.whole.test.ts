// Goal: counters and events give the same rows and outcomes whether the program or its host applies them, and a
// request that a bound refuses is used up.
// Method: seeded calls on the built program and on its source, under rules 6 and 7, and scenarios with a client.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable as clientTable } from 'anwansi/table/test';
import fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { builtProgram } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { markerKeyOf, signRequest } from '../../../node/client/requests/request.ts';
import { eventKey } from '../../../node/definition/keys.ts';
import definition, { type CounterStep } from '../../support/definition/counters.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';

type Table = Awaited<ReturnType<typeof memoryTable>>;
type Rows = Record<string, unknown>;

const program = await buildDefinition('counters.ts');
const built = (await builtProgram(program)).sandbox;
const source = (await sourceProgram(definition)).sandbox;
const signer = testSigner('ama');

const open = (rules: number | null, rows: Rows = {}, sandbox = built): Promise<Table> =>
  memoryTable(program, new Map(Object.entries(rows)), '/', { rules, sandbox });
const add = (amount: number, id = 'a'): CounterStep => ({
  kind: 'add',
  counter: 'stock',
  id,
  amount,
});
const get: CounterStep = { kind: 'get', counter: 'stock', id: 'a' };
const emit: CounterStep = { kind: 'emit', stream: 'short', times: 1 };
const plain = (...input: CounterStep[]) => ({ key: 'run', message: { input } });
const signed = ({ scope, timeMs }: Table, body: CounterStep[], nonce: number) =>
  signRequest(signer, scope, { key: 'signedRun', body, deadlineMs: timeMs, nonce: `${nonce}` });

/** One request in 128 also removes old markers. These do so if the time is a multiple of 128 ms. */
async function signedThatSweeps(table: Table, body: CounterStep[], isSweeping: boolean) {
  for (let nonce = 0; nonce < 5_000; nonce++) {
    const request = await signed(table, body, nonce);
    if (markerKeyOf(table.scope, request).slice(-64) < '02' === isSweeping) return request;
  }
  throw new Error('no nonce fits');
}

const counter = fc.constantFrom('stock', 'free');
const id = fc.constantFrom('a', 'a', 'b/"é', 'odd');
const usually = <T>(often: fc.Arbitrary<T>, rarely: fc.Arbitrary<T>): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: often, weight: 9 }, { arbitrary: rarely, weight: 1 });
const amount = usually(fc.integer({ min: -6, max: 6 }), fc.constantFrom(2 ** 53 - 1, 0.5));
const step = usually<CounterStep>(
  fc.oneof(
    { arbitrary: fc.record({ kind: fc.constant('add'), counter, id, amount }), weight: 2 },
    fc.record({ kind: fc.constant('get'), counter, id }),
    fc.record({
      kind: fc.constant('emit'),
      stream: fc.constantFrom('short', 'long'),
      times: fc.integer({ min: 1, max: 3 }),
    }),
  ),
  fc.constantFrom({ kind: 'refuse' }, { kind: 'throw' }, { kind: 'write', count: 2 }),
);
const call = fc.record({
  kind: fc.constantFrom('plain', 'id', 'signed'),
  steps: fc.array(step, { maxLength: 4 }),
});
const order = fc.record({
  waitMs: fc.constantFrom(0, 600, 1_001, 2 * 86_400_000),
  calls: fc.array(call, { minLength: 1, maxLength: 8 }),
});
/** What an owner's edit or an earlier program can have left. */
const startingRows = fc.record(
  {
    'stock:a': fc.constantFrom(5, -3, 14),
    'stock:odd': fc.constantFrom<unknown>('5', 1.5, [], { cents: 1 }),
    '_events:short': fc.constantFrom<unknown>(
      { first: 1, last: 4 },
      { first: 9, last: 2 },
      { first: 10 ** 15 - 1, last: 10 ** 15 - 1 },
      'text',
    ),
    [eventKey('short', 1)]: fc.constantFrom<unknown>({ timeMs: 7, value: 1 }, 7),
    [eventKey('short', 2)]: fc.constantFrom({ timeMs: 8, value: 1 }, { a: 2 ** 50 }),
  },
  { requiredKeys: [] },
);

/** Runs the same lines on all tables, and returns the outcomes on which they agree. */
async function runOnAll(tables: readonly Table[], lines: Parameters<Table['run']>[0]) {
  const results = [];
  for (const table of tables) {
    const outcomes = (await table.run(lines)).map(({ outcome }) => outcome);
    results.push({ outcomes, root: table.root });
  }
  for (const result of results) expect(result).toEqual(results[0]);
  return results[0]!.outcomes;
}

test('any calls give the same rows and outcomes under both rules, built and from source', async () => {
  const seen: string[] = [];
  const orders = fc.array(order, { minLength: 2, maxLength: 5 });
  const property = fc.asyncProperty(startingRows, orders, async (rows, given) => {
    const tables = await Promise.all(
      [built, source].flatMap((sandbox) => [null, 7].map((rules) => open(rules, rows, sandbox))),
    );
    for (const { waitMs, calls } of given) {
      for (const table of tables) table.timeMs += waitMs;
      const createdMs = tables[0]!.timeMs;
      const lines = calls.map(async ({ kind, steps }, at) => {
        if (kind === 'signed') return signed(tables[0]!, steps, at);
        if (kind === 'plain') return plain(...steps);
        return { key: 'run', message: { input: steps, id: `${createdMs}-${at}`, createdMs } };
      });
      const all = await Promise.all(lines);
      const outcomes = await runOnAll(tables, [...all, all[0]!]);
      seen.push(...outcomes.map((outcome) => JSON.stringify(outcome)));
    }
  });
  await fc.assert(property, { numRuns: 60 });
  const kinds = ['"refused","no-stock', '"refused":"no-stock', 'invalid-row', 'threw', 'repeated'];
  for (const kind of kinds) expect(seen.join()).toContain(kind);
});

test.each([
  ['within', 1],
  ['out of', -1],
])('near the limit of keys, both rules agree on a counter %s its bounds', async (_, amount) => {
  const causes = new Set<string>();
  for (let count = 1_017; count <= 1_024; count++) {
    const tables = [await open(null), await open(7)];
    await runOnAll(tables, [plain({ ...emit, times: 4 })]);
    for (const table of tables) table.timeMs += 5_000;
    const steps: CounterStep[] = [{ kind: 'write', count }, add(amount), emit];
    const outcomes = await runOnAll(tables, [plain(...steps), await signed(tables[0]!, steps, 0)]);
    causes.add(outcomes[0][0]);
  }
  expect([...causes]).toEqual(amount > 0 ? ['done', 'invalid'] : ['refused']);
});

describe.each([null, 7])('under rules %s', (rules) => {
  test.each([false, true])('a request that a bound refuses is used up (%s)', async (isSweeping) => {
    const table = await open(rules);
    const steps: CounterStep[] = [{ kind: 'write', count: 1 }, emit, add(-1)];
    const request = await signedThatSweeps(table, steps, isSweeping);
    const refused = 'no-stock: a counter of stock would be out of bounds';
    expect(await table.send(request)).toMatchObject(['done', { refused }]);
    // Its marker is the only row.
    expect(table.rowCount()).toBe(1);
    await table.send(plain(add(3)));
    expect(await table.send(request)).toMatchObject(['done', { refused, repeated: true }]);
    expect(await table.send(await signed(table, steps, -1))).toMatchObject(['done', { reply: [] }]);
    expect(await table.send(plain(get))).toEqual(['done', { reply: [2] }]);
  });

  test('a counter that is out of bounds can move only toward them', async () => {
    const table = await open(rules, { 'stock:a': 14 });
    const calls = await table.run([plain(add(1)), plain(add(-1)), plain(get)]);
    expect(calls.map(({ outcome }) => outcome[0])).toEqual(['refused', 'done', 'done']);
    expect(calls[2]!.outcome[1]).toEqual({ reply: [13] });
  });
});

test('only under rules 7 is the fuel of a call the same whatever its counter and stream hold', async () => {
  const fuelsOf = async (rules: number | null): Promise<number> => {
    const table = await open(rules, { '_events:short': { first: 1, last: 12_345 } });
    const calls = await table.run(Array(3).fill(plain(add(4), emit)));
    expect(calls.map(({ outcome }) => outcome[0])).toEqual(['done', 'done', 'refused']);
    return new Set(calls.map(({ fuel }) => fuel)).size;
  };
  expect(await fuelsOf(7)).toBe(1);
  expect(await fuelsOf(null)).toBeGreaterThan(1);
});

describe('in the profile of a group', () => {
  const adding = plain(add(1), emit);

  test('additions, refusals by a bound, events and their removal are not conflicts', async () => {
    const table = await open(7);
    await table.run(Array(32).fill(plain(emit)));
    table.timeMs += 5_000;
    const calls = await table.run(Array(32).fill(adding));
    expect(calls.filter(({ outcome }) => outcome[0] === 'done')).toHaveLength(10);
    // The counter, the stream, 10 new events, and 32 old ones without the 20 that were removed.
    expect(table.rowCount()).toBe(2 + 10 + 12);
    expect(table.profile).toMatchObject({ calls: 32, conflicts: 0, keys: [] });
  });

  // A part gets eight calls in a row, so only from the ninth on has another part added.
  test.each([
    [7, 0],
    [8, 1],
  ])('a read of the counter after %i additions makes %i conflicts', async (at, count) => {
    const table = await open(7);
    await table.run(
      Array(32)
        .fill(adding)
        .with(at, plain(add(1), get)),
    );
    const keys = count === 0 ? [] : [{ key: 'stock:a', count }];
    expect(table.profile).toMatchObject({ conflicts: count, keys });
  });
});

describe.each(['source', 'built'])('a client of the %s program', (kind) => {
  const openClient = () => clientTable(definition, { program: kind === 'built' ? program : null });

  test('reads a counter directly, in a query, and after its own additions', async () => {
    const table = await openClient();
    expect(await table.$counters.stock.get('a')).toMatchObject({ value: 0, version: 0 });
    // Only the sum of a call's additions must be within the bounds.
    expect(await table.run([add(-2), get, add(9), get])).toEqual([-2, 7]);
    expect(await table.$counters.stock.get('a')).toMatchObject({ value: 7, version: 1 });
    expect((await table.stockOf('a')).value).toBe(7);
    expect((await table.$counters.free.get('a')).value).toBe(0);
    expect(table.$counters.stock.key('a/b')).toBe('stock:a%2Fb');
  });

  test('gets the declared refusal, and the call has no effect', async () => {
    const table = await openClient();
    const steps = [emit, add(1, 'b'), add(11)];
    expect(await table.run.attempt(steps)).toMatchObject({ ok: false, refusal: 'no-stock' });
    const outcome = await table.signedRun.attempt(steps, { signer: table.$signer('ama') });
    expect(outcome).toMatchObject({ ok: false, refusal: 'no-stock' });
    expect((await table.$counters.stock.get('b')).value).toBe(0);
    expect((await table.$events.short.read()).events).toEqual([]);
  });

  test('learns what is wrong with an id or an amount', async () => {
    const table = await openClient();
    for (const id of ['', 'x'.repeat(200)]) {
      expect(await table.run.attempt([add(1, id)])).toMatchObject({ refusal: 'invalid-row' });
      expect((await table.stockOf(id)).value).toBe(0);
      expect((await table.$counters.stock.get(id)).value).toBe(0);
    }
    await expect(table.run([add(0.5)])).rejects.toThrow('must be a whole number');
    await expect(table.run([add(2 ** 52), add(2 ** 52)])).rejects.toThrow('exceed 2^53 - 1');
  });
});

test('a row that is not a counter is refused, and never overwritten', async () => {
  const data = defineData({ rows: { stock: collection(v.string()) } });
  const put = data.transaction(({ db }) => db.stock.set('a', '5'));
  const earlier = await clientTable(defineTable(data, { put }));
  await earlier.put();
  const table = await earlier.$install(definition);
  expect(await table.run.attempt([add(1)])).toMatchObject({ refusal: 'no-stock' });
  expect(await table.run.attempt([get])).toMatchObject({ refusal: 'invalid-row' });
  await expect(table.$counters.stock.get('a')).rejects.toMatchObject({ refusal: 'invalid-row' });
});

test.each<[object, string]>([
  [{ a: { min: 1 } }, 'include 0'],
  [{ a: { max: -1 } }, 'include 0'],
  [{ a: { max: 1.5 } }, 'whole numbers'],
  [{ a: { minimum: 0 } }, 'minimum'],
  [{ a: { refusal: 'other' } }, 'add "other" to the declared refusals'],
  [{ notes: {} }, 'has the name of a collection'],
  [{ settings: {} }, 'settings'],
])('the counters %j cannot be declared', (counters, message) => {
  const rows = { notes: collection(v.number()) };
  expect(() => defineData({ rows, counters: counters as never })).toThrow(message);
});
