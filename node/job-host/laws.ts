/** Rejects a program that breaks the laws before its job is submitted, and caches the result. */

import { join } from 'node:path';
import { cacheFolder } from '../base/paths.ts';
import type { DataUser } from '../client/data-sets/open.ts';
import type { Emit } from '../client/jobs/events.ts';
import type { JobOptions, Submitter } from '../client/jobs/prepare.ts';
import {
  forgetful,
  lawsBefore,
  type ReportCache,
  rememberedIn,
} from '../client/preflight/laws/cache.ts';
import { combinesNothing, exampleLines, lawCode } from '../client/preflight/laws/text.ts';
import { admittedProgram } from '../program/admitted.ts';
import { JobError } from '../program/job-error.ts';
import { isPythonProgram } from '../program/kind.ts';
import type { LawFinder } from '../verifier/request.ts';

type CacheOwner = Pick<DataUser, 'dataDir' | 'environment'>;

/**
 * Checks the laws of a program on a few items of its job, unless that was already done. If the check
 * is inconclusive, the job passes, and the event says so.
 * @throws JobError with the code of the law that is refuted
 */
export async function checkJobLaws(
  job: Pick<JobOptions, 'program' | 'parameters' | 'input'>,
  { executor, files }: Pick<Submitter, 'executor' | 'files'>,
  user: CacheOwner & { readonly signal: AbortSignal; readonly emit: Emit },
): Promise<void> {
  const { signal, emit } = user;
  const startedAt = performance.now();
  const remembered = await lawCache(user);
  const broke = (): void => emit({ kind: 'law-broken' });
  const onStart = (): void => {
    // Only this check takes long enough for a user to wonder.
    if (isPythonProgram(job.program))
      emit({
        kind: 'note',
        text: 'checking that the order of combining does not change the result',
      });
  };
  const status = await lawsBefore(job, { executor, files, remembered, signal, broke, onStart });
  if (status === null) return;
  const { verdict, example, seed, runs } = status.report;
  if (verdict === 'refuted') {
    const { law } = example!;
    const lines = exampleLines(example!).join('\n');
    const message = `${job.program.name} is refuted: it breaks a law (${law}; seed ${seed}, ${runs} runs)\n${lines}`;
    throw new JobError({ code: lawCode(law), message, law });
  }
  // The example programs have their own tests, which show that the order of values does not matter.
  if (verdict === 'untested' && job.program.bundled) return;
  // A statement holds if both of its sides fail, but a check with only such statements tested nothing.
  const report = combinesNothing(status.report)
    ? ({ ...status.report, verdict: 'untested' } as const)
    : status.report;
  const elapsedMs = Math.round(performance.now() - startedAt);
  emit({ kind: 'laws-checked', status: { ...status, report }, elapsedMs });
}

/** The same check for a verifier, which trusts no cache. */
export const findBrokenLaw: LawFinder = async (
  { program, parameters, input },
  executor,
  signal,
) => {
  const status = await lawsBefore(
    { program: admittedProgram(program), parameters: new TextDecoder().decode(parameters), input },
    { executor, files: executor.files, remembered: forgetful, signal },
  );
  if (status === null) return { law: null, isTested: false };
  const { verdict, example } = status.report;
  return {
    law: verdict === 'refuted' ? example!.law : null,
    isTested: verdict !== 'untested' && !combinesNothing(status.report),
  };
};

/** Environment variables that determine a user's folders. */
const homeNames = ['HOME', 'USERPROFILE', 'LOCALAPPDATA'];

/** Opens the cache of earlier results in the user's cache folder, or a no-op cache if there is none. */
export async function lawCache({ dataDir, environment }: CacheOwner): Promise<ReportCache> {
  if (dataDir !== null) return rememberedIn(join(dataDir, 'cache', 'laws'));
  // Without a home folder in the environment, nothing is cached.
  if (homeNames.every((name) => environment[name] === undefined)) return forgetful;
  const folder = await cacheFolder().catch(() => null);
  return folder === null ? forgetful : rememberedIn(join(folder, 'laws'));
}
