/** Keeps a bug that one item runs into from ending the node: the item is refused instead. */
import { AssertionError, mark } from '../assert.ts';
import { CodecError } from '../codec/error.ts';
import type { StateCursor } from './state.ts';

export const itemFault = 'ITEM_FAULT';

/**
 * What `work` returns, or what `instead` does if it fails an assertion or a codec. Those fail alike
 * on every node. A lack of memory or stack does not, so nodes that went on after it could disagree.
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

/** The code with which `judge` refuses an item, which is `ITEM_FAULT` if it fails; null if it does not. */
export function refusalOf(judge: () => string | null): string | null {
  return unlessFault(judge, () => itemFault);
}

export const jobFaultCode = 'JOB_FAULT';

/**
 * Does work that no block can refuse. Returns false if it has run into a bug, and was undone.
 * @see spec/protocol/four.md F24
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
