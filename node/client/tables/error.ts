/** The error of the work with tables. */
import { ProtocolError } from '../../../protocol/errors.ts';
import type { TransitionView } from '../../api-schema/table-views.ts';
import { cutText, plainText, withoutControls } from '../../text.ts';

export type TableErrorDetail = {
  readonly code: string;
  /** The row and the line that caused it, where they are known. */
  readonly key: string | null;
  readonly line: number | null;
  /** Of a transition that has failed: its record, and the receipt that proves it. */
  readonly transition?: TransitionView;
  readonly receipt?: Uint8Array;
};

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

/** A user's text in a message. */
export function quoted(text: string): string {
  return withoutControls(JSON.stringify(cutText(text, 200)));
}
