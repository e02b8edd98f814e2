// Goal: a semaphore never has more holders than permits, loses no permit, and serves in order. A wait
// ends when its signal aborts, and leaves no listener behind.
// Method: run random sequences of acquiring, releasing and giving up. A broken variant also serves
// callers that have given up.
import { getEventListeners } from 'node:events';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  abortable,
  fired,
  immediate,
  type Semaphore,
  semaphore,
  wait,
  withTimeout,
} from '../../../node/base/async.ts';

/** The next action: request a permit, release one, give up waiting, or let promises settle. */
const step = fc.constantFrom('ask', 'leave', 'give up', 'settle');
type Step = 'ask' | 'leave' | 'give up' | 'settle';

/** @throws if an invariant is violated */
async function follow(make: (countMax: number) => Semaphore, countMax: number, steps: Step[]) {
  const places = make(countMax);
  const asked: { id: number; control: AbortController }[] = [];
  const holders: (() => void)[] = [];
  const served: number[] = [];
  const ask = (id: number): void => {
    const control = new AbortController();
    asked.push({ id, control });
    places.take(control.signal).then(
      (leave) => {
        holders.push(leave);
        served.push(id);
      },
      (error: unknown) => expect(error).toBe(control.signal.reason),
    );
  };
  for (const [id, next] of [...steps, 'settle' as const].entries()) {
    if (next === 'ask') {
      // Let a caller that was just granted a permit receive it first.
      await immediate();
      ask(id);
    }
    if (next === 'leave') holders.shift()?.();
    if (next === 'give up')
      asked.findLast(({ control }) => !control.signal.aborted)?.control.abort();
    if (next === 'settle') await immediate();
    expect(holders.length).toBeLessThanOrEqual(countMax);
  }
  while (holders.length > 0) {
    holders.shift()!();
    await immediate();
  }
  expect(served, 'in the order in which they asked').toEqual(served.toSorted((a, b) => a - b));
  expect(places.count(), 'all places came back').toBe(0);
  const all = await Promise.all(Array.from({ length: countMax }, () => places.take()));
  expect(all).toHaveLength(countMax);
}

/** A broken semaphore: a caller that gives up stays in the queue, so its permit is never released. */
function careless(countMax: number): Semaphore {
  const places = semaphore(countMax);
  return { ...places, take: (signal) => abortable(places.take(), signal!) };
}

describe('a semaphore', () => {
  const cases = fc.tuple(fc.integer({ min: 1, max: 3 }), fc.array(step, { maxLength: 40 }));

  test('limits the number of holders, serves in order and loses no permit', async () => {
    await fc.assert(
      fc.asyncProperty(cases, ([countMax, steps]) => follow(semaphore, countMax, steps)),
      { numRuns: 300 },
    );
  });

  test('the check detects a variant that loses permits', async () => {
    const steps: Step[] = ['ask', 'ask', 'settle', 'give up', 'settle'];
    await follow(semaphore, 1, steps);
    await expect(follow(careless, 1, steps)).rejects.toThrow('all places came back');
  });
});

describe('a wait', () => {
  const reason = new Error('enough');
  const never = new Promise<never>(() => {});

  test('ends when its signal aborts, before or after it starts', async () => {
    const control = new AbortController();
    const { signal } = control;
    const waits = [wait(1e6, signal), abortable(never, signal)];
    control.abort(reason);
    for (const one of [...waits, wait(1e6, signal), abortable(never, signal)])
      await expect(one).rejects.toBe(reason);
    await expect(abortable(never, signal, () => new Error('own'))).rejects.toThrow('own');
    await fired(signal);
  });

  test('removes its abort listener when it ends', async () => {
    const { signal } = new AbortController();
    await wait(1, signal);
    expect(await abortable(Promise.resolve(1), signal)).toBe(1);
    await expect(abortable(Promise.reject(reason), signal)).rejects.toBe(reason);
    await immediate();
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('with a timeout returns whichever finishes first', async () => {
    expect(await withTimeout(Promise.resolve(1), 1e6, () => 2)).toBe(1);
    expect(await withTimeout(never, 1, () => 2)).toBe(2);
    const late = (): never => {
      throw reason;
    };
    await expect(withTimeout(never, 1, late)).rejects.toBe(reason);
  });
});
