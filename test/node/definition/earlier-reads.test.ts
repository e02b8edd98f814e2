// Goal: a read with `at` returns what the same read returned when that version was the latest, or fails clearly.
// Method: random writes to a table in memory, with all kinds of reads after each. Then repeat them with `at`.
import { Readable } from 'node:stream';
import fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import type { TableReadOptions } from '../../../node/client/index.ts';
import { collection, defineData, defineTable } from '../../../node/definition/define.ts';
import items from '../../support/definition/items.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const startMs = Date.UTC(2027, 0, 1);

function bank(field: string, migrations: Untyped[] = []) {
  const Account = v.object({ [field]: v.optional(v.number()) });
  const data = defineData({
    rows: { accounts: collection(Account, { all: {} }) },
    counters: { total: {} },
    migrations,
  });
  return defineTable(data, {
    put: data.transaction(v.tuple([v.string(), v.number()]), ({ db }, [id, amount]) => {
      if (amount === 0) db.accounts.delete(id);
      else db.accounts.set(id, { [field]: amount });
      db.total.add('all', amount);
    }),
    report: data.query(({ db, timeMs }) => ({ rows: db.accounts.list('all').rows, timeMs })),
  });
}

const newBank = () => memoryTable(bank('cents'), { timeMs: startMs });
type Bank = Awaited<ReturnType<typeof newBank>>;

const readAll = async (table: Bank, options: TableReadOptions) => ({
  row: await table.$rows.accounts.get('a', options),
  page: await table.$rows.accounts.list('all', { limit: 2, ...options }),
  all: await Readable.from(table.$rows.accounts.all(options)).toArray(),
  counter: await table.$counters.total.get('all', options),
  query: await table.report(undefined, options),
});

test('a version and any time of its period give the answers of that version', async () => {
  const write = fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.integer({ min: 0, max: 3 }));
  const writes = fc.array(fc.tuple(write, fc.integer({ min: 1, max: 5_000 })), { maxLength: 8 });
  const property = fc.asyncProperty(writes, async (steps) => {
    const table = await newBank();
    const seen: [at: number | Date, answers: object][] = [];
    for (const [version, [input, periodMs]] of steps.entries()) {
      seen.push([version, await readAll(table, {})]);
      table.$clock.timeMs += periodMs - 1;
      seen.push([new Date(table.$clock.timeMs), await readAll(table, {})]);
      table.$clock.timeMs++;
      await table.put(input);
    }
    for (const [at, answers] of seen) expect(await readAll(table, { at })).toEqual(answers);
    expect((await table.report()).version).toBe(steps.length);
  });
  await fc.assert(property, { numRuns: 15 });
});

test.each<Untyped[]>([
  [{ at: 1 }, 'TABLE_VERSION_UNKNOWN'],
  [{ at: new Date(startMs + 1) }, 'TABLE_VERSION_UNKNOWN'],
  [{ at: new Date(startMs - 1) }, 'TABLE_VERSION_UNKNOWN'],
  ...[-1, 0.5, null, '0', 'before', new Date(Number.NaN)].map((at) => [{ at }, 'USAGE']),
  [{ at: 0, minVersion: 0 }, 'USAGE'],
])('a read with %j fails with %s', async (options, code) => {
  const { $rows, report } = await newBank();
  await expect($rows.accounts.get('a', options)).rejects.toMatchObject({ code });
  await expect($rows.accounts.list('all', options)).rejects.toMatchObject({ code });
  await expect(report(undefined, options)).rejects.toMatchObject({ code });
});

test('the version of a deployment has the new types, and no earlier one is misread', async () => {
  const old = await newBank();
  await old.put(['a', 1]);
  await old.put(['a', 2]);
  const renaming = { over: 'accounts', rename: { cents: 'balance' } };
  const table = await old.$install(bank('balance', [renaming]));
  await table.put(['a', 3]);
  expect((await readAll(table, { at: 2 })).row.value).toEqual({ balance: 2 });
  const code = 'TABLE_READ_BEFORE_DEPLOY';
  await expect(table.report(undefined, { at: 1 })).rejects.toMatchObject({ code });
  // Without the migration, the row of version 2 would seem to have no balance.
  const later = await table.$install(bank('balance'));
  await expect(later.$rows.accounts.get('a', { at: 2 })).rejects.toMatchObject({ code });
  expect((await later.$rows.accounts.get('a', { at: 3 })).value).toEqual({ balance: 3 });
});

test('writes, watchers and events refuse `at`', async () => {
  const table: Untyped = await memoryTable(items);
  const signer = table.$signer('ama');
  const at = { at: 0 };
  const request = await table.take.sign('a', { signer });
  const calls = [
    () => table.count(1, at),
    () => table.take('a', { signer, ...at }),
    () => table.$submit(request, at),
    () => table.shift({ drop: 'a' }, at),
    () => table.load([], at),
    () => table.$reindex({ collection: 'items' }, at),
    () => table.page.watch({ index: 'all' }, at),
    () => table.$rows.items.watch('a', at),
    () => table.$rows.items.watchList('all', at),
    () => table.$events.counted.read(at),
  ];
  for (const call of calls) await expect(async () => call(), `${call}`).rejects.toThrow('"at"');
  expect((await table.$rows.items.get('a')).version).toBe(0);
});
