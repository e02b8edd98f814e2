/** Rejects a program that breaks the laws before its job is submitted, unless the check is disabled. */
import { join } from 'node:path';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import { cacheFolder } from '../../operator/paths.ts';
import { formatFuel } from '../../program/fuel.ts';
import {
  checkMsMax,
  forgetful,
  type LawStatus,
  lawsBefore,
  type ReportCache,
  rememberedIn,
  shrinkMsMax,
  standsForQuick,
} from '../../program/laws/cache.ts';
import type { Check } from '../../program/laws/check.ts';
import { type LawReport, lawBlob } from '../../program/laws/report.ts';
import { combinesNothing, exampleLines, lawCode } from '../../program/laws/text.ts';
import { dataDirectory } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import { jobWords, type NamedJob } from './print-forecast.ts';
import type { JobConnection } from './run-job.ts';

/**
 * Checks the laws of a program on a few items of its job, unless that was already done. If the
 * check is inconclusive, the job passes, and the returned lines are printed when it is submitted.
 * @throws CliError with the code of the law that is refuted
 */
export async function passLaws(
  options: JobOptions,
  { executor, scratch }: Pick<JobConnection, 'executor' | 'scratch'>,
  job: NamedJob,
  context: Context,
): Promise<readonly string[]> {
  const { output, signal } = context;
  const startedAt = performance.now();
  const remembered = await rememberedBy(context);
  const broke = (): void =>
    output.note(
      `a law is broken; making the example small, at most ${shrinkMsMax / 1_000} s and what runs then`,
    );
  const status = await lawsBefore(options, { executor, scratch, remembered, signal, broke });
  if (status === null) return [];
  const { report, check } = status;
  const ms = Math.round(performance.now() - startedAt);
  switch (report.verdict) {
    case 'refuted':
      throw refusal(options, report, job);
    case 'untested':
      // The bundled programs have their own tests, which show that the order of values does not
      // matter.
      return options.program.bundled ? [] : untestedLines(status, job);
    case 'none-found': {
      const when = check === null ? 'checked before' : `${ms} ms`;
      output.detail(`laws: no counterexample in ${report.runs} statements (${when})`);
      return [];
    }
  }
}

/** Caches the result of `program check` if it refutes a law or can replace the check before a job. */
export async function rememberCheck(
  { report, blob }: Check,
  parameters: Uint8Array,
  context: Pick<Context, 'environment' | 'resolvePath'>,
): Promise<void> {
  if (report.verdict !== 'refuted' && (blob === null || !standsForQuick(report))) return;
  const remembered = await rememberedBy(context);
  await remembered.write(report.program as Cid, parameters, blob ?? lawBlob(report));
}

/** Environment variables that determine a user's folders. */
const homeNames = ['HOME', 'USERPROFILE', 'LOCALAPPDATA'];

/** Opens the cache of earlier results in the user's cache folder, or a no-op cache if there is none. */
async function rememberedBy(
  context: Pick<Context, 'environment' | 'resolvePath'>,
): Promise<ReportCache> {
  const data = dataDirectory(context, undefined);
  if (data !== null) return rememberedIn(join(data, 'cache', 'laws'));
  // Without a home folder in the environment, nothing is cached.
  if (homeNames.every((name) => context.environment[name] === undefined)) return forgetful;
  const folder = await cacheFolder().catch(() => null);
  return folder === null ? forgetful : rememberedIn(join(folder, 'laws'));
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

function untestedWhy({ report, check, late }: LawStatus): string {
  const { bounds, pool } = report;
  const each = formatFuel(bounds.callFuel);
  if (late) return `the look before a job ends after ${checkMsMax / 1_000} seconds`;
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

function refusal(
  { program }: JobOptions,
  { example, seed, runs }: LawReport,
  job: NamedJob,
): CliError {
  const { law } = example!;
  const lines = exampleLines(example!).join('\n');
  return new CliError({
    code: lawCode(law),
    message: `${program.name} is refuted: it breaks a law (${law}; seed ${seed}, ${runs} runs)\n${lines}`,
    hint:
      `A job of it could come to no result, or to one of its cut and order alone. More values: anwansi program check ${jobWords(job)}\n` +
      `To submit it all the same: --unchecked.\nMore: anwansi explain ${lawCode(law)}`,
    exitCode: exitCodes.refuted,
  });
}

// The progress display for a law check that takes a noticeable time.

/** Milliseconds before progress is shown, and between two updates. */
const quietMs = 2_000;
const tickMs = 500;

/** A running check. */
export type CheckProgress = {
  readonly trying: (count: number) => void;
  /** Reports that a law is violated and the counterexample is being shrunk. */
  readonly broke: () => void;
  readonly end: () => void;
};

/** Starts the display: a few lines redrawn in place on a terminal, otherwise one line per stage. */
export function checkProgress(output: Pick<Output, 'progress'>, runs: number): CheckProgress {
  const startedAt = performance.now();
  const shown = output.progress();
  let tried = 0;
  let broken = false;
  const timer = setInterval(() => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < quietMs) return;
    shown.show({
      state: broken ? 'a law is broken: making its example small' : 'checking the laws',
      elapsedMs,
      lanes: [],
      subtasks: { done: tried, total: broken ? 0 : runs, name: 'statements' },
      bound: null,
      guess: null,
      awaited: null,
    });
  }, tickMs);
  return {
    trying: (count) => {
      tried = count;
    },
    broke: () => {
      broken = true;
    },
    end: () => {
      clearInterval(timer);
      shown.end();
    },
  };
}
