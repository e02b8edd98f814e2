/** Keeps a bug triggered by one item from stopping the node: the item is refused instead. */
import { AssertionError, mark } from '../assert.ts';
import { CodecError } from '../codec/error.ts';
import type { StateCursor } from './state.ts';

export const itemFault = 'ITEM_FAULT';

/**
 * Returns the result of `work`, or the result of `instead` if `work` throws an assertion or codec
 * error. Those errors occur identically on every node. Running out of memory or stack does not, so
 * nodes that continued after such an error could disagree.
 * @see spec/protocol/ledger.md L52
 */
export function unlessFault<T>(work: () => T, instead: () => T, line = 'L52'): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof AssertionError || error instanceof CodecError)) throw error;
    mark(line);
    return instead();
  }
}

/**
 * Returns the refusal code from `judge`, null if it accepts the item, or `ITEM_FAULT` if it hits a bug.
 */
export function refusalOf(judge: () => string | null): string | null {
  return unlessFault(judge, () => itemFault);
}

export const jobFaultCode = 'JOB_FAULT';

/**
 * Does work that a block cannot refuse. Returns false if the work hit a bug and was rolled back.
 * @see spec/protocol/ledger.md F24
 */
export function survives(cursor: StateCursor, work: () => void): boolean {
  const attempt = (): null => {
    work();
    if (cursor.isCareful) cursor.encodeAttempt();
    return null;
  };
  return unlessFault(
    () => cursor.attempt(attempt) === null,
    () => false,
    'F24',
  );
}
