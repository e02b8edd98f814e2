/**
 * The audit of a receipt: recomputes everything offline and returns verified, refuted or cannot tell.
 *
 * A *receipt* is one file that proves the result of a job to anyone who trusts its network. Nothing in
 * it is trusted except what a quorum of the seats signed. The checks, in order:
 *
 * 1. network, finality, record, history: the job's record is in the state of a final block
 *    (`../finality.ts`), signed by the seats of the genesis or by later ones (`../handover.ts`).
 * 2. job, draw: the job is valid, and the seats were drawn by the beacon (`draw.ts`).
 * 3. lanes: their statements lead to the accepted results (`lane.ts`, `replay.ts`).
 * 4. question: the program is the job's, and is compared with the reader's, as is the input
 *    (`question.ts`).
 * 5. assurance: the error bound satisfies the reader's policy (`assurance.ts`, `../trust/trust.ts`).
 *
 * The last step runs the program: `auditReceipt` returns the work (values to fold and render), the host
 * does it in its sandbox, and `concludeAudit` gives the verdict. A reader can also have subtasks
 * re-executed (`reexecution.ts`).
 *
 * `issue.ts` makes receipts from what a node has stored, `receipt.ts` is their format. Proofs of
 * single state entries have the same parts: `../state/proof.ts`, `../state/audit.ts`.
 *
 * The rules are in spec/protocol/receipt.md.
 */

import type { FailureClass } from '../../algebra/result.ts';
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import type { Digest } from '../../crypto/hash.ts';
import { portableSuite } from '../../crypto/signature.ts';
import type { CryptoSuite } from '../../crypto/suite.ts';
import type { FoldFuel } from '../../execution/evaluate.ts';
import type { Job } from '../../job/job.ts';
import { foldFuelOf } from '../../job/paid-fuel.ts';
import { laneSubtasks } from '../../job/split.ts';
import type { JobPlan, JobRecord } from '../../ledger/job-record.ts';
import { blobCid, formatCid } from '../../merkle/blob.ts';
import type { Cid } from '../../merkle/cid.ts';
import { ReceiptError } from '../error.ts';
import {
  checkFinality,
  checkHistory,
  checkNetwork,
  checkRecord,
  type HeaderAt,
  type Network,
  networkOfJob,
  type ProvedRecord,
} from '../finality.ts';
import type { Signers } from '../signers.ts';
import type { ProofTrace } from '../trace.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type AuditVerdict,
  type Check,
  type CheckOutcome,
  cannotTell,
  checks,
  type Finding,
  fails,
  findingOf,
  holds,
  notReached,
  skips,
  verdictOf,
} from '../verdict.ts';
import { type Assurance, assuranceOf, checkPolicy } from './assurance.ts';
import { checkDraw, checkJob } from './draw.ts';
import { type AuditedLane, checkLane, type LaneReport, laneReport, permutations } from './lane.ts';
import { omitsProgram, programAmong } from './named-program.ts';
import {
  type InputCopy,
  identify,
  type ProgramIdentity,
  type Question,
  questionOf,
} from './question.ts';
import { parseReceipt, type Receipt } from './receipt.ts';
import {
  checkReexecution,
  type ReexecutedSubtask,
  type ReexecutionOptions,
  type ReexecutionTask,
  reexecutionPlan,
} from './reexecution.ts';

/** The options of {@link auditReceipt}. */
export type AuditOptions = {
  /** Verifies signatures; use {@link portableSuite} if nothing faster is available. */
  readonly suite?: CryptoSuite;
  /** The reader's clock, `Date.now()`. Without it, a header from the future goes unnoticed. */
  readonly nowMs?: number;
  /** Receives the hashes and signatures that the audit checks. */
  readonly trace?: ProofTrace | undefined;
  /** Subtasks that the reader wants to re-execute. */
  readonly reexecute?: ReexecutionOptions;
  /** The reader's copies of the input and the program. The job must have been run on these. */
  readonly input?: InputCopy | undefined;
  /** Also supplies a program above 4 MiB, which a receipt references but does not contain. */
  readonly program?: Uint8Array | undefined;
  /** Supplies such a program, without asserting that it is the one the reader expects. */
  readonly supplied?: Uint8Array | undefined;
  /**
   * Makes `supplied` a stand-in for the program with this content id. The audit cannot check that: the
   * caller must have proved that both read input, combine and render alike. A stand-in cannot re-execute.
   */
  readonly standsFor?: Cid | undefined;
};

/** The remaining work for a sandbox: fold the values from left to right, then render. */
export type FoldWork = {
  readonly program: Uint8Array;
  /** The rewriter that must admit the program; any rewriter if absent. */
  readonly rewriter?: number;
  readonly parameters: Uint8Array;
  /** Values of the lanes, in lane order. */
  readonly values: readonly Uint8Array[];
  /** Fuel limits of each combine, of all of them together, and of the rendering. */
  readonly fuel: FoldFuel & { readonly render: bigint };
};

/** Why a job has no result: the lowest failing subtask, or the failed fold of a lane. */
export type JobFailure =
  | { readonly class: FailureClass; readonly subtask: number; readonly item: number | null }
  | { readonly class: 'combine-failed'; readonly subtask: null; readonly lane: number };

/** The result of an audit before anything is executed. */
export type Audit = {
  /** In the order of {@link checks}. The conclusion adds the `fold` and `reexecution` findings. */
  readonly findings: readonly Finding[];
  /** The conclusion if nothing is executed. */
  readonly verdict: AuditVerdict;
  /** The content of the file, whether proved or not (see the findings), plus any supplied program. */
  readonly receipt: Receipt | null;
  readonly jobId: Digest | null;
  readonly job: Job | null;
  readonly record: JobRecord | null;
  /** Null unless a quorum signed its final header. */
  readonly signers: Signers | null;
  /** For a bundle or a staged receipt, the audits of its jobs. `signers` then combines theirs. */
  readonly segments?: readonly Audit[];
  /** What was asked; null unless the file proves its job and has that job's program. */
  readonly question: Question | null;
  /** The following five are only set if every lane is valid. */
  readonly assurance: Assurance | null;
  /** For each lane, the status of every drawn seat when it closed. */
  readonly lanes: readonly LaneReport[] | null;
  readonly work: FoldWork | null;
  readonly failure: JobFailure | null;
  readonly reexecution: CheckOutcome<readonly ReexecutionTask[]> | null;
};

/** The outcome of {@link FoldWork} in a sandbox. */
export type FoldOutcome =
  | { readonly kind: 'rendered'; readonly result: Uint8Array }
  /** The program failed, which is the same for every auditor. */
  | {
      readonly kind: 'unrenderable';
      readonly step: 'fold' | 'render';
      readonly class: string;
      /** The fuel limit of the combine or rendering that failed. */
      readonly limit: bigint;
    }
  /** This computer could not run it, or was not asked to. */
  | { readonly kind: 'not-run'; readonly because: string };

/** The outcomes of the reader's own executions. */
export type AuditOutcome = {
  readonly fold: FoldOutcome;
  /** One for each task of the plan, in order; null if this computer could not run the task. */
  readonly reexecution?: readonly (ReexecutedSubtask | null)[];
};

/** The final result of an audit. */
export type Conclusion = {
  readonly findings: readonly Finding[];
  readonly verdict: AuditVerdict;
  /** The code of the deciding finding; null if verified. */
  readonly code: string | null;
  /** The rendered bytes of a verified job; null if it failed or cannot be rendered. */
  readonly result: Uint8Array | null;
  readonly failure: JobFailure | null;
};

/** The outcome without an executor: nothing was run. */
export const nothingRun: AuditOutcome = {
  fold: { kind: 'not-run', because: 'no sandbox is available to run the program' },
};

/**
 * Audits the bytes of a receipt. Returns an audit for any input, even a malformed one.
 * @param trust - Null if the reader has none; then nothing can be verified.
 * @see spec/protocol/receipt.md V4 to V44
 */
export function auditReceipt(
  bytes: Uint8Array,
  trust: Trust | null,
  options: AuditOptions = {},
): Audit {
  return auditWithProgram(bytes, trust, options);
}

/** A program that several receipts share, so that it is hashed only once. */
export type HashedProgram = { readonly bytes: Uint8Array; readonly identity: ProgramIdentity };

/** @param shared - If given, the job must have run this program, and the receipt must omit it. */
export function auditWithProgram(
  bytes: Uint8Array,
  trust: Trust | null,
  options: AuditOptions,
  shared?: HashedProgram,
): Audit {
  const findings: Finding[] = [];
  const report: RecordFinding = (check, ruling, lane = null) => {
    findings.push(findingOf(check, ruling, lane));
    return ruling.value;
  };
  const evidence = gatherEvidence(bytes, trust, options, report, shared);
  const { receipt, proved, job, signers, question } = evidence;
  const sound =
    evidence.lanes === null || trust === null
      ? null
      : concludeLanes(evidence.lanes, trust, options, report);
  fillSkipped(findings);
  const known = {
    receipt,
    jobId: proved?.id ?? null,
    job,
    record: proved?.record ?? null,
    signers,
    question,
    ...(sound ?? { assurance: null, lanes: null, work: null, failure: null, reexecution: null }),
  };
  const audit: Audit = { findings, verdict: 'cannot-tell', ...known };
  return { ...audit, verdict: concludeAudit(audit, nothingRun).verdict };
}

type RecordFinding = <T>(check: Check, ruling: CheckOutcome<T>, lane?: number | null) => T | null;

/** A receipt whose lanes are all valid. */
type SoundReceipt = {
  readonly receipt: Receipt;
  readonly network: Network;
  readonly proved: ProvedRecord;
  readonly headerAt: HeaderAt;
  readonly job: Job;
  readonly plan: JobPlan;
  readonly lanes: readonly AuditedLane[];
};

type Evidence = Pick<Audit, 'receipt' | 'job' | 'signers' | 'question'> & {
  readonly proved: ProvedRecord | null;
  readonly lanes: SoundReceipt | null;
};

/** Runs the checks in order, until one fails. */
function gatherEvidence(
  bytes: Uint8Array,
  trust: Trust | null,
  { suite = portableSuite, nowMs, trace, ...copies }: AuditOptions,
  report: RecordFinding,
  shared: HashedProgram | undefined,
): Evidence {
  const receipt = report('receipt', readReceipt(bytes));
  const unread = { receipt, proved: null, job: null, question: null, lanes: null };
  if (receipt === null) return { ...unread, signers: null };
  const start = report('network', checkNetwork(receipt, trust, suite));
  const finality = start && report('finality', checkFinality(receipt, start, trust, nowMs, trace));
  const nothing: Evidence = { ...unread, signers: finality?.signers ?? null };
  const proved = finality && report('record', checkRecord(receipt, finality.final, trace));
  if (start === null || proved === null) return nothing;
  const { sets } = finality!;
  const headerAt = report('history', checkHistory(receipt, start, sets, proved, trace));
  if (headerAt === null) return { ...nothing, proved };
  const network = networkOfJob(start, sets, headerAt(proved.record.includedHeight));
  const job = report('job', checkJob(receipt, network, proved, headerAt));
  const plan = job && report('draw', checkDraw(receipt, network, proved, headerAt));
  if (plan === null) return { ...nothing, proved, job };
  const lanes = checkLanes({ receipt, network, proved, headerAt, job: job!, plan }, report, trace);
  const program = report('program', checkProgram(receipt, job!, copies, shared));
  const sound = lanes !== null && program !== null;
  const { timeMs } = headerAt(proved.ended);
  const identity =
    program && copies.standsFor && omitsProgram(job!)
      ? { ...identify(program), id: formatCid(copies.standsFor), bundled: null }
      : shared?.identity;
  const question = program && questionOf(job!, program, timeMs, copies, report, identity);
  const whole = program === null ? receipt : { ...receipt, program };
  return {
    ...nothing,
    receipt: whole,
    proved,
    job,
    question,
    lanes: sound ? { receipt: whole, network, proved, headerAt, job: job!, plan, lanes } : null,
  };
}

function readReceipt(bytes: Uint8Array): CheckOutcome<Receipt> {
  try {
    const receipt = parseReceipt(bytes);
    return holds(`the file is well formed (${bytes.length} bytes)`, receipt);
  } catch (error) {
    if (!(error instanceof ReceiptError)) throw error;
    const { code, message } = error;
    return code === 'RECEIPT_MALFORMED' ? fails(code, message) : cannotTell(code, message);
  }
}

/** @see spec/protocol/receipt.md V48 */
function checkLanes(
  { receipt, network, proved, headerAt, job, plan }: Omit<SoundReceipt, 'lanes'>,
  report: RecordFinding,
  trace: ProofTrace | undefined,
): readonly AuditedLane[] | null {
  if (receipt.lanes.length !== plan.lanes) {
    mark('V58');
    const because = `the job record has ${plan.lanes} lanes, but the receipt has ${receipt.lanes.length}`;
    return report('lane', fails('AUDIT_LANES', because));
  }
  if (!network.known) {
    mark('V48');
    // A forged network could have lanes that take forever to check.
    return report(
      'lane',
      skips('AUDIT_NO_TRUST', 'not checked, because the network is not trusted'),
    );
  }
  const question = { network, proved, headerAt, job, orderOf: permutations(network, headerAt) };
  const lanes = receipt.lanes.map((carried, lane) =>
    report('lane', checkLane(lane, carried, question, trace), lane),
  );
  const sound = lanes.filter((lane) => lane !== null);
  return sound.length === lanes.length ? sound : null;
}

/** @see spec/protocol/receipt.md V49, V50 */
function checkProgram(
  receipt: Receipt,
  job: Job,
  copies: AuditOptions,
  shared: HashedProgram | undefined,
): CheckOutcome<Uint8Array> {
  const program = shared?.bytes ?? receipt.program;
  if (omitsProgram(job) && program.length === 0) return checkSupplied(job, copies);
  const isOfJob = shared
    ? receipt.program.length === 0 && shared.identity.id === formatCid(job.program as Cid)
    : sameBytes(blobCid(program), job.program);
  if (omitsProgram(job) || !isOfJob) {
    mark('V49');
    return fails('AUDIT_PROGRAM', 'the program in the receipt is not the one that the job ran');
  }
  mark('V50');
  return holds(
    `the program in the receipt (${program.length} bytes) matches the job's program id`,
    program,
  );
}

/** @see spec/protocol/receipt.md F52 */
function checkSupplied(
  job: Job,
  { program, supplied, standsFor }: AuditOptions,
): CheckOutcome<Uint8Array> {
  mark('F52');
  if (supplied && standsFor && sameBytes(standsFor, job.program))
    return holds("a substitute was supplied for the job's program", supplied);
  const found = standsFor ? undefined : programAmong(job, [supplied, program]);
  if (found !== undefined)
    return holds(
      `the supplied program (${found.length} bytes) matches the job's program id`,
      found,
    );
  const named = `${formatCid(job.program as Cid)}, ${job.programBytes} bytes`;
  const lack =
    (program ?? supplied) === undefined
      ? 'no copy was supplied'
      : 'the supplied program is a different one';
  return cannotTell(
    'AUDIT_PROGRAM_NEEDED',
    `the receipt does not include its program (${named}), and ${lack}`,
  );
}

function concludeLanes(
  sound: SoundReceipt,
  trust: Trust,
  { reexecute }: AuditOptions,
  report: RecordFinding,
): Pick<Audit, 'assurance' | 'lanes' | 'work' | 'failure' | 'reexecution'> {
  const { receipt, network, proved, headerAt, job, lanes } = sound;
  const assurance = assuranceOf(network, proved, job, headerAt, lanes);
  report('policy', checkPolicy(assurance, trust.policy));
  const failure = failureOf(job, lanes);
  const values = lanes.flatMap(({ value }) => (value === null ? [] : [value]));
  const fuel = { ...foldFuelOf(job), render: job.fuelRender };
  const { parameters, rewriter } = job;
  const work =
    failure === null ? { program: receipt.program, rewriter, parameters, values, fuel } : null;
  const reexecution = reexecute === undefined ? null : reexecutionPlan(job, lanes, reexecute);
  return { assurance, lanes: lanes.map(laneReport), work, failure, reexecution };
}

/** The lowest failing subtask of all lanes, else the first lane whose fold failed; or null. */
function failureOf({ subtasks }: Job, lanes: readonly AuditedLane[]): JobFailure | null {
  const failures = lanes.flatMap(({ leaves }, lane) => {
    const own = laneSubtasks(subtasks, lanes.length, lane).length;
    return leaves.flatMap(({ subtask, result }, at): JobFailure[] => {
      if (result.ok) return [];
      if (at >= own) return [{ class: 'combine-failed', subtask: null, lane }];
      return [{ class: result.class, subtask, item: result.item }];
    });
  });
  const rank = ({ subtask }: JobFailure): number => subtask ?? Number.MAX_SAFE_INTEGER;
  return failures.sort((a, b) => rank(a) - rank(b))[0] ?? null;
}

/** Adds a finding for each check that was not reached. */
function fillSkipped(findings: Finding[]): void {
  const reported = new Set(findings.map(({ check }) => check));
  const cause = findings.findLast(({ check, status }) => status !== 'ok' && !/^same-/.test(check));
  for (const check of checks)
    if (!reported.has(check) && check !== 'fold' && check !== 'reexecution')
      findings.push(findingOf(check, notReached(cause?.check)));
}

/**
 * Concludes an audit with the outcome of the reader's sandbox.
 * @see spec/protocol/receipt.md V51 to V57
 */
export function concludeAudit(audit: Audit, outcome: AuditOutcome): Conclusion {
  const findings = [...audit.findings];
  if (audit.assurance !== null) findings.push(findingOf('fold', checkFold(audit, outcome.fold)));
  if (audit.reexecution !== null) {
    const { value } = audit.reexecution;
    const ruling =
      value === null ? audit.reexecution : checkReexecution(value, outcome.reexecution ?? []);
    findings.push(findingOf('reexecution', ruling));
  }
  const { verdict, code } = verdictOf(findings);
  if (verdict !== 'verified') return { findings, verdict, code, result: null, failure: null };
  const { failure, work } = audit;
  const rendered = work !== null && outcome.fold.kind === 'rendered';
  return { findings, verdict, code, result: rendered ? outcome.fold.result : null, failure };
}

function checkFold({ failure }: Audit, fold: FoldOutcome): CheckOutcome<true> {
  if (failure !== null) {
    mark('V51');
    return holds(failureSentence(failure), true);
  }
  switch (fold.kind) {
    case 'rendered':
      mark('V52');
      return holds(
        `combining the lane values produced a result of ${fold.result.length} bytes`,
        true,
      );
    case 'unrenderable':
      mark('V53');
      return holds(
        `the program's ${fold.step} step failed on the lane values: ${fold.class}`,
        true,
      );
    case 'not-run':
      mark('V54');
      return cannotTell(
        'AUDIT_FOLD_NOT_RUN',
        `the lane values are valid, but were not combined into a result: ${fold.because}`,
      );
  }
}

/** A failure as a sentence without a final period. */
export function failureSentence(failure: JobFailure): string {
  if (failure.subtask === null)
    return `the job failed: combine-failed while combining the results of lane ${failure.lane}`;
  const item = failure.item === null ? '' : `item ${failure.item} of the job, counted from 0, in `;
  return `the job failed: ${failure.class} in ${item}subtask ${failure.subtask}`;
}
