/** Detects a store that sends nothing, even if each request is cancelled before its own timeout. */
import { spanText } from '../base/text.ts';
import type { SelectedStore, StoreAccess } from './allowed.ts';
import { StoreError } from './error.ts';
import { type RangeRequest, readRange } from './requests.ts';

/**
 * How long a store had been silent when a request was cancelled, and when that was. The waves of a small
 * job are shorter than the timeout, so if the timer restarted with each wave, no seat would ever abstain
 * or report the cause.
 */
const stalls = new WeakMap<StoreAccess, { readonly ms: number; readonly atMs: number }>();

/** Reads a whole range into memory. @throws StoreError; the signal's reason */
export async function readWatched(
  { store, target }: SelectedStore,
  request: RangeRequest,
  signal: AbortSignal,
): Promise<Buffer> {
  const { idleMs } = store.retryPolicy;
  const stallMsMax = 2 * idleMs;
  const last = stalls.get(store);
  let sinceMs = performance.now();
  if (last !== undefined && sinceMs - last.atMs < stallMsMax)
    // Leave a store that has recovered some time to answer.
    sinceMs -= Math.min(last.ms, stallMsMax - idleMs / 5);
  const stop = new AbortController();
  const cancel = (): void => {
    const atMs = performance.now();
    stalls.set(store, { ms: atMs - sinceMs, atMs });
    stop.abort(signal.reason);
  };
  const look = (): void => {
    const leftMs = sinceMs + stallMsMax - performance.now();
    const reason = `${new URL(target.address).host} has sent nothing for ${spanText(stallMsMax)}`;
    if (leftMs > 0) timer = setTimeout(look, leftMs);
    else stop.abort(new StoreError('OBJECT_UNREACHABLE', target.url, reason));
  };
  let timer: NodeJS.Timeout | undefined;
  signal.throwIfAborted();
  signal.addEventListener('abort', cancel);
  look();
  try {
    const range = Buffer.allocUnsafe(request.end - request.start);
    let filled = 0;
    for await (const piece of readRange(target, request, stop.signal)) {
      range.set(piece, filled);
      filled += piece.length;
      sinceMs = performance.now();
      stalls.delete(store);
    }
    return range;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', cancel);
  }
}
