/** The errors of a call that was refused, or whose operation has failed. */
import { refusalText } from '../../definition/refusals.ts';
import { TableError } from '../../verifier/tables/error.ts';

/** The table's program has refused a call. */
export class RefusalError extends TableError {
  /** One of the definition's codes, or a built-in one. */
  readonly refusal: string;
  readonly reason: string;
  /** True if another attempt with the same id or request can have an effect. */
  readonly mayBeApplied: boolean;

  constructor(
    operation: string,
    { refusal, reason, isFinal = true }: { refusal: string; reason: string; isFinal?: boolean },
  ) {
    super(
      'TABLE_CALL_REFUSED',
      `${operation} was refused with ${refusalText(refusal, reason || undefined)}`,
    );
    this.refusal = refusal;
    this.reason = reason;
    this.mayBeApplied = !isFinal;
  }
}

export function callFailed(operation: string, reason: string, source: string | null): TableError {
  const place = source ? `, ${source}` : '';
  return new TableError('TABLE_CALL_FAILED', `${operation} has failed: ${reason}${place}`);
}

export function scanGone(id: string): TableError {
  const message = `the scan ${id} is no longer requested, and its finish was not found`;
  return new TableError('TABLE_SCAN_GONE', message);
}

/** A former program's answers could have other types, and the installed program could misread the old rows. */
export function beforeDeployment(version: number): TableError {
  const message = `version ${version} may have had another program than the installed one, so only untyped reads can show its rows`;
  return new TableError('TABLE_READ_BEFORE_DEPLOY', message);
}

/** For a local run whose failure is an answer. Any other error is thrown again. */
export function nullIfCallFailed(error: unknown): null {
  if (error instanceof RefusalError) return null;
  if (error instanceof TableError && error.code === 'TABLE_CALL_FAILED') return null;
  throw error;
}
