/**
 * A staged receipt: the receipts of all jobs of a query that ran in stages.
 *
 * This file has the format, and audits the jobs. Whether they answer the query is decided by
 * `node/verifier/sql/staged-audit.ts`, which needs the SQL planner.
 */
import { mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, text, uint } from '../../codec/schema.ts';
import { programBytesMax } from '../../params.ts';
import { frontVersion } from '../magic.ts';
import { jointSigners } from '../signers.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type CheckOutcome,
  cannotTell,
  type Finding,
  fails,
  findingOf,
  holds,
  verdictOf,
} from '../verdict.ts';
import { checkPolicy } from './assurance.ts';
import { type Audit, type AuditOptions, auditWithProgram, type HashedProgram } from './audit.ts';
import { bundleBytesMax, jointAssurance, segmentCountMax, unprovedAudit } from './bundle.ts';
import { identify } from './question.ts';
import { type Receipt, receiptBytesMax, receiptCodec, stagedMagic } from './receipt.ts';

const stagedVersion = 1;
/** As in a bundle, each job signs one hundredth of the total loss. */
export const stagedJobCountMax = segmentCountMax;
/** Enough for a query and the columns of dozens of very wide tables. */
const claimBytesMax = 4 * 1024 * 1024;

const stagedShape = struct({
  magic: text(stagedMagic.length),
  version: uint(2 ** 32),
  /** The query, its tables and the choices of its plan. */
  claim: bytesUpTo(claimBytesMax),
  /** Stored once for all jobs; the `program` field of each receipt is empty. */
  program: bytesUpTo(programBytesMax),
  stages: list(list(bytesUpTo(receiptBytesMax), stagedJobCountMax, 1), stagedJobCountMax, 1),
});
export type StagedReceipt = ShapeOf<typeof stagedShape>;
export const stagedCodec: Codec<StagedReceipt> = codec(
  'staged receipt',
  bundleBytesMax,
  stagedShape,
);

export function isStaged(bytes: Uint8Array): boolean {
  return frontVersion(bytes, stagedMagic) !== null;
}

/**
 * @param stages - For each stage, the receipts of its jobs as a node issued them.
 * @throws CodecError if they are too many or too large.
 */
export function encodeStaged({
  claim,
  stages,
}: Pick<StagedReceipt, 'claim' | 'stages'>): Uint8Array {
  return stagedCodec.encode({
    magic: stagedMagic,
    version: stagedVersion,
    claim,
    program: receiptCodec.decode(stages[0]![0]!).program,
    stages: stages.map((jobs) => jobs.map((job) => withoutProgram(receiptCodec.decode(job)))),
  });
}

function withoutProgram(receipt: Receipt): Uint8Array {
  return receiptCodec.encode({ ...receipt, program: new Uint8Array() });
}

/** Reads untrusted bytes, without auditing them. @see spec/protocol/stages.md I1 */
export function readStaged(bytes: Uint8Array): CheckOutcome<StagedReceipt> {
  mark('I1');
  const version = frontVersion(bytes, stagedMagic);
  if (version === null)
    return cannotTell('RECEIPT_NOT_A_RECEIPT', 'the file is not the receipt of a staged query');
  if (version !== stagedVersion)
    return cannotTell(
      'RECEIPT_VERSION',
      `the staged receipt has version ${version}, not ${stagedVersion}`,
    );
  const staged = tryDecode(stagedCodec, bytes);
  if (staged === null)
    return fails('RECEIPT_MALFORMED', 'the staged receipt is truncated or damaged');
  const jobs = staged.stages.flat().length;
  if (jobs > stagedJobCountMax)
    return fails(
      'RECEIPT_MALFORMED',
      `the staged receipt has ${jobs} jobs, but the limit is ${stagedJobCountMax}`,
    );
  return holds(`a staged receipt with ${jobs} jobs`, staged);
}

export type StagedAuditOptions = Pick<AuditOptions, 'suite' | 'nowMs' | 'trace'> & {
  /** Audits that the caller made with the same trust, by stage and job. They are not repeated. */
  readonly audited?: readonly (readonly Audit[])[];
};

export type StagedJobs = {
  /**
   * The audit of the last job, with the findings, signers and assurance of all jobs. `segments` has the
   * audit of each job.
   */
  readonly audit: Audit;
  /** Null if the file or one of its jobs is refuted or cannot be read. */
  readonly content: {
    readonly claim: Uint8Array;
    readonly program: Uint8Array;
    readonly stages: readonly (readonly Audit[])[];
  } | null;
};

/** Audits every job, and adds up their error bounds. @see spec/protocol/stages.md I1 to I4 */
export function auditStagedJobs(
  bytes: Uint8Array,
  trust: Trust | null,
  { audited, ...options }: StagedAuditOptions = {},
): StagedJobs {
  const read = readStaged(bytes);
  const findings = [findingOf('receipt', read)];
  if (read.value === null) return { audit: unprovedAudit(findings), content: null };
  const { claim, program } = read.value;
  const hashed = hashProgram(program);
  const stages: Audit[][] = [];
  for (const [stage, receipts] of read.value.stages.entries()) {
    stages.push([]);
    for (const [at, receipt] of receipts.entries()) {
      const known = audited?.[stage]?.[at];
      const audit =
        known !== undefined && isAuditOf(known, receipt, hashed)
          ? known
          : auditWithProgram(receipt, trust, options, hashed);
      const fault = audit.question && jobFault(audit, stages.flat());
      const place = `stage ${stage + 1}${receipts.length > 1 ? `, job ${at + 1}` : ''}`;
      for (const one of [...audit.findings, ...(fault ? [findingOf('job', fault)] : [])])
        if (!isRepeated(one, findings))
          findings.push({ ...one, because: `${place}: ${one.because}` });
      if (audit.question === null || audit.verdict === 'refuted' || fault !== null)
        return { audit: unprovedAudit(findings), content: null };
      stages[stage]!.push(audit);
    }
  }
  return { audit: jointAudit(stages.flat(), findings, trust), content: { claim, program, stages } };
}

function hashProgram(bytes: Uint8Array): HashedProgram {
  return { bytes, identity: identify(bytes) };
}

/** Returns a function like `auditReceipt` for the jobs of one program, which is hashed only once. */
export function stageAuditor(
  program: Uint8Array,
): (receipt: Uint8Array, trust: Trust | null, options: AuditOptions) => Audit {
  const hashed = hashProgram(program);
  return (bytes, trust, options) => {
    const receipt = tryDecode(receiptCodec, bytes);
    const isOwn = receipt !== null && sameBytes(receipt.program, program);
    return auditWithProgram(isOwn ? withoutProgram(receipt) : bytes, trust, options, hashed);
  };
}

function isAuditOf(audit: Audit, receipt: Uint8Array, { identity }: HashedProgram): boolean {
  return (
    audit.question?.program.id === identity.id && sameBytes(withoutProgram(audit.receipt!), receipt)
  );
}

/** A doubt that applies to every job, such as a missing trust file, is reported once. */
function isRepeated({ check, status, code }: Finding, earlier: readonly Finding[]): boolean {
  return (
    status !== 'ok' &&
    earlier.some((one) => one.check === check && one.status === status && one.code === code)
  );
}

/** @see spec/protocol/stages.md I2, I3 */
function jobFault(
  { job, jobId, receipt }: Audit,
  earlier: readonly Audit[],
): CheckOutcome<never> | null {
  mark('I2');
  if (receipt!.lanes.some(({ value }) => value === null))
    return fails('AUDIT_STAGES', 'the job failed');
  if (job!.input.kind === 'generated') return fails('AUDIT_STAGES', 'the job has no input');
  mark('I3');
  if (earlier.some((one) => sameBytes(one.jobId!, jobId!)))
    return fails('AUDIT_DUPLICATE_PART', `job ${hex(jobId!)} occurs twice`);
  // Trust in development networks covers more than one network.
  if (earlier.some((one) => !sameBytes(one.receipt!.final.network, receipt!.final.network)))
    return fails('AUDIT_STAGES', 'the job ran on a different network than the first stage');
  return null;
}

/** @see spec/protocol/stages.md I4 */
function jointAudit(
  audits: readonly Audit[],
  jobFindings: readonly Finding[],
  trust: Trust | null,
): Audit {
  const findings = [...jobFindings];
  let assurance: Audit['assurance'] = null;
  if (audits.every((one) => one.assurance !== null)) {
    mark('I4');
    // Unlike the segments of a bundle, stages are not folded in an order that the submitter chooses.
    const { segments: _, ...sum } = jointAssurance(audits.map((one) => one.assurance!));
    assurance = sum;
    findings.push(findingOf('policy', checkPolicy(sum, trust!.policy)));
  }
  return {
    ...audits.at(-1)!,
    findings,
    verdict: verdictOf([...findings, cannotTell('AUDIT_FOLD_NOT_RUN', '')]).verdict,
    signers: jointSigners(audits.map((one) => one.signers!)),
    segments: audits,
    assurance,
    lanes: null,
  };
}
