// Goal: a collection has the same rows in `anwansi sql`, in a SQLite mirror and in a PostgreSQL mirror as in the
// typed library. No engine gives a wrong result in silence, and no name, row or user's object stops the views.
// Method: write generated rows to a table in memory, and give its stored rows to each engine.
// Needs: postgres

import { join } from 'node:path';
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { queryFailureText } from '../../../node/client/engines/sql/failure-text.ts';
import { namedRows } from '../../../node/client/engines/sql/library.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import { type DefinitionOutline, fullOutlineOf } from '../../../node/definition/outline.ts';
import type { DataDeclaration } from '../../../node/definition/types.ts';
import type { QueryReading } from '../../../node/engines/sql/table-reader.ts';
import { forRows, type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { openEntry, storedText } from '../../../node/mirror/schema.ts';
import { roundingWarnings, updateViews } from '../../../node/mirror/views.ts';
import { collectionFile } from '../../../node/verifier/tables/collection-input.ts';
import { collectionsOf } from '../../../node/verifier/tables/collections.ts';
import { linesOfRows, versionOfLines } from '../../../node/verifier/tables/input.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { rounds } from '../../support/effort.ts';
import { lacksPostgres, startPostgres } from '../../support/tables/postgres.ts';
import { queryFiles } from '../engines/sql/query-files.ts';

type StoredRows = Readonly<Record<string, unknown>>;
type Row = Readonly<Record<string, unknown>>;

const directory = temporaryFolder('views');
const firstSeed = Number(process.env.SEED ?? 1);
const owner = hash('dev', 'owner');
const databases = new Map<string, MirrorDatabase>();
let server: Awaited<ReturnType<typeof startPostgres>> | undefined;

beforeAll(async () => {
  databases.set('sqlite', await openDatabase(join(directory, 'shop.db'), 'write'));
  if (lacksPostgres) return;
  server = await startPostgres();
  databases.set('postgres', await openDatabase(server.url, 'write'));
});
afterAll(async () => {
  for (const database of databases.values()) await database.close();
  await server?.remove();
  removeTemporaryFolder(directory);
});

const outlineOfData = (data: DataDeclaration): DefinitionOutline =>
  JSON.parse(JSON.stringify(fullOutlineOf(defineTable(defineData(data), {}))));

async function insert(database: MirrorDatabase, prefix: string, rows: StoredRows): Promise<void> {
  const values = Object.entries(rows).map(([key, row]) => [
    storedText(key),
    JSON.stringify(row),
    1,
  ]);
  await forRows(
    database,
    values,
    (tuples) => `insert into ${prefix}_rows (key, value, version) values ${tuples}`,
  );
}

let mirrorCount = 0;

/** The rows arrive after the indexes, as in a running mirror. */
async function mirrorOf(engine: string, outline: DefinitionOutline, rows: StoredRows) {
  const database = databases.get(engine)!;
  const name = `t${++mirrorCount}`;
  const { prefix } = await openEntry(database, hash('dev', name), { name, owner } as never);
  const update = (next: DefinitionOutline) => updateViews(database, prefix, collectionsOf(next));
  expect(await update(outline)).toEqual([]);
  await insert(database, prefix, rows);
  const query = (text: string) => database.query<Row>(text.replaceAll('@', `${prefix}_`));
  return { database, prefix, update, query };
}

/** Returns the function that runs a query, in which `@` comes before the name of a collection. */
async function open(engine: string, outline: DefinitionOutline, rows: StoredRows) {
  if (engine !== 'sql') return (await mirrorOf(engine, outline, rows)).query;
  const lines = await linesOfRows(Object.entries(rows).map(([key, value]) => ({ key, value })));
  const version = { name: 'shop', ...(await versionOfLines(lines, { format: 2, separator: '/' })) };
  const files = collectionsOf(outline).map((one) => [
    one.name,
    () => collectionFile(version, one, true),
  ]);
  return async (text: string, options?: QueryReading) =>
    namedRows(await queryFiles(text.replaceAll('@', ''), Object.fromEntries(files), options)).rows;
}

const pieces = [
  '/',
  '%',
  '!',
  ' ',
  '%2F',
  '%25',
  '!20',
  '"',
  '\\',
  '\\u0041',
  "'",
  '\t',
  '\n',
  ':',
  'é',
  '𝄞',
  '0',
  'a',
  'NULL',
];
/** A reader of files would take a column of these for another type. */
const lookAlikes = [
  ['2024-01-31', '1/2/2024', 'NA'],
  ['true', 'false'],
  ['007', '12'],
];
const numbers = [0, 1, -1, 42, -1_000_000, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER];
const oddField = `it's "odd"?\\`;

function generated(seed: number) {
  const random = stream(hash('dev', `views ${seed}`));
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!;
  const alike = lookAlikes[seed % 5];
  const text = (): string =>
    alike ? pick(alike) : Array.from({ length: 1 + random.below(4) }, () => pick(pieces)).join('');
  const idParts = Array.from({ length: 2 + random.below(3) }, () =>
    pick(['string', 'number'] as const),
  );
  const Item = v.object({
    ID: v.string(),
    count: v.number(),
    isOpen: v.boolean(),
    note: v.nullish(v.string()),
    tags: v.array(v.string()),
    [oddField]: v.optional(v.number()),
  });
  const rows = {
    items: collection(Item),
    lines: collection(Item, {}, { idParts: idParts as never }),
    words: collection(v.string()),
  };
  const data = defineData({ rows, counters: { stock: {} } });
  const item = () => ({
    ID: text(),
    count: pick(numbers),
    isOpen: pick([true, false]),
    ...pick([{}, { note: null }, { note: text() }, { note: '' }]),
    tags: [text()],
    ...pick([{}, { [oddField]: pick([0.5, -7]) }]),
  });
  const partOf = (type: string) => (type === 'number' ? pick(numbers) : pick([text(), text(), '']));
  const writes = Array.from({ length: 12 }).flatMap((): [string, unknown, unknown][] => [
    ['items', text(), item()],
    ['lines', idParts.map(partOf), item()],
    ['words', text(), text()],
    ['stock', text(), 1 + random.below(9)],
  ]);
  const write = data.transaction(({ db }) => {
    for (const [name, id, row] of writes)
      Object(db)[name][name === 'stock' ? 'add' : 'set'](id, row);
  });
  const read = data.query(({ db }) => writes.map(([name, id]) => Object(db)[name].get(id)));
  return { definition: defineTable(data, { write, read }), writes };
}

/** The engines differ in how they return booleans, numerics and JSON. */
function comparable(rows: readonly Row[]): string[] {
  const cell = (value: unknown): string | null =>
    value == null
      ? null
      : typeof value === 'object'
        ? JSON.stringify(value)
        : `${typeof value === 'boolean' ? +value : value}`;
  return [
    ...new Set(
      rows.map((row) =>
        JSON.stringify(Object.entries(row).map(([name, one]) => [name, cell(one)])),
      ),
    ),
  ].sort();
}

const opaque = { over: 'items', when: (): boolean => false, run: (): null => null };
const bank = outlineOfData({
  rows: {
    bonds: collection(v.object({ issuer: v.string(), rate: v.optional(v.number(), 5) })),
    holdings: collection(v.object({ units: v.number() }), {}, { idParts: ['string', 'number'] }),
    cash: collection(v.object({ balance: v.string() })),
  },
});

describe.for(['sql', 'sqlite', 'postgres'])('%s', (engine) => {
  // It needs Debian's package postgresql.
  const it = test.skipIf(engine === 'postgres' && lacksPostgres);

  it('has the rows that the typed library reads', async () => {
    for (let seed = firstSeed; seed < firstSeed + Math.max(5, rounds(50)); seed++) {
      const { definition, writes } = generated(seed);
      const state = emptyState(owner, await sourceProgram(definition), 0);
      const client = typedClient(definition, memoryAccess(state, owner));
      await client.write();
      const { value: values } = await client.read();
      const stored = state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!));
      const query = await open(engine, fullOutlineOf(definition), Object.fromEntries(stored));
      for (const name of ['items', 'lines', 'words', 'stock']) {
        const expected = writes.flatMap(([own, id], at) => {
          const ids = Array.isArray(id)
            ? Object.fromEntries(id.map((part, n) => [`id_${n + 1}`, part]))
            : { id };
          const value = values[at];
          const { ID, count, isOpen, note, tags, [oddField]: odd } = value;
          const fields =
            ID === undefined
              ? { value }
              : {
                  [name === 'items' ? 'value_ID' : 'ID']: ID,
                  count,
                  isOpen,
                  note,
                  tags,
                  [oddField]: odd,
                };
          return own === name ? { ...ids, ...fields } : [];
        });
        const found = await query(`select * from @${name}`);
        expect(comparable(found), `seed ${seed}, ${name}`).toEqual(comparable(expected));
        expect(found).toHaveLength(comparable(expected).length);
      }
    }
  });

  it('joins collections, fills in defaults, and knows the columns of an empty collection', async () => {
    const query = await open(engine, bank, {
      'bonds:a%2Fb': { issuer: 'city' },
      'holdings:a%2Fb/0000000000000001': { units: 3 },
      'holdings:a%2Fb/0000000000000002': { units: 4 },
      'holdings.byUnits:0/x': 'x',
    });
    const report =
      'select issuer, rate, sum(units) as units from @holdings h join @bonds b on b.id = h.id_1 group by 1, 2';
    expect(comparable(await query(report))).toEqual(
      comparable([{ issuer: 'city', rate: 5, units: 7 }]),
    );
    expect(await query('select id, balance from @cash')).toEqual([]);
    const empty = await open(engine, bank, {});
    expect(await empty(report)).toEqual([]);
  });

  it.for([
    ['a rename', { over: 'items', rename: { old: 'note' } }, { 'items:a': { count: 1, old: 'x' } }],
    ['a fill', { over: 'items', fill: { note: () => 'x' } }, { 'items:a': { count: 1 } }],
    ['a new field', opaque, { 'items:a': {} }],
    ['a new type', opaque, { 'items:a': { count: '1' } }],
    [
      'a move',
      { from: 'things', into: 'items' },
      { '_indexes:things': {}, 'things:a': { count: 1 } },
    ],
  ] as const)('fails until %s has reached every row', async ([, migration, old]) => {
    const items = collection(v.object({ count: v.number(), note: v.optional(v.string()) }));
    const outline = outlineOfData({ rows: { items }, migrations: [migration as never] });
    const text = "select count from @items where coalesce(note, 'x') = 'x'";
    await expect((await open(engine, outline, old))(text)).rejects.toThrow('finish the deployment');
    const migrated = await open(engine, outline, { 'items:a': { count: 1, note: 'x' } });
    expect(await migrated(text), 'the twin').toHaveLength(1);
  });

  const holdingsOf = (count: number): StoredRows =>
    Object.fromEntries(
      Array.from({ length: count }, (_, at) => [
        `holdings:a/${`${at}`.padStart(16, '0')}`,
        { units: Number.MAX_SAFE_INTEGER },
      ]),
    );

  it('adds numbers exactly beyond 2^53, and does not round beyond 2^63', async () => {
    const text = 'select cast(sum(units) as text) as total from @holdings';
    expect(await (await open(engine, bank, holdingsOf(3)))(text)).toEqual([
      { total: '27021597764222973' },
    ]);
    const query = await open(engine, bank, holdingsOf(1_025));
    const exact = [{ total: `${1_025n * BigInt(Number.MAX_SAFE_INTEGER)}` }];
    if (engine === 'postgres') return expect(await query(text)).toEqual(exact);
    if (engine === 'sqlite') return expect(query(text)).rejects.toThrow('integer overflow');
    const reason = await query(text).catch((error: Error) => queryFailureText(error.message));
    expect(reason).toContain('sum(x::decimal(38, 0))');
    expect(await query('select sum(units::decimal(38, 0)) as total from @holdings')).toEqual([
      { total: BigInt(exact[0]!.total) },
    ]);
  });
});

describe('amounts that are strings of digits', () => {
  const cash = { 'cash:a': { balance: '800000000000000000001' }, 'cash:b': { balance: '7' } };
  const text = 'select cast(sum(balance) as text) as total from @cash';
  const exact = [{ total: '800000000000000000008' }];

  test('need a type in sql', async () => {
    const query = await open('sql', bank, cash);
    await expect(query(text)).rejects.toThrow('--type balance=decimal');
    const sumOf = (value: string, options?: QueryReading) =>
      query(`select sum(${value}) as total from @cash`, options);
    const total = 800_000_000_000_000_000_008n;
    expect(await sumOf('balance', { types: { balance: 'decimal' } })).toEqual([{ total }]);
    await expect(sumOf('cast(balance as integer)')).rejects.toThrow('x::decimal(38, 0)');
    expect(await sumOf('balance::decimal(38, 0)')).toEqual([{ total }]);
    const small = await open('sql', bank, { 'cash:b': { balance: '7' } });
    expect(await small('select cast(balance as integer) as n from @cash'), 'the twin').toEqual([
      { n: 7 },
    ]);
  });

  // It needs Debian's package postgresql.
  test.skipIf(lacksPostgres)('need a cast in PostgreSQL', async () => {
    const query = await open('postgres', bank, cash);
    await expect(query(text)).rejects.toThrow('function sum(text) does not exist');
    expect(await query(text.replace('(balance)', '(balance::numeric)'))).toEqual(exact);
  });

  test('are exact in SQLite within 64 bits, and cause a warning beyond that', async () => {
    const { database, prefix, query } = await mirrorOf('sqlite', bank, {
      'cash:c': { balance: `${2n ** 63n - 1n}` },
    });
    expect(await query(text)).toEqual([{ total: `${2n ** 63n - 1n}` }]);
    expect(await roundingWarnings(database, prefix)).toEqual([]);
    await insert(database, prefix, cash);
    expect(await roundingWarnings(database, prefix)).toEqual([
      expect.stringMatching(/"cash:a".*decimal_sum/),
    ]);
  });
});

describe.for(['sql', 'sqlite', 'postgres'])('a bigint in %s', (engine) => {
  // It needs Debian's package postgresql.
  const it = test.skipIf(engine === 'postgres' && lacksPostgres);
  const schema = v.object({ 'a b': v.nullable(v.bigint()), fee: v.optional(v.bigint(), 7n) });
  const outline = outlineOfData({ rows: { cash: collection(schema) } });
  const openWith = (...amounts: unknown[]) => {
    const stored = (one: unknown) => (typeof one === 'bigint' ? { $bigint: `${one}` } : one);
    const rows = amounts.map((one, at) => [`cash:${at}`, { 'a b': stored(one) }]);
    return open(engine, outline, Object.fromEntries(rows));
  };
  const total = 'sum("a b") + sum(fee)';
  const sum = `select ${engine === 'sql' ? total : `cast(${total} as text)`} as total from @cash`;
  const sorted = 'select id from @cash where "a b" > -4 order by "a b"';
  const textsOf = (rows: readonly Row[]) => rows.flatMap((row) => Object.values(row).map(String));

  it('is a whole number that sums and sorts exactly', async () => {
    const query = await openWith(2n ** 62n + 1n, -3n, 10n, 9n, null);
    expect(textsOf(await query(sum))).toEqual([`${2n ** 62n + 17n + 35n}`]);
    expect(textsOf(await query(sorted))).toEqual(['1', '3', '2', '0']);
  });

  it('is exact beyond 64 bits, or an error in SQLite', async () => {
    for (const huge of [2n ** 64n + 1n, 10n ** 45n + 1n]) {
      const query = await openWith(huge, 9n, huge - 1n);
      if (engine === 'sqlite') {
        await expect(query(sum)).rejects.toThrow('more than 64 bits');
        continue;
      }
      expect(textsOf(await query(sum))).toEqual([`${2n * huge + 29n}`]);
      expect(textsOf(await query(sorted))).toEqual(['1', '2', '0']);
      expect(textsOf(await query(`select id from @cash where "a b" = ${huge}`))).toEqual(['0']);
    }
  });

  it('fails for a row with another type', async () => {
    for (const other of [5, '5', { other: '5' }])
      await expect((await openWith(other))(sum)).rejects.toThrow('does not match the definition');
  });
});

describe.for(['sqlite', 'postgres'])('the views of %s', (engine) => {
  // It needs Debian's package postgresql.
  const it = test.skipIf(engine === 'postgres' && lacksPostgres);
  const shop = (fields: v.ObjectEntries, name = 'items') =>
    outlineOfData({ rows: { [name]: collection(v.object(fields)) } });

  it('use an index for a lookup, a join and a scan', async () => {
    const rows = Array.from({ length: 2_000 }, (_, at) => [
      [`bonds:${at}`, { issuer: 'city' }],
      [`holdings:${at}/0000000000000001`, { units: 1 }],
    ]);
    const { query } = await mirrorOf(engine, bank, {
      ...Object.fromEntries(rows.flat()),
      'cash:a': { balance: '1' },
    });
    await query('analyze');
    const plan = async (text: string) =>
      JSON.stringify(await query(`explain ${engine === 'sqlite' ? 'query plan' : ''} ${text}`));
    const lookup = (name: string) => new RegExp(`${name}_by_id( \\(<expr>=|.*Index Cond)`);
    expect(await plan("select * from @bonds where id = '7'")).toMatch(lookup('bonds'));
    expect(await plan("select * from @holdings where id_1 = '7' and id_2 = 1")).toMatch(
      lookup('holdings'),
    );
    expect(
      await plan("select * from @bonds b join @holdings h on id_1 = id where id = '7'"),
    ).toMatch(lookup('holdings'));
    expect(await plan('select * from @cash')).toMatch(/PRIMARY KEY \(key>|cash_by_id|rows_pkey/);
    expect(await plan("select * from @bonds where issuer = '7'"), 'the twin').not.toMatch(
      lookup('bonds'),
    );
  });

  it('accept any key, and show only the rows of their collections', async () => {
    const ends = [
      '',
      '/',
      '"/"',
      '\\/\\',
      'a/!',
      'a/!zz',
      'a/!00',
      '\0/\0',
      'a/-',
      'a/1 2 3',
      `a/${'9'.repeat(99)}`,
    ];
    const keys = ends.flatMap((end) =>
      ['bonds:', 'holdings:', 'hold"\\:', 'b:"""'].map((start) => start + end),
    );
    const { query } = await mirrorOf(
      engine,
      bank,
      Object.fromEntries(keys.map((key) => [key, { issuer: 'x', units: 1 }])),
    );
    expect(await query('select id from @bonds')).toEqual([{ id: '' }]);
    expect(await query("select units from @holdings where id_1 = '\"'")).toHaveLength(1);
  });

  it('move to a table that has replaced the rows', async () => {
    const { query, update } = await mirrorOf(engine, bank, { 'cash:a': { balance: '1' } });
    await query('alter table @rows rename to @former');
    await query('create table @rows as select * from @former where false');
    expect(await query('select id from @cash'), 'the twin').toHaveLength(1);
    expect(await update(bank)).toEqual([]);
    expect(await query('select id from @cash')).toEqual([]);
  });

  it('keep hostile names as names', async () => {
    const names = [
      '"; drop table anwansi_mirrors; --',
      "'); select ('",
      '$1 ?',
      '\\',
      '*/',
      '',
      'a',
      'A',
      'é'.repeat(40),
    ];
    const outline = shop(
      Object.fromEntries(names.map((name) => [name, v.optional(v.string(), name)])),
    );
    const hostile = { ...outline, counters: ['x; drop table anwansi_mirrors'] };
    const { query, update } = await mirrorOf(engine, hostile, {
      'items:a': {},
      'items:b': Object.fromEntries(names.map((name) => [name, name])),
    });
    const rows = await query('select * from @items order by id');
    expect(rows.map(Object.values)).toEqual([
      ['a', ...names],
      ['b', ...names],
    ]);
    expect(
      await update({ ...outline, shapes: { rows: { items: { type: 'object' } } } } as never),
    ).toEqual([]);
    await expect(query('select * from @items')).rejects.toThrow(/no such table|does not exist/);
  });

  it("follow a deployment, and leave the mirror's tables and the user's objects alone", async () => {
    const { query, update } = await mirrorOf(engine, shop({ a: v.string() }), {
      'items:x': { a: 'A', b: 'B' },
      'messages:y': { a: 'M' },
    });
    await query('create view @report as select id from @items');
    expect(await update(shop({ a: v.string(), b: v.string() }))).toEqual([]);
    expect(await query('select * from @items')).toEqual([{ id: 'x', a: 'A', b: 'B' }]);
    const blocked = await update(shop({ b: v.string() }));
    expect(blocked).toEqual(
      engine === 'sqlite' ? [] : [expect.stringMatching(/cannot update the view .*depend/)],
    );
    expect(await query('select * from @report')).toEqual([{ id: 'x' }]);
    await query('drop view @report');
    expect(await update(shop({ b: v.string() }))).toEqual([]);
    expect(await query('select * from @items')).toEqual([{ id: 'x', b: 'B' }]);

    expect(await update(shop({ a: v.string() }, 'messages'))).toEqual([]);
    expect(await query('select * from @messages_view')).toEqual([{ id: 'y', a: 'M' }]);
    await query("create view @items as select 'mine' as whose");
    expect(await update(shop({ a: v.string() }))).toEqual([
      expect.stringMatching(/cannot create the view .*exists/),
    ]);
    expect(await update(shop({}, 'other'))).toEqual([]);
    expect(await query('select * from @items')).toEqual([{ whose: 'mine' }]);
  });
});
