// Goal: a client whose definition differs from the installed program answers correctly, or not at all.
// Method: write to a table in memory with one definition, and read it with another, with and without shapes.
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import type { TableAccess } from '../../../node/client/typed/access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import { collection, defineData, defineTable } from '../../../node/definition/define.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const flag = v.optional(v.boolean(), false);
const note = v.optional(v.string());
const define = (data: Untyped) => withPlainOperations(defineData(data));
const accounts = (fields: Untyped, migrations: Untyped[] = []) =>
  define({ rows: { accounts: collection(v.object({ n: v.number(), ...fields })) }, migrations });
const renaming = (rename: object) => [{ over: 'accounts', rename }];
const refused = (refusal: string) => ({ code: 'TABLE_CALL_REFUSED', refusal });

/** As for a program of release 0.8, which the client has to ask. */
const withoutSection = (access: TableAccess): TableAccess => ({
  ...access,
  latest: async (recency) => ({
    ...(await access.latest(recency)),
    carriedOutline: async () => null,
  }),
});

describe.each([true, false])('a row, if the program carries its outline (%s)', (isCarried) => {
  async function read(installed: Untyped, row: object, own: Untyped): Promise<unknown> {
    const { table, access } = await deploymentScene(installed);
    await table.write(['accounts', 'set', 'ama', { n: 1, ...row }]);
    const client: Untyped = typedClient(own, isCarried ? access : withoutSection(access));
    return (await client.$rows.accounts.get('ama')).value;
  }

  test.each<[string, Untyped, object, Untyped]>([
    ['renamed', accounts({ blocked: flag }), { blocked: true }, accounts({ frozen: flag })],
    [
      'renamed, and has no default',
      accounts({ memo: note }, renaming({ note: 'memo' })),
      { memo: 'a' },
      accounts({ note }),
    ],
    [
      'removed',
      accounts({}, [{ over: 'accounts', remove: ['frozen'] }]),
      {},
      accounts({ frozen: flag }),
    ],
    [
      'renamed in a list',
      accounts({ cards: v.array(v.object({ blocked: flag })) }),
      { cards: [{ blocked: true }] },
      accounts({ cards: v.array(v.object({ frozen: flag })) }),
    ],
  ])('is refused if an optional field is %s', async (_, installed, row, own) => {
    await expect(read(installed, row, own)).rejects.toMatchObject(refused('invalid-row'));
  });

  test.each<[string, Untyped, object, Untyped, object]>([
    ['the program has added a field', accounts({ note, flag }), {}, accounts({ note }), {}],
    [
      'the client has added a field',
      accounts({ note }),
      {},
      accounts({ note, flag }),
      { flag: false },
    ],
    [
      'the client already has a renaming',
      accounts({ note }),
      {},
      accounts({ memo: note }, renaming({ note: 'memo' })),
      {},
    ],
  ])('is read if %s', async (_, installed, row, own, expected) => {
    expect(await read(installed, row, own)).toMatchObject({ n: 1, ...expected });
  });
});

test('a row is refused if the program gives its missing field another default', async () => {
  const { table, install, clientOf } = await deploymentScene(accounts({}));
  await table.write(['accounts', 'set', 'ama', { n: 1 }]);
  await install(accounts({ frozen: v.optional(v.boolean(), true) }));
  const { get } = clientOf(accounts({ frozen: flag })).$rows.accounts;
  await expect(get('ama')).rejects.toMatchObject(refused('invalid-row'));
});

test('a counter, an index and a type of id that the program lacks are refused', async () => {
  const { table, clientOf } = await deploymentScene(
    define({ rows: { a: collection(v.number()), b: collection(v.number()) }, counters: { c: {} } }),
  );
  const lines = collection(v.number(), {}, { idParts: ['string', 'number'] });
  const { $rows, $counters } = clientOf(
    define({ rows: { a: collection(v.number(), { all: {} }), b: lines }, counters: { d: {} } }),
  );
  for (const read of [
    () => $rows.a.list('all'),
    () => $rows.b.get(['x', 1]),
    () => $counters.d.get('x'),
  ])
    await expect(read()).rejects.toMatchObject(refused('unknown-operation'));
  expect(await $rows.a.get('x')).toMatchObject({ value: null });
  expect(await table.$counters.c.get('x')).toMatchObject({ value: 0 });
});

function payments(stream: string, fields: Untyped): Untyped {
  const schema = v.object(fields);
  const data = defineData({
    rows: { a: collection(v.number()) },
    events: { [stream]: { schema, lifetimeMs: 86_400_000 } },
  });
  return defineTable(data, {
    pay: data.transaction(schema, ({ emit }, payment) => emit(stream, payment)),
    quote: data.query(schema, (_, payment) => payment),
  });
}
const euros = v.number();

test('a follower of a renamed stream gets its remaining events, and then an error', async () => {
  const { table, install } = await deploymentScene(payments('paid', { euros }));
  await table.pay({ euros: 1 });
  await (await install(payments('settled', { euros }))).pay({ euros: 2 });
  const events = table.$events.paid.follow();
  expect((await events.next()).value.value).toEqual({ euros: 1 });
  await expect(events.next()).rejects.toMatchObject(refused('unknown-operation'));
});

test.each([
  [{ euros }, { euros: 5 }, { cents: euros }, { cents: 7 }],
  [{ frozen: flag }, { frozen: true }, { blocked: flag }, { blocked: true }],
])('an event of another form stops a reader, who can skip it', async (old, first, now, second) => {
  const { table, install } = await deploymentScene(payments('paid', old));
  await table.pay(first);
  const current = await install(payments('paid', now));
  await current.pay(second);
  const error = await current.$events.paid.read().catch((thrown: unknown) => thrown);
  expect(error.code).toBe('TABLE_EVENT_MISMATCH');
  const rest = await current.$events.paid.read({ after: error.detail.cursor });
  expect(rest.events).toMatchObject([{ value: second }]);

  const page = await table.$events.paid.read();
  expect(page).toMatchObject({ events: [{ value: first }], hasMore: true });
  await expect(table.$events.paid.read({ after: page.cursor })).rejects.toMatchObject({
    code: 'TABLE_EVENT_MISMATCH',
  });
});

test('both clients read all events after an optional field is added', async () => {
  const { table, install } = await deploymentScene(payments('paid', { euros, note }));
  await table.pay({ euros: 1 });
  const current = await install(payments('paid', { euros, note, flag }));
  await current.pay({ euros: 2, flag: true });
  const old = { euros: 1 };
  const added = { euros: 2, flag: true };
  expect((await table.$events.paid.read()).events).toMatchObject([
    { value: old },
    { value: added },
  ]);
  expect((await current.$events.paid.read()).events).toMatchObject([
    { value: { ...old, flag: false } },
    { value: added },
  ]);
});

test('an event is compared with the option of a union that it was emitted for', async () => {
  const means = v.union([v.strictObject({ note }), v.strictObject({ card: v.string() })]);
  const { table } = await deploymentScene(payments('paid', { means }));
  const value = { means: { card: 'visa' } };
  await table.pay(value);
  expect((await table.$events.paid.read()).events).toMatchObject([{ value }]);
});

test('an input is refused until the program knows each field that it has', async () => {
  const next = payments('paid', { euros, note });
  const { clientOf, install, rows } = await deploymentScene(payments('paid', { euros }));
  const { pay, quote } = clientOf(next);
  const input = { euros: 1, note: 'rent' };
  await expect(pay(input)).rejects.toMatchObject({
    ...refused('invalid-input'),
    mayBeApplied: false,
  });
  await expect(pay(input, { id: 'a', createdMs: 1 })).rejects.toMatchObject({ mayBeApplied: true });
  await expect(quote(input)).rejects.toMatchObject(refused('invalid-input'));
  expect(rows()).toEqual({});
  await pay({ euros: 1, unknownToBoth: 2 });
  await install(next);
  await pay(input);
  expect((await quote(input)).value).toEqual(input);
});

test('a list by prefix rejects a second argument', async () => {
  const lines = collection(v.number(), {}, { idParts: ['string', 'number'] });
  const { list, watchList } = (await deploymentScene(define({ rows: { lines } }))).table.$rows
    .lines;
  await expect(list({ prefix: ['a'] }, { limit: 1 })).rejects.toMatchObject({ code: 'USAGE' });
  expect(() => watchList({ prefix: ['a'] }, { limit: 1 })).toThrow('one argument');
  expect(await list({ prefix: ['a'], limit: 1 })).toMatchObject({ rows: [] });
});

test('an input that repeats one object is refused before it is expanded', async () => {
  const { table } = await deploymentScene(accounts({}));
  let reads = 0;
  let input: unknown = {
    get leaf() {
      return ++reads;
    },
  };
  for (let depth = 0; depth < 22; depth++) input = [input, input];
  await expect(table.write(input)).rejects.toThrow('a value has at most 16384 bytes');
  expect(reads).toBeLessThan(16_384);
});
