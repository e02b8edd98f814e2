// Goal: under overload, a writer answers what is applied, refuses the surplus early, and recovers.
// Method: a model of a table that runs all waiting orders as one group, in virtual time.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { abortable, wait } from '../../../../node/base/async.ts';
import type { AppliedBatch } from '../../../../node/client/tables/batches/result.ts';
import type { WriteError } from '../../../../node/client/tables/write-types.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { chance } from '../../../simulation/random.ts';
import { callWriter } from '../../../support/tables/model-writer.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

type TablePlan = { perSecond: number; delayMs?: number; bytes?: number };
type QueuedOrder = { readonly keys: readonly string[]; readonly end: () => void };

function modelTable({ perSecond, delayMs = 300, bytes = 120 }: TablePlan) {
  const table = { stalledUntilMs: 0 };
  const noise = chance(perSecond, 'groups');
  const queued = new Map<string, QueuedOrder>();
  const applied = new Set<string>();
  const ends = { answered: 0, timedOut: 0, refused: [] as { key: string; afterMs: number }[] };
  const runGroups = async (): Promise<void> => {
    while (queued.size > 0) {
      const group = [...queued];
      const count = group.reduce((sum, [, { keys }]) => sum + keys.length, 0);
      await wait(delayMs + (count * (750 + noise.below(500))) / perSecond);
      await wait(Math.max(0, table.stalledUntilMs - Date.now()));
      for (const [tag, { keys, end }] of group) {
        for (const key of keys) applied.add(key);
        queued.delete(tag);
        end();
      }
    }
  };
  const writer = callWriter({
    pages: () => 0,
    isQueued: async (tag) => queued.has(tag),
    apply: async (lines, count, { onProgress, onOrdered, onFuel, signal }) => {
      const keys = linesOfBytes(lines).map((line): string => JSON.parse(line)[0]);
      const tag = keys[0]!;
      onProgress!({ stage: 'sending', tag, fuel: 0n, budget: 0n });
      await wait(100);
      onOrdered?.();
      const ended = new Promise<void>((end) => queued.set(tag, { keys, end }));
      if (queued.size === 1) void runGroups();
      await (signal ? abortable(ended, signal) : ended);
      onFuel?.(count * 1_000_000);
      return { refusals: [], messages: count } as unknown as AppliedBatch;
    },
    outcomesOf: async () => ({ refusals: null, replies: null }),
    withSources: async (batch) => batch,
    explain: async (reason) => reason,
    signal: new AbortController().signal,
    now: Date.now,
  });
  let serial = 0;
  const pay = (timeoutMs?: number): void => {
    const key = `k${serial++}`;
    const sentMs = Date.now();
    writer.send({ key, message: 'x'.repeat(bytes) }, { timeoutMs }).then(
      () => ends.answered++,
      ({ overloaded, mayBeApplied }: WriteError) => {
        if (overloaded && !mayBeApplied) ends.refused.push({ key, afterMs: Date.now() - sentMs });
        else ends.timedOut++;
      },
    );
  };
  /** Sends `count` calls every 250 ms, and waits for the table to finish. */
  const offer = async (count: number, ms: number, timeoutMs?: number, restMs = 200_000) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 250) {
      for (let at = 0; at < count; at++) pay(timeoutMs);
      await vi.advanceTimersByTimeAsync(250);
    }
    await vi.advanceTimersByTimeAsync(restMs);
  };
  return { table, applied, ends, offer };
}

test.each<TablePlan>([
  { perSecond: 60 },
  { perSecond: 10 },
  { perSecond: 60, bytes: 1_600 },
  { perSecond: 60, delayMs: 2_000 },
])('four times the load of %j leaves nearly all applied calls answered', async (plan) => {
  const { applied, ends, offer } = modelTable(plan);
  await offer(plan.perSecond, 90_000, 30_000);
  expect(ends.answered).toBeGreaterThanOrEqual(0.95 * applied.size);
  expect(applied.size).toBeGreaterThan(0.7 * 90 * plan.perSecond);
  expect(ends.refused.filter(({ key }) => applied.has(key))).toEqual([]);
  expect(ends.timedOut).toBeLessThan(0.05 * ends.refused.length);
  const early = ends.refused.filter(({ afterMs }) => afterMs < 6_000);
  expect(early.length).toBeGreaterThan(ends.refused.length / 2);
});

test('a fast table refuses the surplus before a long queue has built up', async () => {
  const { ends, offer } = modelTable({ perSecond: 400 });
  await offer(400, 25_000, 30_000);
  expect(ends.timedOut).toBe(0);
  expect(ends.refused[0]!.afterMs).toBeLessThan(15_000);
});

test('calls without a timeout are never refused', async () => {
  const { ends, offer } = modelTable({ perSecond: 20 });
  await offer(20, 30_000);
  expect(ends).toEqual({ answered: 2_400, timedOut: 0, refused: [] });
});

test.each([
  [300, 30_000],
  [1_900, 6_000],
])('a burst after a quiet time is not refused (delay %i, timeout %i)', async (delayMs, ms) => {
  const { ends, offer } = modelTable({ perSecond: 2_000, delayMs });
  await offer(1, 10_000, ms, 0);
  await offer(100, 250, ms);
  expect(ends).toEqual({ answered: 140, timedOut: 0, refused: [] });
});

test.each([10_000, 25_000, 90_000])('refusals end after a stall of %i ms', async (stallMs) => {
  const { table, ends, offer } = modelTable({ perSecond: 60 });
  await offer(10, 5_000, 30_000, 0);
  table.stalledUntilMs = Date.now() + stallMs;
  await offer(10, stallMs + 45_000, 30_000, 0);
  const before = { ...ends, refused: [...ends.refused] };
  await offer(10, 20_000, 30_000);
  expect(ends).toEqual({ ...before, answered: expect.any(Number) });
  expect(ends.answered - before.answered).toBeGreaterThanOrEqual(800);
});

test('an idle writer sends a call that only its own busy process has delayed', async () => {
  const { ends, offer } = modelTable({ perSecond: 60 });
  const offering = offer(1, 250, 2_000);
  vi.setSystemTime(Date.now() + 1_100);
  await offering;
  expect(ends).toEqual({ answered: 1, timedOut: 0, refused: [] });
});

test('a lone call with a short timeout is tried after an overload of slow orders', async () => {
  const { ends, offer } = modelTable({ perSecond: 60 });
  await offer(60, 30_000, 30_000);
  const { answered } = ends;
  await offer(1, 250, 600);
  expect(ends.answered).toBe(answered + 1);
});
