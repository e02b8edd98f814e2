/** The error of a job that was refused before it was submitted, or that ended without a result. */
import { ProtocolError } from '../../protocol/errors.ts';
import type { JobFailure } from '../../protocol/receipt/job/audit.ts';
import type { PredictedFailure } from './failure.ts';

export type JobErrorDetail = {
  readonly code: string;
  /** What to do about it. If absent, the advice for the code in docs/reference/codes.md applies. */
  readonly hint?: string;
  /** The id of the job. Present only if the job was submitted, and so may have been paid for. */
  readonly job?: string;
  /** The job's receipt, if it has one. A receipt can also prove that a job failed. */
  readonly receipt?: Uint8Array;
  /** What `verify` needs beside that receipt, as in a verified result. */
  readonly supplied?: Uint8Array;
  readonly tableProof?: Uint8Array;
  /** For work in stages: the ids of all submitted jobs, and the failure of an item, if any. */
  readonly stopped?: {
    readonly jobs: readonly string[];
    readonly failure: JobFailure | PredictedFailure | null;
  };
  /** The law that the program breaks, such as `commutative`. */
  readonly law?: string;
  /** For OUTPUTS_MISSING: whether the seats dropped the files, so that a retry cannot fetch them. */
  readonly isDropped?: boolean;
};

/** An error in preparing or running a job. */
export class JobError extends ProtocolError<JobErrorDetail> {
  constructor(
    { message, ...detail }: JobErrorDetail & { readonly message: string },
    options?: ErrorOptions,
  ) {
    super(detail, message, options);
  }
}

/** The error for options that are invalid or contradict each other. */
export function invalidOptions(message: string, hint: string): JobError {
  return new JobError({ code: 'USAGE', message, hint });
}
