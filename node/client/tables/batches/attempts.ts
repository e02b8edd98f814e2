/**
 * Decides by which route a batch is sent again. This file has no I/O and no clock.
 *
 * An *attempt* is an order or a bulk batch with a tag of its own. A new attempt needs a proof that the one
 * before had no effect.
 */

import { assert, unreachable } from '../../../../protocol/assert.ts';
import { orderSizeOf } from '../../../../protocol/table/encoding/change.ts';
import { notSmallCode } from '../../../../protocol/table/encoding/orders.ts';
import { isWorthResending, type RetryTerms } from '../order/retry.ts';

/** A node could claim that other calls sent our failed attempts, so that we keep paying for new ones. */
export const idAttemptCountMax = 256;

/** The failures that lead to the next attempt of an id (Z75). All clients must agree on them. */
const advancingCodes: ReadonlySet<string | null> = new Set([
  'TABLE_JOB_FAILED',
  'TABLE_NOT_STORED',
  'TABLE_DAMAGED',
  'TABLE_OTHER_PROGRAM',
  'TABLE_NO_PROGRAM',
  'TABLE_NOT_WRITER',
  'TABLE_DELETED',
  'TABLE_BUDGET',
  'TABLE_TOO_LARGE',
  'TABLES_FULL',
]);

/** Whether an attempt that has ended with this code is the last of its id, for every call. */
export const isOutcomeOfId = (code: string | null): boolean => !advancingCodes.has(code);

type WriteTerms = RetryTerms & {
  readonly hasId: boolean;
  readonly messageCount: number;
  /** Whether each attempt is first tried as an order. */
  readonly prefersOrder: boolean;
  /** What is left of the caller's budget. */
  readonly budget: bigint | undefined;
  /** Makes an order large, where the table allows that. Transactions always make it large. */
  readonly fuelMax: bigint | undefined;
  /** The `fuelMax` after an order has been too small. */
  readonly largeFuelMax: bigint | undefined;
};

export type WriteAttempt = WriteTerms & {
  readonly number: number;
  readonly route: 'order' | 'bulk';
  /** How many of the earlier attempts of an id were made by other calls. */
  readonly repeatedCount: number;
};

/** A proved record. `code` is null if the write was applied. */
type OrderEnded = {
  readonly kind: 'order-ended';
  readonly code: string | null;
  readonly workCost: bigint;
  readonly isOfTransactions: boolean;
  readonly isRepeated: boolean;
  readonly mayBeLarge: boolean;
};

/** An attempt whose outcome is unknown ends its call with an error, so it has no case here. */
export type AttemptOutcome =
  | OrderEnded
  /** A proved record, or a proof that the batch's transaction has failed. */
  | { readonly kind: 'bulk-ended'; readonly code: string | null }
  /** Nothing was sent: the batch fits into no order, or a new program takes it only as an order. */
  | { readonly kind: 'needs-bulk' | 'needs-order' };

export function firstAttempt(terms: WriteTerms): WriteAttempt {
  assert(terms.prefersOrder || !terms.hasId, 'a write with an id is an order');
  const route = terms.prefersOrder ? 'order' : 'bulk';
  return { ...terms, route, number: 0, repeatedCount: 0 };
}

/** Returns null if the call ends with this outcome. */
export function nextAttempt(attempt: WriteAttempt, outcome: AttemptOutcome): WriteAttempt | null {
  const isOfBulk = outcome.kind === 'bulk-ended' || outcome.kind === 'needs-order';
  assert(isOfBulk === (attempt.route === 'bulk'), 'an outcome belongs to the route that was taken');
  switch (outcome.kind) {
    case 'order-ended':
      if (hasSpentBudget(attempt, outcome)) return null;
      return attempt.hasId ? afterOrderWithId(attempt, outcome) : afterOrder(attempt, outcome);
    case 'bulk-ended':
      return resend(attempt, outcome.code);
    case 'needs-bulk':
      return attempt.hasId ? null : { ...attempt, route: 'bulk' };
    case 'needs-order':
      return resend({ ...attempt, prefersOrder: true }, 'TABLE_OTHER_PROGRAM');
    default:
      return unreachable(outcome);
  }
}

/** An order that expires can pay its whole budget. The next could only pay a fee, and report another failure. */
function hasSpentBudget({ budget }: WriteAttempt, outcome: OrderEnded): boolean {
  const { code, workCost, isRepeated } = outcome;
  return code === 'TABLE_JOB_FAILED' && !isRepeated && workCost > 0n && workCost === budget;
}

function afterOrder(attempt: WriteAttempt, outcome: OrderEnded): WriteAttempt | null {
  const { code, workCost, isOfTransactions, mayBeLarge } = outcome;
  // What follows a writer's transactions is decided by `CallPacker.failed`.
  if (isOfTransactions && attempt.caller === 'writer') return null;
  const budget = attempt.budget && attempt.budget - workCost;
  // The order has exceeded limits that its caller did not choose.
  const isTooBig = code === notSmallCode || (code === 'TABLE_BUDGET' && budget === undefined);
  const isSplitByWriter = attempt.caller === 'writer' && attempt.messageCount > 1;
  if (!isTooBig || isOfTransactions || isSplitByWriter) return resend({ ...attempt, budget }, code);
  const prefersOrder = mayBeLarge && orderSizeOf(attempt.fuelMax).size === 'small';
  return advance({ ...attempt, budget, prefersOrder, fuelMax: attempt.largeFuelMax });
}

function afterOrderWithId(
  attempt: WriteAttempt,
  { code, workCost, isRepeated }: OrderEnded,
): WriteAttempt | null {
  if (isOutcomeOfId(code) || attempt.number + 1 >= idAttemptCountMax) return null;
  // An order that expires has paid for its fuel.
  const budget = attempt.budget && attempt.budget - workCost;
  if (!isRepeated) return resend({ ...attempt, budget }, code);
  return advance({ ...attempt, repeatedCount: attempt.repeatedCount + 1 });
}

/** Sends the same batch again if it is likely to succeed after this failure. */
function resend(attempt: WriteAttempt, code: string | null): WriteAttempt | null {
  const { caller, hasId, isProgramPinned, number, repeatedCount } = attempt;
  const failed = { code, isProgramPinned, resendCount: number - repeatedCount };
  return isWorthResending(failed, hasId || caller === 'writer') ? advance(attempt) : null;
}

function advance(attempt: WriteAttempt): WriteAttempt {
  const { number, repeatedCount } = attempt;
  return { ...firstAttempt(attempt), number: number + 1, repeatedCount };
}
