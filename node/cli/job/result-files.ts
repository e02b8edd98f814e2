/** Writes the files of a job's result to the folder or object store prefix given by `--out`. */
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { largeRewriterVersion, rewriterVersion } from '../../../protocol/params.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import type { Client } from '../../client/http/http.ts';
import { deliver, type FileDelivery } from '../../client/jobs/output-files.ts';
import { judgeProgram } from '../../executor/program.ts';
import type { FileSink } from '../../outputs/files.ts';
import { withKeeper } from '../../outputs/link.ts';
import { growingSubtasks } from '../../program/kept-outputs.ts';
import { readKeeper } from '../../program/linked-modules.ts';
import { hasFiles, programOutput } from '../../program/output.ts';
import type { Program } from '../../program/program.ts';
import { oneLine, shellWord } from '../../text.ts';
import { toldAway } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { shownCount } from '../frame/print-work.ts';
import { checkFolder, filesFor, folderSink, isPrefix, unwritten } from '../verify/result-folder.ts';
import type { Present } from './print-run.ts';

type OutValues = { readonly out: string | undefined };

type PreparedOutputs = {
  readonly values: OutValues;
  readonly program: Program;
  readonly defaultSubtasks: number | undefined;
  readonly present?: Present;
};

/**
 * Rejects an object store prefix as the target of a result that is not files. @throws CliError USAGE
 */
export function refusePrefix(out: string | undefined): void {
  if (isPrefix(out))
    throw usageError(`--out ${out}: only files go to a store`, 'Name a file for this result.');
}

/**
 * Prepares the options of a job whose result may consist of files. If the files go to `--out`, now or
 * after `--detach`, the seats store any that do not fit into the result.
 * @throws CliError OUTPUT_UNWRITABLE; StoreError
 */
export async function outputOptions(
  given: Program,
  { out, detach, since }: OutValues & { detach: boolean; since: string | undefined },
  context: Context,
): Promise<PreparedOutputs> {
  // Seats keep files only for days. A bundle is used for longer, so it must contain the files itself.
  const isKept = since === undefined && (out !== undefined || detach);
  const program = isKept ? await keeping(given) : given;
  const kind = programOutput(program.bytes);
  const isGrowing = kind === 'joined' || kind === 'files';
  const made = { program, defaultSubtasks: isGrowing ? growingSubtasks : undefined };
  if (!hasFiles(program.bytes)) refusePrefix(out);
  if (!hasFiles(program.bytes) || out === undefined) return { values: { out }, ...made };
  if (isPrefix(out)) await sinkOf(out, context);
  else await checkFolder(out);
  if (detach) context.output.note(`--out is not written now: use anwansi job result JOB --out`);
  const present: Present = (result, job) => writeFiles(out, result, job, context);
  return { values: { out: undefined }, ...made, present };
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

async function sinkOf(out: string, context: Context): Promise<FileSink> {
  if (!isPrefix(out)) return folderSink(out, true);
  return (await import('../../outputs/store.ts')).storeSink(out, context);
}

/** A verified job, and the node that has its files. */
export type FilesOfJob = {
  readonly audit: Pick<Audit, 'receipt' | 'jobId'>;
  readonly node: Client;
  /** Null for an embedded network, which ends with the command. */
  readonly url: string | null;
};

/**
 * Writes the files that are missing from `out`.
 * @param of - Null for the result of a bundle, which contains its files.
 * @throws CliError OUTPUT_UNWRITABLE, OUTPUTS_MISSING; StoreError
 */
export async function writeFiles(
  out: string,
  result: Uint8Array,
  of: FilesOfJob | null,
  context: Context,
): ReturnType<Present> {
  const { output, signal } = context;
  const files = filesFor(out, result);
  const url = of?.url ?? null;
  const source = of && {
    job: hex(of.audit.jobId!),
    receipt: of.audit.receipt!,
    node: of.node,
    patience: { signal, away: toldAway(of.node.url, context) },
  };
  const isHeld = files.every(({ bytes }) => bytes !== null);
  const again =
    url === null
      ? 'Its network ended with this command: run the job again.'
      : `To go on: anwansi job result ${source!.job} --out ${shellWord(out)} --api ${url}`;
  if (!isHeld && url !== null)
    output.note(`fetching ${files.length} files from the seats. ${again}`);
  for (const { path, place } of files.filter((one) => one.path !== one.place).slice(0, 20))
    output.warn(oneLine(`${path} is also a folder, so the file is written as ${place}`));
  const shown = shownCount('writing', files.length, output);
  try {
    const delivery = await deliver(files, await sinkOf(out, context), source, shown.done);
    if (delivery.missing.length > 0) throw missing(delivery, files.length, again);
    if (delivery.refusals.length > 0) throw unwritten(out, delivery.refusals);
    if (delivery.present > 0) output.note(`${delivery.present} of the files were there already`);
  } catch (error) {
    if (isHeld || !(error instanceof CliError) || error.code !== 'OUTPUT_UNWRITABLE') throw error;
    throw new CliError({ ...error.detail, message: error.message, hint: again }, { cause: error });
  } finally {
    shown.end();
  }
  return {
    shown: utf8(`result ${files.length} ${files.length === 1 ? 'file' : 'files'} in ${out}\n`),
    fields: { result: { bytes: result.length, file: out, files: files.length } },
  };
}

function missing(
  { missing: files, overflowed }: FileDelivery,
  all: number,
  again: string,
): CliError {
  const code = 'OUTPUTS_MISSING';
  const why =
    overflowed > 0
      ? `${overflowed} were dropped, because the items of their subtask put out more than 16 MiB together`
      : 'no seat gives them';
  const remedy = overflowed > 0 ? 'Run their inputs again, with --subtasks 65536.' : again;
  return new CliError({
    code,
    message: `${files.length} of ${all} files are missing, such as ${oneLine(files[0]!.path)}: ${why}`,
    hint: `${remedy}\nMore: anwansi explain ${code}`,
    exitCode: exitCodes.network,
  });
}
