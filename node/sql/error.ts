/** The error of a query, or of the tables that it reads. */
import { ProtocolError } from '../../protocol/errors.ts';

export class SqlError extends ProtocolError<{ readonly code: string; readonly reason: string }> {
  constructor(code: string, reason: string, options?: ErrorOptions) {
    super({ code, reason }, reason, options);
  }
}
