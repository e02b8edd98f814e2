/** The code shared by `anwansi verify` and `anwansi-verify`: reads the user's files and prints the report. */

import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { utf8 } from '../../../protocol/bytes.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { claimedJob } from '../../../protocol/receipt/job/bundle.ts';
import { sourceOf } from '../../../protocol/receipt/job/question.ts';
import { mapLimit } from '../../base/async.ts';
import { shellWord } from '../../base/text.ts';
import { digestOf, filesFor, unwritten } from '../../engines/outputs/files.ts';
import { checkFolder, folderSink } from '../../engines/outputs/folder.ts';
import { findFiles, findLinkedFiles } from '../../program/find-files.ts';
import { hasFiles } from '../../program/output.ts';
import { VerifyError } from '../../verifier/error.ts';
import type { JobReport } from '../../verifier/jobs/chain.ts';
import { fileKindOf, fileKinds } from '../../verifier/kinds.ts';
import type { FileContent, ReaderCopies, VerifyRequest } from '../../verifier/request.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { openingFileBytesMax } from '../../verifier/tables/openings.ts';
import { sideFileCheck } from '../../verifier/tables/table-input.ts';
import { type VerifyReport, verifyFile } from '../../verifier/verify.ts';
import { usageError } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { printReport } from './print-report.ts';
import { programBeside } from './read-proof.ts';

/**
 * Reads a file that could be a program; null for a folder, a missing file, or a file that is too
 * large.
 */
export async function readProgramFile(path: string): Promise<Uint8Array | null> {
  const found = await stat(path).catch(() => null);
  if (found?.isFile() !== true || found.size > largeProgramBytesMax) return null;
  return new Uint8Array(await readFile(path));
}

/** Loads the programs saved next to the receipts that do not include their program. */
export async function savedPrograms(
  receipts: readonly FileContent[],
): Promise<readonly Uint8Array[]> {
  const lacking = receipts.filter(({ bytes }) => claimedJob(bytes)?.lacking);
  const found = await Promise.all(lacking.map(({ name }) => readProgramFile(programBeside(name))));
  return found.filter((program) => program !== null);
}

export type SideFilePaths = {
  readonly file: readonly string[];
  readonly table: string | undefined;
  readonly rows: readonly string[];
  readonly opening?: readonly string[] | undefined;
};

export async function readSideFiles({
  file,
  table,
  rows,
  opening = [],
}: SideFilePaths): Promise<ReaderCopies> {
  if (table === undefined && rows.length > 0)
    throw usageError(
      '--rows needs --table',
      'For a job, give --table RECEIPT.table, which was saved beside its receipt. To repeat a scan, leave out --rows: --reexecute fetches them from a node.',
    );
  return {
    file: await findLinkedFiles(file),
    table: table === undefined ? undefined : new Uint8Array(await readFile(table)),
    rows: rows.length === 0 ? [] : await findFiles(rows, { mayBeEmpty: true }),
    opening: await Promise.all(opening.map(readOpeningFile)),
  };
}

/** Reads only one byte more than an opening can have, because a device may never end. */
async function readOpeningFile(name: string): Promise<FileContent> {
  const bytes = await buffer(createReadStream(name, { end: openingFileBytesMax }));
  return { name, bytes: new Uint8Array(bytes) };
}

/** The output paths of `--out` and `--source`. */
export type ResultTargets = { readonly out: string | null; readonly source: string | null };

/**
 * Verifies a file, saves what it proves, and prints the report.
 * @param beforePrinting - Called with the report before it is printed.
 * @throws CliError USAGE; TableError, after printing, if the side file prevented verification
 */
export async function verifyAndPrint(
  bytes: Uint8Array,
  request: VerifyRequest,
  targets: ResultTargets,
  output: Output,
  beforePrinting: (report: VerifyReport) => Promise<void> = async () => {},
): Promise<VerifyReport> {
  await checkTargets({ name: request.name, bytes }, targets);
  const report = await verifyFile(bytes, request).catch((error: unknown) => {
    if (!(error instanceof VerifyError)) throw error;
    const flag = error.detail.option === null ? 'that option' : `--${error.detail.option}`;
    throw usageError(error.message, `Correct ${flag}, or leave it out.`);
  });
  await beforePrinting(report);
  const job = report.kind === 'chain' ? report.steps[0]! : report;
  // A requirement is judged for the whole chain, so its first step does not show it.
  const isUnmet = report.findings.some(
    ({ check, code }) => check === 'requirement' && code !== null,
  );
  if ('outputs' in job) await saveProved(isUnmet ? { ...job, result: null } : job, targets, output);
  printReport(report, targets.out, output);
  if (request.copies.table === undefined) await mentionSideFile(request.name, output);
  // Version 0.2 reported these findings as errors, and scripts may still look for the error codes.
  const refusal = report.findings.find(({ check }) => check === sideFileCheck);
  if (refusal !== undefined && report.code === refusal.code)
    throw new TableError(refusal.code!, refusal.because);
  return report;
}

/** A receipt does not say that its job read a table, so the report alone would suggest `--input`. */
async function mentionSideFile(receipt: string, output: Output): Promise<void> {
  const path = `${receipt}.table`;
  if ((await stat(path).catch(() => null)) === null) return;
  output.note(
    `To check which network table the job read, add --table ${shellWord(path)}. Pass an export of that table with --rows instead of --input.`,
  );
}

/** Refuses a target that cannot be written, before a large input is read. */
async function checkTargets(
  { name, bytes }: FileContent,
  { out, source }: ResultTargets,
): Promise<void> {
  if ((out ?? source) === null) return;
  const { noun, hasResult } = fileKinds[fileKindOf(bytes)!];
  if (!hasResult)
    throw out === null
      ? usageError(`${name} is ${noun}: it has no source`, 'Leave out --source.')
      : usageError(`${name} is ${noun}: it has no result`, 'Leave out --out.');
  const claimed = claimedJob(bytes);
  // Without the program, it is not known yet whether the result is a folder.
  if (out !== null && claimed?.lacking === null)
    await (hasFiles(claimed.program) ? checkFolder(out) : checkTarget(out));
  if (out !== null && fileKindOf(bytes) === 'staged') await checkTarget(out);
  if (source !== null) await checkTarget(source);
}

async function saveProved(
  { audit, result, proved, python, verdict }: JobReport,
  { out, source }: ResultTargets,
  output: Output,
): Promise<void> {
  if (out !== null && result === null) output.warn(`${out} was not written: there is no result`);
  // The file names are untrusted, so they must not overwrite any of the user's files.
  else if (out !== null)
    await (proved!.hasFiles ? writeFolder(out, result!, false) : writeTarget(out, result!));
  if (proved?.rows && /\.(csv|tsv|jsonl|parquet|xlsx)$/i.test(out ?? ''))
    output.warn(
      `${out} contains JSON, exactly as in the receipt; the audit page can save the result as CSV`,
    );
  if (source === null) return;
  if (python?.source != null && verdict !== 'refuted')
    return writeTarget(source, utf8(python.source));
  const carried = audit.question && sourceOf(audit.receipt!.program);
  if (carried === null)
    return output.warn(`${source} was not written: the receipt has no verified source code`);
  await writeTarget(source, utf8(carried.text));
  const what = carried.isWhole ? 'the source' : 'the functions, without the other statements,';
  output.note(
    `${source} contains ${what} embedded in the program; use --program to check that this code is what ran`,
  );
}

/** The file that is written when a result contains only the hashes of its files. */
const sumsName = 'SHA256SUMS';

/**
 * Writes the files contained in a receipt or, if it has only their hashes, a checksum file.
 * @returns The number of files written.
 * @throws JobError OUTPUT_UNWRITABLE
 */
export async function writeFolder(
  folder: string,
  result: Uint8Array,
  replaces: boolean,
): Promise<number> {
  const named = filesFor(folder, result);
  const files = named.some(({ bytes }) => bytes === null)
    ? [{ path: sumsName, place: sumsName, digest: digestOf(result), bytes: result }]
    : named;
  const sink = await folderSink(folder, replaces);
  const outcomes = await mapLimit(files, sink.width, async (file) =>
    (await sink.has(file)) ? null : sink.write(file, file.bytes!),
  );
  const refusals = outcomes.filter((refusal) => refusal !== null);
  if (refusals.length > 0) throw unwritten(folder, refusals);
  return files.length;
}
