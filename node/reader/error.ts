/** The error for a problem with a query or with the tables that it reads. */
import { ProtocolError } from '../../protocol/errors.ts';

/** An error in a query or in the files that it reads. */
export class SqlError extends ProtocolError<{ readonly code: string; readonly reason: string }> {
  constructor(code: string, reason: string, options?: ErrorOptions) {
    super({ code, reason }, reason, options);
  }
}
