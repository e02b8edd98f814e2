/**
 * Small shared asynchronous helpers: sleeping, timeouts, retries, polling, locks and bounded concurrency.
 *
 * Works in Node and in web pages, because it imports nothing from Node.
 */

import { joinBytes } from '../../protocol/bytes.ts';
import type { Paced } from '../../protocol/pace.ts';
import type { Resumable } from '../../protocol/steps.ts';

/** Approximate milliseconds of work before yielding to the event loop. */
const workSliceMs = 8;

/** The end of the slice that all work shares in this turn of the event loop; null if none has begun. */
let sliceEndMs: number | null = null;
let lastTurn: Promise<void> = Promise.resolve();

function beginSlice(): number {
  sliceEndMs = performance.now() + workSliceMs;
  void immediate().then(() => {
    sliceEndMs = null;
  });
  return sliceEndMs;
}

/** Whether long work must wait for `nextSlice`. A series of short tasks uses up a slice too. */
export function isSliceOver(): boolean {
  return performance.now() >= (sliceEndMs ?? beginSlice());
}

/** Resumes one caller in each turn of the event loop, so that many tasks delay a vote no longer than one. */
export async function nextSlice(): Promise<void> {
  lastTurn = lastTurn.then(immediate);
  await lastTurn;
  beginSlice();
}

/**
 * Runs work to completion, yielding to the event loop every few milliseconds.
 * @throws the signal's reason if it is aborted before the work ends
 */
export async function runInSlices<T>(
  work: Resumable<T> | Paced<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (let waitCount = 0; ; ) {
    if (isSliceOver()) {
      await nextSlice();
      // Other work may have used up the first slice, which must not decide whether short work ends.
      if (waitCount++ > 0) signal?.throwIfAborted();
    }
    const { done, value } = work.next();
    if (done === true) return value;
  }
}

/** Resolves after other pending events have had a chance to run. */
export function immediate(): Promise<void> {
  return new Promise((resolve) => {
    // Web pages have no setImmediate.
    if (typeof setImmediate === 'function') setImmediate(resolve);
    else setTimeout(resolve);
  });
}

/**
 * Resolves after `ms` milliseconds.
 * @throws the signal's reason if it is aborted first
 */
export function wait(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      clearTimeout(timer);
      reject(signal!.reason as Error);
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', abort);
      resolve();
    }, ms);
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort, { once: true });
  });
}

/** A signal for any number of concurrent calls. Node warns of a leak if more than ten listen to one. */
export function sharedSignal(signal: AbortSignal | undefined): AbortSignal {
  const shared = AbortSignal.any(signal === undefined ? [] : [signal]);
  globalThis.process?.getBuiltinModule?.('node:events').setMaxListeners(Infinity, shared);
  return shared;
}

/** Resolves when a signal is aborted, or immediately if it already is. */
export function fired(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/**
 * Settles like `promise`, unless the signal is aborted first. The underlying work is not canceled.
 * @throws `error()` when the signal is aborted; by default, the signal's reason
 */
export function abortable<T>(
  promise: Promise<T>,
  signal: AbortSignal,
  error = (): Error => signal.reason as Error,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(error());
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/**
 * Settles like `promise`, unless that takes longer than `ms`. In that case it returns or throws
 * whatever `late` does. The underlying work is not canceled.
 */
export function withTimeout<T, L>(
  promise: Promise<T>,
  ms: number,
  late: () => L,
): Promise<Awaited<T> | L> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const over = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  return Promise.race([promise, over.then(late)]).finally(() => clearTimeout(timer));
}

/** A longer gap between two reads of an {@link awakeClock} means that the process was suspended. */
const gapMsMax = 1_000;

/**
 * A clock that counts the milliseconds during which this computer was awake, for use in timeouts. Read
 * it several times per second: a gap of more than `countedMsMax` counts as only that much.
 */
export function awakeClock(
  now: () => number = () => performance.now(),
  countedMsMax: number = gapMsMax,
): () => number {
  let lastReadMs = now();
  let awakeMs = 0;
  return () => {
    const atMs = now();
    awakeMs += Math.min(Math.max(atMs - lastReadMs, 0), countedMsMax);
    lastReadMs = atMs;
    return awakeMs;
  };
}

/** A timer that does not advance while this process gets no CPU time. */
export type AwakeTimer = {
  /** Milliseconds counted so far. */
  readonly elapsedMs: () => number;
  readonly isOver: () => boolean;
  readonly clear: () => void;
};

/**
 * Waits in slices, and counts each slice as its intended length. A plain timer would fire as soon as a
 * suspended process resumes, before it reads the responses that arrived in the meantime.
 */
export function awakeTimer(ms: number, fire?: () => void): AwakeTimer {
  const slices = Math.max(4, Math.ceil(ms / gapMsMax));
  const sliceMs = Math.min(ms / slices || gapMsMax, ms);
  let done = 0;
  let sinceMs = performance.now();
  const next = (): void => {
    [done, sinceMs] = [done + 1, performance.now()];
    if (done < slices) timer = setTimeout(next, sliceMs);
    else fire?.();
  };
  let timer = setTimeout(next, sliceMs);
  return {
    elapsedMs: () => done * sliceMs + Math.min(performance.now() - sinceMs, sliceMs),
    isOver: () => done === slices,
    clear: () => clearTimeout(timer),
  };
}

/** A counting semaphore. Callers that find no free slot wait in arrival order. */
export type Semaphore = {
  /**
   * Resolves to a function that releases the slot. Call it once.
   * @throws the signal's reason
   */
  readonly take: (signal?: AbortSignal) => Promise<() => void>;
  /** The number of callers that hold a slot or are waiting for one. */
  readonly count: () => number;
};

/** @param size - The number of slots. If it is a function, it is read whenever a slot is released. */
export function semaphore(size: number | (() => number)): Semaphore {
  const waiting = new Set<() => void>();
  let held = 0;
  const hasRoom = (): boolean => held < (typeof size === 'number' ? size : size());
  const give = (): void => {
    held -= 1;
    for (const next of waiting) {
      if (!hasRoom()) break;
      held += 1;
      waiting.delete(next);
      next();
    }
  };
  const take = async (signal?: AbortSignal): Promise<() => void> => {
    signal?.throwIfAborted();
    if (hasRoom()) {
      held += 1;
      return give;
    }
    let go = (): void => {};
    const turn = new Promise<void>((resolve) => {
      go = resolve;
    });
    waiting.add(go);
    try {
      await (signal === undefined ? turn : abortable(turn, signal));
    } catch (error) {
      // The slot may have been granted at the same moment.
      if (!waiting.delete(go)) give();
      throw error;
    }
    return give;
  };
  return { take, count: () => held + waiting.size };
}

/** Runs work with limited concurrency. The first failure aborts the rest. */
export type BoundedWork = {
  /**
   * Resolves once the work has started.
   * @throws the first failure
   */
  readonly add: (work: (signal: AbortSignal) => Promise<void>) => Promise<void>;
  /**
   * Resolves once all work has ended.
   * @throws the first failure
   */
  readonly finish: () => Promise<void>;
};

export function boundedWork(countMax: number, signal: AbortSignal): BoundedWork {
  const inFlight = new Set<Promise<void>>();
  const stop = new AbortController();
  const either = AbortSignal.any([signal, stop.signal]);
  return {
    add: async (work) => {
      while (inFlight.size >= countMax) await Promise.race(inFlight);
      stop.signal.throwIfAborted();
      const running = work(either)
        .catch((error: unknown) => stop.abort(error))
        .finally(() => inFlight.delete(running));
      inFlight.add(running);
    },
    finish: async () => {
      await Promise.all(inFlight);
      stop.signal.throwIfAborted();
    },
  };
}

/** Serializes work by name. Work under different names runs independently. */
export type Turns = {
  /** Runs `work` after all earlier work under this name has succeeded or failed. */
  readonly exclusive: <T>(name: string, work: () => Promise<T>) => Promise<T>;
  /** Waits for the latest work under a name, and rejects if it did. Null waits for all names. */
  readonly settled: (name: string | null) => Promise<void>;
};

export function turns(): Turns {
  const last = new Map<string, Promise<unknown>>();

  const exclusive = <T>(name: string, work: () => Promise<T>): Promise<T> => {
    const turn = (last.get(name) ?? Promise.resolve()).catch(() => {}).then(work);
    last.set(name, turn);
    const forget = (): void => {
      if (last.get(name) === turn) last.delete(name);
    };
    turn.then(forget, forget);
    return turn;
  };
  const settled = async (name: string | null): Promise<void> => {
    if (name === null) await Promise.allSettled(last.values());
    else await last.get(name);
  };
  return { exclusive, settled };
}

/** A resettable deadline, with a signal that is aborted when it expires. */
export type Deadline = {
  readonly signal: AbortSignal;
  /** Aborts the signal `ms` milliseconds from now, replacing any earlier setting. */
  readonly set: (ms: number) => void;
  readonly clear: () => void;
};

/** @param now - A monotonic clock in milliseconds, which may run slower than real time. */
export function deadline(now: () => number = () => performance.now()): Deadline {
  const controller = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const clear = (): void => clearTimeout(timer);
  const set = (ms: number): void => {
    clear();
    const dueMs = now() + ms;
    const expire = (): void => {
      const leftMs = dueMs - now();
      if (leftMs >= 1) timer = setTimeout(expire, leftMs).unref();
      else controller.abort(new Error(`timed out after ${Math.round(ms)} ms`));
    };
    // The timer must not keep the process alive: the guarded work does that itself if it matters.
    timer = setTimeout(expire, ms).unref();
  };
  return { signal: controller.signal, set, clear };
}

/** Exponential backoff: `firstMs` after the first failure, and twice as long after each further one. */
export function backoffMs(failures: number, firstMs: number, maxMs = Infinity): number {
  return Math.min(firstMs * 2 ** (failures - 1), maxMs);
}

/** A random duration between half of `ms` and `ms`, so that callers that failed together spread out. */
export function jitter(ms: number): number {
  return ms * (0.5 + Math.random() / 2);
}

export type RetryOptions = {
  /**
   * Decides what follows a failure: the milliseconds to wait before the next attempt, or null to throw
   * the error. `failures` starts at 1. It may also throw an error of its own.
   */
  readonly delayMs: (error: unknown, failures: number) => number | null | Promise<number | null>;
  readonly signal?: AbortSignal | undefined;
};

/**
 * Calls `attempt` until it succeeds, or until `delayMs` gives up.
 * @throws the last error; the signal's reason if it is aborted during a delay
 */
export async function retry<T>(
  attempt: () => Promise<T>,
  { delayMs, signal }: RetryOptions,
): Promise<T> {
  for (let failures = 1; ; failures++)
    try {
      return await attempt();
    } catch (error) {
      const ms = await delayMs(error, failures);
      if (ms === null) throw error;
      await wait(ms, signal);
    }
}

export type PollOptions = {
  /** Milliseconds between two checks, or a function of the number of checks so far. */
  readonly intervalMs: number | ((checks: number) => number);
  /** Polling ends with the first unsuccessful check after this many milliseconds. Default: never. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
};

/** Returns a result, or undefined to be called again. `checks` starts at 1. */
type PollCheck<T> = (checks: number) => T | undefined | Promise<T | undefined>;

/**
 * Calls `check` at once and then at intervals, until it returns something other than undefined.
 * @returns That value, or undefined after the timeout.
 * @throws what `check` throws; the signal's reason if it is aborted between two checks
 */
export function poll<T>(
  check: PollCheck<T>,
  options: PollOptions & { readonly timeoutMs?: never },
): Promise<T>;
export function poll<T>(check: PollCheck<T>, options: PollOptions): Promise<T | undefined>;
export async function poll<T>(
  check: PollCheck<T>,
  { intervalMs, timeoutMs = Infinity, signal }: PollOptions,
): Promise<T | undefined> {
  const untilMs = performance.now() + timeoutMs;
  for (let checks = 1; ; checks++) {
    const result = await check(checks);
    if (result !== undefined || performance.now() >= untilMs) return result;
    await wait(typeof intervalMs === 'number' ? intervalMs : intervalMs(checks), signal);
  }
}

/**
 * Items between two yields to the event loop. Small files are written several times faster in a batch.
 */
const itemsPerYield = 256;

export type MapLimitOptions = {
  readonly signal?: AbortSignal | undefined;
  /** Rejects at the first failure, without waiting for the calls that are still running. */
  readonly failFast?: boolean;
};

/**
 * Maps up to `limit` items at a time, and returns the results in the order of the items. After a failure
 * no more items are started. Unless `failFast` is set, no work outlives the call.
 * @throws the first failure; the signal's reason
 */
export async function mapLimit<T, R>(
  items: readonly T[],
  limit: number,
  map: (item: T, index: number) => R | Promise<R>,
  { signal, failFast = false }: MapLimitOptions = {},
): Promise<R[]> {
  const results = new Array<R>(items.length);
  const failures: unknown[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    try {
      while (next < items.length && failures.length === 0) {
        const index = next++;
        if (index > 0 && index % itemsPerYield === 0) await immediate();
        signal?.throwIfAborted();
        results[index] = await map(items[index]!, index);
      }
    } catch (error) {
      failures.push(error);
      if (failFast) throw error;
    }
  };
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, work));
  if (failures.length > 0) throw failures[0];
  return results;
}

/** Runs work once fewer than `countMax` other calls are running. */
export type Limit = <T>(signal: AbortSignal, work: () => Promise<T>) => Promise<T>;

export function limit(countMax: number): Limit {
  const slots = semaphore(countMax);
  return async (signal, work) => {
    const release = await slots.take(signal);
    return work().finally(release);
  };
}

/** Joins the pieces of a stream. Returns null, and stops reading, once they exceed `bytesMax`. */
export async function wholeWithin(
  pieces: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Uint8Array | null> {
  const all: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of pieces) {
    bytes += piece.length;
    if (bytes > bytesMax) return null;
    all.push(piece);
  }
  return joinBytes(all);
}

/** Joins the pieces of a stream whose length is already limited. */
export async function wholeOf(pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return (await wholeWithin(pieces, Infinity))!;
}
