/** The error that the SQL engine and the reader share. */
import { ProtocolError } from '../../protocol/errors.ts';

/** An error in a query, or in a file that is read as a table, such as a CSV file or a workbook. */
export class SqlError extends ProtocolError<{ readonly code: string; readonly reason: string }> {
  constructor(code: string, reason: string, options?: ErrorOptions) {
    super({ code, reason }, reason, options);
  }
}
