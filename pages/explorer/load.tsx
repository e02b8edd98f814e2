/** Fetches what a page shows, and displays the wait and the failure. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { FalseAnswer, failureText } from './labels.ts';
import { useNetwork } from './network.ts';

export type Loading<T> = {
  readonly data?: T | undefined;
  /** What the node has reported, until `data` replaces it. It stays if the load fails. */
  readonly reported?: T | undefined;
  readonly error?: string | undefined;
  /** Whether the error is that of a failed verification. */
  readonly isFalse?: boolean;
  readonly reload: () => void;
};

type Result<T> = Omit<Loading<T>, 'reload'> & { readonly of: string };

/**
 * @param of - What is loaded. Data that was loaded for anything else is never returned.
 * @param isLive - Whether to load again after each block with content. A failed load is repeated when the node is back.
 */
export function useLoad<T>(
  of: string,
  load: (signal: AbortSignal, report: (reported: T) => void) => Promise<T>,
  isLive = false,
): Loading<T> {
  const { news, lost } = useNetwork();
  const [result, setResult] = useState<Result<T>>({ of });
  const [turn, setTurn] = useState(0);
  const isBusy = useRef(false);
  const loadedNews = useRef(news);
  const reload = (): void => setTurn((before) => before + 1);
  useEffect(() => {
    const stop = new AbortController();
    const end = (outcome: Omit<Result<T>, 'of'>): void => {
      if (stop.signal.aborted) return;
      isBusy.current = false;
      setResult({ of, ...outcome });
    };
    let reported: T | undefined;
    const report = (given: T): void => {
      reported = given;
      if (!stop.signal.aborted) setResult({ of, reported });
    };
    isBusy.current = true;
    loadedNews.current = news;
    load(stop.signal, report).then(
      (data) => end({ data }),
      (error: unknown) =>
        end({ reported, error: failureText(error), isFalse: error instanceof FalseAnswer }),
    );
    return () => stop.abort();
  }, [of, turn]);
  useEffect(() => {
    if (!isBusy.current && lost === null && (isLive || result.error !== undefined)) reload();
  }, [isLive ? news : 0, lost === null]);
  // A block may have arrived during the load.
  useEffect(() => {
    if (isLive && !isBusy.current && lost === null && loadedNews.current !== news) reload();
  }, [result]);
  return result.of === of ? { ...result, reload } : { reload };
}

const repeatMs = 500;

/** Loads again shortly after each success. Draws and deadlines also happen in blocks without content. */
export function useRepeat({ data, reload }: Loading<object>, isActive: boolean): void {
  useEffect(() => {
    if (!isActive || data === undefined) return;
    const timer = setTimeout(reload, repeatMs);
    return () => clearTimeout(timer);
  }, [data, isActive]);
}

type LoadedProps<T> = {
  readonly from: Loading<T>;
  readonly wait?: string;
  readonly children: (data: T) => ComponentChildren;
};

export function Failure({ of: { error, isFalse } }: { readonly of: Loading<unknown> }) {
  return (
    <p class="failure" role="alert">
      {isFalse && <strong>This node’s answer is false. </strong>}
      {error}
    </p>
  );
}

export function Loaded<T>({ from, wait = 'Loading …', children }: LoadedProps<T>) {
  if (from.error !== undefined) return <Failure of={from} />;
  return from.data === undefined ? <p class="hint waiting">{wait}</p> : children(from.data);
}
