/** The exit codes, and the error class that carries an exit code. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { type ExitCode, exitCodes } from '../../base/exit-codes.ts';

export { type ExitCode, exitCodes };

/** The meaning of each exit code, as shown in the help and the documentation. */
export const exitCodeMeanings: readonly (readonly [ExitCode, string])[] = [
  [0, 'done, verified'],
  [1, 'a problem on this computer, or a bug'],
  [2, 'usage or configuration'],
  [3, 'not found'],
  [4, 'refuted: a receipt, proof, law or checksum is invalid'],
  [5, 'cannot tell: evidence is missing or below your policy'],
  [6, 'network or timeout: try again'],
  [7, 'keys are locked, missing or refused'],
  [8, 'the job failed, or would fail, because of its program'],
  [9, 'the job expired before it was final: submit it again'],
  [129, 'the terminal was closed'],
  [130, 'interrupted'],
  [141, 'the reader of the output closed the pipe'],
  [143, 'terminated'],
];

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
