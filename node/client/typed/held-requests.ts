/**
 * Limits the requests that wait at a node. Over HTTP/1.1, all tabs of a browser share six connections to it, and
 * every other request would queue behind six of those. Web locks count them across tabs and workers.
 */
import { fired } from '../../base/async.ts';

/** Leaves half of the connections for reads and calls. */
const heldCountMax = 3;

type BrowserGlobals = {
  readonly location?: unknown;
  readonly document?: EventTarget & { readonly hidden: boolean };
  /** Only a secure context has locks. */
  readonly navigator?: {
    readonly locks?: {
      request: <T>(name: string, how: object, use: (lock: unknown) => Promise<T>) => Promise<T>;
    };
  };
};

/**
 * Runs a request that may wait for long. In a hidden tab, it runs nothing, and resolves when the tab is shown.
 * @throws if no connection is free, or if the tab is hidden meanwhile
 */
export async function holdRequest(
  url: string,
  signal: AbortSignal,
  request: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const { location, document, navigator } = globalThis as BrowserGlobals;
  if (location === undefined) return request(signal);
  const ended = new AbortController();
  const own = AbortSignal.any([signal, ended.signal]);
  document?.addEventListener('visibilitychange', () => ended.abort(), { signal: own });
  try {
    if (document?.hidden) return await fired(own);
    for (let at = 0; at < heldCountMax; at++) {
      const use = async (lock: unknown): Promise<boolean> =>
        lock !== null && request(own).then(() => true);
      const name = `anwansi ${at} ${new URL(url).origin}`;
      if (await navigator?.locks?.request(name, { ifAvailable: true }, use)) return;
    }
    throw new Error(`no connection to ${url} is free to wait`);
  } finally {
    ended.abort();
  }
}
