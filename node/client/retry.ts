/** Retries requests while a node is unreachable, as during its restart. */
import { type AwakeTimer, awakeTimer, wait } from '../async.ts';
import { ClientError } from '../program/error.ts';
import { isPassing } from './transport.ts';

/** Milliseconds that a node may be away before it is given up: enough for an upgrade, or a reboot. */
export const awayMsMax = 300_000;
/** Milliseconds between two questions to one that is away. */
const pauseMs = 1_000;

export type Retrier = {
  readonly signal: AbortSignal;
  /** Milliseconds that the node may be away, {@link awayMsMax} unless given; 0 gives up at once. */
  readonly awayMs?: number;
  /** Hears each time that the node begins to be away. */
  readonly away?: () => void;
};

/** Asks until there is an answer or a refusal. @throws the last error; the signal's reason */
export async function retryWhileDown<T>(ask: () => Promise<T>, patience: Retrier): Promise<T> {
  const { signal, awayMs = awayMsMax, away } = patience;
  let timer: AwakeTimer | undefined;
  try {
    for (;;)
      try {
        return await ask();
      } catch (error) {
        signal.throwIfAborted();
        if (!isAway(error) || awayMs === 0 || timer?.isOver()) throw error;
        if (timer === undefined) away?.();
        timer ??= awakeTimer(awayMs);
        await wait(pauseMs, signal);
      }
  } finally {
    timer?.clear();
  }
}

/** The same for a stream, which is opened again where the node went away. */
export async function* retryStreamWhileDown<T>(
  open: () => AsyncIterable<T>,
  patience: Retrier,
): AsyncGenerator<T, void, undefined> {
  let stream = open()[Symbol.asyncIterator]();
  const next = (): Promise<IteratorResult<T>> =>
    stream.next().catch((error: unknown) => {
      stream = open()[Symbol.asyncIterator]();
      throw error;
    });
  try {
    for (;;) {
      const { done, value } = await retryWhileDown(next, patience);
      if (done === true) return;
      yield value;
    }
  } finally {
    await stream.return?.();
  }
}

function isAway(error: unknown): boolean {
  return isPassing(error) || (error instanceof ClientError && error.code === 'CLIENT_TIMEOUT');
}
