/**
 * Waiting, sleeping, taking turns: the small asynchronous functions that everything here shares.
 *
 * Runs in Node and in web pages: it imports nothing of Node.
 */
import type { Resumable } from '../protocol/steps.ts';

/** Milliseconds of work before everything else has its turn: a stretch more or less. */
const spellMs = 8;

/**
 * Runs work to its end, some milliseconds at a time.
 * @throws the signal's reason when it fires before the end.
 */
export async function unhurried<T>(work: Resumable<T>, signal?: AbortSignal): Promise<T> {
  let untilMs = performance.now() + spellMs;
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
    if (performance.now() < untilMs) continue;
    await immediate();
    signal?.throwIfAborted();
    untilMs = performance.now() + spellMs;
  }
}

/** Resolves when everything else that is due has had its turn. */
export function immediate(): Promise<void> {
  return new Promise((resolve) => {
    // Web pages have no setImmediate.
    if (typeof setImmediate === 'function') setImmediate(resolve);
    else setTimeout(resolve);
  });
}

/** Resolves after a time. @throws the signal's reason when it fires before */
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

/** Resolves when a signal fires, or at once if it has. */
export function fired(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/**
 * What a promise gives, unless a signal fires first. The work behind the promise goes on.
 * @throws `error()` when the signal fires; its reason unless given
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
 * What a promise gives, or what `late` returns or throws when that takes longer than `ms`. The work
 * behind the promise goes on.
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

/** Milliseconds between two looks at an {@link awakeClock} above which it was asleep, or stood still. */
const gapMsMax = 1_000;

/**
 * A clock of the milliseconds in which this machine was awake, for whoever may wait only for so long.
 * It wants to be looked at several times a second: of a longer gap one second counts.
 */
export function awakeClock(now: () => number = () => performance.now()): () => number {
  let lookedMs = now();
  let awakeMs = 0;
  return () => {
    const atMs = now();
    awakeMs += Math.min(atMs - lookedMs, gapMsMax);
    lookedMs = atMs;
    return awakeMs;
  };
}

/** A timer that does not run while this process has no processor. */
export type AwakeTimer = {
  /** Milliseconds that have counted so far. */
  readonly elapsedMs: () => number;
  readonly isOver: () => boolean;
  readonly clear: () => void;
};

/**
 * Waits in slices, of which each counts as long as it was meant to be. A plain timer fires as soon as
 * a stopped process runs again, before the answers that came meanwhile are read.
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

/** Places for so many at once; the others wait in the order in which they came. */
export type Semaphore = {
  /** Resolves to what gives the place back, to be called once. @throws the signal's reason */
  readonly take: (signal?: AbortSignal) => Promise<() => void>;
  /** How many hold a place or wait for one. */
  readonly count: () => number;
};

export function semaphore(countMax: number): Semaphore {
  const waiting = new Set<() => void>();
  let held = 0;
  const give = (): void => {
    const [next] = waiting;
    if (next === undefined) held -= 1;
    else {
      waiting.delete(next);
      next();
    }
  };
  const take = async (signal?: AbortSignal): Promise<() => void> => {
    signal?.throwIfAborted();
    if (held < countMax) {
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
      // The place may have come in the same moment.
      if (!waiting.delete(go)) give();
      throw error;
    }
    return give;
  };
  return { take, count: () => held + waiting.size };
}

/** Work of which so much runs at once. The first failure breaks off the rest. */
export type BoundedWork = {
  /** Returns when the work has begun. @throws the first failure */
  readonly add: (work: (signal: AbortSignal) => Promise<void>) => Promise<void>;
  /** Returns when none runs. @throws the first failure */
  readonly finish: () => Promise<void>;
};

export function boundedWork(countMax: number, signal: AbortSignal): BoundedWork {
  const under = new Set<Promise<void>>();
  const stop = new AbortController();
  const either = AbortSignal.any([signal, stop.signal]);
  return {
    add: async (work) => {
      while (under.size >= countMax) await Promise.race(under);
      stop.signal.throwIfAborted();
      const running = work(either)
        .catch((error: unknown) => stop.abort(error))
        .finally(() => under.delete(running));
      under.add(running);
    },
    finish: async () => {
      await Promise.all(under);
      stop.signal.throwIfAborted();
    },
  };
}

/** Turns by name; names do not wait for one another. */
export type Turns = {
  /** Runs `work` when all earlier work under this name has ended, well or badly. */
  readonly exclusive: (name: string, work: () => Promise<void>) => Promise<void>;
  /** Waits for the latest work under a name so far, and fails as it did; null waits for all. */
  readonly settled: (name: string | null) => Promise<void>;
};

export function turns(): Turns {
  const last = new Map<string, Promise<void>>();

  const exclusive = (name: string, work: () => Promise<void>): Promise<void> => {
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

/** A signal that fires when the time set last is over. */
export type Deadline = {
  readonly signal: AbortSignal;
  /** The signal fires this many milliseconds from now; an earlier setting is forgotten. */
  readonly set: (ms: number) => void;
  readonly clear: () => void;
};

export function deadline(): Deadline {
  const controller = new AbortController();
  let timer: NodeJS.Timeout | null = null;
  const clear = (): void => {
    if (timer !== null) clearTimeout(timer);
    timer = null;
  };
  const set = (ms: number): void => {
    clear();
    timer = setTimeout(() => controller.abort(new Error(`${Math.round(ms)} ms are over`)), ms);
    // It guards work that keeps the process alive by itself, or is not worth it.
    timer.unref();
  };
  return { signal: controller.signal, set, clear };
}

/** Items after which other events get a turn. Small files are written several times faster in one go. */
const itemsPerTurn = 256;

/** Works on so many at a time. After a failure nothing more begins, and nothing outlives the call. */
export async function eachOf<T>(
  some: readonly T[],
  width: number,
  work: (one: T) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  const failures: unknown[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < some.length && failures.length === 0) {
      const at = next++;
      if (at % itemsPerTurn === 0) await immediate();
      signal?.throwIfAborted();
      await work(some[at]!);
    }
  };
  const fail = (error: unknown): number => failures.push(error);
  await Promise.all(Array.from({ length: width }, () => worker().catch(fail)));
  if (failures.length > 0) throw failures[0];
}
