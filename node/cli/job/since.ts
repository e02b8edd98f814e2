/** The option `--since`: runs the items that earlier receipts do not cover, then folds all the values. */

import { rm } from 'node:fs/promises';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { lossExponentMax } from '../../../protocol/params.ts';
import { formatRatio } from '../../../protocol/ratio.ts';
import { concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import {
  auditBundle,
  auditSegment,
  bundleBytesMax,
  claimedJob,
  encodeBundle,
  readBundle,
  type Segment,
  segmentLossDigits,
} from '../../../protocol/receipt/job/bundle.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import { trustFor } from '../../client/jobs/run.ts';
import { resultDocument } from '../../client/verify/document.ts';
import { DataError } from '../../data-sets/error.ts';
import { planSegments } from '../../data-sets/segments.ts';
import { readBounded, writeWhole } from '../../files.ts';
import { formatFuel } from '../../program/fuel.ts';
import { foldWork } from '../../program/result.ts';
import type { Context } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { checkApart } from '../frame/files.ts';
import { writeTarget } from '../frame/options.ts';
import type { DataInput } from './data-job.ts';
import { billOf, unrenderableJob } from './print-fuel.ts';
import { tellCertainty } from './print-question.ts';
import type { Present } from './print-run.ts';
import type { FinishedJob, JobConnection } from './run-job.ts';
import { saveProgram, verifyLine } from './saved-program.ts';

export type SinceRun = {
  readonly request: JobOptions & { readonly present?: Present };
  readonly input: DataInput | null;
  readonly since: string;
  /** The output paths for the new bundle and for the result. */
  readonly receipt: string;
  readonly out: string | undefined;
  /** The value for --trust. */
  readonly trust: string;
  /** Runs one job. @throws CliError unless its receipt is verified and has a value */
  readonly run: (options: Partial<JobOptions>) => Promise<FinishedJob>;
};

/** Rejects a job that cannot run in segments, before its input is read. @throws CliError USAGE */
export async function checkSinceJob(
  { tier, lossExponent, data, program }: JobOptions & { readonly data?: unknown },
  { since, out }: { readonly since: string | undefined; readonly out: string | undefined },
): Promise<void> {
  if (data === undefined)
    throw usageError('--since: the largest table is no data set', 'Leave out --since.');
  if (tier !== 'none' && lossExponent + segmentLossDigits > lossExponentMax)
    throw usageError(
      `--since: each job takes a hundredth of the loss, so it must be 1e-${lossExponentMax - segmentLossDigits} or more`,
      'Choose a larger --loss.',
    );
  if (out !== undefined)
    await checkApart([{ what: '--out', path: out }], [{ what: '--since', path: since! }]);
  await segmentsIn(since!, program.bytes);
}

/** Runs the missing segments, saves the bundle and prints the result. Returns the exit code. */
export async function runSince(
  run: SinceRun,
  connection: JobConnection,
  context: Context,
): Promise<number> {
  const { request, input, since, receipt: file } = run;
  const { output } = context;
  if (input === null)
    throw usageError('--since: the query is not split, or has no rows', 'Leave out --since.');
  const { all } = input;
  const lossExponent = request.lossExponent + segmentLossDigits;
  const trust = trustFor(request, connection.trust);
  const terms = { ...request, parameters: all.parameters, lossExponent };
  const earlier = await usableSegments(since, terms, { ...connection, trust }, context);
  // A partial bundle with the jobs that an interrupted run has already paid for.
  const unfinished = `${file}.part`;
  const begun = await usableSegments(unfinished, terms, { ...connection, trust }, context).catch(
    () => null,
  );
  // The unfinished bundle repeats earlier jobs, and no job may count twice.
  const byJob = [...(earlier ?? []), ...(begun ?? [])].map((one) => [jobOf(one), one] as const);
  const known = [...new Map(byJob).values()];
  const { kept, fresh } = planSegments(
    all.items,
    known.map(({ cids }) => cids.map(hex)),
  );
  const segments = kept.map((at) => known[at]!);
  const items = fresh.reduce((sum, { length }) => sum + length, 0);
  if (all.reading !== null) output.note(all.reading);
  for (const note of all.notes) output.warn(note);
  output.note(
    `${earlier === null ? `there is no ${since} yet; ` : ''}${items} of ${all.items.length} items are run, in ${fresh.length} ${fresh.length === 1 ? 'job' : 'jobs'}; ${kept.length} earlier ${kept.length === 1 ? 'receipt counts' : 'receipts count'} again`,
  );
  await input.complete(fresh.flat());
  const spent = { mapFuel: 0n, total: 0n };
  const jobs: string[] = [];
  for (const some of fresh) {
    const supplied = { ...(await input.inputOf(some)), notes: [], reading: null };
    const job = await run.run({ supplied, lossExponent });
    const bill = billOf(job.audit, job.genesis)!;
    spent.mapFuel += bill.mapFuel;
    spent.total += bill.total;
    output.detail(`job ${jobs.push(hex(job.prepared.id))} of ${fresh.length} is verified`);
    segments.push({ receipt: job.receipt, cids: supplied.cids });
    await writeWhole(unfinished, bundleOf(segments));
  }
  const bundle = bundleOf(segments);
  const options = { suite: connection.suite, nowMs: Date.now(), supplied: request.program.bytes };
  const cids = all.items.map(({ cid }) => Buffer.from(cid, 'hex'));
  const audit = auditBundle(bundle, trust, { ...options, input: { cids } });
  let reason: string | null = null;
  const fold = await foldWork(audit, connection, (message) => void (reason = message));
  const { verdict, code, findings, result } = concludeAudit(audit, { fold });
  if (verdict !== 'verified') {
    const { because } = findings.find((one) => one.code === code)!;
    throw new DataError(code!, `the receipts in ${unfinished} do not verify together: ${because}`);
  }
  if (result === null) throw unrenderableJob(fold, null, reason);
  await writeWhole(file, bundle);
  await saveProgram(file, audit);
  await rm(unfinished, { force: true });
  tellCertainty(audit, output);
  output.note(
    `fuel: one execution of the items that were run used ${formatFuel(spent.mapFuel)} units; paid: ${spent.total} tokens`,
  );
  output.note(
    `receipts ${file}, verified on this machine; verify them again, offline: ${verifyLine(file, run.trust, audit)}`,
  );
  const { shown, fields } = (await request.present?.(result, null)) ?? { shown: result };
  const out = run.out ?? null;
  if (out !== null) await writeTarget(out, shown);
  const { loss, bound, condition } = audit.assurance!;
  const document = {
    jobs,
    state: 'settled',
    result: resultDocument(shown, out),
    loss: { target: formatRatio(loss), bound: bound && formatRatio(bound), condition },
    work: { items: all.items.length, itemsRun: items, segments: segments.length },
    fuel: spent,
    receipt: { file, bytes: bundle.length },
  };
  output.result({ ...document, ...fields }, out === null ? shown : `result ${out}`);
  return exitCodes.done;
}

function jobOf({ receipt }: Segment): string {
  return hex(jobId(receiptCodec.decode(receipt).job.job));
}

function bundleOf(segments: readonly Segment[]): Uint8Array {
  try {
    return encodeBundle(segments);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const reason = `the receipts together have more than ${bundleBytesMax / 2 ** 20} MiB`;
    throw new DataError('SINCE_TOO_LARGE', reason, { cause });
  }
}

function refuse(file: string, reason: string): never {
  throw new DataError('SINCE_OTHER_JOB', `${file} cannot be continued: ${reason}`);
}

/** Reads the segments in a file without auditing them; null if the file does not exist. */
async function segmentsIn(file: string, program: Uint8Array): Promise<readonly Segment[] | null> {
  const bytes = await readBounded(file, bundleBytesMax);
  if (bytes === null) return null;
  const { value, because } = readBundle(bytes === 'too-long' ? new Uint8Array() : bytes);
  if (value === null) refuse(file, because);
  const ran =
    value.program.length > 0 ? value.program : claimedJob(bytes as Uint8Array, [program])!.program;
  if (sameBytes(ran, program)) return value.segments;
  refuse(file, 'its jobs ran another program, or joined other small tables');
}

type Terms = Pick<JobOptions, 'program' | 'lossExponent' | 'tier' | 'adversary'> & {
  readonly parameters: Uint8Array;
};

/**
 * Returns the segments in a file that meet the requested assurance; null if the file does not exist.
 * @throws DataError SINCE_OTHER_JOB if the file has unrelated content, which would otherwise be
 * overwritten and have to be paid for again
 */
async function usableSegments(
  file: string,
  terms: Terms,
  { trust, suite }: Pick<JobConnection, 'suite'> & { readonly trust: Trust },
  { output }: Context,
): Promise<readonly Segment[] | null> {
  const segments = await segmentsIn(file, terms.program.bytes);
  if (segments === null) return null;
  const usable = segments.filter((segment) => {
    const { job, findings } = auditSegment(segment, trust, {
      suite,
      nowMs: Date.now(),
      supplied: terms.program.bytes,
    });
    const faults = findings.filter(({ status }) => status !== 'ok');
    const fault = faults.find(({ check }) => check !== 'policy');
    if (fault !== undefined) return refuse(file, `${fault.because} (${fault.code})`);
    const { parameters, tier, lossExponent, adversary } = job!;
    if (!sameBytes(parameters, terms.parameters))
      refuse(
        file,
        'its jobs had other parameters, or another query; or new data has changed the type of a column',
      );
    const isAsSure =
      tier === 'exact' && lossExponent >= terms.lossExponent && adversary === terms.adversary;
    return faults.length === 0 && (isAsSure || terms.tier === 'none');
  });
  const weak = segments.length - usable.length;
  if (weak > 0)
    output.warn(
      `${weak} receipts of ${file} are less sure than is asked now: their items are run again`,
    );
  return usable;
}
