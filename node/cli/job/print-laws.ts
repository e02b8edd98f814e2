/** Describes the check of a program's laws before a job: what it found, and what it could not test. */
import { formatFuel } from '../../program/fuel.ts';
import { type LawStatus, shrinkMsMax } from '../../program/laws/cache.ts';
import { combinesNothing } from '../../program/laws/text.ts';
import { jobWords, type NamedJob } from './print-forecast.ts';

export const shrinkingLine = `a law is broken; making the example small, at most ${shrinkMsMax / 1_000} s and what runs then`;

/** The line for a check that found no counterexample. */
export function passedLine({ report, check }: LawStatus, elapsedMs: number): string {
  const when = check === null ? 'checked before' : `${elapsedMs} ms`;
  return `laws: no counterexample in ${report.runs} statements (${when})`;
}

/** What to do about a program that breaks a law. */
export function refutedHint(code: string, job: NamedJob): string {
  return (
    `A job of it could come to no result, or to one of its cut and order alone. More values: anwansi program check ${jobWords(job)}\n` +
    `To submit it all the same: --unchecked.\nMore: anwansi explain ${code}`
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
    'The job is submitted all the same. Should order matter, its result is that of this cut and ' +
      'its order alone: validators try other orders only within subtasks of several items. ' +
      `To test it with more time and fuel: anwansi program check ${jobWords(job)}`,
  ];
}

function untestedWhy({ report, check, timedOutMs }: LawStatus): string {
  const { bounds, pool } = report;
  const each = formatFuel(bounds.callFuel);
  if (timedOutMs !== null) return `the look before a job ends after ${timedOutMs / 1_000} seconds`;
  const unrun = check?.blob === null ? check.notTried.at(-1) : undefined;
  if (unrun !== undefined) return unrun;
  if (Object.values(pool).every((count) => count === 0))
    return `no item that was tried gave a value within ${each} units of fuel`;
  if (combinesNothing(report)) return 'no two values that were tried could be combined';
  return (
    `the look before a job grants a combine ${each} units of fuel, all of them together ` +
    `${formatFuel(bounds.fuel)}, and that was not enough`
  );
}
