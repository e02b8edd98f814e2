// Goal: the pages of `$schedule` list every call once and in order, and its methods reject mistakes.
// Method: the table in memory, with seeded numbers of calls around the size of a page.
import { defineData, defineTable } from 'anwansi/table';
import fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import agenda from '../../support/definition/agenda.ts';

test('the pages list the scans and the calls in the order of their times', async () => {
  const count = fc.constantFrom(0, 99, 100, 101, 200);
  const property = fc.asyncProperty(count, fc.nat(3), async (callCount, scanCount) => {
    const table = await memoryTable(agenda, { timeMs: 1_000 });
    table.$holdScans();
    await table.plan({ calls: Array(scanCount).fill({ name: 'sum', input: 'a' }) });
    const times = Array.from({ length: callCount }, (_, at) => 2_000 + at);
    await table.plan({
      calls: times.toReversed().map((atMs) => ({ name: 'ping', input: null, atMs })),
    });
    let page = await table.$schedule.list();
    const listed = [...page.calls];
    while (page.next !== null) {
      page = await table.$schedule.list({ after: page.next });
      expect(page.calls).not.toEqual([]);
      listed.push(...page.calls);
    }
    expect(listed.map(({ atMs }) => atMs)).toEqual([...Array(scanCount).fill(1_000), ...times]);
  });
  await fc.assert(property, { numRuns: 8 });
});

test('a listed input has its bigints, and an operation that is closed to writers has no type', async () => {
  const data = defineData({ rows: {} });
  const table = await memoryTable(
    defineTable(data, {
      plan: data.transaction(({ schedule }) => schedule('pay', 2n ** 70n, { atMs: 2 ** 47 })),
      pay: data.transaction(v.bigint(), () => null, { scheduledOnly: true }),
    }),
  );
  const id = await table.plan();
  expect((await table.$schedule.list()).calls).toEqual([
    { id, operation: 'pay', input: 2n ** 70n, atMs: 2 ** 47 },
  ]);
  // @ts-expect-error: only the schedule can call it.
  await expect(table.pay(1n)).rejects.toMatchObject({ refusal: 'not-allowed' });
});

test('a mistaken argument is rejected before anything is sent', async () => {
  const { $schedule } = await memoryTable(agenda);
  await expect($schedule.list({ limit: 5 } as never)).rejects.toThrow('but not "limit"');
  await expect($schedule.dismiss('a', { rescan: true } as never)).rejects.toThrow(
    'but not "rescan"',
  );
  await expect($schedule.retry(5 as never)).rejects.toMatchObject({ mayBeApplied: false });
  expect((await $schedule.list()).version).toBe(0);
});
