// Goal: `retry`, `poll` and `mapLimit` wait, stop and fail exactly as their options say.
// Method: a fake clock, and work that records when it is called.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { backoffMs, jitter, mapLimit, poll, retry, wait } from '../../../node/base/async.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Runs the fake clock to the end, and returns the result or the error with the elapsed time. */
async function outcomeOf(promise: Promise<unknown>): Promise<object> {
  const start = Date.now();
  const outcome = promise.then(
    (value) => ({ value, ms: Date.now() - start }),
    (error: unknown) => ({ error, ms: Date.now() - start }),
  );
  await vi.runAllTimersAsync();
  return outcome;
}

function failing(times: number): () => Promise<string> {
  let calls = 0;
  return () => (++calls > times ? Promise.resolve('done') : Promise.reject(calls));
}

function abortedAfter(ms: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort('stop'), ms);
  return controller.signal;
}

test('retry waits as long as its policy says, and returns the first success', async () => {
  const delayMs = (_: unknown, failures: number): number => backoffMs(failures, 100, 300);
  expect(await outcomeOf(retry(failing(4), { delayMs }))).toEqual({ value: 'done', ms: 900 });
});

test('retry throws the last error without a delay when its policy gives up', async () => {
  const delayMs = (_: unknown, failures: number): number | null => (failures < 3 ? 10 : null);
  expect(await outcomeOf(retry(failing(9), { delayMs }))).toEqual({ error: 3, ms: 20 });
});

test('a signal interrupts the delay of retry and of poll', async () => {
  const retried = retry(failing(9), { delayMs: () => 100, signal: abortedAfter(150) });
  expect(await outcomeOf(retried)).toEqual({ error: 'stop', ms: 150 });
  const polled = poll(() => undefined, { intervalMs: 100, signal: abortedAfter(150) });
  expect(await outcomeOf(polled)).toEqual({ error: 'stop', ms: 150 });
});

test('jitter stays between half of a duration and all of it', () => {
  vi.spyOn(Math, 'random').mockReturnValueOnce(0).mockReturnValueOnce(1);
  expect([jitter(100), jitter(100)]).toEqual([50, 100]);
});

test.each([null, false, 0, 'found'])('poll accepts %s as a result', async (value) => {
  const polled = poll((checks) => (checks === 4 ? value : undefined), {
    intervalMs: (checks) => 10 * checks,
  });
  expect(await outcomeOf(polled)).toEqual({ value, ms: 60 });
});

test('poll checks once more after its timeout, and then gives up', async () => {
  const options = { intervalMs: 40, timeoutMs: 100 };
  const succeedingAt = (last: number) => (checks: number) => (checks === last ? 'late' : undefined);
  expect(await outcomeOf(poll(succeedingAt(4), options))).toEqual({ value: 'late', ms: 120 });
  expect(await outcomeOf(poll(succeedingAt(5), options))).toEqual({ value: undefined, ms: 120 });
});

test.each([1, 3, 1_000])('mapLimit keeps the order and a limit of %i', async (limit) => {
  const items = Array.from({ length: 600 }, (_, index) => (index * 7_919) % 23);
  let running = 0;
  let peak = 0;
  const mapped = mapLimit(items, limit, async (ms, index) => {
    peak = Math.max(peak, ++running);
    await wait(ms + 1);
    running -= 1;
    return index;
  });
  expect(await outcomeOf(mapped)).toMatchObject({ value: [...items.keys()] });
  expect(peak).toBe(Math.min(limit, items.length));
});

test.each([
  [false, 50],
  [true, 10],
])('mapLimit starts nothing after a failure (failFast: %s)', async (failFast, ms) => {
  const started: number[] = [];
  const work = async (delay: number): Promise<void> => {
    started.push(delay);
    await wait(delay);
    if (delay === 10) throw delay;
  };
  const mapped = mapLimit([50, 10, 1, 2], 2, work, { failFast });
  expect(await outcomeOf(mapped)).toEqual({ error: 10, ms });
  expect(started).toEqual([50, 10]);
});

test('mapLimit starts nothing after its signal is aborted', async () => {
  const mapped = mapLimit([10, 10, 10], 1, (ms) => wait(ms), { signal: abortedAfter(15) });
  expect(await outcomeOf(mapped)).toEqual({ error: 'stop', ms: 20 });
});
