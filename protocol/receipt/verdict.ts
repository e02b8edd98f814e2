/** The findings of an audit, and the verdict that follows from them. */
import { mark } from '../assert.ts';

/** The checks of an audit, in order; `lane` once for each lane. */
export const checks = [
  'receipt',
  'network',
  'finality',
  'record',
  'history',
  'job',
  'draw',
  'lane',
  'program',
  'policy',
  'fold',
  'reexecution',
] as const;
/** A check, or a comparison with the reader's own copy of the input, the program or the outputs. */
export type Check =
  | (typeof checks)[number]
  | 'stages'
  | 'same-input'
  | 'same-program'
  | 'same-output';

/**
 * The outcome of one check.
 * `skipped`: not checked. `unknown`: cannot be decided from the available data.
 */
export type FindingStatus = 'ok' | 'failed' | 'skipped' | 'unknown';

/** One line of an audit. */
export type Finding = {
  readonly check: Check;
  /** The lane number for the `lane` check; otherwise null. */
  readonly lane: number | null;
  readonly status: FindingStatus;
  /** Stable code; null if the check passed. */
  readonly code: string | null;
  /** The facts, as a sentence without a final period. */
  readonly because: string;
};

/** The overall outcome of an audit. */
export type AuditVerdict = 'verified' | 'refuted' | 'cannot-tell';

/** The outcome of a check. Without a value, the checks that depend on it are skipped. */
export type CheckOutcome<T> = {
  readonly status: FindingStatus;
  readonly code: string | null;
  readonly because: string;
  readonly value: T | null;
};

/** The check passed. */
export function holds<T>(because: string, value: T): CheckOutcome<T> {
  return { status: 'ok', code: null, because, value };
}

/** The check failed. */
export function fails(code: string, because: string): CheckOutcome<never> {
  return { status: 'failed', code, because, value: null };
}

/** The check cannot be decided. If it has a value, the audit continues. */
export function cannotTell<T>(
  code: string,
  because: string,
  value: T | null = null,
): CheckOutcome<T> {
  return { status: 'unknown', code, because, value };
}

/** The check is skipped. */
export function skips(code: string, because: string): CheckOutcome<never> {
  return { status: 'skipped', code, because, value: null };
}

/** The outcome of a check that was not reached, because an earlier one did not pass. */
export function notReached(cause: string | undefined): CheckOutcome<never> {
  return skips('AUDIT_NOT_REACHED', `not checked, because the "${cause}" check did not pass`);
}

/** The finding for the outcome of a check. */
export function findingOf(
  check: Check,
  ruling: CheckOutcome<unknown>,
  lane: number | null = null,
): Finding {
  const { status, code, because } = ruling;
  return { check, lane, status, code, because };
}

/** Returns a function that adds the finding of a check to a list, and returns the check's value. */
export function reporter<Name>(
  findings: (Omit<Finding, 'check' | 'lane'> & { readonly check: Name })[],
) {
  return <T>(check: Name, { status, code, because, value }: CheckOutcome<T>): T | null => {
    findings.push({ check, status, code, because });
    return value;
  };
}

/**
 * The verdict, and the code of the finding that decided it; null if verified.
 * @see spec/protocol/receipt.md V55 to V57
 */
export function verdictOf(findings: readonly Pick<Finding, 'status' | 'code'>[]): {
  readonly verdict: AuditVerdict;
  readonly code: string | null;
} {
  const refuting = findings.find(({ status }) => status === 'failed');
  if (refuting !== undefined) {
    mark('V55');
    return { verdict: 'refuted', code: refuting.code };
  }
  const open = findings.find(({ status }) => status !== 'ok');
  if (open !== undefined) {
    mark('V56');
    return { verdict: 'cannot-tell', code: open.code };
  }
  mark('V57');
  return { verdict: 'verified', code: null };
}
