/** Incremental runs: runs the items that earlier receipts do not cover, then folds all the values. */

import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { lossExponentMax } from '../../../protocol/params.ts';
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
import { withoutEnvelope } from '../../engines/python/receipt/envelope.ts';
import { foldWork, type SettledReceipt } from '../../program/audit-result.ts';
import { invalidOptions, JobError } from '../../program/job-error.ts';
import type { Explanation } from './engine.ts';
import type { DataSetItems, JobHost } from './host.ts';
import type { JobPlan, JobSession, SinceFiles } from './plan.ts';
import { type ReceiptFiles, receiptFiles } from './receipt-file.ts';
import { planSegments } from './segments.ts';
import { type EndedJob, finishJob, submitJob, trustFor } from './submit.ts';

/** Receipts that verify together. The bundle is saved unless its values cannot be folded or rendered. */
export type VerifiedBundle = Pick<SettledReceipt, 'fold' | 'foldReason'> & {
  readonly files: ReceiptFiles;
  readonly audit: ReturnType<typeof auditBundle>;
  readonly result: Uint8Array | null;
  /** Why there is no result, in the engine's terms. */
  readonly explanation: Explanation;
  /** The jobs of this run. */
  readonly jobs: readonly EndedJob[];
  readonly counts: { readonly items: number; readonly itemsRun: number; readonly segments: number };
};

type SinceEnd =
  | { readonly kind: 'bundle'; readonly bundle: VerifiedBundle }
  /** A job over these items of the data set ended without a verified result. */
  | { readonly kind: 'stopped'; readonly job: EndedJob; readonly indexes: readonly number[] };

/** Rejects a job that cannot run in segments, before its input is read. @throws JobError */
export async function checkSince(
  { tier, lossExponent, data, tables, program }: JobPlan,
  { earlier, next }: SinceFiles,
  { host, option }: Pick<JobSession, 'host' | 'option'>,
): Promise<void> {
  const since = option('since');
  const without = `Leave out ${since}.`;
  if (tables !== undefined)
    throw invalidOptions(`${since} and ${option('table')} cannot be used together`, without);
  if (data === undefined)
    throw invalidOptions(`${since}: the largest table is not a data set`, without);
  if (tier !== 'none' && lossExponent + segmentLossDigits > lossExponentMax)
    throw invalidOptions(
      `${since} needs an error probability of 1e-${lossExponentMax - segmentLossDigits} or ` +
        'more, because each job is allowed one hundredth of it',
      `Choose a larger ${option('loss')}.`,
    );
  await segmentsIn(earlier, program.bytes, host);
  // Jobs whose receipts cannot be saved would be paid for again by every run.
  const probe = `${next}.${crypto.randomUUID().slice(0, 8)}`;
  await host.writeFile(probe, new Uint8Array());
  await host.removeFile(probe);
}

/** Runs the missing segments, and saves the new bundle. */
export async function runSince(
  plan: JobPlan,
  files: SinceFiles,
  items: DataSetItems | null,
  given: JobSession,
): Promise<SinceEnd> {
  const { host, emit, option } = given;
  if (items === null)
    throw invalidOptions(
      `${option('since')}: the query is not split, or has no rows`,
      `Leave out ${option('since')}.`,
    );
  const session = { ...given, trust: trustFor(plan, given.trust) };
  const lossExponent = plan.lossExponent + segmentLossDigits;
  const terms = { ...plan, parameters: items.parameters, lossExponent };
  const earlier = await usableSegments(files.earlier, terms, session);
  // A partial bundle with the jobs that an interrupted run has already paid for.
  const unfinished = `${files.next}.part`;
  const begun = await usableSegments(unfinished, terms, session).catch(() => null);
  // The unfinished bundle repeats earlier jobs, and no job may count twice.
  const byJob = [...(earlier ?? []), ...(begun ?? [])].map((one) => [jobOf(one), one] as const);
  const known = [...new Map(byJob).values()];
  const { kept, fresh } = planSegments(
    items.all.map(({ cid, isLast }, index) => ({ cid, isLast, index })),
    known.map(({ cids }) => cids.map(hex)),
  );
  const segments = kept.map((at) => known[at]!);
  const parts = fresh.map((part) => part.map(({ index }) => index));
  const itemsRun = parts.flat().length;
  if (items.reading !== null) emit({ kind: 'note', isRoutine: true, text: items.reading });
  for (const text of items.notes) emit({ kind: 'warning', text });
  emit({
    kind: 'note',
    isRoutine: true,
    text: `${earlier === null ? `there is no ${files.earlier} yet; ` : ''}${itemsRun} of ${items.all.length} items are run, in ${parts.length} ${parts.length === 1 ? 'job' : 'jobs'}; ${kept.length} earlier ${kept.length === 1 ? 'receipt counts' : 'receipts count'} again`,
  });
  await items.complete(parts.flat());
  const jobs: EndedJob[] = [];
  for (const indexes of parts) {
    const supplied = { ...(await items.inputOf(indexes)), notes: [], reading: null };
    const job = await finishJob(await submitJob({ ...plan, supplied, lossExponent }, given), given);
    if (job.audited?.conclusion.result == null) return { kind: 'stopped', job, indexes };
    emit({ kind: 'detail', text: `job ${jobs.push(job)} of ${parts.length} is verified` });
    segments.push({ receipt: job.audited.receipt, cids: supplied.cids });
    await host.writeFile(unfinished, bundleOf(segments));
  }
  const verified = await verifyBundle(bundleOf(segments), unfinished, plan, items, session);
  if (verified.result !== null) {
    await host.writeFile(files.next, verified.files.receipt);
    await host.removeFile(unfinished);
  }
  const counts = { items: items.all.length, itemsRun, segments: segments.length };
  return { kind: 'bundle', bundle: { ...verified, jobs, counts } };
}

/** Audits a bundle against all items of the data set, and folds its values. @throws JobError */
async function verifyBundle(
  bytes: Uint8Array,
  file: string,
  { program, explain }: JobPlan,
  items: DataSetItems,
  session: JobSession,
): Promise<Omit<VerifiedBundle, 'jobs' | 'counts'>> {
  const audit = auditBundle(bytes, session.trust, {
    suite: session.suite,
    nowMs: Date.now(),
    supplied: program.bytes,
    input: { cids: items.all.map(({ cid }) => unhex(cid)!) },
  });
  let foldReason: string | null = null;
  const fold = await foldWork(audit, session, (reason) => void (foldReason = reason));
  const { verdict, code, findings, result } = concludeAudit(audit, { fold });
  if (verdict !== 'verified') {
    const { because } = findings.find((one) => one.code === code)!;
    const message = `the receipts in ${file} do not verify together: ${because}`;
    throw new JobError({ code: code!, message });
  }
  const fault = { code: 'RESULT_UNRENDERABLE', isPaid: true, said: foldReason, item: null };
  const explanation = result === null ? (explain?.(fault) ?? {}) : {};
  const files = await receiptFiles(bytes, program.bytes);
  return { files, audit, fold, foldReason, result, explanation };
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
    throw new JobError({ code: 'SINCE_TOO_LARGE', message: reason }, { cause });
  }
}

function refuse(file: string, reason: string): never {
  throw new JobError({
    code: 'SINCE_OTHER_JOB',
    message: `${file} cannot be continued: ${reason}`,
  });
}

/** Reads the segments in a file without auditing them; null if the file does not exist. */
async function segmentsIn(
  file: string,
  program: Uint8Array,
  host: JobHost,
): Promise<readonly Segment[] | null> {
  const content = await host.readFile(file, bundleBytesMax);
  if (content === null) return null;
  const bytes = content === 'too-long' ? new Uint8Array() : withoutEnvelope(content);
  const { value, because } = readBundle(bytes);
  if (value === null) refuse(file, because);
  const ran = value.program.length > 0 ? value.program : claimedJob(bytes, [program])!.program;
  if (sameBytes(ran, program)) return value.segments;
  refuse(file, 'its jobs ran a different program or joined different small tables');
}

type Terms = Pick<JobPlan, 'program' | 'lossExponent' | 'tier' | 'adversary'> & {
  readonly parameters: Uint8Array;
};

/**
 * Returns the segments in a file that meet the requested assurance; null if the file does not exist.
 * @throws JobError SINCE_OTHER_JOB if the file has unrelated content, which would otherwise be
 * overwritten and have to be paid for again
 */
async function usableSegments(
  file: string,
  terms: Terms,
  { trust, suite, host, emit }: JobSession,
): Promise<readonly Segment[] | null> {
  const segments = await segmentsIn(file, terms.program.bytes, host);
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
        'its jobs had different parameters or a different query, or new data has changed the type of a column',
      );
    const isAsSure =
      tier === 'exact' && lossExponent >= terms.lossExponent && adversary === terms.adversary;
    return faults.length === 0 && (isAsSure || terms.tier === 'none');
  });
  const weak = segments.length - usable.length;
  if (weak > 0)
    emit({
      kind: 'warning',
      text: `${weak} receipts of ${file} have a higher error probability than requested: their items are run again`,
    });
  return usable;
}
