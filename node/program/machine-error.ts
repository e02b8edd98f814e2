/** The error class for all operations on machines. */
import { ProtocolError } from '../../protocol/errors.ts';
import { plainText } from '../base/text.ts';

/** Where a message failed, and how it got there. */
export type Blame = {
  /** Content id of the program; null if the receiver is an account or a built-in machine. */
  readonly program: string | null;
  /**
   * The creator of the capability that the message used, then each account or machine that passed it
   * on.
   */
  readonly links: readonly { readonly maker: string; readonly tag: string }[];
};

/**
 * A message failed, or could not be built. The codes are listed in docs/reference/codes.md. If the
 * failure reports where it happened, `detail` has the fields of {@link Blame}.
 */
export class MachineError extends ProtocolError<{ readonly code: string } & Partial<Blame>> {
  constructor(code: string, message: string, blame?: Blame) {
    super({ code, ...blame }, plainText(message, 1_000));
  }
}
