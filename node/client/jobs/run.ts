/**
 * Runs a job on a network, from the program to the verified result: `runJob`.
 *
 * A *submitter* has a gateway to a network, an executor with the files that it can read, and the
 * keys of the account that pays. The steps of a job are:
 *
 * - *prepare* (`job.ts`): upload the program and its input, execute a few items in the executor, and
 *   derive the fuel limits from them. A job that would fail is refused here, before it costs anything.
 * - *submit*: sign the job and send it to the node; wait while the node is overloaded (`overload.ts`).
 * - *follow* (`follow.ts`): wait until the chain has ended the job; if it was lost, submit it again.
 * - *audit*: fetch the receipt and verify it on this machine, because the node is not trusted.
 *
 * Each step is reported as an event. Nothing here prints or imports a Node module, so that the command
 * line and web pages can use the same code.
 */

import { hex } from '../../../protocol/bytes.ts';
import { portableSuite } from '../../../protocol/crypto/signature.ts';
import type { CryptoSuite, SeatKeys } from '../../../protocol/crypto/suite.ts';
import {
  type AdversaryName,
  adversaryDenominators,
  adversaryWords,
} from '../../../protocol/job/job.ts';
import type { JobRecord, JobState } from '../../../protocol/ledger/job-record.ts';
import { lossExponentMax, lossExponentMin } from '../../../protocol/params.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis, parseTrust, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultAdversary } from '../../../protocol/sampling/plan.ts';
import { defaultLoss } from '../../defaults.ts';
import { type FiledExecutor, threadExecutor } from '../../executor/thread.ts';
import { admittedParts } from '../../program/admitted.ts';
import { ClientError, rejected } from '../../program/error.ts';
import { refuseForeseen, refuseUnkept } from '../../program/forecast.ts';
import { defaultFee, limitsOf } from '../../program/fuel.ts';
import { filesInput, type InputData, memoryFile } from '../../program/input.ts';
import type { Program } from '../../program/program.ts';
import { type SettledReceipt, settleReceipt } from '../../program/result.ts';
import type { Client } from '../http/http.ts';
import { followJob, type JobProgress, type Renewal, submitRenewing } from './follow.ts';
import { remoteGateway } from './gateway.ts';
import { type JobOptions, type PreparedJob, prepareJob, type Submitter } from './prepare.ts';

/** The progress of a job, as its submitter sees it. */
export type JobStep =
  | { readonly kind: 'prepared'; readonly prepared: PreparedJob }
  /** The preflight checks passed; the job is sent next. */
  | { readonly kind: 'submitting'; readonly prepared: PreparedJob }
  | { readonly kind: 'seen'; readonly prepared: PreparedJob; readonly sighting: JobProgress }
  /** The job was lost; another one replaces it and is sent next. */
  | { readonly kind: 'renewed'; readonly renewal: Renewal }
  /** The chain has ended the job; its receipt is fetched and audited next. */
  | { readonly kind: 'followed'; readonly prepared: PreparedJob };

export type OnStep = (step: JobStep) => void;

/**
 * Prepares and submits a job.
 * @throws ClientError ITEM_FAILED, COMBINE_FAILED, RENDER_FAILED before anything is submitted, if a
 *   sampled item fails; other errors with a code
 */
export async function submitJob(
  jobOptions: JobOptions,
  submitter: Submitter,
  signal: AbortSignal,
  onStep: OnStep,
): Promise<PreparedJob> {
  const prepared = await prepareJob(jobOptions, submitter, signal);
  onStep({ kind: 'prepared', prepared });
  if (jobOptions.unchecked !== true) {
    refuseForeseen(prepared.measured, limitsOf(prepared.signed.job));
    await refuseUnkept(jobOptions, { ...prepared, subtasks: prepared.signed.job.subtasks });
  }
  onStep({ kind: 'submitting', prepared });
  const renewing = (renewal: Renewal): void => {
    onStep({ kind: 'renewed', renewal });
    onStep({ kind: 'submitting', prepared: renewal.prepared });
  };
  return submitRenewing(prepared, { ...submitter, signal, renewing });
}

/** What a receipt is audited with. */
export type Auditor = { readonly trust: Trust; readonly suite: CryptoSuite };

/** How a job ended, and the audit of its receipt. */
export type AuditedJob = {
  /** The job that ended. If the original job was lost, this is its replacement. */
  readonly prepared: PreparedJob;
  readonly record: JobRecord;
  readonly settleMs: number;
  /** Null if the job expired or was voided: then there is no receipt. */
  readonly audited: (SettledReceipt & { readonly receipt: Uint8Array }) | null;
};

/** Follows a submitted job to its end and audits its receipt. @throws as {@link followJob} does */
export async function finishJob(
  submitted: PreparedJob,
  { gateway, executor, files, keys, trust, suite }: Submitter & Auditor,
  signal: AbortSignal,
  onStep: OnStep,
): Promise<AuditedJob> {
  let latest = submitted;
  const ending = await followJob({
    gateway,
    prepared: submitted,
    signal,
    renewal: {
      keys,
      renewing: (renewal) => {
        latest = renewal.prepared;
        onStep({ kind: 'renewed', renewal });
      },
    },
    show: (sighting) => onStep({ kind: 'seen', prepared: latest, sighting }),
  });
  const { prepared, record, elapsedMs: settleMs } = ending;
  onStep({ kind: 'followed', prepared });
  const ended = { prepared, record, settleMs };
  if (record.state === 'expired' || record.state === 'voided') return { ...ended, audited: null };
  const receipt = await gateway.receipt(prepared.id, signal);
  const settled = await settleReceipt(receipt, trustFor(prepared.signed.job, trust), {
    executor,
    files,
    suite,
    signal,
    programOf: async () => prepared.program ?? null,
  });
  return { ...ended, audited: { ...settled, receipt } };
}

// The API that `anwansi/client` exports: `runJob`, its arguments and its events.

/** What to compute, and how unlikely a wrong result must be. */
export type JobRequest = JobSettings & {
  /** The WebAssembly module that `anwansi program build` makes. */
  readonly program: Uint8Array;
  /** The input, which is split into items; omitted if the program generates its items. */
  readonly input?: InputData | undefined;
  /** Parameters of the program: a value, or JSON text. */
  readonly params?: string | object | undefined;
};

export type JobSettings = {
  /**
   * Accepted probability of a wrong result: a power of ten, 1e-15 to 0.1 (default: 1e-9). `none` runs
   * the job on one seat per lane, without any check; networks with rules 1 do not support it.
   */
  readonly loss?: number | 'none' | undefined;
  /** Share of seats that may collude (default: 0.2, in small networks `max`). */
  readonly adversary?: 0.05 | 0.1 | 0.2 | 'max' | undefined;
  /**
   * The highest fee to offer, in tokens per million units of fuel. A busy network requires a higher fee
   * (default: 8 times the network's minimum fee).
   */
  readonly feeMax?: number | bigint | undefined;
  /** The name under which the node lists the job: one line of at most 100 characters. */
  readonly name?: string | undefined;
};

export type RunOptions = {
  readonly node: Client;
  /** Executes a few items and renders the result (default: in this thread). You close it. */
  readonly executor?: FiledExecutor | undefined;
  /** Keys of the account that pays (default: a public account of development networks). */
  readonly keys?: SeatKeys | undefined;
  /** What the receipt is audited against (default: the trust file of the node). */
  readonly trust?: Trust | undefined;
  /** Stops waiting. A job that was submitted continues. */
  readonly signal?: AbortSignal | undefined;
};

/** An event of {@link runJob}. `job` is an id of 64 hexadecimal digits. */
export type RunEvent =
  /** Nothing is submitted yet. `notes` are warnings about the input, and about where it is cut. */
  | {
      readonly kind: 'prepared';
      readonly job: string;
      readonly items: number;
      readonly notes: readonly string[];
      /** Says which line of a table was used as the header row; absent for other inputs. */
      readonly reading?: string;
    }
  | { readonly kind: 'submitting'; readonly job: string }
  /** Reported by the node, not verified. */
  | {
      readonly kind: 'progress';
      readonly job: string;
      readonly state: 'pending' | 'cancelled' | JobState;
      /** Number of lanes, and number of lanes with an accepted result. */
      readonly lanes: number;
      readonly accepted: number;
    }
  /** Job `before` was lost, for example in an outage; `job` replaces it. */
  | { readonly kind: 'renewed'; readonly job: string; readonly before: string }
  /** Always the last event. */
  | ({ readonly kind: 'ended'; readonly job: string } & JobOutcome);

export type JobOutcome = {
  readonly state: JobState;
  /** The audit of the receipt on this machine; `none` if the job has no receipt. */
  readonly verdict: SettledReceipt['conclusion']['verdict'] | 'none';
  /** The result if its receipt is verified; otherwise null, and `reason` is an error code. */
  readonly result: Uint8Array | null;
  readonly reason: string | null;
  /** Keep it: anyone can verify the result with it, offline. */
  readonly receipt: Uint8Array | null;
};

/**
 * Runs a job through a node and verifies its result on this machine. If you leave the loop over the
 * events, a job that was submitted continues.
 * @throws ClientError, ApiError, InputError with a code; RangeError for an invalid `loss` or
 * `adversary`; the signal's reason
 */
export async function* runJob(
  request: JobRequest,
  options: RunOptions,
): AsyncGenerator<RunEvent, void, undefined> {
  const { input } = request;
  const work = {
    // A copy, because the slices of a Node Buffer share its memory.
    program: admittedProgram(new Uint8Array(request.program)),
    parameters: parametersOf(request.params),
    // This name appears in errors: “the input of the job is empty”.
    input: input === undefined ? null : filesInput([memoryFile('of the job', input)]),
  };
  yield* jobEvents(work, request, options);
}

type ProgramWithInput = Pick<
  JobOptions,
  'program' | 'parameters' | 'input' | 'isLawful' | 'freeFuel'
>;

export async function* jobEvents(
  work: ProgramWithInput,
  request: JobSettings,
  options: RunOptions,
): AsyncGenerator<RunEvent, void, undefined> {
  const stop = new AbortController();
  const signals = options.signal === undefined ? [] : [options.signal];
  const signal = AbortSignal.any([stop.signal, ...signals]);
  const waiting: RunEvent[] = [];
  let wake = (): void => undefined;
  let isOver = false;
  const emit = (event: RunEvent): void => {
    // Unread progress is replaced by the latest.
    if (event.kind === 'progress' && waiting.at(-1)?.kind === 'progress') waiting.pop();
    waiting.push(event);
    wake();
  };
  const running = runToEnd(work, request, options, signal, emit).finally(() => {
    isOver = true;
    wake();
  });
  // If the caller breaks out of the loop, nothing awaits this promise.
  running.catch(() => undefined);
  try {
    for (;;) {
      yield* waiting.splice(0);
      if (waiting.length > 0) continue;
      if (isOver) break;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
    await running;
  } finally {
    stop.abort(new Error('the job is no longer followed'));
  }
}

async function runToEnd(
  work: ProgramWithInput,
  request: JobSettings,
  { node, executor = threadExecutor(), keys, trust }: RunOptions,
  signal: AbortSignal,
  emit: (event: RunEvent) => void,
): Promise<void> {
  const { loss = Number(defaultLoss) } = request;
  const isChecked = loss !== 'none';
  const lossExponent = isChecked ? lossExponentOf(loss) : lossExponentMin;
  const { files } = executor;
  // Waits for a node that restarts while the job runs.
  const jobName = request.name;
  const gateway = await remoteGateway(node, { files, signal, jobName, patience: {} });
  const { genesis } = gateway;
  const { seats } = await gateway.pulse(signal);
  const jobOptions: JobOptions = {
    ...work,
    subtasks: null,
    lossExponent,
    tier: isChecked ? 'exact' : 'none',
    adversary: adversaryOf(request.adversary, seats),
    fee: defaultFee,
    feeMax: request.feeMax === undefined ? undefined : BigInt(request.feeMax),
  };
  if (keys === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const submitter = { gateway, executor, files, keys: keys ?? devAccount(0) };
  const auditor = {
    trust: trust ?? parseTrust(await node.trust({ signal })),
    suite: portableSuite,
  };
  const onStep = stepEvents(emit);
  const submitted = await submitJob(jobOptions, submitter, signal, onStep);
  const ended = await finishJob(submitted, { ...submitter, ...auditor }, signal, onStep);
  emit({ kind: 'ended', job: hex(ended.prepared.id), ...outcomeOf(ended) });
}

/** A submitter who requested an unchecked job accepts its result, although a reader's policy does not. */
export function trustFor({ tier }: { readonly tier?: string }, trust: Trust): Trust {
  if (tier !== 'none') return trust;
  const tiers = [...trust.policy.tiers, 'none' as const];
  return { ...trust, policy: { ...trust.policy, tiers } };
}

/** Converts steps to events; progress is reported when it changes. */
function stepEvents(emit: (event: RunEvent) => void): OnStep {
  let last = '';
  return (step) => {
    switch (step.kind) {
      case 'prepared': {
        const { id, items, notes: own, reading, cutFault } = step.prepared;
        const notes = cutFault == null ? own : [cutFault, ...own];
        const table = reading == null ? {} : { reading };
        return emit({ kind: 'prepared', job: hex(id), items, notes, ...table });
      }
      case 'submitting':
        return emit({ kind: 'submitting', job: hex(step.prepared.id) });
      case 'renewed': {
        const { before, prepared } = step.renewal;
        return emit({ kind: 'renewed', job: hex(prepared.id), before: hex(before.id) });
      }
      case 'seen': {
        const { job: seen } = step.sighting;
        // The node reports no lanes for a job that has ended. The last event carries its state.
        if (seen === null || seen.ended) return;
        const accepted = seen.lanes.filter((lane) => lane.accepted).length;
        const progress = { state: seen.state, lanes: seen.lanes.length, accepted };
        const text = JSON.stringify(progress);
        if (text !== last) emit({ kind: 'progress', job: hex(step.prepared.id), ...progress });
        last = text;
        return;
      }
      case 'followed':
        return;
    }
  };
}

function outcomeOf({ record, audited }: AuditedJob): JobOutcome {
  const { state } = record;
  if (audited === null)
    return { state, verdict: 'none', result: null, reason: record.reason, receipt: null };
  const { verdict, code, result } = audited.conclusion;
  const reason = result === null ? (code ?? record.reason) : null;
  return { state, verdict, result, reason, receipt: audited.receipt };
}

/** @throws ClientError PROGRAM_REJECTED */
export function admittedProgram(bytes: Uint8Array): Program {
  const parts = admittedParts(bytes, (detail) => rejected('the program', detail));
  return { name: parts.manifest.name || 'the program', bundled: false, ...parts };
}

function parametersOf(params: JobRequest['params']): string {
  if (params === undefined) return '';
  return typeof params === 'string' ? params : JSON.stringify(params);
}

function lossExponentOf(loss: number): number {
  for (let exponent = lossExponentMin; exponent <= lossExponentMax; exponent++)
    if (loss === Number(`1e-${exponent}`)) return exponent;
  throw new RangeError(`loss: expected a power of ten from 1e-${lossExponentMax} to 0.1`);
}

function adversaryOf(share: JobRequest['adversary'], seats: number): AdversaryName {
  const denominator =
    share === undefined ? defaultAdversary(seats) : share === 'max' ? 0 : Math.round(1 / share);
  const word = adversaryWords[(adversaryDenominators as readonly number[]).indexOf(denominator)];
  if (word !== undefined) return word;
  throw new RangeError("adversary: expected 0.05, 0.1, 0.2 or 'max'");
}
