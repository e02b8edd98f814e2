// Goal: a live chain never looks stale and a frozen one always does, whatever happens to the reader's clock.
// Method: simulated clocks, and seeded histories of waiting, sleep and corrections.
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { blockAge, sightingAfter } from '../../../../node/client/http/block-age.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'] }));
afterEach(() => void vi.useRealTimers());
const synced = { kind: 'synced' } as const;

const step = fc.record({
  kind: fc.constantFrom('wait', 'sleep', 'correct'),
  ms: fc.oneof(fc.nat(30_000), fc.nat(86_400_000)),
  clockOffMs: fc.integer({ min: -60_000, max: 60_000 }),
  blockAgeMs: fc.nat(3_000),
});

test('with a clock within a minute, new blocks are fresh, and the last one turns stale after 20 s', () => {
  const property = fc.property(fc.array(step), fc.boolean(), (steps, sleepsAtEnd) => {
    let trueMs = 2 ** 41;
    let offMs = 60_000;
    vi.setSystemTime(trueMs + offMs);
    let last = sightingAfter(null, trueMs);
    const pass = (ms: number, isAwake: boolean): void => {
      if (isAwake) vi.advanceTimersByTime(ms);
      trueMs += ms;
      vi.setSystemTime(trueMs + offMs);
    };
    for (const { kind, ms, clockOffMs, blockAgeMs } of steps) {
      if (kind === 'correct') offMs = clockOffMs;
      pass(ms + 4_000, kind !== 'sleep');
      last = sightingAfter(last, trueMs - blockAgeMs);
      expect(blockAge(last, last.timeMs, synced).leftMs).toBeGreaterThan(15_000);
    }
    pass(20_000, !sleepsAtEnd);
    expect(blockAge(sightingAfter(last, last.timeMs), last.timeMs, synced).leftMs).toBeLessThan(1);
  });
  fc.assert(property, { numRuns: 200 });
});

test('a chain that advances at half speed turns stale, also with a clock that is behind', () => {
  let last = sightingAfter(null, Date.now() + 60_000);
  const isStale = [1, 2, 3, 4, 5].map(() => {
    vi.advanceTimersByTime(10_000);
    last = sightingAfter(last, last.timeMs + 5_000);
    return blockAge(last, last.timeMs, synced).leftMs <= 0;
  });
  expect(isStale).toEqual([false, false, false, false, true]);
});

test.each([
  [89_000, 'synced', undefined, true],
  [90_000, 'synced', undefined, false],
  [29_000, 'synced', 30_000, true],
  [31_000, 'synced', 30_000, false],
] as const)(
  'a first block of %i ms, %s, with the limit %s, is fresh: %s',
  (ms, kind, limit, is) => {
    const timeMs = Date.now() - ms;
    expect(blockAge(sightingAfter(null, timeMs), timeMs, { kind }, limit).leftMs > 0).toBe(is);
  },
);
