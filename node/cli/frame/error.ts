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

export type WriteClaim = { readonly mayBeApplied?: boolean | undefined };

/** What an error says about its write. */
export function claimOf(error: unknown): WriteClaim {
  const { mayBeApplied } = Object(error) as WriteClaim;
  return { mayBeApplied };
}

/** An expected error of a command, printed without a stack trace. */
export class CliError extends ProtocolError<CliErrorDetail> {
  /** Set if the error ends a write, and knows better than the command whether that can have been applied. */
  readonly mayBeApplied: boolean | undefined;

  constructor(
    { message, ...detail }: CliErrorDetail & { readonly message: string },
    options?: ErrorOptions & WriteClaim,
  ) {
    super(detail, message, options);
    this.mayBeApplied = options?.mayBeApplied;
  }
}

/** The error for an invalid command line. */
export function usageError(message: string, hint: string): CliError {
  return new CliError({ code: 'USAGE', message, hint, exitCode: exitCodes.usage });
}
