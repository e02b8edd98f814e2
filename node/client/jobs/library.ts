/** Runs the pipeline for `run`, `sql` and `exec` of `anwansi/client`: a verified result, or an error. */

import { assert } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { spareCountMax, subtaskCountMax } from '../../../protocol/params.ts';
import { formatRatio } from '../../../protocol/ratio.ts';
import { type Audit, failureSentence } from '../../../protocol/receipt/job/audit.ts';
import { omitsProgram } from '../../../protocol/receipt/job/named-program.ts';
import { abortable } from '../../base/async.ts';
import { checkLimits, type FuelLimits, fuelNames } from '../../program/fuel.ts';
import { invalidOptions, JobError, type JobErrorDetail } from '../../program/job-error.ts';
import { withTraceback } from '../../program/traceback.ts';
import { trackedFiles } from '../../program/tracked-files.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import type { EngineWork } from './arrangement.ts';
import type { EngineContext, Explanation, JobWork } from './engine.ts';
import type { Emit } from './events.ts';
import { explainRefusal, failureCode } from './explain-failure.ts';
import { type RunProgress, stepEvents } from './generator.ts';
import { checkPlan, type PipelineOutcome, runPipeline } from './pipeline.ts';
import { type JobPlan, withTableTerms } from './plan.ts';
import { receiptFiles } from './receipt-file.ts';
import {
  adversaryOf,
  type JobSettings,
  openJobSession,
  type RunOptions,
  termsOf,
} from './session.ts';

/** The options that `run`, `sql` and `exec` share. Each is like the command's option of that name. */
export type CallOptions = JobSettings &
  RunOptions & {
    readonly onProgress?: ((update: JobUpdate) => void) | undefined;
    /** In Node: a file of receipts. Only items of the data set that it lacks are run, and added to it. */
    readonly since?: string | undefined;
    /** Upload the items of the data set, for seats that may not read its store. */
    readonly upload?: boolean | undefined;
    /** In Node: the folder with your data sets (default: ANWANSI_DATA_DIR, or the system's folder). */
    readonly dataDir?: string | undefined;
    readonly subtasks?: number | undefined;
    /** Seats of a lane that may be silent without a further draw. */
    readonly spare?: number | undefined;
    /** Cores in the fleet of each seat. */
    readonly expectWorkers?: number | undefined;
    /** Fuel limits (default: measured on a few items). */
    readonly fuel?: { readonly [Name in keyof FuelLimits]?: number | bigint } | undefined;
    /** Skip the preflight checks. */
    readonly unchecked?: boolean | undefined;
  };

/** A progress update from a running job. */
export type JobUpdate =
  | RunProgress
  /** The node has the job. If you abort now, it continues, and `anwansi job result` gets its result. */
  | {
      readonly kind: 'submitted';
      readonly job: string;
      /** What the job does, if it is one stage of a query. Only your process starts the later stages. */
      readonly stage?: string;
    }
  | { readonly kind: 'note' | 'warning'; readonly text: string }
  | { readonly kind: 'reading'; readonly bytes: number; readonly total: number | null }
  | { readonly kind: 'writing'; readonly files: number; readonly total: number };

/** The fields that the results of `run`, `sql`, `exec` and `python` share. */
export type VerifiedResult = {
  readonly verdict: 'verified';
  /** The ids of the jobs that were paid for: one, or with `since` or stages any number. */
  readonly jobs: readonly string[];
  readonly result: Uint8Array;
  /** Decodes the result as UTF-8. */
  readonly text: () => string;
  /** Keep it: anyone can verify the result with it, offline. With `since`, the content of that file. */
  readonly receipt: Uint8Array;
  /** A program that is too large for the receipt. `verify` then needs it as its option `supplied`. */
  readonly supplied?: Uint8Array;
  /** The proof of the network's tables that the job read, for the option `table` of `verify`. */
  readonly tableProof?: Uint8Array;
  /** An upper bound on the probability that the result is wrong; null if `condition` applies. */
  readonly errorBound: string | null;
  /** The only case in which the result can be wrong, such as `more than 1 of 4 collude`. */
  readonly condition: string | null;
  /** The files in the folder or store that `out` names, relative to it. */
  readonly files: readonly string[];
  /** What a command would print as warnings, such as about cells that were skipped. */
  readonly warnings: readonly string[];
};

/** Wraps an option that takes one value or a list. */
export function listOf<T>(given: T | readonly T[] | undefined): readonly T[] {
  return given === undefined ? [] : Array.isArray(given) ? given : [given as T];
}

type EngineOptions = CallOptions & { readonly out?: string | undefined; readonly data?: unknown };
type PrepareWork = (context: EngineContext) => Promise<EngineWork>;

const sharedOptions = [
  'node',
  'executor',
  'keys',
  'trust',
  'signal',
  'loss',
  'adversary',
  'feeMax',
  'name',
  'onProgress',
  'since',
  'upload',
  'dataDir',
  'subtasks',
  'spare',
  'expectWorkers',
  'fuel',
  'unchecked',
] as const satisfies readonly (keyof CallOptions)[];

/** A misspelled option would be ignored, and the answer to a different question would be verified. */
function refuseUnknown(options: object, engineOptions: readonly string[]): void {
  const known = [...engineOptions, ...sharedOptions];
  // An embedded network, which can be spread into the options, also has `stop`.
  const unknown = Object.keys(options).find((name) => name !== 'stop' && !known.includes(name));
  if (unknown !== undefined)
    throw invalidOptions(`there is no option ${unknown}`, `The options are ${known.join(', ')}.`);
}

/**
 * Prepares an engine's work and runs it.
 * @param engineOptions - The names of the options that the engine adds.
 * @throws an AnwansiError; the signal's reason
 */
export async function runVerified(
  options: EngineOptions,
  engineOptions: readonly string[],
  prepare: PrepareWork,
): Promise<VerifiedResult> {
  refuseUnknown(options, engineOptions);
  const { executor = threadExecutor(), signal = new AbortController().signal } = options;
  signal.throwIfAborted();
  // The executor may serve many calls, so each removes what it has written.
  const files = trackedFiles(executor.files);
  const own = { ...options, executor: { ...executor, files }, signal };
  // The caller's stream may never deliver its next piece, so an abort does not wait for the steps.
  return abortable(runSteps(own, prepare).finally(files.removeAll), signal);
}

async function runSteps(
  options: EngineOptions & { readonly signal: AbortSignal },
  prepare: PrepareWork,
): Promise<VerifiedResult> {
  const settings = settingsOf(options);
  const warnings: string[] = [];
  const context = await contextOf(options, warnings);
  const work = await prepare(context);
  if (options.out !== undefined && work.outputs === undefined)
    throw invalidOptions('out: the result does not consist of files', 'Write `result` yourself.');
  const session = await openJobSession(options, options.name ?? work.title, context);
  const adversary = checked(() => adversaryOf(options.adversary, session.gateway.seats));
  const plan: JobPlan & EngineWork = withTableTerms({ ...work, ...settings, adversary }, context);
  await checkPlan(plan, session);
  const outcome = await runPipeline(plan, session).catch((error: unknown) => {
    const { instead } = explainRefusal(work, error);
    throw instead === undefined ? error : new JobError(instead, { cause: error });
  });
  assert(outcome.kind !== 'detached', 'the library follows every job');
  const evidence = await evidenceOf(outcome, work);
  try {
    const { audit, ...verified } = verifiedOf(outcome);
    const job = outcome.kind === 'bundle' ? null : { audit, node: options.node };
    const files =
      work.outputs === undefined
        ? []
        : await (await import('./outputs.ts')).writeOutputs(
            work.outputs,
            verified.result,
            job,
            session,
          );
    const bound = audit.assurance?.bound ?? null;
    const { job: _, receipt, ...sideFiles } = evidence;
    return {
      verdict: 'verified',
      ...sideFiles,
      ...verified,
      receipt: receipt!,
      text: () => new TextDecoder().decode(verified.result),
      errorBound: bound === null ? null : formatRatio(bound),
      condition: audit.assurance?.condition ?? null,
      files: files.map(({ place }) => place),
      warnings,
    };
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause;
    // The job is paid for, so its receipt must not get lost.
    const hint = cause instanceof JobError ? cause.detail.hint : undefined;
    throw new JobError(
      { code: cause.code, message: cause.message, ...(hint && { hint }), ...evidence },
      { cause },
    );
  }
}

type FollowedOutcome = Exclude<PipelineOutcome, { readonly kind: 'detached' }>;

/** The id and the receipt of what was paid for, and the files that `verify` needs beside the receipt. */
async function evidenceOf(
  outcome: FollowedOutcome,
  { program, tables }: JobWork,
): Promise<Pick<JobErrorDetail, 'job' | 'receipt' | 'supplied' | 'tableProof'>> {
  if (outcome.kind === 'bundle') return outcome.bundle.files;
  const { prepared, audited } = outcome.job;
  return {
    job: hex(prepared.id),
    ...(audited === null
      ? omitsProgram(prepared.signed.job) && { supplied: program.bytes }
      : await receiptFiles(audited.receipt, program.bytes)),
    ...(tables !== undefined && { tableProof: tables }),
  };
}

/** Converts the RangeError of a setting to an error with a code. */
function checked<T>(convert: () => T): T {
  try {
    return convert();
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new JobError({ code: 'USAGE', message: cause.message }, { cause });
  }
}

/** @throws JobError USAGE unless the value is absent or an integer in the range */
export function checkInteger(name: string, value: unknown, min: number, max: number): void {
  if (value === undefined) return;
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return;
  const message = `${name}: expected an integer from ${min} to ${max}, not ${String(value)}`;
  throw new JobError({ code: 'USAGE', message });
}

function settingsOf(options: CallOptions & { readonly data?: unknown }) {
  const { since, upload, subtasks, spare, expectWorkers, unchecked = false } = options;
  if (typeof options.node?.status !== 'function')
    throw invalidOptions(
      'node: expected the client of a node',
      'Pass createClient({ url }), or the `node` of startNetwork() from anwansi/embedded.',
    );
  if (listOf(options.data).length === 0 && (since !== undefined || upload))
    throw invalidOptions(
      `${upload ? 'upload' : 'since'} requires the data option`,
      'Create a data set from the files: anwansi data add NAME PATH',
    );
  checkInteger('subtasks', subtasks, 1, subtaskCountMax);
  checkInteger('spare', spare, 0, spareCountMax);
  checkInteger('expectWorkers', expectWorkers, 1, subtaskCountMax);
  const fuel: { -readonly [Name in keyof FuelLimits]?: bigint } = {};
  for (const name of fuelNames) {
    const limit = options.fuel?.[name];
    if (limit !== undefined) fuel[name] = checked(() => BigInt(limit));
  }
  checkLimits(fuel);
  return {
    ...checked(() => termsOf(options)),
    since: since === undefined ? undefined : { earlier: since, next: since },
    subtasks: subtasks ?? null,
    upload,
    spare,
    expectWorkers,
    fuel,
    unchecked,
  };
}

/** @param warnings - Receives the warnings among the updates. */
export async function contextOf(
  options: CallOptions & { readonly signal: AbortSignal },
  warnings: string[],
): Promise<EngineContext> {
  const { node, keys, trust, dataDir, signal } = options;
  const emit = updates((update) => {
    if (update.kind === 'warning') warnings.push(update.text);
    if (update.kind === 'prepared') warnings.push(...update.notes);
    options.onProgress?.(update);
  });
  const { openHost } = await import('#job-host');
  return {
    host: openHost({ signal, emit, dataDir }),
    signal,
    emit,
    option: String,
    openTable: async (name) => {
      const { namedTable, openSession } = await import('../tables/tables.ts');
      const session = await openSession({ node, keys, trust, signal });
      return { session, address: namedTable(session, name) };
    },
  };
}

/** Converts the pipeline's events to the updates that the library documents. */
function updates(report: (update: JobUpdate) => void): Emit {
  const steps = stepEvents(report);
  const untested = 'not tested: whether the order in which values are combined changes the result';
  return (event) => {
    switch (event.kind) {
      case 'note':
      case 'warning':
        return report({ kind: event.kind, text: event.text });
      case 'reading':
        return report({ kind: 'reading', bytes: event.bytes, total: event.total });
      case 'writing':
        return report(event);
      case 'submitted':
        return report({ kind: 'submitted', job: hex(event.prepared.id) });
      case 'stage':
        if (event.step.kind === 'submitted')
          report({ kind: 'submitted', job: hex(event.step.prepared.id), stage: event.label });
        return steps(event);
      case 'node-away':
        return report({ kind: 'note', text: 'the node is not responding; waiting for it' });
      case 'laws-skipped':
      case 'laws-checked':
        if (event.kind === 'laws-skipped' || event.status.report.verdict === 'untested')
          report({ kind: 'warning', text: untested });
        return;
      default:
        return steps(event);
    }
  };
}

type Verified = Pick<VerifiedResult, 'jobs' | 'result'> & {
  readonly audit: Pick<Audit, 'assurance' | 'job' | 'jobId' | 'receipt'>;
};

/** @throws JobError unless the outcome has a verified result */
function verifiedOf(outcome: FollowedOutcome): Verified {
  if (outcome.kind === 'bundle') {
    const { result, audit, explanation, foldReason } = outcome.bundle;
    const jobs = outcome.bundle.jobs.map(({ prepared }) => hex(prepared.id));
    if (result !== null) return { jobs, result, audit };
    throw new JobError(explained(unrenderable(foldReason), explanation));
  }
  const { prepared, record, audited } = outcome.job;
  const job = hex(prepared.id);
  if (audited === null)
    throw new JobError({ code: record.reason, message: `job ${job} is ${record.state}` });
  const { audit, foldReason } = audited;
  const { verdict, code, findings, failure, result } = audited.conclusion;
  if (verdict !== 'verified') {
    const because = findings.find((finding) => finding.code === code)?.because ?? verdict;
    const message = `the receipt of the job does not verify: ${because}`;
    throw new JobError({ code: code ?? 'RECEIPT_UNVERIFIED', message });
  }
  const jobs = (outcome.job.staged?.paid ?? [outcome.job]).map((paid) => hex(paid.prepared.id));
  if (result !== null) return { jobs, result, audit };
  const general =
    failure === null
      ? unrenderable(foldReason)
      : { code: failureCode(failure), message: failureSentence(failure) };
  throw new JobError(explained(general, outcome.explanation));
}

type Description = NonNullable<Explanation['instead']>;

function unrenderable(reason: string | null): Description {
  const message = withTraceback(
    reason,
    (said) => `the program cannot fold or render the result${said && `: ${said}`}`,
  );
  return { code: 'RESULT_UNRENDERABLE', message };
}

function explained(
  { code, message }: Description,
  { instead, suffix = '' }: Explanation,
): Description {
  return instead ?? { code, message: `${message}${suffix}` };
}
