// Goal: ids with parts, unique indexes, derived ids and imports into any collection do what the reference says.
// Method: tables in memory, with seeded ids and writes that are compared with a model.
import fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, expectTypeOf, test } from 'vitest';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import { collection, defineData } from '../../../node/definition/define.ts';
import { idRules, prefixKey } from '../../../node/definition/row-ids.ts';
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';
import { chance } from '../../simulation/random.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import typed, { data } from '../../support/definition/lines.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const plain = withPlainOperations(data);

describe('an id with parts', () => {
  const types = ['string', 'number', 'string', 'string'] as const;
  const { textOf, keyOf, textOfKey, idOf } = idRules('lines', types);
  const text = fc.string({ unit: fc.constantFrom(...'a !/%2F\n-é😀'), maxLength: 3 });
  const number = fc.oneof(fc.integer({ min: -2, max: 11 }), fc.maxSafeInteger());
  const id = fc.tuple(text, number, text, text);

  test('is read back from its key, which begins with exactly its own prefixes', () => {
    const law = fc.property(id, id, fc.nat(2), (one, other, extra) => {
      const key = keyOf(textOf(one));
      expect(idOf(textOfKey(key)!)).toEqual(one);
      const prefix = [...one.slice(0, extra), other[extra]];
      expect(key.startsWith(prefixKey('lines', types, prefix))).toBe(one[extra] === other[extra]);
    });
    fc.assert(law, { seed: 1, numRuns: 2_000 });
  });

  test('sorts by its later parts', () => {
    const law = fc.property(id, id, (one, [, ...rest]) => {
      const byText = (at: 1 | 2) => compareBytes(utf8(one[at + 1] as string), utf8(rest[at]));
      const order = one[1] - rest[0] || byText(1) || byText(2);
      const keys = [one, [one[0], ...rest]].map((parts) => utf8(textOf(parts)));
      expect(Math.sign(compareBytes(keys[0]!, keys[1]!))).toBe(Math.sign(order));
    });
    fc.assert(law, { seed: 2, numRuns: 2_000 });
  });

  test.each([
    'lines:a',
    'lines:a/1 b c',
    'lines:a/0000000000000001 b',
    'lines:%/0000000000000001 b c',
  ])('does not have the key %s', (key) => expect(textOfKey(key)).toBeNull());

  test.each([['a'], [['a', 1, 'b']], [['a', '1', 'b', 'c']], [['a', 0.5, 'b', 'c']]])(
    'cannot be %j',
    (given) => expect(() => textOf(given)).toThrow('must be [string, number, string, string]'),
  );

  test('works in lists, indexes, bulk operations and imports', async () => {
    const table = await memoryTable(typed);
    const ids = [10, 9, -1].flatMap((order) =>
      ['north', 'north/2'].map((shop) => [shop, order, 'bolt'] as const),
    );
    const rows = ids.map((id) => ({ id, value: { count: 0 } }));
    await table.load(rows, { into: 'lines' });
    await table.number();
    const { value } = await table.lines('north');
    expectTypeOf(value[0]!.id).toEqualTypeOf<readonly [string, number, string]>();
    expect(value).toEqual(
      [-1, 9, 10].map((count) => ({ id: ['north', count, 'bolt'], value: { count } })),
    );
    const { list, get, all } = table.$rows.lines;
    const page = await list({ prefix: ['north'], limit: 2 });
    const rest = await list({ prefix: ['north'], after: page.next });
    expect([...page.rows, ...rest.rows, rest.next]).toEqual([...value, null]);
    await expect(list({ prefix: ['north/2'], after: page.next })).rejects.toThrow('same prefix');
    expect((await list({ prefix: ['north', 9] })).rows).toEqual([value[1]]);
    expect((await list('byItem', { group: 'bolt', min: 10 })).rows).toHaveLength(2);
    expect((await get(['north/2', 9, 'bolt'])).value).toEqual({ count: 9 });
    const listed = [];
    for await (const { id } of all()) listed.push(id);
    expect(listed.sort()).toEqual(ids.toSorted());
    // @ts-expect-error A prefix has fewer parts than an id.
    await expect(list({ prefix: ['north', 9, 'bolt'] })).rejects.toThrow('but not all');
    // @ts-expect-error The ids of this collection are strings.
    await expect(table.$rows.users.list({ prefix: ['a'] })).rejects.toThrow('name of an index');
  });
});

describe('a unique index', () => {
  const user = (email: string | null) => ({ email, age: 1 });

  test('refuses exactly the writes that would repeat a value', async () => {
    const { table } = await deploymentScene(plain);
    const random = chance(3, 'users');
    const emails = new Map<string, string | null>();
    let refusals = 0;
    for (let count = 0; count < 150; count++) {
      const id = `user${random.below(5)}`;
      const email = ['a', 'b', 'c', null][random.below(4)]!;
      const isDeleted = random.below(6) === 0;
      const call = isDeleted ? ['users', 'delete', id] : ['users', 'set', id, user(email)];
      const isTaken = email !== null && [...emails].some(([at, own]) => at !== id && own === email);
      const { ok, refusal } = await table.write.attempt(call);
      expect(refusal).toBe(isTaken && !isDeleted ? 'row-exists' : undefined);
      if (ok) emails.set(id, isDeleted ? null : email);
      else refusals++;
      const { rows } = await table.$rows.users.list('byEmail', { group: 'a' });
      const holders = [...emails].filter(([, own]) => own === 'a');
      expect(rows.map((row: Untyped) => row.id)).toEqual(holders.map(([at]) => at));
    }
    expect(refusals).toBeGreaterThan(10);
  });

  test('fails a batch that would repeat a value', async () => {
    const usersFirst = withPlainOperations(defineData({ rows: { users: data.data.rows.users } }));
    const { table, rows } = await deploymentScene(usersFirst);
    const load = (...pairs: string[]) =>
      table.load(
        pairs.map(([id, email]) => ({ id, value: user(email!) })),
        { into: 'users' },
      );
    await load('1a', '2b');
    const before = rows();
    for (const call of [
      () => load('3a'),
      () => load('3c', '4c'),
      () => table.patchAll({ email: 'z' }),
    ])
      await expect(call()).rejects.toThrow('the same value in the unique index users.byEmail');
    await table.$reindex({ collection: 'users' });
    expect(rows()).toEqual(before);
  });

  test('takes no new value until it is built', async () => {
    const withoutIndex = defineData({ rows: { users: collection(data.data.rows.users.schema) } });
    const scene = await deploymentScene(withPlainOperations(withoutIndex));
    await scene.table.write(['users', 'set', 'one', user('a')]);
    const table = await scene.install(plain);
    const repeat = () => table.write(['users', 'set', 'two', user('a')]);
    await expect(repeat()).rejects.toThrow('index-incomplete');
    await expect(table.load([{ id: 'two', value: user('a') }], { into: 'users' })).rejects.toThrow(
      'index-incomplete',
    );
    await table.patch(['users', 'one', { age: 2 }]);
    await scene.deploy(plain);
    await expect(repeat()).rejects.toThrow('row-exists');
  });

  test('needs a group', () => {
    const users = collection(v.string(), { one: { unique: true } });
    expect(() => defineData({ rows: { users } })).toThrow('needs { group, unique: true }');
  });
});

test('derived ids differ between calls and callers, and depend on nothing else', async () => {
  const once = { id: 'order-1', createdMs: Date.UTC(2027, 0, 1) };
  const [table, twin] = await Promise.all(
    [0, 1].map((later) => memoryTable(typed, { timeMs: once.createdMs + later })),
  );
  const signer = table!.$signer('ama');
  const ids = [
    await table!.order(undefined, once),
    await table!.order(undefined, { ...once, id: 'order-2' }),
    await table!.$as('other').order(undefined, once),
    await table!.signedOrder(undefined, { signer }),
    await table!.signedOrder(undefined, { signer }),
  ];
  expect(new Set(ids.flat()).size).toBe(10);
  expect(await twin!.order(undefined, once)).toEqual(ids[0]);
  await expect(table!.order()).rejects.toThrow('newId needs a signed call, or a call with an id');
});

test('a relay cannot change the ids that a signed request derives', async () => {
  const signer = (await memoryTable(typed)).$signer('ama');
  const honest = await deploymentScene(typed);
  const altered = await deploymentScene(typed);
  const { key, message } = await honest.table.signedOrder.sign(undefined, { signer });
  const { reply } = await honest.access.send({ key, message }, {});
  expect(reply).toMatchObject({ reply: [expect.any(String), expect.any(String)] });
  const padded = { signed: { ...message.signed, unsigned: 1 } };
  expect((await altered.access.send({ key, message: padded }, {})).reply).toEqual(reply);
});

test('an import takes only its own collection, or else one that the call names', async () => {
  const table = await memoryTable(typed);
  const rows = [{ id: 'one', value: { email: null, age: 1 } }];
  // @ts-expect-error The collection is missing.
  await expect(table.load(rows)).rejects.toThrow('"into" must be one of: lines, users');
  // @ts-expect-error This import has its collection.
  await expect(table.loadUsers(rows, { into: 'lines' })).rejects.toThrow('one of: users');
  // @ts-expect-error These are rows of another collection.
  await expect(table.load(rows, { into: 'lines' })).rejects.toThrow('must be [string');
  expect((await table.load(rows, { into: 'users' })).imported).toBe(1);
});
