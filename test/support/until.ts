/** Waits for a condition that other processes bring about. */
import { wait } from '../../node/base/async.ts';

export async function until(what: string, isSo: () => Promise<boolean> | boolean): Promise<void> {
  for (const end = Date.now() + 150_000; !(await isSo()); await wait(50))
    if (Date.now() > end) throw new Error(`not in time: ${what}`);
}
