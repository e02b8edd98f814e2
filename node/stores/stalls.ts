/** Notices a store that sends nothing, also where each request is cancelled before its own timeout. */
import { spanText } from '../text.ts';
import type { SelectedStore, StoreAccess } from './allowed.ts';
import { StoreError } from './error.ts';
import { type RangeRequest, readRange } from './requests.ts';

/**
 * For how long a store had sent nothing when a request was cancelled, and when that was. The waves of
 * a small job are shorter than a timeout: if each began anew, no seat would ever abstain or tell why.
 */
const stalls = new WeakMap<StoreAccess, { readonly ms: number; readonly atMs: number }>();

/** A range as a whole. @throws StoreError; the signal's reason */
export async function readWatched(
  { store, target }: SelectedStore,
  wish: RangeRequest,
  signal: AbortSignal,
): Promise<Buffer> {
  const { idleMs } = store.patience;
  const stallMsMax = 2 * idleMs;
  const last = stalls.get(store);
  let sinceMs = performance.now();
  if (last !== undefined && sinceMs - last.atMs < stallMsMax)
    // A store that is back has time to answer.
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
    const range = Buffer.allocUnsafe(wish.end - wish.start);
    let filled = 0;
    for await (const piece of readRange(target, wish, stop.signal)) {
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
