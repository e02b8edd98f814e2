/** Submits one job after its preflight checks, follows it to its end, and audits its receipt. */

import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { Executor } from '../../base/interfaces.ts';
import type { StagedRun } from '../../engines/sql/stages/run.ts';
import { type SettledReceipt, settleReceipt } from '../../program/audit-result.ts';
import { limitsOf } from '../../program/fuel.ts';
import { JobError } from '../../program/job-error.ts';
import { readBalanceWarning } from '../accounts/low-balance.ts';
import { refuseForeseen, refuseUnkept } from '../preflight/predict-failure.ts';
import { followJob, type Renewal, submitRenewing } from './follow.ts';
import type { JobPlan, JobSession } from './plan.ts';
import { type PreparedJob, prepareJob } from './prepare.ts';
import { reportedInput } from './read-progress.ts';

export type SubmittedJob = { readonly prepared: PreparedJob; readonly prepareMs: number };

/** How a job ended, and the audit of its receipt. */
export type EndedJob = {
  /** The job that ended. If the original job was lost, this is its replacement. */
  readonly prepared: PreparedJob;
  readonly record: JobRecord;
  readonly timings: {
    readonly prepareMs: number;
    readonly settleMs: number;
    readonly receiptMs: number;
  };
  /** Null if the job expired or was voided: then there is no receipt. */
  readonly audited: (SettledReceipt & { readonly receipt: Uint8Array }) | null;
  /** If this is the last job of work that ran in stages. `audited` and `timings` then cover all stages. */
  readonly staged?: {
    /** The stages, with the jobs that the receipt contains. */
    readonly stages: StagedRun<EndedJob>['stages'];
    /** All jobs, including those that had to run again. */
    readonly paid: readonly EndedJob[];
  };
};

/**
 * Prepares and submits a job.
 * @throws ClientError ITEM_FAILED, COMBINE_FAILED, RENDER_FAILED before anything is submitted, if a
 *   sampled item fails; other errors with a code
 */
export async function submitJob(plan: JobPlan, session: JobSession): Promise<SubmittedJob> {
  const { node, signal, emit } = session;
  const startedAt = Date.now();
  const options = {
    ...plan,
    input: plan.input && reportedInput(plan.input, emit),
    // The generators do not fetch output files, so their result must contain them.
    fetchesOutputs: !plan.isLenient,
  };
  const executor = plan.isLenient ? session.executor : refusingParameters(plan, session);
  const first = await prepareJob(options, { ...session, executor }, signal);
  const prepareMs = Date.now() - startedAt;
  emit({ kind: 'prepared', prepared: first });
  const text = await readBalanceWarning(
    node,
    session.keys.publicKey,
    session.gateway.genesis,
    signal,
  );
  if (text !== null) emit({ kind: 'warning', text });
  if (plan.unchecked !== true) {
    refuseForeseen(first.measured, limitsOf(first.signed.job));
    refuseUnkept(options, { ...first, subtasks: first.signed.job.subtasks });
  }
  refuseCutDependent(plan, first);
  return { prepared: await sendJob(first, session), prepareMs };
}

/** Submits a prepared job, and returns the job that the node accepted. */
export async function sendJob(first: PreparedJob, session: JobSession): Promise<PreparedJob> {
  const { emit } = session;
  emit({ kind: 'submitting', prepared: first });
  const renewing = (renewal: Renewal): void => {
    emit({ kind: 'renewed', renewal });
    emit({ kind: 'submitting', prepared: renewal.prepared });
  };
  const prepared = await submitRenewing(first, { ...session, renewing });
  emit({ kind: 'submitted', prepared });
  return prepared;
}

/** Follows a submitted job to its end and audits its receipt. @throws as {@link followJob} does */
export async function finishJob(
  submitted: SubmittedJob,
  session: Omit<JobSession, 'host' | 'node' | 'option'>,
  settle: typeof settleReceipt = settleReceipt,
): Promise<EndedJob> {
  const { gateway, keys, signal, emit } = session;
  let latest = submitted.prepared;
  const { prepared, record, elapsedMs } = await followJob({
    gateway,
    prepared: latest,
    signal,
    renewal: {
      keys,
      renewing: (renewal) => {
        latest = renewal.prepared;
        emit({ kind: 'renewed', renewal });
      },
    },
    show: (sighting) => emit({ kind: 'seen', prepared: latest, sighting }),
  });
  emit({ kind: 'followed', prepared });
  const followedAt = Date.now();
  let audited: EndedJob['audited'] = null;
  if (record.state !== 'expired' && record.state !== 'voided') {
    const receipt = await gateway.receipt(prepared.id, signal);
    const trust = trustFor(prepared.signed.job, session.trust);
    const programOf = async () => prepared.program ?? null;
    audited = { ...(await settle(receipt, trust, { ...session, programOf })), receipt };
    // A valid receipt of any other job would verify too.
    const { jobId } = audited.audit;
    if (jobId !== null && !sameBytes(jobId, prepared.id)) throw otherReceipt(jobId, prepared.id);
  }
  emit({ kind: 'finished' });
  const { prepareMs } = submitted;
  const timings = { prepareMs, settleMs: elapsedMs, receiptMs: Date.now() - followedAt };
  return { prepared, record, timings, audited };
}

/** The error for a node that answers with the receipt of another job than the requested one. */
export function otherReceipt(found: Uint8Array, requested: Uint8Array): JobError {
  return new JobError({
    code: 'CLIENT_RECEIPT_OTHER',
    message: `the node returned the receipt of another job, ${hex(found)}`,
    hint: 'This node is faulty. Try another node.',
    job: hex(requested),
  });
}

/** A submitter who requested an unchecked job accepts its result, although a reader's policy does not. */
export function trustFor({ tier }: { readonly tier?: string }, trust: Trust): Trust {
  if (tier !== 'none') return trust;
  const tiers = [...trust.policy.tiers, 'none' as const];
  return { ...trust, policy: { ...trust.policy, tiers } };
}

export const cutRemedy =
  'Only the first item begins with the first line of the file. For a table with a header row, ' +
  'declare "input": {"kind":"rows"} in program.json: then every item has it.';

/** An input of one item is not cut, so there the fault is only a warning. */
function refuseCutDependent({ supplied }: JobPlan, { cutFault, items }: PreparedJob): void {
  if (cutFault == null || (items <= 1 && !supplied?.isPart)) return;
  throw cutDependent(
    `${cutFault}; this input is cut into ${items} items, so the job was not submitted`,
    `${cutRemedy}\nTo submit it anyway, add --unchecked.`,
  );
}

export function cutDependent(message: string, hint: string): JobError {
  const code = 'PROGRAM_CUT_DEPENDENT';
  return new JobError({ code, message, hint: `${hint}\nMore: anwansi explain ${code}` });
}

/** Wraps the session's executor to distinguish rejected parameters from a bug in the program. */
function refusingParameters(
  { program, parameters }: JobPlan,
  { executor, option }: JobSession,
): Executor {
  const count: Executor['count'] = async (...call) => {
    const counted = await executor.count(...call);
    // A trap or an infinite loop is a bug in the program; `bad-value` means it rejected the parameters.
    if (counted.kind !== 'failed' || counted.class !== 'bad-value') return counted;
    const params = option('params');
    const where = program.bundled
      ? `docs/reference/example-programs.md says what ${program.name} expects`
      : `ask the author of ${program.name} what it expects`;
    throw new JobError({
      code: 'PARAMETERS_REFUSED',
      message: `${parameters === '' ? `no ${params} was given` : params}: ${counted.reason}`,
      hint: `Check ${params}: ${where}.\nMore: anwansi explain PARAMETERS_REFUSED`,
    });
  };
  return { ...executor, count };
}
