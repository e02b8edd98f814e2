/** The error type of data sets. */
import { ProtocolError } from '../../../protocol/errors.ts';

export class DataError extends ProtocolError<{ readonly code: string; readonly reason: string }> {
  constructor(code: string, reason: string, options?: ErrorOptions) {
    super({ code, reason }, reason, options);
  }
}
