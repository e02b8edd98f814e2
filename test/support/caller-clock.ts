/** Gives one caller a wrong clock, while the validators in the same process keep the right one. */
import { AsyncLocalStorage } from 'node:async_hooks';

/** Within `work` and whatever it starts, `Date.now()` returns what `shown` makes of the real time. */
export async function withCallerClock<T>(
  shown: (realMs: number) => number,
  work: () => Promise<T>,
): Promise<T> {
  const { now } = Date;
  const isCaller = new AsyncLocalStorage<boolean>();
  Date.now = () => (isCaller.getStore() ? shown(now()) : now());
  try {
    return await isCaller.run(true, work);
  } finally {
    Date.now = now;
  }
}
