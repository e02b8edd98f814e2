/** Waits for a condition that nodes or other processes bring about. */
import { wait } from '../../node/base/async.ts';

export async function until(
  what: string,
  isSo: () => Promise<boolean> | boolean,
  msMax = 150_000,
): Promise<void> {
  for (const end = Date.now() + msMax; !(await isSo()); await wait(20))
    if (Date.now() > end) throw new Error(`not in time: ${what}`);
}
