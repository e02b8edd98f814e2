/** Writes the files of a job's result to `--out`, and prints the progress and how to resume. */
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { shellWord } from '../../base/text.ts';
import type { Emit } from '../../client/jobs/events.ts';
import { type OutputsOfJob, writeOutputs } from '../../client/jobs/outputs.ts';
import { filesFor } from '../../engines/outputs/files.ts';
import { openHost } from '../../job-host/host.ts';
import { JobError } from '../../program/job-error.ts';
import { toldAway } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { shortWorkMs } from '../frame/print-work.ts';
import type { Present } from './print-run.ts';

/**
 * @param job - Null for the result of a bundle. Its `url` is null for an embedded network.
 * @throws JobError OUTPUT_UNWRITABLE, OUTPUTS_MISSING; StoreError
 */
export async function writeFiles(
  out: string,
  result: Uint8Array,
  job: (OutputsOfJob & { readonly url: string | null }) | null,
  context: Context,
): ReturnType<Present> {
  const { output, signal } = context;
  const files = filesFor(out, result);
  const isHeld = files.every(({ bytes }) => bytes !== null);
  const again =
    job?.url == null
      ? 'The embedded network has stopped. Run the job again.'
      : `To resume: anwansi job result ${hex(job.audit.jobId!)} --out ${shellWord(out)} --api ${job.url}`;
  if (!isHeld && job?.url != null) {
    output.detail(`fetching ${files.length} files from the validators. ${again}`);
    context.onExit(() => {
      if (signal.aborted) output.note(again);
    });
  }
  const startedAt = performance.now();
  const progress = output.progress();
  const showWritten = (done: number): void => {
    const elapsedMs = performance.now() - startedAt;
    const subtasks = { done, total: files.length, name: 'files' };
    if (elapsedMs >= shortWorkMs) progress.show({ state: 'writing', elapsedMs, subtasks });
  };
  const emit: Emit = (event) => {
    if (event.kind === 'writing') showWritten(event.files);
    if (event.kind === 'note') output.detail(event.text);
    if (event.kind === 'warning') output.warn(event.text);
    if (event.kind === 'node-away') toldAway(job!.node.url, context)();
  };
  try {
    await writeOutputs(out, result, job, { host: openHost({ ...context, emit }), signal, emit });
  } catch (error) {
    if (!(error instanceof JobError)) throw error;
    const { code, message, detail } = error;
    if (code === 'OUTPUT_UNWRITABLE' && isHeld) throw error;
    const remedy = detail.isDropped
      ? 'Run the job again on the inputs of the missing files, with --subtasks 65536.'
      : again;
    const hint = code === 'OUTPUTS_MISSING' ? `${remedy}\nMore: anwansi explain ${code}` : again;
    throw new JobError({ code, message, hint }, { cause: error });
  } finally {
    progress.end();
  }
  return {
    shown: utf8(`result ${files.length} ${files.length === 1 ? 'file' : 'files'} in ${out}\n`),
    fields: { result: { bytes: result.length, file: out, files: files.length } },
  };
}
