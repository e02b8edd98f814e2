/** Lets a fetch from slow peers span several HTTP requests, for as long as the client asks again. */
import { withTimeout } from '../../base/async.ts';
import { ApiServerError } from './error.ts';

/** Milliseconds for which work continues without a request that waits for it. */
const unattendedMsMax = 30_000;

/**
 * Starts the work, or continues to wait for earlier work of the same name.
 * @param gone - Fires if the client disconnects, which cancels the work.
 * @throws ApiServerError API_TOO_SLOW if the work is still running
 */
export type ResumableWork<T> = (
  name: string,
  gone: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
) => Promise<T>;

type UnattendedWork<T> = {
  readonly name: string;
  readonly done: Promise<T>;
  readonly stop: AbortController;
};

export function resumableWork<T>(what: string, requestMs: number): ResumableWork<T> {
  const unattended = new Set<UnattendedWork<T>>();
  const leave = (left: UnattendedWork<T>): never => {
    unattended.add(left);
    setTimeout(() => unattended.delete(left) && left.stop.abort(), unattendedMsMax).unref();
    throw new ApiServerError({ code: 'API_TOO_SLOW', what });
  };
  return async (name, gone, work) => {
    const earlier = [...unattended].find((one) => one.name === name);
    if (earlier !== undefined) unattended.delete(earlier);
    const stop = earlier?.stop ?? new AbortController();
    const done = earlier?.done ?? work(stop.signal);
    const cancel = (): void => stop.abort(gone.reason);
    gone.addEventListener('abort', cancel);
    try {
      return await withTimeout(done, requestMs, () => leave({ name, done, stop }));
    } finally {
      gone.removeEventListener('abort', cancel);
    }
  };
}
