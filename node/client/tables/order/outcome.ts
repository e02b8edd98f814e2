/** Whether a write was applied, as a value, and the error with which the public API reports a failed one. */

import { ProtocolError } from '../../../../protocol/errors.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import type { WriteError } from '../write-types.ts';

/** `no-effect` means that nothing was sent, or that a proof shows that the write will never be applied. */
export type WriteFailure = { readonly kind: 'no-effect' | 'unknown'; readonly error: unknown };
export type WriteResult<T> = { readonly kind: 'applied'; readonly value: T } | WriteFailure;

/** The messages of these errors already say that the outcome is open. */
const openCodes =
  /^TABLE_(DEPLOY_UNFINISHED|ROWS_REFUSED|FATE_UNKNOWN|APPROVAL_PENDING|BATCH_UNDER_WAY|BATCH_UNFINISHED|ALREADY_DECIDED|PARTLY_APPLIED)$/;

/** Whether an error has the receipt of an order or a batch that has failed. */
export function hasReceipt(error: unknown): error is TableError {
  return error instanceof TableError && error.detail.receipt !== undefined;
}

/** Makes the {@link WriteError} for a cause, with its class and code. A cause that reports doubt is kept. */
export function writeError(cause: unknown, mayBeApplied: boolean): unknown {
  if (Object(cause) !== cause || (cause as WriteError).mayBeApplied === true) return cause;
  // A caller recognizes its own error, such as the reason of an abort, by identity, so that is not copied.
  if (!(cause instanceof ProtocolError)) {
    Reflect.set(cause as object, 'mayBeApplied', mayBeApplied);
    return cause;
  }
  const doubt =
    hasReceipt(cause) || 'overloaded' in cause
      ? 'that is proved only for this attempt'
      : 'there is no proof of the outcome';
  const message =
    mayBeApplied && !openCodes.test(cause.code)
      ? `${cause.message}; ${doubt}, so the write may still have been applied`
      : cause.message;
  const options = 'cause' in cause ? { cause: cause.cause } : undefined;
  const error = Reflect.construct(Error, [message, options], cause.constructor);
  const stack = cause.stack?.replace(cause.message, () => message);
  return Object.assign(error, cause, { stack, mayBeApplied });
}
