/** The error of everything that has to do with machines. */
import { ProtocolError } from '../../protocol/errors.ts';
import { plainText } from '../text.ts';

/** A message that failed, or could not be made. Its code is one of docs/reference/codes.md. */
export class MachineError extends ProtocolError {
  constructor(code: string, message: string) {
    super({ code }, plainText(message, 1_000));
  }
}
