/** The error class that carries an exit code. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { type ExitCode, exitCodes } from '../../base/exit-codes.ts';

export { type ExitCode, exitCodes };

export type CliErrorDetail = {
  readonly code: string;
  /** What the user can do now, in a sentence or two. */
  readonly hint: string;
  readonly exitCode: ExitCode;
};

/** An expected error of a command, printed without a stack trace. */
export class CliError extends ProtocolError<CliErrorDetail> {
  constructor(
    { message, ...detail }: CliErrorDetail & { readonly message: string },
    options?: ErrorOptions,
  ) {
    super(detail, message, options);
  }
}

/** The error for an invalid command line. */
export function usageError(message: string, hint: string): CliError {
  return new CliError({ code: 'USAGE', message, hint, exitCode: exitCodes.usage });
}
