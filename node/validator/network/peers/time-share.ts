/** Divides a share of the process's time fairly among sockets, whatever their data makes it do. */

import { awakeMs } from '../../../base/awake.ts';
import { type Rate, tokenBucket } from '../../../base/token-bucket.ts';

/** Milliseconds of reading after which other events get their turn. */
const turnMsMax = 10;

/** Handles one piece of a socket's data. */
export type SocketRead = () => void;

export type TimeShare = {
  /** Calls `read` once: immediately if the share has time left, and otherwise when it is its turn. */
  readonly schedule: (read: SocketRead) => void;
  /** Charges for work that the share cannot measure. */
  readonly charge: (ms: number) => void;
};

/**
 * A read is charged for all that happens until the microtask queue is empty, which includes decrypting,
 * decoding and validating. Among waiting sockets, the one that has had the least time goes first.
 * @param rate - In milliseconds.
 * @param costFactor - The multiple at which time is charged now.
 */
export function timeShare(rate: Rate, costFactor: () => number = () => 1): TimeShare {
  const credit = tokenBucket(rate);
  const charge = (ms: number): void => credit.spend(ms * costFactor());
  const waiting = new Set<SocketRead>();
  const servedMs = new WeakMap<SocketRead, number>();
  // What a socket would have had if it had always waited. Being new or idle earns no credit beyond it.
  let fairMs = 0;
  let isServing = false;

  const serve = (turnMs = 0): void => {
    isServing = waiting.size > 0;
    if (!isServing) return;
    const pauseMs = (-1_000 * credit.left()) / rate.perSecond;
    if (pauseMs > 0) setTimeout(serve, pauseMs).unref();
    else if (turnMs > turnMsMax) setImmediate(serve);
    else readNext(turnMs);
  };
  const readNext = (turnMs: number): void => {
    let next: SocketRead | undefined;
    for (const one of waiting) if (!next || servedMs.get(one)! < servedMs.get(next)!) next = one;
    const read = next!;
    const count = waiting.size;
    waiting.delete(read);
    const startMs = awakeMs();
    const settle = (): void => {
      const ms = awakeMs() - startMs;
      charge(ms);
      servedMs.set(read, servedMs.get(read)! + ms);
      fairMs += ms / count;
      serve(turnMs + ms);
    };
    // A tick that a microtask has queued runs after all other microtasks.
    queueMicrotask(() => process.nextTick(settle));
    read();
  };
  return {
    schedule: (read) => {
      servedMs.set(read, Math.max(servedMs.get(read) ?? 0, fairMs));
      waiting.add(read);
      if (!isServing) serve();
    },
    charge,
  };
}
