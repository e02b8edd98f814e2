/** Makes every error of a write say whether the write can still have been applied. */
import { ProtocolError } from '../../../../protocol/errors.ts';
import { TableError } from '../../../verifier/tables/error.ts';

/** What a write to a table rejects with. The reason of an abort lacks the field if it is not an object. */
export type WriteError = Error & {
  readonly code?: string;
  /** False only if nothing was sent, or if it is proved that the write had no effect. */
  readonly mayBeApplied: boolean;
  /** Set if a writer has refused this attempt, which had no effect. An earlier one with its id still can. */
  readonly overloaded?: true;
};

/** The messages of these errors already say that the outcome is open. */
const openCodes =
  /^TABLE_(FATE_UNKNOWN|APPROVAL_PENDING|BATCH_UNDER_WAY|BATCH_UNFINISHED|ALREADY_DECIDED|PARTLY_APPLIED)$/;

/** Returns the same error, whose class and code a caller may rely on. */
export function asWriteError(error: unknown, mayBeApplied: boolean): unknown {
  if (typeof error !== 'object' || error === null) return error;
  // The reason of an abort is shared by all the calls that it ends, so doubt is never taken back.
  if (Reflect.get(error, 'mayBeApplied') === true) return error;
  Reflect.set(error, 'mayBeApplied', mayBeApplied);
  if (mayBeApplied && error instanceof ProtocolError && !openCodes.test(error.code)) {
    const isProved = error instanceof TableError && error.detail.receipt !== undefined;
    const doubt =
      isProved || 'overloaded' in error
        ? 'that is proved only for this attempt'
        : 'there is no proof of the outcome';
    error.message += `; ${doubt}, so the write may still have been applied`;
  }
  return error;
}
