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
import { ByteWindow, backlogBytesMin } from './pace.ts';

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

/** The window of the bytes that have not run yet. */
export class OrderBacklog extends ByteWindow {
  /** The longest timeout among recent refusals. A message with a longer one may still be in time. */
  refusedTimeoutMs = 0;
  #endedBytes = 0;
  #shortestMs = Infinity;
  /** The rate at which orders ended while the latest one was under way. */
  #bytesPerMs = Infinity;
  #isQuick = true;
  /** Whether that rate is the table's limit, and not just the result of a stall or of few calls. */
  #isSaturated = false;

  /** Whether a message must be refused, with about `queuedBytes` waiting behind it. */
  refuses({ queuedMs, timeoutMs }: TimedMessage, queuedBytes: number, nowMs: number): boolean {
    const queueMs = this.#isSaturated ? queuedBytes / this.#bytesPerMs : 0;
    const isOverloaded =
      queueMs > waitShare.usual * timeoutMs || timeoutMs <= this.refusedTimeoutMs;
    const waitedMs = nowMs - queuedMs;
    // If nothing is under way and nothing was refused, only this process has made the message wait.
    const isIdle = !isOverloaded && this.inside === 0 && this.#isQuick;
    const expectedMs = Number.isFinite(this.#shortestMs) ? this.#shortestMs : 0;
    if (isIdle && timeFactor * expectedMs <= timeoutMs - waitedMs) return false;
    const share = isOverloaded ? waitShare.overloaded : waitShare.usual;
    const isLate = waitedMs > Math.max(waitMsMin, share * timeoutMs);
    if (isLate) this.refusedTimeoutMs = Math.max(this.refusedTimeoutMs, timeoutMs);
    return isLate;
  }

  /** Whether a message with `leftMs` can be sent now, in an order that has `bytes` up to its end. */
  hasTime(leftMs: number, bytes: number, isFirst: boolean): boolean {
    if (isFirst && this.inside === 0) return true;
    const unfinished = this.inside + bytes;
    const expectedMs = unfinished / this.#bytesPerMs;
    // A table that answers quickly can run more than it has been given so far.
    if (this.#isQuick) return unfinished <= backlogBytesMin || expectedMs <= leftMs;
    return timeFactor * expectedMs <= leftMs;
  }

  /** Call the result once, when the order has ended or its callers have left. */
  override enter(bytes: number): (isApplied: boolean) => void {
    const leave = super.enter(bytes);
    const then = { ms: this.now(), endedBytes: this.#endedBytes };
    return (isApplied) => {
      leave(isApplied);
      this.#endedBytes += bytes;
      const ms = Math.max(1, this.now() - then.ms);
      // An order with little beside it shows the present delay, which grows while a validator is down.
      const wasAlone = this.#endedBytes + this.inside - then.endedBytes <= orderBytesMax;
      if (isApplied) this.#shortestMs = wasAlone ? ms : Math.min(this.#shortestMs, ms);
      const wasQuick = ms <= quickFactor * this.#shortestMs;
      if (wasQuick && !isApplied) return;
      this.#isQuick = wasQuick;
      this.#bytesPerMs = (this.#endedBytes - then.endedBytes) / ms;
      this.#isSaturated = !wasQuick && this.#endedBytes - then.endedBytes >= backlogBytesMin;
    };
  }
}
