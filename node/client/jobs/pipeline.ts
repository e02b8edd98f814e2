/**
 * The pipeline that takes a request of a command or of the library to its verified result.
 *
 * An *engine* (`program/`, `sql/`, `exec/`, `python/`; see `engine.ts`) turns a request into *work*: a program
 * and its input. The caller adds the settings and opens a *session* with a node. Then the steps are:
 *
 * 1. Check that the program's `combine` obeys the laws, and list the items of a data set. Both need
 *    files, so the *host* does them (`host.ts`).
 * 2. Prepare (`prepare.ts`): upload the program and its input, run a few items here, and derive the
 *    fuel limits, the deadlines and the fee. `submit.ts` refuses a job that would fail, before it costs anything.
 * 3. Submit and follow (`follow.ts`): wait until the chain has ended the job, and submit it again if
 *    it was lost.
 * 4. Verify (`submit.ts`): fetch the receipt and audit it here, because the node is not trusted. If
 *    the job failed, `explain-failure.ts` finds out why.
 *
 * An engine may first *arrange* its work: it reads the input, and then either describes one job, or runs
 * steps 2 to 4 for each of several *stages* and returns one receipt for all of them.
 *
 * With `since`, steps 2 to 4 run for each part of a data set that earlier receipts do not cover
 * (`since.ts`). Callers save the receipt first, and then fetch output files (`outputs.ts`).
 *
 * Progress is reported as events (`events.ts`). Nothing here prints or imports a module of Node.
 * `library.ts` wraps the pipeline in a promise, and `generator.ts` in a generator.
 */
import { checkParameters } from '../../program/input.ts';
import { JobError } from '../../program/job-error.ts';
import type { EngineWork } from './arrangement.ts';
import type { Explanation } from './engine.ts';
import { explainFailure } from './explain-failure.ts';
import type { JobPlan, JobSession } from './plan.ts';
import { isGenerated, type PreparedJob } from './prepare.ts';
import { checkSince, runSince, type VerifiedBundle } from './since.ts';
import { type EndedJob, finishJob, submitJob } from './submit.ts';

export type PipelineOutcome =
  /** The job was submitted, and continues without the submitter. */
  | { readonly kind: 'detached'; readonly prepared: PreparedJob }
  /** With `since`, this is a job that ended without a result, and so stopped the run. */
  | { readonly kind: 'ended'; readonly job: EndedJob; readonly explanation: Explanation }
  | { readonly kind: 'bundle'; readonly bundle: VerifiedBundle };

/** Checks what can be checked before a network is started or contacted. @throws an error with a code */
export async function checkPlan(
  plan: JobPlan,
  context: Pick<JobSession, 'host' | 'option'>,
): Promise<void> {
  checkParameters(plan.parameters);
  isGenerated(plan);
  if (plan.since !== undefined) await checkSince(plan, plan.since, context);
}

/** Runs a plan that has passed {@link checkPlan}. @throws an error with a code; the signal's reason */
export async function runPipeline(
  given: JobPlan & EngineWork,
  session: JobSession,
): Promise<PipelineOutcome> {
  try {
    return await runWork(given, session);
  } catch (error) {
    const isCut = error instanceof JobError && error.code === 'PROGRAM_CUT_DEPENDENT';
    if (!isCut || given.uncut === undefined) throw error;
    const text = 'the result depends on where the input is cut, so the input runs as one item';
    session.emit({ kind: 'note', text });
    return runWork({ ...given, ...(await given.uncut()) }, session);
  }
}

async function runWork(given: JobPlan & EngineWork, session: JobSession): Promise<PipelineOutcome> {
  const startedAt = Date.now();
  const arranged = await given.arrange?.(given, session);
  if (arranged?.kind === 'stages')
    return { kind: 'ended', job: await arranged.run(), explanation: {} };
  const arrangeMs = Date.now() - startedAt;
  const plan = { ...given, ...arranged?.changes };
  if (!plan.isLawful) {
    // The check would consume a stream, which can be read only once.
    const isStream = plan.input?.files.some(({ bytes }) => bytes === null) ?? false;
    if (plan.unchecked || isStream) session.emit({ kind: 'laws-skipped' });
    else await session.host.checkLaws(plan, session);
  }
  const items = (await plan.data?.listItems(plan, session)) ?? null;
  const ended = async (job: EndedJob, indexes: readonly number[]): Promise<PipelineOutcome> => {
    const readItem =
      items === null ? arranged?.readItem : (at: number) => items.readItem(indexes[at]!);
    const explanation = await explainFailure(plan, job, readItem, session);
    return { kind: 'ended', job, explanation };
  };
  const noteOn = (result: Uint8Array | null | undefined): void => {
    const text = result && plan.resultNote?.(result);
    if (text != null) session.emit({ kind: 'note', text });
  };
  if (plan.since !== undefined) {
    const end = await runSince(plan, plan.since, items, session);
    if (end.kind === 'bundle') noteOn(end.bundle.result);
    return end.kind === 'bundle' ? end : ended(end.job, end.indexes);
  }
  const indexes = items?.all.map((_, index) => index) ?? [];
  const supplied = plan.supplied ?? (await items?.inputOf(indexes));
  const submitted = await submitJob({ ...plan, supplied }, session);
  if (plan.detach) return { kind: 'detached', prepared: submitted.prepared };
  const job = await finishJob(
    { ...submitted, prepareMs: arrangeMs + submitted.prepareMs },
    session,
  );
  noteOn(job.audited?.conclusion.result);
  return ended(job, indexes);
}
