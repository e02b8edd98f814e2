/** Entry point of `anwansi/hooks`: React hooks for the live answers and the calls of a typed client. */
import { useEffect, useInsertionEffect, useMemo, useState, useSyncExternalStore } from 'react';
import type { LiveAnswer } from './typed/live.ts';

/** Pass this to {@link useLive} in place of the arguments, until they are known. */
export const skip: unique symbol = Symbol('skip');

/** The result of {@link useLive}. */
export type LiveState<Value> = {
  /** Undefined while loading, while skipped, and if there is an error. */
  readonly value: Value | undefined;
  /** True until the first answer for these arguments. False while skipped. */
  readonly isLoading: boolean;
  /** True if the answer may be out of date, because it has no recent proof. */
  readonly isStale: boolean;
  /** Why the answer is stale. Its message is meant for people. */
  readonly staleCause?: Error | undefined;
  /** A refusal or a failure. A later answer replaces it. */
  readonly error: Error | null;
  readonly version: number | undefined;
};

const idle: LiveState<never> = {
  value: undefined,
  isLoading: false,
  isStale: false,
  error: null,
  version: undefined,
};
const loading: LiveState<never> = { ...idle, isLoading: true };

const asError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown));

const signalNumbers = new WeakMap<AbortSignal, number>();
let signalCount = 0;

/** Like JSON, but it also tells `undefined` and `NaN` from `null`, and one signal from another. */
function keyOf(given: readonly unknown[]): string {
  return JSON.stringify(given, (_, value: unknown) => {
    if (!(value instanceof AbortSignal))
      return typeof value === 'object' ? value : `${typeof value} ${String(value)}`;
    if (!signalNumbers.has(value)) signalNumbers.set(value, ++signalCount);
    return signalNumbers.get(value);
  });
}

/** Nothing proves an answer once its watcher has ended. */
function unwatched<Value>(state: LiveState<Value>): LiveState<Value> {
  return { ...state, isStale: true, staleCause: new Error('the watcher was stopped') };
}

/**
 * Renders the latest verified answer of a query, a row, a list or a counter.
 * @param watch - A `watch` or `watchList` function of a typed client. Do not wrap it in a new function.
 * @param given - Its arguments, or {@link skip}. They are compared by value, so they can be new objects.
 * @example
 * ```ts
 * import { skip, useLive } from 'anwansi/hooks';
 * import type { TableClient } from 'anwansi/client';
 * import type definition from './source/program.ts';
 *
 * export function useBalance(shop: TableClient<typeof definition>, name: string | null) {
 *   const { value, isStale } = useLive(shop.$rows.accounts.watch, name ?? skip);
 *   return { cents: value?.cents, isStale };
 * }
 * ```
 */
export function useLive<Given extends unknown[], Value>(
  watch: (...given: Given) => AsyncIterable<LiveAnswer<Value>>,
  ...given: NoInfer<{ [At in keyof Given]: Given[At] | typeof skip }>
): LiveState<Value> {
  const text = given.includes(skip) ? null : keyOf(given);
  // `text` stands for the arguments, which are new objects at each render.
  const source = useMemo(
    () => (text === null ? null : () => watch(...(given as Given))),
    [watch, text],
  );
  const [shown, setShown] = useState<{ source: unknown; state: LiveState<Value> } | null>(null);
  useEffect(() => {
    if (source === null) return;
    let answers: AsyncIterator<LiveAnswer<Value>> | undefined;
    let isActive = true;
    const show = (state: LiveState<Value>): void => {
      if (isActive) setShown({ source, state });
    };
    const follow = async (): Promise<void> => {
      answers = source()[Symbol.asyncIterator]();
      let state: LiveState<Value> = idle;
      for (let next = await answers.next(); !next.done; next = await answers.next()) {
        const { value, isStale, staleCause, error, version } = next.value;
        state = { value, isLoading: false, isStale, staleCause, error, version };
        show(state);
      }
      show(unwatched(state));
    };
    follow().catch((error: unknown) => show({ ...idle, error: asError(error) }));
    return () => {
      isActive = false;
      void answers?.return?.();
      // A hidden component loses its effects, but keeps its state.
      setShown((last) =>
        last?.source === source ? { source, state: unwatched(last.state) } : last,
      );
    };
  }, [source]);
  if (source === null) return idle;
  return shown?.source === source ? shown.state : loading;
}

/** The result of {@link useCall}. */
export type CallState<Given extends unknown[], Reply> = {
  /** Keeps its identity. Its promise rejects if the call fails, but you may ignore it, or return it to React. */
  readonly call: (...given: Given) => Promise<Reply>;
  /** True while any call is running. */
  readonly isPending: boolean;
  /** The last failure since the latest call began, even that of an earlier call. */
  readonly error: Error | null;
  /** The reply of the latest call, once it has succeeded. */
  readonly reply: Reply | undefined;
};

/**
 * React replaces the page with an error boundary if the promise of an action rejects. It first subscribes with
 * one handler for both outcomes, and from then on, `then` reports no failure. `await` always does.
 */
function safeInActions<Reply>(promise: Promise<Reply>): Promise<Reply> {
  let isAction = false;
  const subscribe = promise.then.bind(promise);
  const then: typeof subscribe = (onReply, onFailure) => {
    if (isAction) return subscribe(undefined, () => undefined as Reply).then(onReply, onFailure);
    isAction = typeof onReply === 'function' && Object.is(onReply, onFailure);
    return subscribe(onReply, onFailure);
  };
  return Object.assign(promise, { then });
}

/** The progress is kept outside React, which holds back the state updates of an action until it has ended. */
function callStore<Given extends unknown[], Reply>(run: (...given: Given) => Promise<Reply>) {
  const latest = { run, started: 0, running: 0 };
  const listeners = new Set<() => void>();
  const update = (step: number, result: Partial<CallState<Given, Reply>>): void => {
    latest.running += step;
    state = { ...state, ...result, isPending: latest.running > 0 };
    for (const listener of listeners) listener();
  };
  const call = (...given: Given): Promise<Reply> => {
    const number = ++latest.started;
    update(1, { error: null, reply: undefined });
    const promise = (async () => latest.run(...given))();
    promise.then(
      (reply) => update(-1, number === latest.started ? { reply } : {}),
      (error: unknown) => update(-1, { error: asError(error) }),
    );
    return safeInActions(promise);
  };
  let state: CallState<Given, Reply> = { call, isPending: false, error: null, reply: undefined };
  const subscribe = (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  };
  return { latest, subscribe, read: () => state };
}

/**
 * Tracks the calls of an async function, such as a transaction of a typed client.
 * @param run - It can be a new function at each render. A call uses the latest one.
 */
export function useCall<Given extends unknown[], Reply>(
  run: (...given: Given) => Promise<Reply>,
): CallState<Given, Reply> {
  const [{ latest, subscribe, read }] = useState(() => callStore(run));
  // This kind of effect runs before all others, which may already make a call.
  useInsertionEffect(() => {
    latest.run = run;
  });
  return useSyncExternalStore(subscribe, read, read);
}
