/** Prints the progress of work that runs in stages, and the error that stops it. */
import { hex } from '../../../protocol/bytes.ts';
import { codeEntry } from '../../base/codes.ts';
import { oneLine } from '../../base/text.ts';
import type { PipelineEvent } from '../../client/jobs/events.ts';
import type { JobError } from '../../program/job-error.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { Output, Progress } from '../frame/output.ts';
import { executionWork } from '../frame/print-work.ts';
import type { JobConnection } from './embedded-network.ts';
import { foreseenDocument, unpaidLine } from './print-forecast.ts';
import { acceptedShare, jobProgress } from './print-job.ts';

export type StagePrinter = {
  readonly print: (event: Extract<PipelineEvent, { readonly kind: 'stage' }>) => void;
  /** The id of a job that has not ended; null if there is none. */
  readonly running: () => Uint8Array | null;
  readonly end: () => void;
};

type RunningJob = {
  readonly id: Uint8Array;
  readonly items: number;
  readonly inputBytes: number;
  readonly share: number;
};

/** Shows one display for all jobs that are running and, with `-v`, a line for each job. */
export function stagePrinter(
  { executed, url }: JobConnection,
  { output, signal, onExit }: Context,
): StagePrinter {
  const jobs = new Map<number, RunningJob>();
  let progress: Progress | null = null;
  let startedAt: number | null = null;
  const show = (): void => {
    const elapsedMs = performance.now() - startedAt!;
    const sum = (of: (job: RunningJob) => number): number =>
      [...jobs.values()].reduce((all, job) => all + of(job), 0);
    const items = sum((job) => job.items);
    const share = sum((job) => job.share * job.items) / items;
    const work = executionWork({
      items,
      inputBytes: sum((job) => job.inputBytes),
      share,
      isSteady: false,
      elapsedMs,
    });
    if (work === undefined) return;
    progress ??= jobProgress(output);
    progress.show({ state: 'running', elapsedMs, work });
  };
  onExit(() => {
    if (startedAt !== null && url !== null && signal.aborted)
      output.warn(
        'the query is stopped: stages that were submitted finish and are paid for, but no later stage starts',
      );
  });
  return {
    print: ({ number, label, step }) => {
      if (step.kind === 'submitted') {
        const { id, items, inputBytes } = step.prepared;
        startedAt ??= performance.now();
        jobs.set(number, { id, items, inputBytes, share: 0 });
        output.detail(oneLine(`stage: ${label} (job ${hex(id.subarray(0, 4))})`));
      } else if (step.kind === 'seen' && step.sighting.job !== null) {
        const { id } = step.prepared;
        const share = executed?.(id).share ?? acceptedShare(step.sighting.job);
        jobs.set(number, { ...step.prepared, share });
        show();
      } else if (step.kind === 'finished') jobs.delete(number);
    },
    running: () => jobs.values().next().value?.id ?? null,
    end: () => progress?.end(),
  };
}

/**
 * Says what was paid for before an error stopped the stages.
 * @param fields - The JSON document of the jobs that have ended.
 */
export function stoppedStages(error: JobError, output: Output, fields: object = {}): CliError {
  const { code, message } = error;
  const { job = null, hint, stopped } = error.detail;
  const { jobs, failure: found } = stopped!;
  const { length } = jobs;
  const failure = found !== null && 'what' in found ? foreseenDocument(found) : found;
  if (output.json)
    output.result(
      { ...fields, job, state: length === 0 ? 'refused' : 'failed', result: null, jobs, failure },
      '',
    );
  const entry = codeEntry(code);
  const remedy =
    found?.class === 'out-of-fuel' && code.endsWith('ITEM_FAILED')
      ? 'Raise --fuel, or leave it out.'
      : entry?.remedy;
  const lines = [
    hint ?? (code === 'SQL_FAILED' ? undefined : remedy),
    length === 0 ? unpaidLine : `${length} ${length === 1 ? 'job was' : 'jobs were'} paid for.`,
    `More: anwansi explain ${code}`,
  ];
  const exitCode = entry?.exitCode ?? exitCodes.jobFailed;
  return new CliError(
    { code, message, hint: lines.filter(Boolean).join('\n'), exitCode },
    { cause: error },
  );
}
