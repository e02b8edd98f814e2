/** The error type of table operations. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { cutText, plainText, withoutControls } from '../../base/text.ts';

export interface TableErrorDetail {
  readonly code: string;
  /** The row and the line that caused the error, if known. */
  readonly key: string | null;
  readonly line: number | null;
}

/** An error in an operation on a table. */
export class TableError extends ProtocolError<TableErrorDetail> {
  constructor(
    code: string,
    message: string,
    more: Partial<TableErrorDetail> = {},
    options?: ErrorOptions,
  ) {
    super({ key: null, line: null, ...more, code }, plainText(message, 1_000), options);
  }
}

/** Quotes a user-supplied string for an error message. */
export function quoted(text: string): string {
  return withoutControls(JSON.stringify(cutText(text, 200)));
}

export function wrongAnswer(what: string): TableError {
  return new TableError('TABLE_ANSWER_WRONG', `the node sent ${what}`);
}

/** Reports the first flaw of a request, if it has one. @throws TableError TABLE_MALFORMED */
export function refuseFlaws(flaws: readonly (string | false | undefined)[]): void {
  const flaw = flaws.find(Boolean);
  if (flaw) throw new TableError('TABLE_MALFORMED', flaw);
}
