/** Retries requests while a node is unreachable, as during its restart. */
import { type AwakeTimer, awakeTimer, retry } from '../../base/async.ts';
import { ClientError } from '../../program/error.ts';
import { isTransient } from './error.ts';

/** How long a node may be down before the client gives up, in ms: enough for an upgrade or a reboot. */
export const awayMsMax = 300_000;
/** Interval between retries while the node is down, in milliseconds. */
const pauseMs = 1_000;

export type Retrier = {
  readonly signal: AbortSignal;
  /** How long the node may be down, in milliseconds. Default: {@link awayMsMax}. 0 disables retries. */
  readonly awayMs?: number;
  /** Called at the start of each outage. */
  readonly away?: () => void;
  /** Called with a progress message while a submission waits for chain time to catch up. */
  readonly catchingUp?: (text: string) => void;
};

/** Retries until the node responds or refuses. @throws the last error; the signal's reason */
export async function retryWhileDown<T>(ask: () => Promise<T>, retryPolicy: Retrier): Promise<T> {
  const { signal, awayMs = awayMsMax, away } = retryPolicy;
  let timer: AwakeTimer | undefined;
  const delayMs = (error: unknown): number | null => {
    signal.throwIfAborted();
    if (!isAway(error) || awayMs === 0 || timer?.isOver()) return null;
    if (timer === undefined) away?.();
    timer ??= awakeTimer(awayMs);
    return pauseMs;
  };
  return retry(ask, { delayMs, signal }).finally(() => timer?.clear());
}

/** Like {@link retryWhileDown} for a stream, which is reopened after the node was down. */
export async function* retryStreamWhileDown<T>(
  open: () => AsyncIterable<T>,
  retryPolicy: Retrier,
): AsyncGenerator<T, void, undefined> {
  let stream = open()[Symbol.asyncIterator]();
  const next = (): Promise<IteratorResult<T>> =>
    stream.next().catch((error: unknown) => {
      stream = open()[Symbol.asyncIterator]();
      throw error;
    });
  try {
    for (;;) {
      const { done, value } = await retryWhileDown(next, retryPolicy);
      if (done === true) return;
      yield value;
    }
  } finally {
    await stream.return?.();
  }
}

export function isAway(error: unknown): boolean {
  return isTransient(error) || (error instanceof ClientError && error.code === 'CLIENT_TIMEOUT');
}
