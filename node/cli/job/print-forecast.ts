/** Prints why a job is expected to fail, and how to submit it anyway. */

import { programsPage } from '../../authoring/load-program.ts';
import { shellWord } from '../../base/text.ts';
import type { Explanation } from '../../client/jobs/engine.ts';
import { raisedLimit } from '../../client/preflight/fuel-limits.ts';
import {
  foreseenFailures,
  foreseenSentence,
  openEnds,
  shownLine,
  trapHint,
} from '../../client/preflight/predict-failure.ts';
import { ClientError } from '../../program/error.ts';
import type { FailingLines, PredictedFailure } from '../../program/failure.ts';
import {
  type FuelLimits,
  formatFuel,
  fuelFlags,
  fuelMaxima,
  leastCallFuel,
} from '../../program/fuel.ts';
import type { Measured } from '../../program/measure.ts';
import type { Program } from '../../program/program.ts';
import { CliError, exitCodes } from '../frame/error.ts';

/** A job as given on the command line. */
export type NamedJob = {
  readonly program: string;
  readonly input: readonly string[];
  readonly params: string | undefined;
};

/** Formats a job's command-line arguments. @param more - Options to put after the program. */
export function jobWords({ program, input, params }: NamedJob, more = ''): string {
  const options = [
    ...(input.length === 0 ? [] : ['--input', ...input]),
    ...(params === undefined ? [] : ['--params', params]),
  ];
  const extra = more === '' ? [] : [more];
  return [shellWord(program), ...extra, ...options.map(shellWord)].join(' ');
}

/**
 * The error for a job that was not submitted because it would fail; other errors are returned
 * unchanged.
 * @param explanation - Absent if the user wrote the program, who then gets advice for authors.
 */
export function refusedJob(
  error: unknown,
  job: NamedJob,
  program: Program,
  explanation?: Explanation,
): unknown {
  if (!(error instanceof ClientError) || !('failure' in error.detail)) return error;
  const { failure, code } = error.detail;
  const hints =
    explanation === undefined
      ? [...failureHints(failure, program), closerLine(failure, job)]
      : classHints(
          failure,
          failure.what,
          failure.what === 'item' ? failure.place?.bytes : 0,
          false,
        );
  const lines = [unpaidLine, ...hints, 'To submit it anyway, add --unchecked.'];
  return failureError({ code, message: error.message, lines, isPaid: false }, explanation, error);
}

export const depthHint = 'The call depth limit is fixed. Replace deep recursion with a loop.';
export const unpaidLine = 'Nothing was submitted or paid.';

/** The description of a failure for any program, with lines of advice. */
type GeneralFailure = {
  readonly code: string;
  readonly message: string;
  readonly lines: readonly string[];
  readonly isPaid: boolean;
};

/** The error for a program's failure, in the terms of its engine if that explains it. */
export function failureError(
  general: GeneralFailure,
  { instead, suffix = '', exitStatus }: Explanation = {},
  cause?: unknown,
): CliError {
  const { code, message } = instead ?? { ...general, message: `${general.message}${suffix}` };
  const paidLine = general.isPaid ? 'The job was paid for.' : unpaidLine;
  const hint = [
    ...(instead === undefined ? general.lines : [paidLine]),
    ...(instead?.hint === undefined ? [] : [instead.hint]),
    ...(exitStatus === undefined
      ? []
      : [`If that status is not a failure, add --ok-status 0,${exitStatus}.`]),
    `More: anwansi explain ${code}`,
  ].join('\n');
  return new CliError({ code, message, hint, exitCode: exitCodes.jobFailed }, { cause });
}

/** Suggests a command for inspecting a failure. */
export function closerLine(failure: PredictedFailure, job: NamedJob): string {
  if (failure.what === 'item') return `To investigate: ${itemCommand(failure.item, job)}`;
  const command = failure.what === 'combine' ? 'check' : 'bench';
  return `To investigate: anwansi program ${command} ${jobWords(job)}`;
}

/** Returns the command that runs a single item of a job. */
export function itemCommand(index: number, job: NamedJob): string {
  return `anwansi program bench ${jobWords(job, `--item ${index}`)}`;
}

/**
 * Describes the possible cause of a failure, and what to check.
 * @param isChosen - Whether the user selected a single item, whose failure says nothing about the
 * other items.
 */
export function failureHints(
  failure: PredictedFailure,
  program: Pick<Program, 'bundled' | 'name'>,
  isChosen = false,
): readonly string[] {
  switch (failure.what) {
    case 'item': {
      const { failed, tried } = failure;
      // Fuel and depth depend on the program, not on the parameters.
      const isInput = failure.class === 'trap' || failure.class === 'bad-value';
      const isAll = isInput && !isChosen && failed === tried;
      const all = isAll ? [parametersText(tried, program)] : [];
      return [...all, ...classHints(failure, 'item', failure.place?.bytes)];
    }
    case 'combine':
      return [
        failure.class === 'out-of-fuel'
          ? 'Check combine for an infinite loop, or for values that grow with each item.'
          : 'Check combine: it must return a value for any two values.',
        ...classHints(failure, 'combine'),
      ];
    case 'render':
      return [
        'Check anw_render: it must handle the combined value of any subset of the items.',
        ...classHints(failure, 'render'),
      ];
  }
}

function parametersText(tried: number, { bundled, name }: Pick<Program, 'bundled' | 'name'>) {
  const all = tried === 1 ? 'The only sampled item' : `All ${tried} sampled items`;
  return bundled
    ? `${all} failed. Check the parameters: ${programsPage} describes what ${name} expects.`
    : `${all} failed. Check that --params and the input are what the program expects.`;
}

function classHints(
  { class: failure, said, limit }: PredictedFailure,
  name: keyof FuelLimits,
  argumentBytes = 0,
  isAuthor = true,
): readonly string[] {
  const trapped = trapHint(said);
  if (trapped !== null) return [trapped];
  if (failure === 'too-deep') return [depthHint];
  return failure === 'out-of-fuel'
    ? [raiseText(name, limit, leastCallFuel(argumentBytes), isAuthor)]
    : [];
}

/**
 * How to raise a limit, if possible.
 * @param needed - Fuel that is known to be needed.
 */
export function raiseText(
  name: keyof FuelLimits,
  limit: bigint,
  needed = leastCallFuel(0),
  isAuthor = true,
): string {
  const most = fuelMaxima[name];
  if (limit >= most && !isAuthor) return 'That limit cannot be raised.';
  if (limit >= most)
    return 'That limit cannot be raised. Make the program do less per call, and measure it with `anwansi program bench PROGRAM`.';
  const more = `${fuelFlags[name]} ${formatFuel(raisedLimit(name, limit, needed))}`;
  if (limit < needed)
    return (
      `The program needs at least ${needed} units. Raise the limit with ${more}, ` +
      `or leave out ${fuelFlags[name]} to have it chosen automatically.`
    );
  return `Raise the limit with ${more}, or check the program for an infinite loop.`;
}

/**
 * Returns warnings about calls that failed locally or could not be measured completely.
 * @param limits - The job's fuel limits.
 */
export function measureWarnings(measured: Measured, limits: FuelLimits): readonly string[] {
  const failures = foreseenFailures(measured, limits);
  return [
    ...failures.map((failure) => foreseenSentence(failure, ': the job will fail')),
    ...incompleteMeasures(measured, limits),
  ];
}

/** What could not be measured completely on this computer. */
export function incompleteMeasures(measured: Measured, limits: FuelLimits): readonly string[] {
  const { unrun } = measured;
  const ends = openEnds(measured, limits);
  if (unrun === null) return ends;
  return [...ends, `this computer could not run the program: ${unrun.class}, ${unrun.reason}`];
}

/** Formats a predicted failure for JSON output. */
export function foreseenDocument(failure: PredictedFailure) {
  const { what, class: failureClass, said, limit } = failure;
  const common = { what, class: failureClass, said, limit };
  if (what === 'render') return { ...common, items: failure.items };
  if (what === 'combine') return { ...common, item: failure.item };
  const { item, tried, failed, place, lines } = failure;
  const where = place === null ? null : { start: place.start, bytes: place.bytes };
  return { ...common, item, where, lines: linesDocument(lines), tried, failed };
}

/** Formats the failing lines for JSON output. */
export function linesDocument(lines: FailingLines | null) {
  if (lines === null) return null;
  const { first, last, of, least } = lines;
  return { first, last, of, least, text: shownLine(lines) };
}
