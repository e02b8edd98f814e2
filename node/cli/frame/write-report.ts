/**
 * Adds to a command's error whether its write may have been applied, and whether it is safe to repeat.
 *
 * An error's code cannot say that, because the same failure ends a write with an id, with a ticket or with
 * neither. So a repeat counts as unsafe unless the command has named what protects it.
 */
import type { OutputError, OutputFrame } from './output.ts';

/** What a command tells the frame about its write. */
export type WriteNotes = {
  /**
   * Makes any later error say whether the command's write may have been applied, unless it knows better.
   * With `earlier`, only an earlier run of the command can have sent it. Null means that it only reads.
   */
  readonly writing: (mayBeApplied: boolean | 'earlier' | null) => void;
  /** While `isInformed` is false, an error knows nothing of earlier runs, so only `writing` counts. */
  readonly informed: (isInformed: () => boolean) => void;
  /** `advice` says how to repeat the command safely. It returns null unless an id or a ticket allows that. */
  readonly repeating: (advice: () => string | null) => void;
};

const unsafeAdvice =
  'A repeat of this command can apply the write again, so check what this attempt did before you try again.';
const earlierAdvice =
  'This attempt sent nothing, so only an earlier one can be applied. If it is a retry, keep its options and its data directory when you try again.';

export function withWriteReport(output: OutputFrame): OutputFrame & WriteNotes {
  let fate: Parameters<WriteNotes['writing']>[0] = null;
  let safeAdvice = (): string | null => null;
  let isErrorInformed = (): boolean => true;
  const complete = ({ mayBeApplied: claim, ...error }: OutputError): OutputError => {
    const mayBeApplied =
      (isErrorInformed() ? claim : undefined) ?? (fate === null ? undefined : fate !== false);
    if (mayBeApplied === undefined) return error;
    if (!mayBeApplied) return { ...error, mayBeApplied };
    const advice = safeAdvice() ?? (fate === 'earlier' ? earlierAdvice : null);
    const hint = `${advice ?? unsafeAdvice}\n${error.hint}`.trimEnd();
    return { ...error, mayBeApplied, hint, retryable: error.retryable && advice !== null };
  };
  return {
    ...output,
    writing: (mayBeApplied) => {
      fate = mayBeApplied;
    },
    informed: (isInformed) => {
      isErrorInformed = isInformed;
    },
    repeating: (advice) => {
      safeAdvice = advice;
    },
    end: (error, success) => output.end(error && complete(error), success),
  };
}
