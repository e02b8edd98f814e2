/** Fetches what a page shows, and displays the wait and the failure. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { failureText } from './labels.ts';
import { useNetwork } from './network.ts';

export type Loading<T> = {
  readonly data?: T | undefined;
  readonly error?: string | undefined;
  readonly reload: () => void;
};

type Result<T> = { readonly of: string; readonly data?: T; readonly error?: string };

/**
 * @param of - What is loaded. Data that was loaded for anything else is never returned.
 * @param isLive - Whether to load again after each block with content. A failed load is repeated when the node is back.
 */
export function useLoad<T>(
  of: string,
  load: (signal: AbortSignal) => Promise<T>,
  isLive = false,
): Loading<T> {
  const { news, lost } = useNetwork();
  const [result, setResult] = useState<Result<T>>({ of });
  const [turn, setTurn] = useState(0);
  const isBusy = useRef(false);
  const reload = (): void => setTurn((before) => before + 1);
  useEffect(() => {
    const stop = new AbortController();
    const end = (outcome: Omit<Result<T>, 'of'>): void => {
      if (stop.signal.aborted) return;
      isBusy.current = false;
      setResult({ of, ...outcome });
    };
    isBusy.current = true;
    load(stop.signal).then(
      (data) => end({ data }),
      (error: unknown) => end({ error: failureText(error) }),
    );
    return () => stop.abort();
  }, [of, turn]);
  useEffect(() => {
    if (!isBusy.current && lost === null && (isLive || result.error !== undefined)) reload();
  }, [isLive ? news : 0, lost === null]);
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

export function Loaded<T>({ from: { data, error }, wait = 'Loading …', children }: LoadedProps<T>) {
  if (error !== undefined)
    return (
      <p class="failure" role="alert">
        {error}
      </p>
    );
  return data === undefined ? <p class="hint waiting">{wait}</p> : children(data);
}
