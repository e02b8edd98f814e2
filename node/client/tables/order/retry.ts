/**
 * Decides whether messages are sent again. This file has no I/O and no clock.
 *
 * An order that was only refused is *offered* again with the same tag. That needs no proof, because the
 * ledger accepts a tag once. A new order has a new tag, so it needs the receipt of the last order's failure.
 */
import { notSmallCode } from '../../../../protocol/table/encoding/orders.ts';

/** How often messages are sent again after a failure that they did not cause. */
export const resendCountMax = 3;
/** How often, and after how many milliseconds, a writer's order is offered again to a full queue. */
export const busyRetries = { count: 120, ms: 1_000 };

/** The failures that a smaller order avoids. */
export const tooLargeCodes: readonly string[] = [notSmallCode, 'TABLE_BUDGET'];
/** The failures that every part of an order would have too. */
export const tableWideCodes =
  /^TABLE_(NOT_WRITER|NO_PROGRAM|OTHER_PROGRAM|DELETED|CANCELLED|NOT_STORED)$/;

export type RetryTerms = {
  /** A writer packs the messages of many callers. A `direct` caller sends its own batch. */
  readonly caller: 'direct' | 'writer';
  readonly isProgramPinned: boolean;
};

/** How often an order has waited for a full queue or was refused otherwise, and the pause before its next offer. */
export const firstOffer = { busyCount: 0, refusedCount: 0, pauseMs: 0 };

/** After a refusal by the node or by our own checks. Returns null if the refusal stands. */
export function nextOffer<Offer extends RetryTerms & typeof firstOffer>(
  offer: Offer,
  { code, isHeadFresh }: { readonly code: string; readonly isHeadFresh: boolean },
): Offer | null {
  const { caller, isProgramPinned, busyCount, refusedCount } = offer;
  if (code === 'TABLE_BUSY' && caller === 'writer' && busyCount < busyRetries.count)
    return { ...offer, busyCount: busyCount + 1, pauseMs: busyRetries.ms };
  const followsNewProgram =
    code === 'TABLE_OTHER_PROGRAM' && !isProgramPinned && refusedCount < resendCountMax;
  // A refusal may be due to a cached head, so only one with a fresh head counts.
  if (isHeadFresh && !followsNewProgram) return null;
  return { ...offer, refusedCount: refusedCount + 1, pauseMs: 0 };
}

/** Whether messages that have failed with `code`, after `resendCount` resends, are likely to succeed in a new order. */
export function isWorthResending(
  order: { code: string | null; resendCount: number; isProgramPinned: boolean },
  outlastsOutage: boolean,
): boolean {
  if (order.resendCount >= resendCountMax) return false;
  if (order.code === 'TABLE_OTHER_PROGRAM') return !order.isProgramPinned;
  return outlastsOutage && (order.code === 'TABLE_JOB_FAILED' || order.code === 'TABLE_NOT_STORED');
}
