/** Creates a signed job from a program, its parameters and its input. */

import type { Digest } from '../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import {
  type AdversaryName,
  type Job,
  jobCodec,
  jobId,
  type SignedJob,
} from '../../../protocol/job/job.ts';
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { type Cid, cidDigest } from '../../../protocol/merkle/cid.ts';
import {
  costTableVersion,
  protocolVersion,
  rewriterVersion,
  subtaskCountMax,
  waveCountMin,
} from '../../../protocol/params.ts';
import { freshNonce } from '../../api-schema/nonce.ts';
import type { Executor, Files } from '../../base/interfaces.ts';
import { rewriterFields } from '../../program/admitted.ts';
import { countItems } from '../../program/count-items.ts';
import { ClientError } from '../../program/error.ts';
import { type FuelLimits, limitsOf } from '../../program/fuel.ts';
import { checkParameters, type JobInput } from '../../program/input.ts';
import { keptSubtasks } from '../../program/kept-outputs.ts';
import { type JobItems, type Measured, measureJob, slowItemMs } from '../../program/measure.ts';
import { programOutput } from '../../program/output.ts';
import type { Program, SandboxedProgram } from '../../program/program.ts';
import { trySmallerCut } from '../../program/smaller-cut.ts';
import { type AccountKeys, signAs } from '../accounts/signer.ts';
import { sharedAmongWorkers } from '../preflight/expected-workers.ts';
import { chooseLimits } from '../preflight/fuel-limits.ts';
import { type MeasuredJob, paidFields, paidTerms } from '../preflight/paid-combines.ts';
import {
  fetcherCount,
  measureTransfer,
  underLoad,
  withOpening,
  withTransfer,
} from './deadlines.ts';
import { anchored, feeMaxOf, feeNotes } from './fee.ts';
import type { Gateway } from './gateway.ts';
import {
  type CutInput,
  type ItemList,
  jobItems,
  type SuppliedInput,
  storeInput,
} from './upload-input.ts';

/** The submitter's options for a job. */
export type JobOptions = {
  readonly program: Program;
  /** JSON text, passed to the program unchanged; empty without parameters. */
  readonly parameters: string;
  readonly input: JobInput | null;
  /** All or some of the job's items, already prepared. If set, `input` is not read. */
  readonly supplied?: SuppliedInput | undefined;
  readonly subtasks: number | null;
  readonly lossExponent: number;
  /** `none` runs the job on one seat per lane, without any check. Default: `exact`. */
  readonly tier?: 'none' | 'exact';
  readonly adversary: AdversaryName;
  /** How many seats of a lane may stay silent without causing another wave. Default: 0. */
  readonly spare?: number | undefined;
  /** Expected number of cores per seat. Deadlines are shortened by this factor. */
  readonly expectWorkers?: number | undefined;
  /** Tokens per million units of fuel of one execution. Raised if the network requires more. */
  readonly fee: bigint;
  /** The highest acceptable fee. Default: `defaultFeeFactor` times the network's minimum fee. */
  readonly feeMax?: bigint | undefined;
  /** Requested fuel limits; the others are chosen by the measurement. */
  readonly fuel?: Partial<FuelLimits>;
  /** Limits that replace the measured ones, as long as they add no cost. */
  readonly freeFuel?: Partial<FuelLimits>;
  /** Number of subtasks if `subtasks` is null. It is raised if that makes the job cheaper. */
  readonly defaultSubtasks?: number | undefined;
  /** Submit the job even if the measurement predicts a failure. */
  readonly unchecked?: boolean;
  /** Anwansi generated the program's `combine`, and the cut is part of the query, so neither is tested. */
  readonly isLawful?: boolean;
  /**
   * An engine's own preflight check, which returns warnings.
   * @param isPart - Whether other jobs run further items of the input.
   */
  readonly preflight?: (
    sandboxed: SandboxedProgram,
    job: { readonly items: JobItems; readonly measured: Measured },
    isPart: boolean,
  ) => Promise<readonly string[]>;
  /** Whether the caller fetches outputs that do not fit into the result. Default: it does not. */
  readonly fetchesOutputs?: boolean;
};

/** A job that is ready to be submitted, with its measurement. */
export type PreparedJob = {
  readonly signed: SignedJob;
  readonly id: Uint8Array;
  readonly items: number;
  readonly inputBytes: number;
  /** Notes about the input for the submitter. */
  readonly notes: readonly string[];
  /** Says which line of a table was used as the header row. */
  readonly reading?: string | null;
  /** How a smaller cut of the input changed the result; null if it did not, or was not tried. */
  readonly cutFault?: string | null;
  readonly programCid: Uint8Array;
  /** The program's bytes, for auditing a receipt that does not include them. */
  readonly program?: Uint8Array;
  /** The locations of the job's items in object stores. */
  readonly places?: Cid | undefined;
  /** The highest fee that a resubmission may offer. */
  readonly feeMax: bigint;
  /** How many earlier submissions it replaces. */
  readonly renewals: number;
  /** The measurement of a few items on this machine. */
  readonly measured: Measured;
};

/** Whether a program generates its items. @throws ClientError INPUT_MISSING, INPUT_NEEDLESS */
export function isGenerated({ program, input }: JobOptions): boolean {
  const generates = program.exports.generates;
  if (input === null && !generates)
    throw new ClientError({ code: 'INPUT_MISSING', program: program.name });
  if (input !== null && generates)
    throw new ClientError({ code: 'INPUT_NEEDLESS', program: program.name });
  return generates;
}

/** The services and keys that submitting a job needs. */
export type Submitter = {
  readonly gateway: Gateway;
  /** Runs a few items before the job is submitted and paid for. */
  readonly executor: Executor;
  /** Files that the executor can read. */
  readonly files: Files;
  /** Keys of the paying account. */
  readonly keys: AccountKeys;
};

/** Uploads program and input to a network and signs the job. */
export async function prepareJob(
  options: JobOptions,
  { gateway, executor, files, keys }: Submitter,
  signal: AbortSignal,
): Promise<PreparedJob> {
  const { program, input } = options;
  const generated = isGenerated(options);
  const given = checkParameters(options.parameters);
  const programCid = await gateway.putBlob(program.bytes, signal);
  const programPath = await gateway.file(programCid, signal);
  const requested = { ...options.freeFuel, ...options.fuel };
  const measure = async (read: CutInput | null) => {
    const parameters = read?.parameters ?? given;
    const sandboxed = { program, programPath, parameters, executor, files, signal };
    const items = await jobItems(read, { gateway, files }, signal, () => countItems(sandboxed));
    const measured = await measureJob(sandboxed, items, requested);
    // The example programs have their own tests that show that they do not depend on the cut.
    const isTried = read !== null && !(program.bundled || options.unchecked || options.isLawful);
    const cutFault = isTried ? await trySmallerCut(sandboxed, items, measured) : null;
    const preflight = options.unchecked ? undefined : options.preflight;
    const warnings = await preflight?.(
      sandboxed,
      { items, measured },
      options.supplied?.isPart ?? false,
    );
    return { parameters, items, measured, cutFault, warnings: warnings ?? [] };
  };
  let measuring: ReturnType<typeof measure> | undefined;
  const list =
    generated || input === null
      ? null
      : (options.supplied ??
        (await storeInput(
          input,
          { program: program.bytes, parameters: given, signal },
          gateway,
          (read) => (measuring = measure(read)),
        )));
  const found = await (measuring ?? measure(list));
  const uploaded = { ...found, programCid, list, places: options.supplied?.places };
  return signUploaded(options, uploaded, { gateway, keys }, signal);
}

/** A program and an input that the node has, with their measurement. */
export type UploadedJob = Pick<PreparedJob, 'measured' | 'places'> & {
  readonly programCid: Cid;
  readonly parameters: Uint8Array;
  readonly items: Pick<JobItems, 'count' | 'bytes' | 'size'>;
  /** Null if the program generates its items. */
  readonly list: Pick<ItemList, 'list' | 'bytes' | 'notes' | 'reading'> | null;
  readonly cutFault?: string | null;
  readonly warnings?: readonly string[];
  /** Milliseconds of other work for the seats that the node may not know of yet. */
  readonly backlogMs?: number;
};

/** Derives the limits, the deadlines and the fee of a job, and signs it. */
export async function signUploaded(
  options: JobOptions,
  uploaded: UploadedJob,
  { gateway, keys }: Pick<Submitter, 'gateway' | 'keys'>,
  signal: AbortSignal,
): Promise<PreparedJob> {
  const { program } = options;
  const {
    programCid,
    parameters,
    items,
    list,
    measured,
    cutFault = null,
    warnings = [],
  } = uploaded;
  // Seats read the items of an object store themselves.
  const itemBytes = uploaded.places === undefined ? (items.bytes ?? 0) : 0;
  const sizes = { itemBytes, programBytes: program.bytes.length };
  const transfer = await measureTransfer(sizes, gateway, signal);
  const anchor = await gateway.anchor(signal);
  const fees = { fee: options.fee, feeMax: feeMaxOf(options, gateway) };
  const limits = chooseLimits({ ...options.freeFuel, ...options.fuel }, measured);
  const unpaid: Job = {
    version: protocolVersion,
    rewriter: rewriterVersion,
    ...rewriterFields(program),
    costTable: costTableVersion,
    network: gateway.network as Digest,
    submitter: keys.publicKey,
    nonce: freshNonce(),
    program: programCid,
    input:
      list === null
        ? { kind: 'generated', items: items.count }
        : { kind: 'list', root: cidDigest(list.list), items: items.count },
    cut: list === null ? 'generated' : program.manifest.cut.kind,
    parameters,
    tier: options.tier ?? 'exact',
    lossExponent: options.lossExponent,
    adversary: options.adversary,
    spare: options.spare ?? 0,
    fuelItem: limits.item,
    fuelCombine: limits.combine,
    fuelFold: limits.fold,
    fuelRender: limits.render,
    ...sharedAmongWorkers({
      isOfDataSet: options.supplied !== undefined,
      items: items.count,
      subtasks: options.subtasks ?? options.defaultSubtasks ?? null,
      seats: gateway.seats,
      keptSubtasks: keptSubtasks(program.bytes, items, measured),
      slowItemMs: slowItemMs(measured, fetcherCount(gateway)),
      expectWorkers: options.expectWorkers,
    }),
    ...anchored(anchor, fees),
    waves: waveCountMin,
  };
  const job = withPaidCombines(unpaid, options, { measured, items }, gateway.seats);
  const backlogMs = Math.max(anchor.backlogMs ?? 0, uploaded.backlogMs ?? 0);
  const timed = underLoad(withOpening(job, gateway), { backlogMs }, gateway);
  const named = await signJob(withTransfer(timed, transfer, gateway.seats), gateway, keys, signal);
  const inputBytes = list?.bytes ?? 0;
  const notes = [...(list?.notes ?? []), ...warnings, ...feeNotes(job.fee, options.fee)];
  const remarks = { notes, reading: list?.reading ?? null, cutFault };
  const rest = {
    ...remarks,
    programCid,
    program: program.bytes,
    measured,
    feeMax: fees.feeMax,
    renewals: 0,
  };
  return { ...named, items: items.count, inputBytes, places: uploaded.places, ...rest };
}

/** Converts the job to version 2, with subtasks and limits that keep its price low. */
function withPaidCombines(job: Job, options: JobOptions, found: MeasuredJob, seats: number): Job {
  const { subtasks } = job;
  const terms = paidTerms({
    ...found,
    limits: limitsOf(job),
    requested: options.fuel ?? {},
    subtasks,
    isNamed: options.subtasks !== null,
    mayShrink: mayShrink(options),
    seats,
    lanes: planOf({ ...job, subtasks: subtaskCountMax }, seats, 0).lanes,
  });
  return { ...job, ...paidFields(terms, job.input.items), input: job.input };
}

/**
 * Whether nothing but speed depends on the number of subtasks. Workers, data sets and kept outputs need
 * small subtasks, and an unchecked program may depend on the order of the items within one.
 */
function mayShrink({ expectWorkers, supplied, unchecked, program }: JobOptions): boolean {
  const isPlain = expectWorkers === undefined && supplied === undefined && !unchecked;
  return isPlain && programOutput(program.bytes) !== 'kept';
}

/** The same job with a new nonce, a later anchor and a new deadline, and so with a new id. */
export async function renewJob(
  before: PreparedJob,
  gateway: Gateway,
  keys: AccountKeys,
  signal: AbortSignal,
): Promise<PreparedJob> {
  const anchor = await gateway.anchor(signal);
  const job: Job = {
    ...before.signed.job,
    nonce: freshNonce(),
    ...anchored(anchor, { fee: before.signed.job.fee, feeMax: before.feeMax }),
  };
  const named = await signJob(underLoad(job, anchor, gateway), gateway, keys, signal);
  return { ...before, ...named, renewals: before.renewals + 1 };
}

async function signJob(
  job: Job,
  { network }: Gateway,
  keys: AccountKeys,
  signal: AbortSignal,
): Promise<{ readonly signed: SignedJob; readonly id: Uint8Array }> {
  const message = signedMessage('job', network as Digest, jobCodec.encode(job));
  return { signed: { job, signature: await signAs(keys, message, signal) }, id: jobId(job) };
}
