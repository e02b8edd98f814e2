/** Describes the check of a program's laws before a job: what it found, and what it could not test. */

import { type LawStatus, shrinkMsMax } from '../../client/preflight/laws/cache.ts';
import { combinesNothing } from '../../client/preflight/laws/text.ts';
import { formatFuel } from '../../program/fuel.ts';
import { jobWords, type NamedJob } from './print-forecast.ts';

export const shrinkingLine = `a law is broken; shrinking the counterexample for about ${shrinkMsMax / 1_000} s`;

/** The line for a check that found no counterexample. */
export function passedLine({ report, check }: LawStatus, elapsedMs: number): string {
  const when = check === null ? 'checked before' : `${elapsedMs} ms`;
  return `laws: no counterexample in ${report.runs} statements (${when})`;
}

/** What to do about a program that breaks a law. */
export function refutedHint(code: string, job: NamedJob): string {
  return (
    `The job could fail, or its result could depend on how the input is split and ordered. For details, run: anwansi program check ${jobWords(job)}\n` +
    `To submit it anyway, add --unchecked.\nMore: anwansi explain ${code}`
  );
}

/** The warning for submitting without the check. */
export const unlookedLine =
  'laws not checked (--unchecked): the order in which values are combined may change the result';

/** What could not be tested, why, and what to do about it. */
export function untestedLines(status: LawStatus, job: NamedJob): readonly string[] {
  return [
    'not tested: whether the order in which values are combined changes the result ' +
      `(${untestedWhy(status)}).`,
    'The job is submitted anyway. If the order matters, the result holds only for this split of the ' +
      'input, and validators may not notice. ' +
      `To test it with more time and fuel: anwansi program check ${jobWords(job)}`,
  ];
}

function untestedWhy({ report, check, timedOutMs }: LawStatus): string {
  const { bounds, pool } = report;
  const each = formatFuel(bounds.callFuel);
  if (timedOutMs !== null)
    return `the preflight check timed out after ${timedOutMs / 1_000} seconds`;
  const unrun = check?.blob === null ? check.notTried.at(-1) : undefined;
  if (unrun !== undefined) return unrun;
  if (Object.values(pool).every((count) => count === 0))
    return `no sampled item produced a value within ${each} units of fuel`;
  if (combinesNothing(report)) return 'no two values that were tried could be combined';
  return (
    `the preflight check allows ${each} units of fuel per combine and ` +
    `${formatFuel(bounds.fuel)} in total, which was not enough`
  );
}
