/** Prepares a job whose result consists of files, and writes those files to a folder or a store. */
import { hex } from '../../../protocol/bytes.ts';
import { largeRewriterVersion, rewriterVersion } from '../../../protocol/params.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { oneLine } from '../../base/text.ts';
import { filesFor, isPrefix, type OutputFile, unwritten } from '../../engines/outputs/files.ts';
import { withKeeper } from '../../engines/outputs/link.ts';
import { invalidOptions, JobError } from '../../program/job-error.ts';
import { growingSubtasks } from '../../program/kept-outputs.ts';
import { readKeeper } from '../../program/linked-modules.ts';
import { hasFiles, programOutput } from '../../program/output.ts';
import type { Program } from '../../program/program.ts';
import { judgeProgram } from '../../sandbox/executor/program.ts';
import type { Client } from '../http/http.ts';
import type { EngineContext, JobWork } from './engine.ts';
import { deliver, type FileDelivery } from './fetch-outputs.ts';

export type OutputRequest = {
  /** Where the result goes: a file, or a folder or object store prefix for a result of files. */
  readonly out?: string | undefined;
  readonly detach?: boolean | undefined;
  readonly since?: string | undefined;
};

/** Rejects an object store prefix as the target of a result that is not files. @throws JobError */
export function refusePrefix(
  out: string | undefined,
  { option }: Pick<EngineContext, 'option'>,
): void {
  if (!isPrefix(out)) return;
  const message = `${option('out')} ${out}: only output files can be written to an object store`;
  throw invalidOptions(message, 'Name a file for this result.');
}

/** Seats keep files only for days. A bundle is used for longer, so it must contain the files itself. */
export function keepsFiles({ out, detach = false, since }: OutputRequest): boolean {
  return since === undefined && (out !== undefined || detach);
}

/**
 * Prepares a program whose result may consist of files. If the files are fetched, now or after the
 * submitter has detached, the seats store any that do not fit into the result.
 * @throws JobError OUTPUT_UNWRITABLE; StoreError
 */
export async function withOutputs(
  given: Program,
  request: OutputRequest,
  context: EngineContext,
): Promise<Pick<JobWork, 'program' | 'defaultSubtasks' | 'outputs'>> {
  const { out } = request;
  const program = keepsFiles(request) ? await keeping(given) : given;
  const kind = programOutput(program.bytes);
  const isGrowing = kind === 'joined' || kind === 'files';
  const work = { program, defaultSubtasks: isGrowing ? growingSubtasks : undefined };
  if (!hasFiles(program.bytes)) refusePrefix(out, context);
  if (!hasFiles(program.bytes) || out === undefined) return work;
  await context.host.checkSink(out);
  return { ...work, outputs: out };
}

/**
 * Links the keeper into a program. If the program has no room for it, the program is returned
 * unchanged, and its files must fit into the result.
 */
async function keeping(program: Program): Promise<Program> {
  // The keeper wraps `anw_map`, so `anw_decode` would receive values that it does not expect.
  if (programOutput(program.bytes) !== 'files' || program.exports.encodes) return program;
  const bytes = withKeeper(program.bytes, await readKeeper());
  const rewriter = program.firstRefusal === undefined ? rewriterVersion : largeRewriterVersion;
  return judgeProgram(bytes, rewriter).kind === 'ok' ? { ...program, bytes } : program;
}

/** A verified job, and the node that has its files. */
export type OutputsOfJob = {
  readonly audit: Pick<Audit, 'receipt' | 'jobId'>;
  readonly node: Client;
};

/** Number of renamed files that get a warning each. */
const warningCountMax = 20;

/**
 * Writes the files that are missing from `out`, and returns all files of the result.
 * @param job - Null for the result of a bundle, which contains its files.
 * @throws JobError OUTPUT_UNWRITABLE, OUTPUTS_MISSING; StoreError
 */
export async function writeOutputs(
  out: string,
  result: Uint8Array,
  job: OutputsOfJob | null,
  { host, signal, emit }: Pick<EngineContext, 'host' | 'signal' | 'emit'>,
): Promise<readonly OutputFile[]> {
  const files = filesFor(out, result);
  const source = job && {
    job: hex(job.audit.jobId!),
    receipt: job.audit.receipt!,
    node: job.node,
    retryPolicy: { signal, away: () => emit({ kind: 'node-away' }) },
  };
  const renamed = files.filter(({ path, place }) => path !== place);
  for (const { path, place } of renamed.slice(0, warningCountMax)) {
    const text = oneLine(`${path} is also a folder, so the file is written as ${place}`);
    emit({ kind: 'warning', text });
  }
  const total = files.length;
  const delivery = await deliver(files, await host.openSink(out), source, (count) =>
    emit({ kind: 'writing', files: count, total }),
  );
  if (delivery.missing.length > 0) throw missing(delivery, total);
  if (delivery.refusals.length > 0) throw unwritten(out, delivery.refusals);
  if (delivery.present > 0)
    emit({ kind: 'note', text: `${delivery.present} of the files already existed` });
  return files;
}

function missing({ missing: files, overflowed }: FileDelivery, total: number): JobError {
  const isDropped = overflowed > 0;
  const why = isDropped
    ? `${overflowed} were dropped, because the items of their subtask wrote more than 16 MiB together`
    : 'no validator provides them';
  return new JobError({
    code: 'OUTPUTS_MISSING',
    message: `${files.length} of ${total} files are missing, such as ${oneLine(files[0]!.path)}: ${why}`,
    isDropped,
  });
}
