/**
 * Limits the bulk data in flight on one connection, so that a vote never waits behind much of it.
 *
 * TCP accepts megabytes at once, and everything that is written later waits for them. So bulk data is
 * written in chunks, and each is followed by a ping. Its echo confirms the chunk and measures the rate.
 * The *window* is what the line delivers in one round trip plus `queueMs`.
 * @see spec/protocol/network.md W100
 */
import { mark } from '../../../../protocol/assert.ts';
import { abortable, semaphore } from '../../../base/async.ts';

/** The delay that bulk data may add to a round trip. */
export const queueMs = 150;
/** Every window gets `extra` bytes, so that connections on one line converge to equal shares. */
const windowBytes = { first: 16 * 1024, extra: 4 * 1024, max: 8 * 1024 * 1024 };
const growthMax = 4;
const chunkBytesMax = 256 * 1024;
const chunksPerWindow = 4;
/**
 * Other traffic changes the round trip, so it is measured again in each period, with nothing in flight.
 * All connections have the same periods, because each would otherwise measure the queue of the others.
 */
const periodMs = 10_000;

export type Pacer = {
  /** Waits for room, and then calls `write` with a count of at most `bytesMax`. Returns that count. */
  readonly send: (
    bytesMax: number,
    write: (bytes: number) => void,
    signal: AbortSignal,
  ) => Promise<number>;
  readonly confirmedBytes: () => number;
  /** A lower estimate of the rate. It is accurate only after a transfer has filled the line. */
  readonly bytesPerMs: () => number;
};

/** @param ping - Resolves to its round trip in milliseconds, once all earlier bytes have arrived. */
export function createPacer(ping: () => Promise<number>): Pacer {
  const turn = semaphore(1);
  let wake = (): void => undefined;
  let window = windowBytes.first;
  let sentBytes = 0;
  let confirmedBytes = 0;
  let period = -1;
  let baseMs = Infinity;

  const adapt = (flightBytes: number, tookMs: number): void => {
    baseMs = Math.min(baseMs, tookMs);
    const growth = Math.min((baseMs + queueMs) / tookMs, growthMax);
    const fitting = flightBytes * growth + windowBytes.extra;
    // A small transfer that was fast says nothing against a larger window.
    window = Math.min(Math.max(fitting, growth >= 1 ? window : window / 2), windowBytes.max);
  };
  const confirm = (bytes: number): void => {
    sentBytes += bytes;
    const flightBytes = sentBytes - confirmedBytes;
    void ping().then((tookMs) => {
      confirmedBytes += bytes;
      adapt(flightBytes, tookMs);
      wake();
    });
  };
  const nextEcho = (): Promise<void> =>
    new Promise((resolve) => {
      wake = resolve;
    });
  const currentPeriod = (): number => Math.floor(performance.now() / periodMs);
  const isFull = (): boolean =>
    sentBytes - confirmedBytes >= (period === currentPeriod() ? window : 1);

  const send: Pacer['send'] = async (bytesMax, write, signal) => {
    const release = await turn.take(signal);
    try {
      while (isFull()) await abortable(nextEcho(), signal);
      if (period !== currentPeriod()) {
        // The line may have become slower during a pause.
        if (currentPeriod() > period + 1) window = windowBytes.first;
        period = currentPeriod();
        baseMs = Infinity;
        confirm(0);
      }
      mark('W100');
      const bytes = Math.min(bytesMax, Math.ceil(window / chunksPerWindow), chunkBytesMax);
      write(bytes);
      confirm(bytes);
      return bytes;
    } finally {
      release();
    }
  };
  return {
    send,
    confirmedBytes: () => confirmedBytes,
    bytesPerMs: () => window / (baseMs + queueMs),
  };
}
