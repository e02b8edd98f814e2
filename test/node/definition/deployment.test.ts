// Goal: a deployment loses nothing, changes each row once, and leaves the indexes right, whatever happens meanwhile.
// Method: tables in memory. Seeded writers and interruptions come between the pieces, and a model predicts the rows.
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { collection, defineData } from '../../../node/definition/define.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { chance } from '../../simulation/random.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import type { Untyped } from '../../support/definition/untyped.ts';
import { rounds } from '../../support/effort.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';

const partner = devAccount(2).publicKey;
const define = (data: Untyped) => withPlainOperations(defineData(data));
const Old = v.object({ euros: v.number(), town: v.string(), note: v.optional(v.string()) });
const byTown = { group: (row: Untyped) => row.town };
const first = define({ rows: { accounts: collection(Old, { byTown }) } });

const New = v.object({ cents: v.number(), city: v.string(), level: v.number() });
const newIndexes = {
  byCity: { group: (row: Untyped) => row.city.toUpperCase() },
  byCents: { sort: (row: Untyped) => row.cents },
};
const changesOver = (over: string) => [
  { over, rename: { town: 'city' } },
  { over, remove: ['note'] },
  {
    over,
    when: (row: Untyped) => 'euros' in row,
    run: ({ euros, ...row }: Untyped) => ({ ...row, cents: 100 * euros }),
  },
  { over, fill: { level: (_: unknown, id: string) => id.length } },
];
const reshaped = (name: string, migrations: unknown[]) =>
  define({ rows: { [name]: collection(New, newIndexes) }, migrations });
const moved = reshaped('customers', [
  ...changesOver('customers'),
  { from: 'accounts', into: 'customers' },
]);

async function filled(count = 3, definition = first, otherOwners: Uint8Array[] = []) {
  const scene = await deploymentScene(definition, otherOwners);
  const rows = Array.from({ length: count }, (_, at) => ({
    id: `a/${at}%`,
    value: { euros: at, town: `town${at % 2}` },
  }));
  await scene.table.load(rows, { into: 'accounts' });
  return { ...scene, loaded: rows };
}

test('rows and indexes end as if the new definition had written them', async () => {
  let interruptions = 0;
  for (let seed = 0; seed < rounds(60, 6); seed++) {
    const random = chance(seed, 'writers');
    const name = seed % 2 === 0 ? 'customers' : 'accounts';
    const next = name === 'customers' ? moved : reshaped(name, changesOver(name));
    const scene = await filled(130 + random.below(130), first, seed % 3 === 0 ? [partner] : []);
    const table = scene.clientOf(next);
    const model = new Map<string, Untyped>();
    const addOld = (id: string, { euros, town }: Untyped) =>
      model.set(id, { cents: 100 * euros, city: town, level: id.length });
    for (const { id, value } of scene.loaded) addOld(id, value);

    let hasInstalled = false;
    const beforeInstall = async () => {
      if (hasInstalled) return;
      hasInstalled = true;
      const value = { euros: 7, town: 'late', note: 'x' };
      await scene.table.write(['accounts', 'set', 'late', value]);
      addOld('late', value);
    };
    const beforeSend = async () => {
      for (let count = 0; count < 6; count++) {
        const id = `a/${random.below(280)}%`;
        const row = model.get(id) ?? null;
        expect((await table.$rows[name].get(id)).value, `seed ${seed}`).toEqual(row);
        const fresh = { cents: random.below(9), city: `city${random.below(3)}`, level: 0 };
        if (row === null) await table.write([name, 'insert', id, fresh]);
        else if (count === 0) await table.write([name, 'delete', id]);
        else if (count === 1) await table.write([name, 'set', id, fresh]);
        else await table.patch([name, id, { cents: row.cents + 1 }]);
        if (row !== null && count === 0) model.delete(id);
        else model.set(id, row === null || count === 1 ? fresh : { ...row, cents: row.cents + 1 });
      }
      if (random.below(5) === 0) throw new Error('interrupted');
    };
    const rowsPerShare = seed % 4 < 2 ? 1_000 : 150;
    for (let attempts = 0; ; attempts++) {
      const ended = await scene
        .deploy(next, { beforeInstall, rowsPerShare, ...(attempts < 3 && { beforeSend }) })
        .catch((error) => void expect(error.message).toBe('interrupted'));
      if (ended) break;
      interruptions++;
    }

    const direct = await deploymentScene(reshaped(name, []));
    const rows = [...model].map(([id, value]) => ({ id, value }));
    await direct.table.load(rows, { into: name });
    expect(scene.rows(), `seed ${seed}`).toEqual(direct.rows());
    expect(await scene.plan(reshaped(name, []))).toMatchObject({ steps: [], dangers: [] });
  }
  expect(interruptions).toBeGreaterThan(0);
});

test.each(['e', '€'])(
  'findings that exceed a reply are not lost, with ids of %s',
  async (letter) => {
    const indexes = { byTown, byEuros: { sort: (row: Untyped) => row.euros }, all: {} };
    const indexed = define({ rows: { accounts: collection(Old, indexes) } });
    const scene = await deploymentScene(indexed);
    const value = { euros: 1, town: 'x' };
    const rows = Array.from({ length: 200 }, (_, at) => ({ id: letter.repeat(45) + at, value }));
    await scene.table.load(rows, { into: 'accounts' });
    expect(await scene.plan(indexed)).toMatchObject({ steps: [], dangers: [] });
  },
);

test('the plan names each step with its rows', async () => {
  const scene = await filled();
  expect((await scene.plan(moved)).steps).toEqual([
    'add the collection customers',
    'remove the collection accounts',
    'add the index customers.byCity',
    'add the index customers.byCents',
    'remove the index accounts.byTown',
    'rename customers.town to city: 3 rows',
    'change the old rows of customers: 3 rows',
    'fill in customers.level: 3 rows',
    'move the rows of accounts into customers: 3 rows',
    'build the index customers.byCents; its lists are refused meanwhile',
    'build the index customers.byCity; its lists are refused meanwhile',
    'delete 3 rows of former indexes',
    'until the rows have moved, lists, bulk operations and imports of customers are refused',
  ]);
});

describe('a dangerous change is refused, and the table stays as it was', () => {
  const accounts = (schema: Untyped, indexes = {}, more = {}) => ({
    rows: { accounts: collection(schema, indexes) },
    ...more,
  });
  const over = (how: object) => ({ migrations: [{ over: 'accounts', ...how }] });
  const cases: [string, object, string][] = [
    ['a renamed collection', { rows: { people: collection(Old) } }, "into: 'people' }"],
    ['a removed field', accounts(v.omit(Old, ['town'])), "remove: ['town']"],
    ['a required field', accounts(v.object({ ...Old.entries, age: v.number() })), 'rejects 3 rows'],
    [
      'a tighter bound',
      accounts(v.object({ ...Old.entries, euros: v.pipe(v.number(), v.minValue(1)) })),
      'rejects 1 row of accounts',
    ],
    ['repeated unique values', accounts(Old, { one: { ...byTown, unique: true } }), 'repeated'],
    [
      'an index that throws',
      accounts(Old, { bad: { sort: (row: Untyped) => row.a.b } }),
      'accounts.bad',
    ],
    [
      'another form of ids',
      { rows: { accounts: collection(Old, {}, { idParts: ['string', 'string'] }) } },
      'its id has another form',
    ],
    [
      'a move to another form of ids',
      {
        rows: { pairs: collection(Old, {}, { idParts: ['string', 'string'] }) },
        migrations: [{ from: 'accounts', into: 'pairs' }],
      },
      'whose name and idParts suit its id',
    ],
    [
      'a migration that would apply twice',
      accounts(Old, {}, over({ when: () => true, run: (row: Untyped) => ({ ...row, euros: 2 }) })),
      'for an old one',
    ],
    [
      'a migration that throws',
      accounts(Old, {}, over({ when: () => true, run: (row: Untyped) => row.a.b })),
      'fails on accounts:',
    ],
    [
      'a migration that makes a row too large',
      accounts(Old, {}, over({ fill: { note: () => 'x'.repeat(17_000) } })),
      'at most 16384 bytes',
    ],
    [
      'a rename onto a field',
      accounts(v.omit(Old, ['town']), {}, over({ rename: { town: 'euros' } })),
      'has both',
    ],
    [
      'a move that leaves rows behind',
      {
        rows: { rich: collection(Old) },
        migrations: [{ from: 'accounts', into: 'rich', when: (row: Untyped) => row.euros > 0 }],
      },
      'no operation could reach 1 row of accounts',
    ],
    [
      'a counter in place of rows',
      { rows: { a: collection(Old) }, counters: { accounts: {} } },
      'whole',
    ],
  ];
  test.each(cases)('%s', async (_, data, text) => {
    const scene = await filled();
    const before = scene.rows();
    await expect(scene.deploy(define(data))).rejects.toMatchObject({
      code: 'TABLE_DEPLOY_REFUSED',
      message: expect.stringContaining(text),
    });
    expect(scene.rows()).toEqual(before);
    expect((await scene.table.read(['accounts', 'get', 'a/1%'])).value.euros).toBe(1);
  });

  test('a merge of two rows with one id', async () => {
    const both = define({ rows: { accounts: collection(Old), guests: collection(Old) } });
    const merged = define(
      accounts(Old, {}, { migrations: [{ from: 'guests', into: 'accounts' }] }),
    );
    const scene = await filled(3, both);
    await scene.table.write(['guests', 'set', 'a/1%', { euros: 5, town: 'x' }]);
    await expect(scene.deploy(merged)).rejects.toThrow('the id is taken');
    await scene.table.write(['accounts', 'delete', 'a/1%']);
    await scene.deploy(merged);
    expect(scene.rows()['accounts:a%2F1%25']).toEqual({ euros: 5, town: 'x' });
  });

  test('a nested field', async () => {
    const withItem = (item: Untyped) =>
      define(accounts(v.object({ items: v.array(v.object(item)) })));
    const scene = await deploymentScene(withItem({ a: v.number(), b: v.number() }));
    await scene.table.write(['accounts', 'set', 'x', { items: [{ a: 1, b: 2 }] }]);
    await expect(scene.deploy(withItem({ a: v.number() }))).rejects.toThrow('accounts.items.*.b');
  });
});

test('a row that is written just before the installation, and does not suit it, is reported', async () => {
  const scene = await filled();
  const withoutNote = { rows: { accounts: collection(v.omit(Old, ['note']), { byTown }) } };
  const beforeInstall = () => scene.table.patch(['accounts', 'a/0%', { note: 'late' }]);
  await expect(scene.deploy(define(withoutNote), { beforeInstall })).rejects.toMatchObject({
    code: 'TABLE_DEPLOY_UNFINISHED',
  });
  expect(scene.rows()['accounts:a%2F0%25']).toMatchObject({ note: 'late' });
});

test('rows that the installed program cannot reach either get only a warning', async () => {
  const scene = await filled();
  const other = define({ rows: { people: collection(Old) } });
  await scene.install(other);
  const { dangers, warnings } = await scene.deploy(other);
  expect([dangers.length, warnings.length]).toEqual([0, 1]);
});

test('any number of such warnings hides no danger', async () => {
  const names = Array.from({ length: 300 }, (_, at) => `c${at}`);
  const rows = Object.fromEntries(['accounts', ...names].map((name) => [name, collection(Old)]));
  const scene = await deploymentScene(define({ rows }));
  for (const name of Object.keys(rows))
    await scene.table.write([name, 'set', 'x', { euros: 1, town: 'x' }]);
  await scene.install(define({ rows: { accounts: collection(Old) } }));
  const renamed = define({ rows: { people: collection(Old) } });
  const narrowed = define({ rows: { accounts: collection(v.omit(Old, ['town'])) } });
  for (const next of [renamed, narrowed]) expect((await scene.plan(next)).dangers).toHaveLength(1);
});

test('a collection can be split or deleted, and the settings are migrated', async () => {
  const settings = v.object({ rate: v.optional(v.number()) });
  const old = define({ rows: { accounts: collection(Old, { byTown }) }, settings });
  const scene = await filled(3, old);
  await scene.table.write(['settings', 'set', { rate: 2 }]);
  const data = {
    rows: { rich: collection(Old) },
    settings: v.object({ percent: v.number() }),
    migrations: [
      { from: 'accounts', into: 'rich', when: (row: Untyped) => row.euros === 2 },
      { from: 'accounts', into: null },
    ],
  };
  await expect(scene.deploy(define(data))).rejects.toThrow('the field settings.rate');
  const renaming = { over: 'settings', rename: { rate: 'percent' } };
  await scene.deploy(define({ ...data, migrations: [...data.migrations, renaming] }));
  expect(scene.rows()).toEqual({
    'rich:a%2F2%25': { euros: 2, town: 'town0' },
    '_indexes:rich': {},
    _settings: { percent: 2 },
  });
});

test('an index that was changed without a check is refused from the first repair until the last', async () => {
  const scene = await filled(300);
  const changed = define({
    rows: { accounts: collection(Old, { byTown: { group: () => 'all' } }) },
  });
  await expect(scene.deploy(changed)).rejects.toThrow('give the index a new name');
  const table = await scene.install(changed);
  const list = () => table.$rows.accounts.list('byTown', { group: 'all' });
  const seen: unknown[] = [];
  const beforeSend = async () => seen.push(await list().catch((error: Untyped) => error.refusal));
  const { steps } = await scene.deploy(changed, { beforeSend });
  expect(steps).toEqual(['rebuild the index accounts.byTown; its lists are refused meanwhile']);
  expect(new Set(seen.slice(1))).toEqual(new Set(['index-incomplete']));
  expect((await list()).rows).toHaveLength(300);
});

test('an index that keeps its entries stays readable while its field is renamed', async () => {
  const scene = await filled();
  const renamed = define({
    rows: {
      accounts: collection(v.object({ euros: v.number(), city: v.string() }), {
        byTown: { group: (row) => row.city },
      }),
    },
    migrations: [{ over: 'accounts', rename: { town: 'city' } }],
  });
  expect(await scene.plan(renamed)).toMatchObject({
    steps: ['rename accounts.town to city: 3 rows'],
    dangers: [],
  });
  const table = await scene.install(renamed);
  await table.patchAll(null);
  const { rows } = (await table.read(['accounts', 'list', 'byTown', { group: 'town1' }])).value;
  expect(rows).toEqual([{ id: 'a/1%', value: { euros: 1, city: 'town1' } }]);
  await table.patchAll({ euros: 0 });
  expect(scene.rows()['accounts:a%2F1%25']).toEqual({ euros: 0, city: 'town1' });
});

test('no operation can write a row that a migration would change again', async () => {
  const scene = await filled();
  const loose = collection(v.looseObject({}));
  const table = await scene.install(
    define({ rows: { accounts: loose }, migrations: changesOver('accounts') }),
  );
  await table.patch(['accounts', 'a/1%', { pounds: 1 }]);
  await expect(table.patch(['accounts', 'a/1%', { euros: 1 }])).rejects.toThrow('for an old one');
});

test('`when` also sees the rows that have the shape of the schema', async () => {
  const scene = await filled();
  const when = (row: Untyped) => row.town === 'town1';
  const migrations = [{ over: 'accounts', when, run: (row: Untyped) => ({ ...row, town: 'x' }) }];
  const table = await scene.install(define({ rows: { accounts: collection(Old) }, migrations }));
  expect((await table.read(['accounts', 'get', 'a/1%'])).value.town).toBe('x');
  await table.write(['accounts', 'set', 'b', { euros: 1, town: 'town0' }]);
  await expect(table.patch(['accounts', 'b', { town: 'town1' }])).rejects.toThrow('for an old one');
});

test('while a move is pending, nothing that needs all rows can run', async () => {
  const scene = await filled();
  const table = await scene.install(moved);
  const row = { cents: 1, city: 'x', level: 1 };
  const needingAll = [
    () => table.$rows.customers.list('byCents'),
    () => table.read(['customers', 'list', 'byCents']),
    () => table.$rows.customers.all().next(),
    () => table.patchAll({ cents: 0 }),
    () => table.load([{ id: 'new', value: row }], { into: 'customers' }),
  ];
  for (const call of needingAll) await expect(call()).rejects.toThrow('has not finished');
  await expect(table.write(['customers', 'insert', 'a/1%', row])).rejects.toThrow('row-exists');
  await scene.deploy(moved);
  for (const call of needingAll) await call();
});

test('a required field that was renamed is reported once, by its old name', async () => {
  const one = { group: (row: Untyped) => row.euros, unique: true };
  const scene = await filled(3, define({ rows: { accounts: collection(Old, { one }) } }));
  const renamed = collection(v.object({ euros: v.number(), city: v.string() }), { one });
  expect((await scene.plan(define({ rows: { accounts: renamed } }))).dangers).toEqual([
    expect.stringContaining("rename: { town: 'NEW' }"),
  ]);
});

test('a new default is stored, so that a later one changes no row', async () => {
  const scene = await filled();
  const withCurrency = (code: string) => {
    const Account = v.object({ ...Old.entries, currency: v.optional(v.string(), code) });
    return define({ rows: { accounts: collection(Account, { byTown }) } });
  };
  const { steps } = await scene.deploy(withCurrency('EUR'));
  expect(steps).toEqual(['store the new defaults of accounts: 3 rows']);
  await scene.deploy(withCurrency('USD'));
  expect(scene.rows()['accounts:a%2F1%25']).toMatchObject({ currency: 'EUR' });
});

test('a migration cannot be dropped before all its rows are stored', async () => {
  const scene = await filled();
  const rows = { accounts: collection(Old, { byTown }) };
  const filling = define({ rows, migrations: [{ over: 'accounts', fill: { note: () => 'x' } }] });
  await scene.install(filling);
  await expect(scene.deploy(first)).rejects.toThrow('has not been stored');
  await scene.deploy(filling);
  await scene.deploy(first);
});

test('a private field keeps its row and its name, unless it is removed', async () => {
  const withRows = (name: string, migrations: unknown[]) =>
    define({ rows: { [name]: collection(v.looseObject({})) }, migrations });
  const scene = await deploymentScene(withRows('loans', []));
  await scene.table.write(['loans', 'set', 'x', { amount: { hash: 'a'.repeat(64) }, a: 1 }]);
  for (const next of [
    withRows('debts', [{ from: 'loans', into: 'debts' }]),
    withRows('loans', [{ over: 'loans', rename: { amount: 'sum' } }]),
  ])
    await expect(scene.deploy(next)).rejects.toThrow('private field loans.amount');
  await scene.deploy(withRows('loans', [{ over: 'loans', rename: { a: 'b' } }]));
  await scene.deploy(withRows('loans', [{ over: 'loans', remove: ['amount'] }]));
});

test('the parts of stored ids keep their types', async () => {
  const withParts = (type: 'string' | 'number') =>
    define({ rows: { lines: collection(v.number(), {}, { idParts: ['string', type] }) } });
  const scene = await deploymentScene(withParts('string'));
  await scene.deploy(withParts('number'));
  await scene.table.write(['lines', 'set', ['a', 3], 1]);
  await expect(scene.deploy(withParts('string'))).rejects.toThrow('keep those idParts');
});

describe('a unique index with another function', () => {
  const uniqueBy = (field: string) => {
    const one = { group: (row: Untyped) => row[field], unique: true };
    return define({ rows: { users: collection(v.looseObject({}), { one }) } });
  };
  const withUsers = async () => {
    const scene = await deploymentScene(uniqueBy('old'));
    await scene.table.write(['users', 'set', 'x', { old: '1', next: '2' }]);
    await scene.table.write(['users', 'set', 'y', { old: '3', next: '1' }]);
    return scene;
  };

  test('needs another name', async () => {
    await expect((await withUsers()).deploy(uniqueBy('next'))).rejects.toThrow('a new name');
  });

  test('needs another name even if no row shows the change yet', async () => {
    const scene = await deploymentScene(uniqueBy('old'));
    const by = (group: (row: Untyped) => string) =>
      define({ rows: { users: collection(v.looseObject({}), { one: { group, unique: true } }) } });
    await scene.install(by((row) => row.email));
    await scene.table.write(['users', 'set', 'x', { email: 'k@x' }]);
    expect((await scene.plan(by((row2) => row2.email))).dangers).toEqual([]);
    await scene.install(by(({ email }) => email));
    expect((await scene.plan(by(({ email: email2 }) => email2))).dangers).toEqual([]);
    await scene.install(by((row) => row.email));
    await expect(scene.deploy(by((row) => row.email.toLowerCase()))).rejects.toThrow('a new name');
    await expect(scene.deploy(by((row) => row.email2 ?? row.email))).rejects.toThrow('a new name');
  });

  test('loses a wrong entry even if the row that should have it is deleted', async () => {
    const scene = await withUsers();
    const next = uniqueBy('next');
    await scene.install(next);
    let sent = 0;
    const beforeSend = async () => ++sent === 3 && scene.table.write(['users', 'delete', 'y']);
    await scene.deploy(next, { beforeSend });
    expect(Object.keys(scene.rows()).sort()).toEqual(['_indexes:users', 'users.one:2/', 'users:x']);
  });
});

test('any writer can send repairs, which harm nothing, but only an owner can finish', async () => {
  const scene = await filled();
  await scene.table.write(['accounts', 'set', 'b', { euros: 1, town: 'x' }], {
    id: 'one',
    createdMs: Date.UTC(2027, 0, 1),
  });
  const before = scene.rows();
  const send = (message: unknown) => scene.stranger.send({ key: '$migrate', message }, {});
  const odd = ['', ':', 'accounts.', 'constructor:a', 'accounts.gone:x/y', 'x'.repeat(300)];
  expect((await send([...Object.keys(before), ...odd])).cause).toBeNull();
  for (const message of ['finish', { begin: 'x' }, { finish: 'x' }])
    expect((await send(message)).refusal).toMatch(/^not-allowed/);
  expect((await send([1])).refusal).toMatch(/^invalid-input/);
  expect(scene.rows()).toEqual(before);
});

test('a writer can expose an index that an owner has declared complete too early', async () => {
  const scene = await filled();
  const indexed = define({ rows: { accounts: collection(Old, { byTown, all: {} }) } });
  const table = await scene.install(indexed);
  await scene.access.send({ key: '$migrate', message: 'finish' }, {});
  expect((await scene.plan(indexed)).steps).toEqual([expect.stringContaining('accounts.all')]);
  await scene.stranger.send({ key: '$migrate', message: ['accounts:a%2F1%25'] }, {});
  await expect(table.$rows.accounts.list('all')).rejects.toThrow('index-incomplete');
});

const finish = { key: '$migrate', message: 'finish' };

test('an owner gains nothing by finishing a deployment again', async () => {
  const scene = await filled();
  await scene.deploy(moved);
  const before = scene.rows();
  expect((await scene.access.send(finish, {})).cause).toBeNull();
  expect(scene.rows()).toEqual(before);
});

test('the only owner cannot finish once the table is sealed', async () => {
  const { sandbox } = await sourceProgram(moved);
  const table = await memoryTable(new Uint8Array(0), new Map(), '/', { rules: 7, sandbox });
  const outcome = async () => (await table.run([finish]))[0]!.outcome;
  expect(await outcome()).toEqual(['done', { reply: null }]);
  table.isSealed = true;
  expect(await outcome()).toEqual(['refused', expect.stringMatching(/^not-allowed/)]);
});

describe('while other writers interfere', () => {
  const User = v.object({ email: v.string(), cents: v.number() });
  const byEmail = { group: (row: Untyped) => row.email, unique: true };
  const ama = { email: 'a@x', cents: 1_000 };
  const eve = { email: 'e@x', cents: 0 };
  const withUsers = (names: string[], indexes = {}, sources: string[] = []) =>
    define({
      rows: Object.fromEntries(names.map((name) => [name, collection(User, indexes)])),
      migrations: sources.map((from) => ({ from, into: names[0] })),
    });
  const endMoves = { each: { endMoves: true } };
  const scan = { key: '$migrate', message: { scan: true } };
  const endsByScan = async ({ access }: Untyped) => {
    const { reply, version } = await access.send(scan, {});
    return (await access.finish({ id: reply.reply.scan, version }, {})).reply.reply;
  };

  test('one of several owners cannot switch off a unique index, but can build it', async () => {
    const scene = await deploymentScene(withUsers(['users']), [partner]);
    await scene.table.write(['users', 'insert', 'ama', ama]);
    const next = withUsers(['users'], { byEmail });
    const table = await scene.install(next);
    const insert = (row: object) => table.write.attempt(['users', 'insert', 'eve', row]);
    expect((await scene.access.send(finish, {})).refusal).toMatch(/^not-allowed/);
    expect((await insert(ama)).refusal).toBe('index-incomplete');
    await scene.deploy(next, { writer: partner });
    expect((await insert(ama)).refusal).toBe('row-exists');
    expect((await insert(eve)).ok).toBe(true);
  });

  test.each([
    ['a scan, and sends no bulk batch', false, 0],
    ['bulk batches if the table cannot pay for a scan', true, 1],
  ])('a shared deployment ends with %s', async (_, isStalled, batches) => {
    const scene = await filled(600, first, [partner]);
    await scene.deploy(moved, { writer: partner, isStalled });
    const { rows } = await scene.clientOf(moved).$rows.customers.list('byCents', { max: 200 });
    expect(rows.map(({ value }: Untyped) => value.cents)).toEqual([0, 100, 200]);
    expect(Object.keys(scene.rows()).filter((key) => /^_(scans|failed)/.test(key))).toEqual([]);
    expect(scene.counts.batches).toBe(batches);
  });

  test.each([
    ['no row is left out', null, true],
    ['a row has yet to move', /^accounts:/, false],
    ['an entry of the former collection is left', /^accounts\./, false],
  ])('the scan ends a deployment only if %s', async (_, skipped, isDone) => {
    const scene = await filled(3, first, [partner]);
    const table = await scene.install(moved);
    const keys = Object.keys(scene.rows());
    const left = skipped && keys.find((key) => skipped.test(key));
    await scene.stranger.send({ key: '$migrate', message: keys.filter((key) => key !== left) }, {});
    expect(await endsByScan(scene)).toBe(isDone);
    expect(await table.$rows.customers.list('byCents').then(Boolean, () => false)).toBe(isDone);
  });

  test('the scan finds a missing entry, and only an owner can start it', async () => {
    const scene = await deploymentScene(withUsers(['users']), [partner]);
    await scene.table.write(['users', 'insert', 'ama', ama]);
    await scene.install(withUsers(['users'], { byEmail }));
    expect((await scene.stranger.send(scan, {})).refusal).toMatch(/^not-allowed/);
    expect(await endsByScan(scene)).toBe(false);
    await scene.stranger.send({ key: '$migrate', message: ['users:ama'] }, {});
    expect(await endsByScan(scene)).toBe(true);
    expect((await scene.access.send(scan, {})).reply).toEqual({ reply: null });
  });

  test('any writer can end a move, but only after its last row', async () => {
    const scene = await filled();
    const table = await scene.install(moved);
    const [last, ...others] = Object.keys(scene.rows()).filter((key) => /^accounts:/.test(key));
    await scene.stranger.send({ key: '$migrate', message: others }, {});
    await expect(scene.stranger.apply(null, endMoves)).rejects.toThrow();
    const bytes = Buffer.from('["_indexes:accounts",{"endMoves":true}]\n');
    const line = { bytes, count: 1, lineOf: () => 1 };
    expect((await scene.stranger.apply(line as Untyped, {})).refused).toBe(1);
    await expect(table.$rows.customers.all().next()).rejects.toThrow('has not finished');
    await scene.deploy(moved, { writer: devAccount(1).publicKey });
    expect(scene.rows()).not.toHaveProperty([last!]);
    expect((await table.$rows.customers.list('byCents')).rows).toHaveLength(3);
  });

  test('the end of a move does not complete an index that lacks a repeated value', async () => {
    const scene = await deploymentScene(withUsers(['guests']));
    for (const id of ['a', 'b']) await scene.table.write(['guests', 'insert', id, ama]);
    const table = await scene.install(withUsers(['users'], { byEmail }, ['guests']));
    for (const id of ['a', 'b']) await table.patch(['users', id, { cents: 1 }]);
    await table.write(['users', 'delete', 'a']);
    await scene.stranger.apply(null, endMoves);
    await expect(table.write(['users', 'insert', 'c', ama])).rejects.toThrow('index-incomplete');
  });

  test.each([
    ['savers', 'guests'],
    ['guests', 'savers'],
    ['guests', 'users'],
  ])('a row of %s is not hidden by a late row of %s with its id', async (early, late) => {
    const scene = await deploymentScene(withUsers(['users', 'savers', 'guests']));
    await scene.table.write([early, 'insert', 'ama', ama]);
    const merged = withUsers(['users'], {}, ['savers', 'guests']);
    const beforeInstall = () => scene.table.write([late, 'insert', 'ama', eve]);
    await expect(scene.deploy(merged, { beforeInstall })).rejects.toThrow('have the same id');
    const table = scene.clientOf(merged);
    for (const name of [early, late])
      await scene.stranger.send({ key: '$migrate', message: [`${name}:ama`] }, {});
    for (const call of [
      () => table.$rows.users.get('ama'),
      () => table.read(['users', 'get', 'ama']),
      () => table.write(['users', 'set', 'ama', eve]),
      () => table.write(['users', 'delete', 'ama']),
    ])
      await expect(call()).rejects.toThrow('have the same id');
    expect(scene.rows()).toMatchObject({ [`${early}:ama`]: ama, [`${late}:ama`]: eve });
  });

  test.each([0, 1])('a late row that cannot move stops nothing (%i co-owners)', async (count) => {
    const scene = await deploymentScene(
      withUsers(['users'], { byEmail }),
      [partner].slice(0, count),
    );
    await scene.table.write(['users', 'insert', 'ama', ama]);
    const next = withUsers(['customers'], { byEmail }, ['users']);
    const id = 'e'.repeat(194);
    const beforeInstall = () => scene.table.write(['users', 'insert', id, eve]);
    await expect(scene.deploy(next, { beforeInstall })).rejects.toThrow('could reach 1 row');
    await scene.clientOf(next).write(['customers', 'insert', 'kofi', { ...eve, email: 'k@x' }]);
    expect(scene.rows()).toMatchObject({ 'customers:ama': ama, [`users:${id}`]: eve });
    const { steps, warnings } = await scene.deploy(next);
    expect([steps, warnings]).toEqual([[], [expect.stringContaining('could reach 1 row')]]);
  });
});

test.each([
  [{ from: 'accounts', into: null }, 'can no longer declare it'],
  [{ from: 'old' }, 'need "into"'],
  [{ from: 'old', into: 'other' }, 'need "into"'],
  [{ over: 'old', remove: [] }, 'current collection'],
  [{ over: 'accounts', run: () => 1 }, 'takes one of'],
  [{ over: 'accounts', remove: 'note' }, 'takes one of'],
  [{ over: 'accounts', fill: { level: 1 } }, 'takes one of'],
  [{ over: 'accounts', remove: [], rename: {} }, 'takes one of'],
  [{ over: 'accounts', remove: ['note'] }, 'note, which is still in the schema'],
  [{ over: 'accounts', rename: { town: 'city' } }, 'town, which is still in the schema'],
  [{ over: 'accounts', fill: { level: () => 1 } }, 'a new row cannot have level'],
])('the migration %j is a mistake', (migration, text) => {
  expect(() => define({ rows: { accounts: collection(Old) }, migrations: [migration] })).toThrow(
    text,
  );
});

test('a field cannot be both filled in and renamed, even under a schema that allows any field', () => {
  const rows = { accounts: collection(v.looseObject({})) };
  const fill = { over: 'accounts', fill: { level: () => 1 } };
  define({ rows, migrations: [fill] });
  const migrations = [fill, { over: 'accounts', rename: { level: 'tier' } }];
  expect(() => define({ rows, migrations })).toThrow('a new row cannot have level');
});

test('a finished move takes one key of a call, and a pending one a key for each row', async () => {
  const scene = await filled();
  const table = await scene.install(moved);
  const ids = Array.from({ length: 1_023 }, (_, at) => `${at}`);
  await expect(table.write(['customers', 'getMany', ids])).rejects.toThrow('1024 keys');
  await scene.deploy(moved);
  expect(await table.write(['customers', 'getMany', ids])).toHaveLength(ids.length);
});
