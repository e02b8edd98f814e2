/** The error for a stored vote log that is unsound: the node must not start from it. */
import { ProtocolError } from '../errors.ts';

export type LogErrorDetail = { readonly code: 'LOG_UNSOUND'; readonly reason: string };

/**
 * The stored data cannot come from a node of this seat: the disk is damaged, or the directory was
 * replaced. Nothing may be signed based on it.
 */
export class LogError extends ProtocolError<LogErrorDetail> {
  constructor(reason: string) {
    super({ code: 'LOG_UNSOUND', reason }, `the stored consensus state is inconsistent: ${reason}`);
  }
}

/** @throws LogError if `isSo` is false, which means that the log is unsound */
export function checkLog(isSo: boolean, otherwise: string): asserts isSo {
  if (!isSo) throw new LogError(otherwise);
}
