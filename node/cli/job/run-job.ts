/** Runs a job for a command and prints its progress. */
import { randomBytes } from 'node:crypto';
import { type Hex, hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { ApiError } from '../../client/http/error.ts';
import type { Client } from '../../client/http/http.ts';
import type { Renewal } from '../../client/jobs/follow.ts';
import { type Gateway, remoteGateway } from '../../client/jobs/gateway.ts';
import type { JobOptions, PreparedJob, Submitter } from '../../client/jobs/prepare.ts';
import { type Auditor, finishJob, submitJob } from '../../client/jobs/run.ts';
import { codeEntry } from '../../codes.ts';
import { nativeKeys, nativeSuite } from '../../crypto.ts';
import { countExecuted, type Executed, localNode } from '../../embedded/local-node.ts';
import type { Executor } from '../../interfaces.ts';
import type { StoreAccess } from '../../object-store/client.ts';
import { ClientError } from '../../program/error.ts';
import { folderFiles } from '../../program/files.ts';
import { limitsOf } from '../../program/fuel.ts';
import type { Program } from '../../program/program.ts';
import type { SettledReceipt } from '../../program/result.ts';
import { type Embedded, startEmbedded } from '../../runtime/dev-network.ts';
import type { FaultName } from '../../runtime/simulated-faults.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { executionWork, shownInput } from '../frame/print-work.ts';
import { measureWarnings } from './print-forecast.ts';
import { limitsText } from './print-fuel.ts';
import { acceptedShare, badEnd, type JobTerms, progressView } from './print-job.ts';

/** The settings of an embedded network, including any injected faults. */
export type EmbeddedJobOptions = {
  readonly seats: number;
  readonly faulty: number;
  readonly fault: FaultName | null;
  readonly seed: string | null;
  /** Whether the seats check the laws of programs; unnecessary if this process checks them first. */
  readonly looking: boolean;
  /** The version of the network's rules. Defaults to `defaultRules`. */
  readonly rules?: number | undefined;
  /** The object stores that the seats may read. */
  readonly stores?: readonly StoreAccess[];
};

/** A job that ended with a receipt. */
export type FinishedJob = SettledReceipt &
  Pick<JobConnection, 'node' | 'url'> & {
    readonly prepared: PreparedJob;
    readonly record: JobRecord;
    readonly receipt: Uint8Array;
    readonly genesis: Genesis;
    readonly executedItems: number | null;
    readonly timings: {
      readonly networkMs: number;
      readonly prepareMs: number;
      readonly settleMs: number;
      readonly receiptMs: number;
    };
  };

/** Starts the embedded network; it is stopped and removed when the command ends. */
export async function startNetwork(
  options: EmbeddedJobOptions,
  context: Context,
): Promise<Embedded> {
  const { output, onExit } = context;
  const nonce = options.seed === null ? randomBytes(32) : sha256(utf8(options.seed));
  const { seats, faulty, fault, looking, rules = defaultRules, stores = [] } = options;
  const common = { nonce, readable: [], unchecked: !looking, rules, sharesItems: true, stores };
  const starting = startEmbedded({ seats, faulty, fault, ...common });
  // Also stop a network that is still starting at Ctrl+C. A network that fails to start stops itself.
  onExit(async () => (await starting.catch(() => null))?.stop());
  const network = await starting;
  const last = Array.from({ length: faulty }, (_, place) => seats - faulty + place);
  if (fault !== null && faulty > 0)
    output.note(`network of ${seats} validators, ${fault}: seats ${last.join(', ')}`);
  else
    output.note(`network of ${seats} validators on loopback, keys public: for trying things out`);
  if (faulty > Math.floor((seats - 1) / 3))
    output.warn('beyond the assumption: the result may be wrong');
  return network;
}

/** The network that a job runs on, and what its submitter needs. */
export type JobConnection = Submitter &
  Auditor & {
    /** A folder that the executor may read. */
    readonly scratch: string;
    /** Fires when the command is interrupted, or the embedded network has failed. */
    readonly signal: AbortSignal;
    readonly node: Client;
    /** URL of the node; null for an embedded network, which ends with the command. */
    readonly url: string | null;
    /** Counts the executions of a job, on an embedded network. */
    readonly executed: ((job: Uint8Array) => Executed) | null;
  };

/** Connects to an embedded network as its first dev account. */
export async function embeddedConnection(
  network: Embedded,
  context: Context,
): Promise<JobConnection> {
  const { executor, scratch, nodes } = network;
  const { node, failed } = localNode(network);
  const signal = AbortSignal.any([context.signal, failed]);
  const files = folderFiles(scratch);
  const gateway = await remoteGateway(node, { files, signal });
  const submit: Gateway['submit'] = (...job) =>
    gateway.submit(...job).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
      throw new ClientError({ code: 'JOB_REFUSED', refusal: error.code });
    });
  return {
    gateway: { ...gateway, submit },
    executor,
    scratch,
    files,
    signal,
    node,
    url: null,
    keys: nativeKeys(devAccountSeed(0)),
    trust: devTrust,
    suite: nativeSuite,
    executed: countExecuted(nodes),
  };
}

/** A submitted job, and the time that its preparation took. */
export type SubmittedJob = { readonly prepared: PreparedJob; readonly prepareMs: number };

/**
 * Submits a job and prints warnings about it.
 * @param submitting - Called with the id just before the job is sent.
 * @throws like {@link submitJob}; CliError if the network or the program refuses it
 */
export async function submitAndPrint(
  options: JobOptions,
  connection: JobConnection,
  { output }: Context,
  submitting: (id: Uint8Array) => void = () => {},
): Promise<SubmittedJob> {
  const startedAt = Date.now();
  let prepareMs = 0;
  const submitter = { ...connection, executor: refusing(connection.executor, options) };
  const input = options.input && shownInput(options.input, output);
  const keepsOutputs = () => connection.node.keepsOutputs({ signal: connection.signal });
  const asked = { ...options, input, keepsOutputs };
  const prepared = await submitJob(asked, submitter, connection.signal, (step) => {
    if (step.kind !== 'prepared' && step.kind !== 'submitting') return;
    const { id, items, signed, notes, reading, cutFault, measured } = step.prepared;
    if (step.kind === 'prepared') {
      prepareMs = Date.now() - startedAt;
      output.detail(`job ${hex(id)}: ${items} items`);
      output.detail(limitsText(signed.job, connection.gateway.genesis, connection.gateway.seats));
      if (signed.job.tier === 'none')
        output.warn('nothing is checked (--loss none): one validator runs each share of the job');
      if (reading != null) output.note(reading);
      for (const note of notes) output.warn(note);
      return;
    }
    if (cutFault != null && (items > 1 || options.supplied?.isPart))
      throw cutDependent(cutFault, items);
    if (cutFault != null)
      output.warn(`${cutFault}. This input is one item, but a larger one is cut. ${cutRemedy}`);
    for (const line of measureWarnings(measured, limitsOf(signed.job))) output.warn(line);
    submitting(id);
  }).catch((error: unknown) => {
    throw error instanceof ClientError && error.detail.code === 'JOB_REFUSED'
      ? refused(error.detail.refusal)
      : error;
  });
  return { prepared, prepareMs };
}

/**
 * Follows a job to its end, shows its progress, and audits its receipt.
 * @param following - Called with the id of each job that replaces a lost one, before it is sent.
 * @throws CliError, ClientError if the job has no receipt
 */
export async function finishAndPrint(
  { prepared: first, prepareMs }: SubmittedJob,
  connection: JobConnection,
  context: Context,
  following: (id: Uint8Array) => void = () => {},
): Promise<FinishedJob> {
  const { output } = context;
  const { executed, signal } = connection;
  const progress = output.progress();
  let latest = first;
  let followedAt = 0;
  /** The elapsed time at which the latest job was first seen running. */
  let drawnMs: number | null = null;
  const renewed = ({ reason, before, prepared: next }: Renewal): void => {
    const job = `job ${hex(before.id)}`;
    const lost =
      reason === 'NOT_INCLUDED'
        ? `no block took ${job} in its time, and none can any more`
        : `seats were late to fetch what ${job} needs, and gave it up`;
    output.warn(`${lost}: it is submitted again as ${hex(next.id)}`);
    latest = next;
    drawnMs = null;
    following(next.id);
  };
  const ended = await finishJob(first, connection, signal, (step) => {
    if (step.kind === 'renewed') renewed(step.renewal);
    if (step.kind === 'seen') {
      const { prepared: seen, sighting } = step;
      const share = executed?.(seen.id).share ?? null;
      const { job, elapsedMs } = sighting;
      const view = progressView(sighting, jobTerms(seen), share);
      if (job?.state !== 'running') return progress.show(view);
      drawnMs ??= elapsedMs;
      const { items, inputBytes } = seen;
      const done = { share: share ?? acceptedShare(job), isSteady: share !== null };
      const work = executionWork({ items, inputBytes, ...done, elapsedMs: elapsedMs - drawnMs });
      progress.show({ ...view, work });
    }
    if (step.kind !== 'followed') return;
    progress.end();
    followedAt = Date.now();
  })
    .catch((error: unknown) => {
      throw lostSightOf(error, latest.id, connection, context);
    })
    .finally(() => progress.end());
  const { prepared, record, settleMs, audited } = ended;
  if (audited === null) throw endedBadly(record, prepared.id, context);
  const receiptMs = Date.now() - followedAt;
  const timings = { networkMs: 0, prepareMs, settleMs, receiptMs };
  const { genesis } = connection.gateway;
  const executedItems = executed?.(prepared.id).items ?? null;
  const { node, url } = connection;
  return { ...audited, prepared, record, genesis, executedItems, timings, node, url };
}

const cutRemedy =
  'Only the first item begins with the first line of the file. For a table with column titles, ' +
  'declare "input": {"kind":"rows"} in program.json: then every item has them.';

function cutDependent(fault: string, items: number): CliError {
  const code = 'PROGRAM_CUT_DEPENDENT';
  return new CliError({
    code,
    message: `${fault}; this input is cut into ${items} items, so the job was not submitted`,
    hint: `${cutRemedy}\nTo submit it all the same: --unchecked.\nMore: anwansi explain ${code}`,
    exitCode: exitCodes.refuted,
  });
}

/** The error for a stalled embedded network. It stops with the command, so the job cannot resume. */
function stalledHere(error: ClientError, seats: number): CliError {
  const most = Math.floor((seats - 1) / 3);
  return new CliError(
    {
      code: error.code,
      message: error.message,
      hint:
        'The network was embedded in this command and ended with it, and so did the job. ' +
        `Run it again with at most ${most} of ${seats} validators that misbehave: --faulty ${most}.\n` +
        `More: anwansi explain ${error.code}`,
      exitCode: exitCodes.network,
    },
    { cause: error },
  );
}

/** Wraps an executor to distinguish rejected parameters from a bug in the program. */
function refusing(executor: Executor, { program, parameters }: JobOptions): Executor {
  return {
    ...executor,
    count: async (...asked) => {
      const counted = await executor.count(...asked);
      // A trap or an infinite loop is a bug in the program; `bad-value` means it rejected the
      // parameters.
      if (counted.kind !== 'failed' || counted.class !== 'bad-value') return counted;
      throw new CliError({
        code: 'PARAMETERS_REFUSED',
        message: `${parameters === '' ? 'no --params was given' : '--params'}: ${counted.reason}`,
        hint: `${expectedText(program)}\nMore: anwansi explain PARAMETERS_REFUSED`,
        exitCode: exitCodes.usage,
      });
    },
  };
}

/** Tells the user where to find the parameters that a program expects. */
function expectedText({ name, bundled }: Program): string {
  return bundled
    ? `Check --params: docs/programs.md says what ${name} expects.`
    : `Check --params: what ${name} expects, its author knows, or its own notes say.`;
}

function refused(refusal: string): CliError {
  const entry = codeEntry(refusal);
  return new CliError({
    code: 'JOB_REFUSED',
    message: `the network refused the job: ${entry?.meaning ?? ''} (${refusal})`,
    hint: `${entry?.remedy ?? ''}\nMore: anwansi explain ${refusal}`,
    exitCode: exitCodes.usage,
  });
}

function endedBadly({ state, reason }: JobRecord, id: Uint8Array, { output }: Context): CliError {
  printState(output, id, state);
  return badEnd(hex(id), state, reason);
}

/** Reports the state of a job that can no longer be followed; returns the error to throw. */
function lostSightOf(
  error: unknown,
  id: Uint8Array,
  { url, gateway }: JobConnection,
  { output }: Context,
): unknown {
  if (!(error instanceof ClientError)) return error;
  const { code } = error;
  if (code === 'NETWORK_NO_QUORUM') {
    printState(output, id, 'stalled');
    return url === null ? stalledHere(error, gateway.genesis.seats.length) : error;
  }
  if (code !== 'NOT_INCLUDED') return error;
  printState(output, id, 'expired');
  const message = `job ${hex(id)} is expired: ${error.message}`;
  const hint = `${codeEntry(code)!.remedy}\nMore: anwansi explain ${code}`;
  return new CliError({ code, message, hint, exitCode: exitCodes.jobExpired }, { cause: error });
}

/** Includes the job's id and state in the JSON document, so scripts get them even without a result. */
function printState(output: Context['output'], id: Uint8Array, state: string): void {
  if (output.json) output.result({ job: hex(id), state, result: null }, '');
}

function jobTerms({ signed, items }: PreparedJob): JobTerms {
  const { subtasks, lossExponent, tier } = signed.job;
  return { items, subtasks, loss: tier === 'none' ? 'none' : `1e-${lossExponent}` };
}

/** The short job id that is used in file names. */
export function shortId(id: Uint8Array): Hex {
  return hex(id.subarray(0, 4));
}
