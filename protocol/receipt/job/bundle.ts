/** A bundle: the receipts of several jobs that ran the same program, each on one segment of the items. */

import { mark } from '../../assert.ts';
import { compareBytes, hex, joinBytes, sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, text, uint } from '../../codec/schema.ts';
import type { Cid } from '../../merkle/cid.ts';
import { listRoot } from '../../merkle/list.ts';
import { cidBytes, fuelCallMax, fuelFoldMax, itemCountMax, programBytesMax } from '../../params.ts';
import { add, one as certain, type Ratio, smaller } from '../../ratio.ts';
import { frontVersion } from '../magic.ts';
import { jointSigners } from '../signers.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type Check,
  type CheckOutcome,
  cannotTell,
  type Finding,
  fails,
  findingOf,
  holds,
  verdictOf,
} from '../verdict.ts';
import { type Assurance, checkPolicy } from './assurance.ts';
import { type Audit, type AuditOptions, auditReceipt } from './audit.ts';
import { omitsProgram, programAmong } from './named-program.ts';
import { type InputCopy, isInputOf, type Question } from './question.ts';
import { receiptBytesMax, receiptCodec } from './receipt.ts';

const bundleMagic = 'anwansi-bundle';
const bundleVersion = 1;
/** Each job signs one hundredth of the total loss. */
export const segmentCountMax = 100;
export const segmentLossDigits = 2;
export const bundleBytesMax = 512 * 1024 * 1024;

const bundleShape = struct({
  magic: text(bundleMagic.length),
  version: uint(2 ** 32),
  /** Stored once for all segments; the `program` field of each receipt is empty. */
  program: bytesUpTo(programBytesMax),
  segments: list(
    struct({ receipt: bytesUpTo(receiptBytesMax), cids: bytesUpTo(itemCountMax * cidBytes) }),
    segmentCountMax,
    1,
  ),
});
const bundleCodec: Codec<ShapeOf<typeof bundleShape>> = codec(
  'bundle',
  bundleBytesMax,
  bundleShape,
);

/** A receipt, and the content ids of the items of its job. */
export type Segment = { readonly receipt: Uint8Array; readonly cids: readonly Uint8Array[] };

export function isBundle(bytes: Uint8Array): boolean {
  return frontVersion(bytes, bundleMagic) !== null;
}

/**
 * @param segments - Segments whose jobs all ran the same program.
 * @throws CodecError if the segments are too many or too large.
 */
export function encodeBundle(segments: readonly Segment[]): Uint8Array {
  return bundleCodec.encode({
    magic: bundleMagic,
    version: bundleVersion,
    program: receiptCodec.decode(segments[0]!.receipt).program,
    segments: segments.map(({ receipt, cids }) => ({
      receipt: receiptCodec.encode({ ...receiptCodec.decode(receipt), program: new Uint8Array() }),
      cids: joinBytes(cids),
    })),
  });
}

/** Reads the segments from untrusted bytes, without auditing them. @see spec/protocol/receipt.md V90 */
export function readBundle(
  bytes: Uint8Array,
): CheckOutcome<{ readonly program: Uint8Array; readonly segments: readonly Segment[] }> {
  mark('V90');
  const version = frontVersion(bytes, bundleMagic);
  if (version === null)
    return cannotTell('RECEIPT_NOT_A_RECEIPT', 'the file is not a bundle of receipts');
  if (version !== bundleVersion)
    return cannotTell('RECEIPT_VERSION', `the bundle has version ${version}, not ${bundleVersion}`);
  const malformed = fails('RECEIPT_MALFORMED', 'the bundle is truncated or damaged');
  const bundle = tryDecode(bundleCodec, bytes);
  if (bundle === null) return malformed;
  const { program } = bundle;
  const segments: Segment[] = [];
  let items = 0;
  for (const { receipt, cids } of bundle.segments) {
    const bare = tryDecode(receiptCodec, receipt);
    const length = Math.floor(cids.length / cidBytes);
    items += length;
    if (bare?.program.length !== 0 || cids.length % cidBytes !== 0 || items > itemCountMax)
      return malformed;
    segments.push({
      receipt: receiptCodec.encode({ ...bare, program }),
      cids: Array.from({ length }, (_, at) => cids.subarray(at * cidBytes, (at + 1) * cidBytes)),
    });
  }
  return holds(`a bundle of ${segments.length} receipts`, { program, segments });
}

/**
 * The job that a receipt or a bundle claims to have run, unverified; null for other bytes.
 * @param files - Candidates for a program that the receipt only references. If none of them matches,
 *   `lacking` is the program's content id.
 */
export function claimedJob(bytes: Uint8Array, files: readonly (Uint8Array | undefined)[] = []) {
  const segments = isBundle(bytes) ? readBundle(bytes).value?.segments : undefined;
  const receipt = tryDecode(receiptCodec, segments?.[0]?.receipt ?? bytes);
  if (receipt === null) return null;
  const { job } = receipt.job;
  const { parameters, input } = job;
  const program = omitsProgram(job) ? programAmong(job, files) : receipt.program;
  const lacking = program === undefined ? (job.program as Cid) : null;
  const items = segments?.reduce((sum, { cids }) => sum + cids.length, 0) ?? input.items;
  return {
    program: program ?? receipt.program,
    lacking,
    parameters,
    input: { kind: input.kind, items },
  };
}

/** Audits a receipt or a bundle, depending on the format of the bytes. */
export const auditJobs: typeof auditReceipt = (bytes, trust, options) =>
  (isBundle(bytes) ? auditBundle : auditReceipt)(bytes, trust, options);

/** Audits a segment, and also checks that its job produced a value for exactly the listed items. */
export function auditSegment(
  { receipt, cids }: Segment,
  trust: Trust | null,
  options: AuditOptions,
): Audit {
  mark('V91');
  const audit = auditReceipt(receipt, trust, options);
  const { job, assurance, failure } = audit;
  const fault =
    job === null || assurance === null
      ? null
      : !isInputOf(job, cids)
        ? "the job's input does not match the items listed in the bundle"
        : failure && 'the job failed';
  if (fault === null) return audit;
  const findings = [...audit.findings, findingOf('job', fails('AUDIT_SEGMENT', fault))];
  return { ...audit, findings, verdict: 'refuted' };
}

/**
 * Audits a bundle as if it were the receipt of one job over all its items; `concludeAudit` completes the
 * audit. Fields that describe a single job, such as the record, come from the segment that ended last.
 * @see spec/protocol/receipt.md V90 to V95
 */
export function auditBundle(
  bytes: Uint8Array,
  trust: Trust | null,
  { input, program, reexecute: _, ...options }: AuditOptions = {},
): Audit {
  const findings: Finding[] = [];
  const report = <T>(check: Check, ruling: CheckOutcome<T>): T | null => {
    findings.push(findingOf(check, ruling));
    return ruling.value;
  };
  const segments = report('receipt', readBundle(bytes))?.segments;
  if (segments === undefined) return unprovedAudit(findings);
  const audits: Audit[] = [];
  for (const [at, segment] of segments.entries()) {
    const audit = auditSegment(segment, trust, {
      ...options,
      program: at === 0 ? program : undefined,
      supplied: audits[0]?.receipt?.program ?? options.supplied,
    });
    for (const one of audit.findings)
      findings.push({ ...one, because: `segment ${at + 1}: ${one.because}` });
    if (audit.work === null || audit.verdict === 'refuted') return unprovedAudit(findings);
    audits.push(audit);
  }
  const first = audits[0]!;
  mark('V92');
  if (audits.some(({ job }) => !sameBytes(job!.parameters, first.job!.parameters))) {
    report('job', fails('AUDIT_SEGMENT', 'the jobs in the bundle have different parameters'));
    return unprovedAudit(findings);
  }
  mark('V95');
  const ids = audits.map(({ jobId }) => hex(jobId!));
  const repeated = ids.findIndex((id, at) => ids.indexOf(id) < at);
  if (repeated >= 0) {
    const places = `segments ${ids.indexOf(ids[repeated]!) + 1} and ${repeated + 1}`;
    report(
      'job',
      fails('AUDIT_DUPLICATE_PART', `${places} are the same job, which would count twice`),
    );
    return unprovedAudit(findings);
  }
  const cids = segments.flatMap((one) => one.cids).sort(compareBytes);
  const assurance = jointAssurance(audits.map((one) => one.assurance!));
  report('policy', checkPolicy(assurance, trust!.policy));
  const last = audits.reduce((a, b) => (b.question!.timeMs > a.question!.timeMs ? b : a));
  const question: Question = {
    ...first.question!,
    input: {
      items: cids.length,
      root: hex(listRoot(cids)),
      comparison: input === undefined ? null : report('same-input', compareItems(cids, input)),
      notes: (input && 'cids' in input && input.notes) || [],
    },
    timeMs: last.question!.timeMs,
  };
  // Use the maximum limits, because no single job's limits were chosen for folding all segments.
  const fuel = { combine: fuelCallMax, fold: fuelFoldMax, render: fuelCallMax };
  const work = { ...first.work!, values: audits.flatMap((one) => one.work!.values), fuel };
  const { verdict } = verdictOf([...findings, cannotTell('AUDIT_FOLD_NOT_RUN', '')]);
  return {
    ...last,
    findings,
    verdict,
    jobId: null,
    lanes: null,
    signers: jointSigners(audits.map((one) => one.signers!)),
    segments: audits,
    question,
    assurance,
    work,
  };
}

/** The audit of a file of several jobs that ends with these findings. */
export function unprovedAudit(findings: readonly Finding[]): Audit {
  return {
    findings,
    verdict: verdictOf(findings).verdict,
    receipt: null,
    jobId: null,
    job: null,
    record: null,
    signers: null,
    question: null,
    assurance: null,
    lanes: null,
    work: null,
    failure: null,
    reexecution: null,
  };
}

/** @param sorted - The items of all segments. */
function compareItems(
  sorted: readonly Uint8Array[],
  copy: InputCopy,
): CheckOutcome<Question['input']['comparison']> {
  mark('V93');
  const other = (because: string) => cannotTell('AUDIT_OTHER_INPUT', because, 'other' as const);
  if ('refusal' in copy)
    return other(`your input cannot be read as the input of these jobs: ${copy.refusal}`);
  return sameBytes(joinBytes(copy.cids.toSorted(compareBytes)), joinBytes(sorted))
    ? holds('the jobs in the bundle cover each item of your input exactly once', 'same')
    : other('your input differs from the input of the jobs in the bundle');
}

/** The result is wrong only if a segment is wrong, so the bounds add up and the weakest terms apply. */
export function jointAssurance(parts: readonly Assurance[]): Assurance {
  mark('V94');
  const sum = (ratios: readonly (Ratio | null)[]): Ratio | null =>
    ratios.reduce(
      (all, one) => (all === null || one === null ? (all ?? one) : add(all, one)),
      null,
    );
  const weakest =
    parts.find(({ tier }) => tier === 'none') ??
    parts.reduce((a, b) => (b.adversarial < a.adversarial ? b : a));
  const bound = sum(parts.map((one) => one.bound));
  const blockCounts = parts.flatMap((one) => one.blocksUntilWrong ?? []);
  const isRedrawn = parts.some((one) => one.isRedrawn);
  const blocks =
    isRedrawn || blockCounts.length === 0 ? null : blockCounts.reduce((a, b) => (b < a ? b : a));
  return {
    ...weakest,
    segments: parts.length,
    loss: sum(parts.map((one) => one.loss))!,
    bound: bound && smaller(bound, certain),
    condition: bound === null ? weakest.condition : null,
    boundAtFaulty: sum(parts.map((one) => one.boundAtFaulty)),
    blocksUntilWrong: blocks,
    patientBlocks: blocks,
    lanes: parts.reduce((count, { lanes }) => count + lanes, 0),
    validators: parts.flatMap((one) => one.validators),
    waves: parts.flatMap((one) => one.waves),
    isRedrawn,
  };
}
