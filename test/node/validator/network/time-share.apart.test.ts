// Goal: sockets together get no more than their share of time, and a cheap one is not starved.
// Method: reads that advance a fake clock, partly in microtasks, as decoding and validating do.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type TimeShare, timeShare } from '../../../../node/validator/network/peers/time-share.ts';

/** Reads advance this clock, in addition to the fake timers. */
let busyMs = 0;
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'setImmediate', 'Date'] });
  busyMs = 0;
  const startMs = Date.now();
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now() - startMs + busyMs);
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

async function work(ms: number): Promise<void> {
  for (let hop = 0; hop < 20; hop++) await null;
  busyMs += ms;
}

/** A socket that always has more data. With `isNew`, each read is that of a new socket. */
function flood(share: TimeShare, ms: number, isNew = false): { reads: number } {
  const counted = { reads: 0 };
  const read = (): void => {
    counted.reads += 1;
    void work(ms);
    share.schedule(isNew ? () => read() : read);
  };
  share.schedule(read);
  return counted;
}

async function runFor(ms: number): Promise<void> {
  while (performance.now() < ms) {
    await new Promise((resolve) => process.nextTick(resolve));
    await vi.advanceTimersToNextTimerAsync();
  }
}

test.each([
  [400, false],
  [400, true],
  [750, false],
])('floods get %i ms per second, also from new sockets (%s)', async (perSecond, isNew) => {
  const share = timeShare({ perSecond, burst: 100 });
  for (let count = 0; count < 5; count++) flood(share, 50, isNew);
  await runFor(20_000);
  expect((1_000 * busyMs) / performance.now()).toBeCloseTo(perSecond, -1.5);
});

test.each([false, true])(
  'a cheap socket gets its part beside floods, also from new sockets (%s)',
  async (isNew) => {
    const share = timeShare({ perSecond: 400, burst: 100 });
    const [expensive] = [1, 2, 3].map(() => flood(share, 50, isNew));
    const cheap = flood(share, 2);
    await runFor(20_000);
    // It gets as much time as an old socket, and as many reads as a stream of new ones.
    expect(cheap.reads / expensive!.reads).toBeGreaterThan(isNew ? 0.5 : 20);
  },
);

test('a socket is read at once while there is time, and otherwise when the debt is paid', async () => {
  const share = timeShare({ perSecond: 500, burst: 100 });
  const readAt: number[] = [];
  const read = (): void => void readAt.push(performance.now());
  share.schedule(read);
  expect(readAt).toEqual([0]);
  await vi.advanceTimersByTimeAsync(0);
  share.charge(600);
  share.schedule(read);
  await runFor(1_000);
  expect(readAt).toEqual([0, 1_000]);
});
