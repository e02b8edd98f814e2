// Goal: the library's own work leaves a call enough of its default fuel.
// Method: run a built definition with the longest ranges that it reads, and compare each call's fuel.
import { expect, test } from 'vitest';
import { transactionFuel } from '../../../node/base/defaults.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const program = await buildTableProgram(`
import { collection, defineData, defineTable } from 'anwansi/table';
const any = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
const indexes = { byTag: { group: (row) => row.tag }, byRank: { sort: (row) => row.rank } };
const data = defineData({ rows: { items: collection(any, indexes) } });
export default defineTable(data, {
  echo: data.transaction(any, (_, reply) => reply),
  put: data.transaction(any, ({ db }, rank) => db.items.set('item-' + rank, { tag: 'north', rank })),
  putAndList: data.transaction(any, ({ db }, { index, ...options }) => {
    db.items.set(index, { tag: 'north', rank: 7 });
    return db.items.list(index, { ...options, limit: 500 }).rows.length;
  }),
});`);

const shareOf = ({ fuel }: { fuel: bigint }) => Number(fuel) / Number(transactionFuel);

test.each([
  ['short', { left: 70 }, 0.1],
  ['the most expensive', Array(340).fill([]), 0.5],
])('removing expired ids with %s replies leaves fuel for the call', async (_, input, shareMax) => {
  const table = await memoryTable(program);
  const calls = [];
  const send = (id: string) =>
    table.run([{ key: 'echo', message: { input, id, createdMs: table.timeMs } }]);
  for (let at = 0; at < 80; at++) await send(`old-${at}`);
  table.timeMs += 2 * 86_400_000;
  // These ids sort after the others, so a sweep has to merge its call's own id into its range.
  for (let at = 0; at < 40; at++) calls.push(...(await send(`recent-${at}`)));
  expect(Math.max(...calls.map(shareOf))).toBeLessThan(shareMax);

  // An id that was still stored would be refused, because its `createdMs` differs.
  const [again] = await send('old-0');
  expect(again!.outcome).toEqual(['done', { reply: input }]);
});

test('a transaction can list a full page that includes its own write', async () => {
  const table = await memoryTable(program);
  await table.run(Array.from({ length: 510 }, (_, input) => ({ key: 'put', message: { input } })));
  for (const input of [{ index: 'byTag', group: 'north' }, { index: 'byRank' }]) {
    const [listed] = await table.run([{ key: 'putAndList', message: { input } }]);
    expect(listed!.outcome).toEqual(['done', { reply: 500 }]);
    expect(shareOf(listed!)).toBeLessThan(0.8);
  }
});
