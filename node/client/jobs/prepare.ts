/** Creates a signed job from a program, its parameters and its input. */

import type { Digest } from '../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import {
  type AdversaryName,
  adversaryDenominator,
  type Job,
  jobCodec,
  jobId,
  type SignedJob,
} from '../../../protocol/job/job.ts';
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { type Cid, cidDigest } from '../../../protocol/merkle/cid.ts';
import {
  costTableVersion,
  jobLifeMsMax,
  protocolVersion,
  rewriterVersion,
  slowItemMsMax,
  smallBlobBytesMax,
  subtaskCountMax,
  waveCountMin,
} from '../../../protocol/params.ts';
import { planFor, tolerableSeats } from '../../../protocol/sampling/plan.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { defaultFeeFactor } from '../../defaults.ts';
import type { Executor, Files } from '../../interfaces.ts';
import { rewriterFields } from '../../program/admitted.ts';
import { ClientError } from '../../program/error.ts';
import { sharedAmongWorkers } from '../../program/expected-workers.ts';
import { type FuelLimits, limitsOf } from '../../program/fuel.ts';
import { chooseLimits } from '../../program/fuel-limits.ts';
import {
  checkParameters,
  type InputOf,
  type JobInput,
  type ReadInput,
} from '../../program/input.ts';
import { keptSubtasks } from '../../program/kept-outputs.ts';
import {
  countItems,
  fetchedBytesPerMs,
  type JobItems,
  type Measured,
  measuredCountMax,
  measureJob,
  slowItemMs,
} from '../../program/measure.ts';
import { type MeasuredJob, paidFields, paidTerms } from '../../program/paid-combines.ts';
import type { Program } from '../../program/program.ts';
import { trySmallerCut } from '../../program/smaller-cut.ts';
import type { Anchor, Gateway } from './gateway.ts';
import { itemUploads } from './item-uploads.ts';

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
  /** The highest acceptable fee. Default: {@link defaultFeeFactor} times the network's minimum fee. */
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
  /** Asks whether the network stores outputs that do not fit into the result. Default: it does not. */
  readonly keepsOutputs?: () => Promise<boolean>;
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
  readonly keys: SeatKeys;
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
  const ofRewriter = rewriterFields(program, gateway.rules);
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
    return { parameters, items, measured, cutFault };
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
  const { parameters, items, measured, cutFault } = await (measuring ?? measure(list));
  const anchor = await gateway.anchor(signal);
  const fees = { fee: options.fee, feeMax: feeMaxOf(options, gateway) };
  const limits = chooseLimits(requested, measured);
  const unpaid: Job = {
    version: protocolVersion,
    rewriter: rewriterVersion,
    ...ofRewriter,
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
    spare: options.spare ?? defaultSpare(options, gateway),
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
  const job = featuresOf(gateway.rules).paidCombines
    ? withPaidCombines(unpaid, options, { measured, items }, gateway.seats)
    : unpaid;
  const named = signJob(underLoad(withOpening(job, gateway), anchor, gateway), gateway, keys);
  const inputBytes = list?.bytes ?? 0;
  const notes = [...(list?.notes ?? []), ...feeNotes(job.fee, options.fee)];
  const remarks = { notes, reading: list?.reading ?? null, cutFault };
  const rest = {
    ...remarks,
    programCid,
    program: program.bytes,
    measured,
    feeMax: fees.feeMax,
    renewals: 0,
  };
  return { ...named, items: items.count, inputBytes, places: options.supplied?.places, ...rest };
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
    seats,
    lanes: planOf({ ...job, subtasks: subtaskCountMax }, seats, 0).lanes,
  });
  return { ...job, ...paidFields(terms, job.input.items), input: job.input };
}

/** The same job with a new nonce, a later anchor and a new deadline, and so with a new id. */
export async function renewJob(
  before: PreparedJob,
  gateway: Gateway,
  keys: SeatKeys,
  signal: AbortSignal,
): Promise<PreparedJob> {
  const anchor = await gateway.anchor(signal);
  const job: Job = {
    ...before.signed.job,
    nonce: freshNonce(),
    ...anchored(anchor, { fee: before.signed.job.fee, feeMax: before.feeMax }),
  };
  const named = signJob(underLoad(job, anchor, gateway), gateway, keys);
  return { ...before, ...named, renewals: before.renewals + 1 };
}

/** Program bytes that a seat loads per millisecond. A busy seat or hostile code is slower. */
const openedBytesPerMs = 4_096;

/** Adds the time that seats need, once per lane, to fetch and compile a program for rewriter 2. */
function withOpening(job: Job, gateway: Gateway): Job {
  const { programBytes: bytes } = job;
  if (bytes === undefined) return job;
  const openingMs = bytes / openedBytesPerMs + (fetcherCount(gateway) * bytes) / fetchedBytesPerMs;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, gateway.seats, 0).lanes);
  const each = job.slowItemMs + Math.round(openingMs / itemsOfLane);
  return { ...job, slowItemMs: Math.min(each, slowItemMsMax) };
}

/** Cap on the backlog that a node reports, in milliseconds. A silent seat delays the job twice as long. */
const backlogMsMax = 5_000;

/**
 * Declares that a lane takes at least as long as the backlog ahead of it. Otherwise more seats would be
 * drawn to replace seats that are merely busy, which adds to the load. The price is not affected.
 */
export function underLoad(
  job: Job,
  { backlogMs = 0 }: Pick<Anchor, 'backlogMs'>,
  { rules, seats }: Pick<Gateway, 'rules' | 'seats'>,
): Job {
  // The long deadlines of version 1 already allow for a backlog.
  if (backlogMs <= 0 || !featuresOf(rules).shortWindows) return job;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, seats, 0).lanes);
  const backlogPerItemMs = Math.floor(Math.min(backlogMs, backlogMsMax) / itemsOfLane);
  return { ...job, slowItemMs: Math.max(job.slowItemMs, backlogPerItemMs) };
}

/**
 * One spare seat if a lane has no more than K seats. In that case a single silent seat would cause
 * another draw, which weakens the receipt's bound (V81). Version 1 has no spare seats and needs none,
 * and neither do rules whose waves all follow one order.
 */
export function defaultSpare(
  { tier, lossExponent, adversary }: Pick<JobOptions, 'tier' | 'lossExponent' | 'adversary'>,
  { rules, seats }: Pick<Gateway, 'rules' | 'seats'>,
): number {
  const { tiers, fixedOrder } = featuresOf(rules);
  if (!tiers || fixedOrder || tier === 'none') return 0;
  const adversarial = tolerableSeats(seats, adversaryDenominator(adversary));
  return planFor({ seats, adversarial, lossExponent, skippedViews: 0 }).certain ? 0 : 1;
}

/** Beyond this number, seats are assumed to fetch the input from each other. */
const fetcherCountMax = 8;

/**
 * Number of seats that share the uplink of the submitter's node. The long deadlines of version 1 already
 * allow for them.
 */
function fetcherCount({ rules, seats }: Gateway): number {
  return featuresOf(rules).shortWindows ? Math.min(seats, fetcherCountMax) : 1;
}

export function freshNonce(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0]!;
}

function feeMaxOf({ fee, feeMax }: JobOptions, { genesis }: Gateway): bigint {
  const defaultMax = defaultFeeFactor * (genesis.leastFee ?? 0n);
  return feeMax ?? (defaultMax > fee ? defaultMax : fee);
}

/**
 * The fields that depend on the latest block. The fee is the higher of the requested fee and the
 * network's minimum.
 * @throws ClientError FEE_TOO_HIGH
 */
function anchored(
  { height, hash, timeMs, leastFee }: Anchor,
  { fee: requested, feeMax }: { readonly fee: bigint; readonly feeMax: bigint },
) {
  const fee = requested > leastFee ? requested : leastFee;
  if (fee > feeMax)
    throw new ClientError({ code: 'FEE_TOO_HIGH', fee: `${fee}`, feeMax: `${feeMax}` });
  return { anchorHeight: height, anchorHash: hash, includeByMs: timeMs + jobLifeMsMax, fee };
}

function feeNotes(fee: bigint, requested: bigint): readonly string[] {
  if (fee === requested) return [];
  return [`the network now takes ${fee} tokens for a million units of fuel, and not ${requested}`];
}

function signJob(
  job: Job,
  { network }: Gateway,
  keys: SeatKeys,
): { readonly signed: SignedJob; readonly id: Uint8Array } {
  const message = signedMessage('job', network as Digest, jobCodec.encode(job));
  return { signed: { job, signature: keys.sign(message) }, id: jobId(job) };
}

/** The items of a stored input, or those that the program generates. */
async function jobItems(
  list: CutInput | null,
  { gateway, files }: Pick<Submitter, 'gateway' | 'files'>,
  signal: AbortSignal,
  count: () => Promise<number>,
): Promise<JobItems> {
  if (list === null) {
    const source = (index: number) => ({ kind: 'generated', index }) as const;
    return { count: await count(), bytes: null, largest: null, source };
  }
  const { cids, bytes, largest, starts, lines, paths, isReformed } = list;
  const source = async (index: number) => {
    const held = await list.held(index);
    const path = held === undefined ? gateway.file(cids[index]!, signal) : files.write(held);
    return { kind: 'file', path: await path } as const;
  };
  const start = (index: number): number => starts[index]!;
  const size = (index: number): number => starts[index + 1]! - starts[index]!;
  const line = (index: number): number => lines[index]!;
  const file = (index: number) => paths[index];
  return { count: lines.length, bytes, largest, source, start, size, line, file, isReformed };
}

// Uploads an input as items, without holding all of it in memory.

/** The items of an input, by content id. */
export type ItemList = CutInput & {
  /** CID of the list. Its digest is the input root of the job. */
  readonly list: Cid;
};

/** An input whose items the node already has, or can locate through the `places` blob. */
export type SuppliedInput = ItemList & {
  readonly places?: Cid | undefined;
  /** Whether the input has further items, which other jobs run. */
  readonly isPart: boolean;
};

/** An input that was read to its end. */
type CutInput = ReadInput & {
  /** Content ids of the items. The ids of the first items may still be missing. */
  readonly cids: readonly Cid[];
  /** Index of the largest item. */
  readonly largest: number;
  /** Byte offset of each item in the data that was read, followed by the end offset. */
  readonly starts: readonly number[];
  /** Returns an item that is available locally, so that measuring it needs no download. */
  readonly held: (index: number) => Promise<Uint8Array | undefined>;
  /** Line of the file in which each item begins. */
  readonly lines: readonly number[];
  /** The file of each item, if the input has several files. */
  readonly paths: readonly (string | undefined)[];
};

/** How many bytes of the first items are kept in memory. */
const firstBytesMax = 8 * 1024 * 1024;

/**
 * Cuts a file into items and uploads them. Memory holds only the items of one chunk and those that
 * are being uploaded.
 * @param meanwhile - Runs while the first items are uploaded. They stay in memory anyway, so they are
 *   uploaded last.
 * @throws ClientError, InputError, errors of the gateway and of `meanwhile`
 */
export async function storeInput(
  input: JobInput,
  job: InputOf,
  gateway: Gateway,
  meanwhile: (read: CutInput) => Promise<unknown> = async () => undefined,
): Promise<ItemList> {
  const { signal = new AbortController().signal } = job;
  const cids: Cid[] = [];
  const starts: number[] = [];
  const lines: number[] = [];
  const paths: (string | undefined)[] = [];
  const first: Uint8Array[] = [];
  let largest = 0;
  let largestBytes = 0;
  let end = 0;
  const uploads = itemUploads(gateway, signal);
  const upload = (index: number, bytes: Uint8Array): Promise<void> =>
    uploads.add(bytes, (cid) => {
      cids[index] = cid;
    });
  const postponed: number[] = [];
  let cut: CutInput;
  let beside: Promise<unknown> = Promise.resolve();
  try {
    const read = await input.read(job, async ({ bytes, line, start, file }) => {
      if (bytes.length > largestBytes) [largest, largestBytes] = [starts.length, bytes.length];
      const isSmall = bytes.length <= smallBlobBytesMax;
      lines.push(line);
      paths.push(file);
      starts.push(start);
      end = start + bytes.length;
      if (starts.length <= measuredCountMax && end <= firstBytesMax) first.push(bytes);
      if (!isSmall && first.length === starts.length) return void postponed.push(first.length - 1);
      await upload(starts.length - 1, bytes);
    });
    await uploads.finish();
    const held = async (index: number) => first[index];
    cut = { ...read, cids, largest, starts: [...starts, end], lines, paths, held };
    beside = meanwhile(cut);
    beside.catch(() => undefined); // Awaited below.
    for (const at of postponed) await upload(at, first[at]!);
  } finally {
    // Wait even after a failure, so that no upload outlives this call.
    await Promise.allSettled([uploads.settled(), beside]);
  }
  await uploads.finish();
  await beside;
  return { ...cut, list: await gateway.putList(cids, signal) };
}
