/** Entry point of `anwansi/hooks`: React hooks for the live answers and the calls of a typed client. */
import { useCallback, useEffect, useInsertionEffect, useMemo, useRef, useState } from 'react';
import type { LiveAnswer } from './typed/live.ts';

/** Pass this to {@link useLive} in place of the arguments, until they are known. */
export const skip: unique symbol = Symbol('skip');

/** The result of {@link useLive}. */
export type LiveState<Value> = {
  /** Undefined while loading, while skipped, and if there is an error. */
  readonly value: Value | undefined;
  /** True until the first answer for these arguments. False while skipped. */
  readonly isLoading: boolean;
  /** True if the answer has had no proof for `maxAgeMs`. */
  readonly isStale: boolean;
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

/**
 * Renders the latest verified answer of a query, a row, a list or a counter.
 * @param watch - A `watch` or `watchList` function of a typed client. Do not wrap it in a new function.
 * @param given - Its arguments, or {@link skip}. They are compared as JSON, so they can be new objects.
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
  const text = given.includes(skip) ? null : JSON.stringify(given);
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
        const { value, isStale, error, version } = next.value;
        state = { value, isLoading: false, isStale, error, version };
        show(state);
      }
      // The client was closed, so nothing proves the last answer any more.
      show({ ...state, isStale: true });
    };
    follow().catch((error: unknown) => show({ ...idle, error: asError(error) }));
    return () => {
      isActive = false;
      void answers?.return?.();
    };
  }, [source]);
  if (source === null) return idle;
  return shown?.source === source ? shown.state : loading;
}

/** The result of {@link useCall}. */
export type CallState<Given extends unknown[], Reply> = {
  /** Keeps its identity. Its promise rejects if the call fails, but you need not handle that. */
  readonly call: (...given: Given) => Promise<Reply>;
  /** True while any call is running. */
  readonly isPending: boolean;
  /** The last failure since the latest call began, even that of an earlier call. */
  readonly error: Error | null;
  /** The reply of the latest call, once it has succeeded. */
  readonly reply: Reply | undefined;
};

/**
 * Tracks the calls of an async function, such as a transaction of a typed client.
 * @param run - It can be a new function at each render. A call uses the latest one.
 */
export function useCall<Given extends unknown[], Reply>(
  run: (...given: Given) => Promise<Reply>,
): CallState<Given, Reply> {
  type Progress = Pick<CallState<Given, Reply>, 'error' | 'reply'> & { readonly running: number };
  const [progress, setProgress] = useState<Progress>({ running: 0, error: null, reply: undefined });
  const latest = useRef({ run, started: 0 });
  // This kind of effect runs before all others, which may already make a call.
  useInsertionEffect(() => {
    latest.current.run = run;
  });
  const call = useCallback((...given: Given): Promise<Reply> => {
    const number = ++latest.current.started;
    const end = (result: Partial<Progress>): void =>
      setProgress((before) => ({ ...before, ...result, running: before.running - 1 }));
    setProgress(({ running }) => ({ running: running + 1, error: null, reply: undefined }));
    const promise = (async () => latest.current.run(...given))();
    promise.then(
      (reply) => end(number === latest.current.started ? { reply } : {}),
      (error: unknown) => end({ error: asError(error) }),
    );
    return promise;
  }, []);
  return { call, isPending: progress.running > 0, error: progress.error, reply: progress.reply };
}
