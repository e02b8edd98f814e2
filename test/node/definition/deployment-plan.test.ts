// Goal: the plan of a deployment sees each change that would harm callers, and takes no harmless change for one.
// Method: tables in memory, with pairs of definitions whose functions often have the same text. Most tests also run
// with the short outline of a program that release 0.8 has built.
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { collection, defineData } from '../../../node/definition/define.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const dayMs = 86_400_000;
const User = v.object({ email: v.string(), state: v.picklist(['open', 'frozen', 'blocked']) });
const ama = { email: 'ama@x', state: 'frozen' };
const users = { users: collection(User) };
const owner = Buffer.from(devAccount(0).publicKey).toString('hex');

function define(data: object, ids = {}): Untyped {
  const builders: Untyped = defineData({ rows: users, ...data });
  const { operations, ...plain } = withPlainOperations(builders);
  const emit = builders.transaction(v.any(), ({ emit }: Untyped, [stream, value]: Untyped) =>
    emit(stream, value),
  );
  return { ...plain, operations: { ...operations, emit }, options: { ids } };
}

/** A table with one row. @param isOld - Hides the outline that the installed program carries. */
async function tableWith(first: Untyped, isOld = false) {
  const scene = await deploymentScene(first);
  const { latest } = scene.access;
  let skippedMs = 0;
  const latestAsSeen: typeof latest = async (recency) => {
    const version = await latest(recency);
    const hidden = isOld && { carriedOutline: async () => null };
    const withProgram: typeof version.withProgram = (use) =>
      version.withProgram(({ executor, programPath, signal }) =>
        use({ executor, programPath, signal }),
      );
    return { ...version, ...hidden, withProgram, timeMs: version.timeMs + skippedMs };
  };
  Object.assign(scene.access, { latest: latestAsSeen });
  const write = ['users', 'set', 'ama', ama];
  await scene.table.write(write);
  const { timeMs } = await latest({});
  return {
    ...scene,
    dangers: async (next: Untyped, options = {}) => (await scene.plan(next, options)).dangers,
    payOnce: () => scene.table.write(write, { id: 'one', createdMs: timeMs }),
    skipDays: (count: number) => {
      skippedMs += count * dayMs;
    },
  };
}

const one = (text: string) => [expect.stringContaining(text)];

describe.each([
  ['that carries its outline', false],
  ['of release 0.8', true],
])('over a program %s', (_, isOld) => {
  const sceneOf = (first: Untyped) => tableWith(first, isOld);

  test('a caller changes only in development, while none of its ids lives', async () => {
    const scene = await sceneOf(define({}));
    const shared = (lifetimeMs: number) => define({}, { lifetimeMs, caller: () => 'bank' });
    const dangers = (next: Untyped) => scene.dangers(next, { isDevelopment: true });
    expect(await scene.dangers(shared(dayMs))).toEqual(one('--unchecked'));
    expect(await dangers(shared(dayMs))).toEqual([]);
    await scene.payOnce();
    expect(await dangers(shared(dayMs))).toEqual(one('ids.caller would return bank'));
    expect(await dangers(define({}, { caller: () => owner }))).toEqual([]);
    expect(await dangers(define({}, { lifetimeMs: 7 * dayMs }))).toEqual([]);
    scene.skipDays(2);
    expect(await dangers(shared(dayMs))).toEqual([]);
    expect(await dangers(shared(7 * dayMs))).toEqual(one('could run again'));
  });

  test('a caller that comes from a row is compared for the writers in the rows', async () => {
    const by = (field: string) =>
      define({}, { caller: ({ db, writer }: Untyped) => db.users.get(writer)?.[field] ?? writer });
    const scene = await sceneOf(by('email'));
    await scene.table.write(['users', 'set', owner, ama]);
    await scene.payOnce();
    expect(await scene.dangers(by('email'))).toEqual([]);
    expect(await scene.dangers(by('state'))).toEqual(one('would return frozen'));
  });

  test('an unfinished migration cannot be replaced by another one with the same text', async () => {
    const turning = (from: string, to: string) => ({
      over: 'users',
      when: (row: Untyped) => row.state === from,
      run: (row: Untyped) => ({ ...row, state: to }),
    });
    const scene = await sceneOf(define({}));
    await scene.install(define({ migrations: [turning('frozen', 'blocked')] }));
    for (const other of [turning('open', 'blocked'), turning('frozen', 'open')])
      expect(await scene.dangers(define({ migrations: [other] }))).toEqual(one('would undo'));
    const both = [turning('frozen', 'blocked'), turning('blocked', 'open')];
    expect(await scene.dangers(define({ migrations: both }))).toEqual([]);
  });

  test('an index changes through its helper, even if no stored row shows that', async () => {
    const by = (helper: (email: string) => string) =>
      define({ rows: { users: collection(User, { all: { group: (row) => helper(row.email) } }) } });
    const scene = await sceneOf(by((email) => email));
    expect(await scene.dangers(by((email) => `${email}`))).toEqual([]);
    for (const helper of [() => 'x', (email: string) => email.toLowerCase()])
      expect(await scene.dangers(by(helper))).toEqual(one('the index users.all changes'));
  });

  test('an index can get another kind under its name', async () => {
    const group = (row: Untyped) => row.email;
    const withIndex = (all: object) => define({ rows: { users: collection(User, { all }) } });
    const scene = await sceneOf(withIndex({ group }));
    expect(await scene.plan(withIndex({ group, unique: true }))).toMatchObject({
      steps: one('writes of new values, bulk operations and imports are refused'),
    });
    expect(await scene.dangers(withIndex({ group, unique: true }))).toEqual([]);
  });

  test('settings that run on their defaults need a default for each new field', async () => {
    const withSettings = (fee: number, more = {}) =>
      define({ settings: v.object({ fee: v.optional(v.number(), fee), ...more }) });
    const scene = await sceneOf(withSettings(3));
    expect(await scene.dangers(withSettings(3, { cap: v.number() }))).toEqual(one('a default'));
    expect(await scene.plan(withSettings(5))).toMatchObject({
      steps: ['change the default settings from {"fee":3} to {"fee":5}'],
      dangers: [],
    });
    await scene.install(define({}));
    expect(await scene.plan(withSettings(3, { cap: v.number() }))).toMatchObject({
      steps: one('until they are set'),
      dangers: [],
    });
  });

  test('a stream keeps its name and its shape while it has events', async () => {
    const stream = (name: string, fields: Untyped) =>
      define({ events: { [name]: { schema: v.object(fields), lifetimeMs: dayMs } } });
    const euros = v.number();
    const scene = await sceneOf(stream('paid', { euros }));
    expect(await scene.dangers(stream('sent', { euros }))).toEqual([]);
    await scene.table.emit(['paid', { euros: 5 }]);
    expect(await scene.dangers(stream('sent', { euros }))).toEqual(one('no longer declared'));
    for (const fields of [{ cents: euros }, {}, { euros, fee: v.optional(euros, 0) }])
      expect(await scene.dangers(stream('paid', fields))).toEqual(one('the new shape'));
    expect(await scene.dangers(stream('paid', { euros, fee: v.optional(euros) }))).toEqual([]);
    scene.skipDays(2);
    expect(await scene.dangers(stream('sent', { euros }))).toHaveLength(isOld ? 1 : 0);
  });

  test('counters do not move into a collection', async () => {
    const scene = await sceneOf(define({ counters: { stock: {} } }));
    await scene.table.write(['stock', 'add', 'a', 5]);
    const rows = { ...users, goods: collection(v.number()) };
    const moving = (into: string | null) => define({ rows, migrations: [{ from: 'stock', into }] });
    expect(await scene.dangers(moving('goods'))).toEqual(one('cannot become rows'));
    expect(await scene.dangers(moving(null))).toEqual([]);
  });
});

test('a changed index of an empty collection needs a new name, because a row may come at any time', async () => {
  const by = (state: string) =>
    define({ rows: { users: collection(User, { all: { group: (row) => row.state === state } }) } });
  const scene = await deploymentScene(by('open'));
  await expect(scene.deploy(by('blocked'))).rejects.toThrow('give the index a new name');
  await scene.deploy(by('open'));
});

test('an edited function counts as changed, even if no row or writer shows that', async () => {
  const by = (group: (row: Untyped) => string, caller: (context: Untyped) => string) =>
    define({ rows: { users: collection(User, { all: { group } }) } }, { caller });
  const group = (row: Untyped) => row.email;
  const caller = ({ writer }: Untyped) => writer;
  const scene = await tableWith(by(group, caller));
  const otherGroup = (row: Untyped) => row.email.replace('@old.example', '@x');
  const otherCaller = ({ writer }: Untyped) => writer.replace(/^abcd/, '');
  expect(await scene.dangers(by(group, caller))).toEqual([]);
  expect(await scene.dangers(by(otherGroup, caller))).toEqual(one('the index users.all changes'));
  expect(await scene.dangers(by(group, otherCaller))).toEqual(one('ids.caller changes'));
});

test('the first event of a stream is reported if it comes just before the removal', async () => {
  const scene = await tableWith(
    define({ events: { paid: { schema: v.number(), lifetimeMs: dayMs } } }),
  );
  const beforeInstall = () => scene.table.emit(['paid', 5]);
  await expect(scene.deploy(define({}), { beforeInstall })).rejects.toMatchObject({
    code: 'TABLE_DEPLOY_UNFINISHED',
    message: expect.stringContaining('the stream paid'),
  });
});

test.each([
  [{}, { caller: () => 'bank' }],
  [{ caller: () => 'bank' }, {}],
])('a longer lifetime does not revive the ids of a former caller (%#)', async (first, second) => {
  const lasting = (days: number) => define({}, { ...second, lifetimeMs: days * dayMs });
  const scene = await tableWith(define({}, first));
  await scene.payOnce();
  scene.skipDays(2);
  await scene.deploy(lasting(1), { isDevelopment: true });
  await expect(scene.deploy(lasting(3))).rejects.toThrow('keep the lifetimeMs');
  await scene.deploy(lasting(1.5));
});

test('the plan names the changes of operations, counters, streams and ids', async () => {
  const events = (lifetimeMs: number) => ({ paid: { schema: v.number(), lifetimeMs } });
  const scene = await deploymentScene(define({ counters: { stock: {} }, events: events(dayMs) }));
  await scene.table.write(['stock', 'add', 'a', 5]);
  const next = define(
    { counters: { stock: { max: 3 } }, events: events(2 * dayMs) },
    { lifetimeMs: 2 * dayMs },
  );
  next.operations.patch = { ...next.operations.patch, kind: 'signed', input: v.string() };
  expect((await scene.plan(next)).steps).toEqual([
    'change the operation patch from transaction to signed',
    'change the stream paid from a lifetime of 24 hours to a lifetime of 48 hours',
    'change the rules of the counter stock from {} to {"max":3}',
    'change the option ids.lifetimeMs from 24 hours to 48 hours',
    'change the input of the operation patch',
    'leave 1 counter of stock out of bounds; additions that lead further out are refused',
  ]);
});

test('an input cannot replace a field with an optional one, which old clients would not notice', async () => {
  const taking = (fields: Untyped) => {
    const definition = define({});
    const input = v.object({ lines: v.array(v.object(fields)) });
    definition.operations.patch = { ...definition.operations.patch, input };
    return definition;
  };
  const fee = v.optional(v.number(), 0);
  const scene = await tableWith(taking({ fee }));
  expect(await scene.dangers(taking({ tip: fee }))).toEqual(one('replaces lines.fee'));
  for (const fields of [{}, { fee, tip: fee }, { tip: v.number() }])
    expect(await scene.dangers(taking(fields))).toEqual([]);
});
