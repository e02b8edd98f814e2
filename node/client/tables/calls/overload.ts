/**
 * Keeps a writer from sending messages whose callers would leave before the outcome arrives.
 *
 * A message with a timeout may wait in the writer for half of it. It is sent once the unfinished orders are
 * expected to take at most 40% of the time that it has left. Only a message that has waited is refused, and
 * an idle writer always sends a new one, so a stall cannot lead to lasting refusals.
 *
 * The writer is *overloaded* from a refusal until its queue is empty, and whenever the queue is longer than
 * a saturated table can run within that wait. Messages then wait much less, so their callers learn of it early.
 */
import { orderBytesMax } from '../../../../protocol/table/encoding/orders.ts';
import { backlogBytesMin } from './pace.ts';

/** The share of its timeout for which a message may wait. */
const waitShare = { usual: 1 / 2, overloaded: 1 / 6 };
/** A shorter wait can be due to a busy process alone. */
const waitMsMin = 1_000;
/** An order may take this many times as long as expected, and still be answered. */
const timeFactor = 2.5;
/** An order that takes at most this multiple of the shortest time does not show the table's limit. */
const quickFactor = 2;

/** `timeoutMs` is Infinity for a message without one. */
export type TimedMessage = { readonly queuedMs: number; readonly timeoutMs: number };

export type OverloadGuard = {
  /** Whether a message must be refused, with about `queuedBytes` waiting behind it. */
  readonly refuses: (message: TimedMessage, queuedBytes: number) => boolean;
  /** Whether a message can be sent now, in an order that has `bytes` up to its end. */
  readonly hasTime: (message: TimedMessage, bytes: number, isFirst: boolean) => boolean;
  /** Notes that no message is waiting. */
  readonly drained: () => void;
  /** Notes an order. Call the result once, when the order has ended or its callers have left. */
  readonly enter: (bytes: number) => (isApplied: boolean) => void;
};

export function overloadGuard(now: () => number): OverloadGuard {
  /** The longest timeout among recent refusals. A message with a longer one may still be in time. */
  let refusedTimeoutMs = 0;
  let sentBytes = 0;
  let endedBytes = 0;
  let shortestMs = Infinity;
  /** The rate at which orders ended while the latest one was under way. */
  let bytesPerMs = Infinity;
  let isQuick = true;
  /** Whether that rate is the table's limit, and not just the result of a stall or of few calls. */
  let isSaturated = false;
  return {
    refuses: ({ queuedMs, timeoutMs }, queuedBytes) => {
      const isQueueTooLong = isSaturated && queuedBytes / bytesPerMs > waitShare.usual * timeoutMs;
      const isOverloaded = isQueueTooLong || timeoutMs <= refusedTimeoutMs;
      const share = isOverloaded ? waitShare.overloaded : waitShare.usual;
      const waitedMs = now() - queuedMs;
      // If nothing is under way and nothing was refused, only this process has made the message wait.
      const isIdle = !isOverloaded && sentBytes === endedBytes;
      const expectedMs = Number.isFinite(shortestMs) ? shortestMs : 0;
      if (isIdle && timeFactor * expectedMs <= timeoutMs - waitedMs && isQuick) return false;
      const isLate = waitedMs > Math.max(waitMsMin, share * timeoutMs);
      if (isLate) refusedTimeoutMs = Math.max(refusedTimeoutMs, timeoutMs);
      return isLate;
    },
    hasTime: ({ queuedMs, timeoutMs }, bytes, isFirst) => {
      if (isFirst && sentBytes === endedBytes) return true;
      const unfinished = sentBytes - endedBytes + bytes;
      const leftMs = Math.max(0, queuedMs + timeoutMs - now());
      const expectedMs = unfinished / bytesPerMs;
      // A table that answers quickly can run more than it has been given so far.
      if (isQuick) return unfinished <= backlogBytesMin || expectedMs <= leftMs;
      return timeFactor * expectedMs <= leftMs;
    },
    drained: () => {
      refusedTimeoutMs = 0;
    },
    enter: (bytes) => {
      sentBytes += bytes;
      const then = { ms: now(), endedBytes };
      return (isApplied) => {
        endedBytes += bytes;
        const ms = Math.max(1, now() - then.ms);
        // An order with little beside it shows the present delay, which grows while a validator is down.
        const wasAlone = sentBytes - then.endedBytes <= orderBytesMax;
        if (isApplied) shortestMs = wasAlone ? ms : Math.min(shortestMs, ms);
        const wasQuick = ms <= quickFactor * shortestMs;
        if (wasQuick && !isApplied) return;
        isQuick = wasQuick;
        bytesPerMs = (endedBytes - then.endedBytes) / ms;
        isSaturated = !wasQuick && endedBytes - then.endedBytes >= backlogBytesMin;
      };
    },
  };
}
