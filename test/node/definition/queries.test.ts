// Goal: a query fetches the rows of independent reads together, and its result never depends on a stand-in.
// Method: count the fetches of a typed client on a table in memory. A chain of dependent reads is the twin.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import tpcc from '../../../bench/tables/tpcc/source/program.ts';
import { population } from '../../../bench/tables/tpcc/workload.ts';
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import type { Executor } from '../../../node/base/interfaces.ts';
import type { TableAccess } from '../../../node/client/typed/access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import type { TableDefinition } from '../../../node/definition/types.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

async function countingTable<T extends TableDefinition>(definition: T) {
  const owner = new Uint8Array(32);
  const { sandbox, runtime } = await sourceProgram(definition);
  // Only a sandbox that counts fuel gets stand-ins.
  const transact: Executor['transact'] = async (...given) => {
    const ran = await sandbox.executor.transact!(...given);
    if (ran.kind === 'local') return ran;
    return { ...ran, notes: ran.notes.map((note) => ({ ...note, fuel: 1n })) };
  };
  const program = { sandbox: { ...sandbox, executor: { ...sandbox.executor, transact } }, runtime };
  const access = memoryAccess(emptyState(owner, program, 1), owner);
  const fetches: number[] = [];
  const latest: TableAccess['latest'] = async (recency) => {
    const opened = await access.latest(recency);
    fetches.length = 0;
    const open: typeof opened.open = (queries) => {
      fetches.push(queries.length);
      return opened.open(queries);
    };
    return { ...opened, open };
  };
  return { table: typedClient(definition, { ...access, latest }), fetches };
}

const data = defineData({
  rows: {
    items: collection(v.object({ n: v.number() }), { byN: { group: ({ n }) => n } }),
    // This schema has no pattern, so only a fetched row can stand in.
    pairs: collection(v.tuple([v.number()])),
  },
  refusals: ['missing'],
});
const Ids = v.array(v.string());
const sum = (numbers: readonly number[]): number => numbers.reduce((all, n) => all + n, 0);
const definition = defineTable(data, {
  fill: data.transaction(Ids, ({ db }, ids) => {
    for (const id of ids) {
      db.items.set(id, { n: Number(id) });
      db.pairs.set(id, [Number(id)]);
    }
  }),
  refusing: data.query(Ids, ({ db, refuse }, ids) =>
    sum(ids.map((id) => (db.items.get(id) ?? refuse('missing', id)).n)),
  ),
  throwing: data.query(Ids, ({ db }, ids) => sum(ids.map((id) => db.pairs.get(id)![0]))),
  stopping: data.query(Ids, ({ db }, ids) => {
    let total = 0;
    return ids.every((id) => db.items.get(id) && (total += db.items.get(id)!.n) >= 0) ? total : -1;
  }),
  listing: data.query(Ids, ({ db }, ids) =>
    sum(ids.map((id) => db.items.list('byN', { group: Number(id) }).rows[0]!.value.n)),
  ),
  many: data.query(Ids, ({ db }, ids) => sum(db.items.getMany(ids).map((row) => row!.n))),
  rows: data.transaction(v.any(), ({ db }, ids) => {
    db.items.delete('2');
    db.items.set('new/1', { n: -1 });
    return db.items.getMany(ids);
  }),
  chain: data.query(({ db }) => {
    let n = 0;
    for (let step = 0; step < 20; step++) n = db.items.get(`${n + 1}`)!.n;
    return n;
  }),
  count: data.query(({ db }) => {
    let count = 0;
    while (db.items.get(`${count}`) !== null) count++;
    return count;
  }),
});
const ids = Array.from({ length: 100 }, (_, at) => `${at}`);
const { table, fetches } = await countingTable(definition);
await table.fill(ids);

test.each([
  ['refusing', 1],
  ['throwing', 2],
  ['stopping', 1],
  ['many', 1],
  ['listing', 3],
] as const)('the query "%s" reads 100 rows in %i fetches', async (name, count) => {
  expect((await table[name](ids)).value).toBe(4_950);
  expect(fetches).toHaveLength(count);
});

test('a row that does not exist gets no stand-in in the result', async () => {
  await expect(table.refusing(['1', 'none', '2'])).rejects.toMatchObject({
    refusal: 'missing',
    reason: 'none',
  });
  expect((await table.stopping(['1', 'none'])).value).toBe(-1);
  // Stand-ins keep this loop going until the limit of keys.
  expect((await table.count()).value).toBe(100);
  expect(sum(fetches)).toBeLessThanOrEqual(1_024);
});

test('a query can read more keys than a transaction, up to its own limit', async () => {
  const data = defineData({ rows: { items: collection(v.number()) } });
  const idsOf = (length: number) => Array.from({ length }, (_, at) => `${at}`);
  const own = await memoryTable(
    defineTable(data, {
      ask: data.query(v.number(), ({ db }, count) => db.items.getMany(idsOf(count)).length),
      call: data.transaction(v.number(), ({ db }, count) => db.items.getMany(idsOf(count)).length),
    }),
  );
  expect((await own.ask(1_100)).value).toBe(1_100);
  await expect(own.ask(16_385)).rejects.toThrow('at most 16384 keys');
  await expect(own.call(1_100)).rejects.toThrow('at most 1024 keys');
});

test('dependent reads take many fetches', async () => {
  expect((await table.chain()).value).toBe(20);
  expect(fetches.length).toBeGreaterThanOrEqual(10);
});

test('a query that follows links ends when it runs from source, where no fuel would stop it', async () => {
  const linked = defineData({
    rows: { links: collection(v.object({ next: v.nullable(v.string()) })) },
  });
  let stepCount = 0;
  const own = await memoryTable(
    defineTable(linked, {
      fill: linked.transaction(v.null(), ({ db }) => {
        db.links.set('first', { next: 'last' });
        db.links.set('last', { next: null });
      }),
      path: linked.query(({ db }) => {
        const path: string[] = [];
        for (let id: string | null = 'first'; id !== null && stepCount++ < 1_000; ) {
          path.push(id);
          id = db.links.get(id)?.next ?? null;
        }
        return path;
      }),
    }),
    { program: null },
  );
  await own.fill(null);
  expect((await own.path()).value).toEqual(['first', 'last']);
});

test('getMany keeps the order of its ids, and sees the writes of its call', async () => {
  const { table: own } = await countingTable(definition);
  await own.fill(['1', '2']);
  expect(await own.rows(['new/1', '2', '1', '', '1'])).toEqual([
    { n: -1 },
    null,
    { n: 1 },
    null,
    { n: 1 },
  ]);
  await expect(own.rows('12')).rejects.toThrow('getMany takes an array of ids');
  await expect(own.rows([1])).rejects.toThrow('the id of a row must be a string');
});

test("TPC-C's Stock-Level takes at most five fetches", async () => {
  const counting = await countingTable(tpcc);
  await counting.table.becomeLoader();
  const rows = population({ warehouses: 1, items: 300, customers: 20 });
  for (const name of ['districts', 'orders', 'orderLines', 'stock'] as const)
    await (counting.table as Untyped)[name](rows[name]());
  const input = { w: 1, d: 3, threshold: 20 };
  const expected = await counting.table.stockLevel(input);
  expect((await counting.table.stockLevelQuery(input)).value).toEqual(expected);
  expect(sum(counting.fetches)).toBeGreaterThan(300);
  expect(counting.fetches.length).toBeLessThanOrEqual(5);
});
