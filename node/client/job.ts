/** Creates a signed job from a program, its parameters and its input. */

import type { Digest } from '../../protocol/crypto/hash.ts';
import { signedMessage } from '../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import {
  type AdversaryName,
  adversaryDenominator,
  type Job,
  jobCodec,
  jobId,
  type SignedJob,
} from '../../protocol/job/job.ts';
import { planOf } from '../../protocol/ledger/jobs/draw.ts';
import { type Cid, cidDigest } from '../../protocol/merkle/cid.ts';
import {
  costTableVersion,
  jobLifeMsMax,
  protocolVersion,
  rewriterVersion,
  slowItemMsMax,
  smallBlobBytesMax,
  subtaskCountMax,
  waveCountMin,
} from '../../protocol/params.ts';
import { planFor, tolerableSeats } from '../../protocol/sampling/plan.ts';
import { featuresOf } from '../../protocol/versions.ts';
import { defaultFeeFactor } from '../defaults.ts';
import type { Executor, Files } from '../ports.ts';
import { rewriterFields } from '../program/admitted.ts';
import { ClientError } from '../program/error.ts';
import { sharedAmongWorkers } from '../program/expected-workers.ts';
import { type FuelLimits, limitsOf } from '../program/fuel.ts';
import { chooseLimits } from '../program/fuel-limits.ts';
import { checkParameters, type InputOf, type JobInput, type ReadInput } from '../program/input.ts';
import { keptSubtasks } from '../program/kept-outputs.ts';
import {
  countItems,
  fetchedBytesPerMs,
  type JobItems,
  type Measured,
  measuredCountMax,
  measureJob,
  slowItemMs,
} from '../program/measure.ts';
import { type MeasuredJob, paidFields, paidTerms } from '../program/paid-combines.ts';
import type { Program } from '../program/program.ts';
import { trySmallerCut } from '../program/smaller-cut.ts';
import type { Anchor, Gateway } from './gateway.ts';
import { itemUploads } from './item-uploads.ts';

/** What a submitter asks for. */
export type JobOptions = {
  readonly program: Program;
  /** JSON text, passed to the program unchanged; empty without parameters. */
  readonly parameters: string;
  readonly input: JobInput | null;
  /** The items of the job, or some of them; then `input` is not read. */
  readonly supplied?: SuppliedInput | undefined;
  readonly subtasks: number | null;
  readonly lossExponent: number;
  /** `none`: one seat a lane runs the job, and nothing is checked. `exact` if it is left out. */
  readonly tier?: 'none' | 'exact';
  readonly adversary: AdversaryName;
  /** Seats of a lane that may be silent without a further wave. Default: 0. */
  readonly spare?: number | undefined;
  /** Cores that work for each seat: deadlines are so many times shorter. */
  readonly expectWorkers?: number | undefined;
  /** Tokens per million units of fuel of one execution; more if the network asks for more. */
  readonly fee: bigint;
  /** The most that the network may ask for. Default: {@link defaultFeeFactor} times its least fee. */
  readonly feeMax?: bigint | undefined;
  /** Requested fuel limits; the others are chosen by the measurement. */
  readonly fuel?: Partial<FuelLimits>;
  /** Limits in place of measured ones, as far as they cost nothing. */
  readonly freeFuel?: Partial<FuelLimits>;
  /** Subtasks of a job that names none; more if it pays less then. */
  readonly defaultSubtasks?: number | undefined;
  /** Submit the job even if the measurement predicts a failure. */
  readonly unchecked?: boolean;
  /** Anwansi made the program's `combine`, and the cut is part of the question: neither is tested. */
  readonly isLawful?: boolean;
  /** Asks whether the network keeps outputs that do not fit into the result. Default: it does not. */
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
  /** Which line of a table was taken for its titles. */
  readonly reading?: string | null;
  /** How a smaller cut of the input changed the result; null if it did not, or was not tried. */
  readonly cutFault?: string | null;
  readonly programCid: Uint8Array;
  /** Its bytes, for the audit of a receipt that lacks them. */
  readonly program?: Uint8Array;
  /** Where its items lie in object stores. */
  readonly places?: Cid | undefined;
  /** The most that it may offer when it is submitted again. */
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
  wish: JobOptions,
  { gateway, executor, files, keys }: Submitter,
  signal: AbortSignal,
): Promise<PreparedJob> {
  const { program, input } = wish;
  const generated = isGenerated(wish);
  const given = checkParameters(wish.parameters);
  const ofRewriter = rewriterFields(program, gateway.rules);
  const programCid = await gateway.putBlob(program.bytes, signal);
  const programPath = await gateway.file(programCid, signal);
  const wished = { ...wish.freeFuel, ...wish.fuel };
  const measure = async (read: CutInput | null) => {
    const parameters = read?.parameters ?? given;
    const sandboxed = { program, programPath, parameters, executor, files, signal };
    const items = await jobItems(read, { gateway, files }, signal, () => countItems(sandboxed));
    const measured = await measureJob(sandboxed, items, wished);
    // Their own tests show that the example programs do not depend on the cut.
    const isTried = read !== null && !(program.bundled || wish.unchecked || wish.isLawful);
    const cutFault = isTried ? await trySmallerCut(sandboxed, items, measured) : null;
    return { parameters, items, measured, cutFault };
  };
  let measuring: ReturnType<typeof measure> | undefined;
  const list =
    generated || input === null
      ? null
      : (wish.supplied ??
        (await storeInput(
          input,
          { program: program.bytes, parameters: given, signal },
          gateway,
          (read) => (measuring = measure(read)),
        )));
  const { parameters, items, measured, cutFault } = await (measuring ?? measure(list));
  const anchor = await gateway.anchor(signal);
  const fees = { fee: wish.fee, feeMax: feeMaxOf(wish, gateway) };
  const limits = chooseLimits(wished, measured);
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
    tier: wish.tier ?? 'exact',
    lossExponent: wish.lossExponent,
    adversary: wish.adversary,
    spare: wish.spare ?? defaultSpare(wish, gateway),
    fuelItem: limits.item,
    fuelCombine: limits.combine,
    fuelFold: limits.fold,
    fuelRender: limits.render,
    ...sharedAmongWorkers({
      isOfDataSet: wish.supplied !== undefined,
      items: items.count,
      subtasks: wish.subtasks ?? wish.defaultSubtasks ?? null,
      seats: gateway.seats,
      keptSubtasks: keptSubtasks(program.bytes, items, measured),
      slowItemMs: slowItemMs(measured, fetcherCount(gateway)),
      expectWorkers: wish.expectWorkers,
    }),
    ...anchored(anchor, fees),
    waves: waveCountMin,
  };
  const job = featuresOf(gateway.rules).paidCombines
    ? withPaidCombines(unpaid, wish, { measured, items }, gateway.seats)
    : unpaid;
  const named = signJob(underLoad(withOpening(job, gateway), anchor, gateway), gateway, keys);
  const inputBytes = list?.bytes ?? 0;
  const notes = [...(list?.notes ?? []), ...feeNotes(job.fee, wish.fee)];
  const told = { notes, reading: list?.reading ?? null, cutFault };
  const rest = {
    ...told,
    programCid,
    program: program.bytes,
    measured,
    feeMax: fees.feeMax,
    renewals: 0,
  };
  return { ...named, items: items.count, inputBytes, places: wish.supplied?.places, ...rest };
}

/** The job in version 2, with subtasks and limits that keep its price low. */
function withPaidCombines(job: Job, wish: JobOptions, found: MeasuredJob, seats: number): Job {
  const { subtasks } = job;
  const terms = paidTerms({
    ...found,
    limits: limitsOf(job),
    wished: wish.fuel ?? {},
    subtasks,
    isNamed: wish.subtasks !== null,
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

/** Bytes of a program that a seat opens in a millisecond; a busy one, or hostile code, is slower. */
const openedBytesPerMs = 4_096;

/** Declares the time in which seats fetch and compile a program for rewriter 2, once a lane. */
function withOpening(job: Job, gateway: Gateway): Job {
  const { programBytes: bytes } = job;
  if (bytes === undefined) return job;
  const openingMs = bytes / openedBytesPerMs + (fetcherCount(gateway) * bytes) / fetchedBytesPerMs;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, gateway.seats, 0).lanes);
  const each = job.slowItemMs + Math.round(openingMs / itemsOfLane);
  return { ...job, slowItemMs: Math.min(each, slowItemMsMax) };
}

/** The most of a backlog that is believed, in milliseconds: a silent seat delays the job twice as long. */
const backlogMsMax = 5_000;

/**
 * Declares that a lane takes at least as long as the work before it. Else further seats are drawn for
 * those that are only busy, which adds to the load. The price does not depend on it.
 */
export function underLoad(
  job: Job,
  { backlogMs = 0 }: Pick<Anchor, 'backlogMs'>,
  { rules, seats }: Pick<Gateway, 'rules' | 'seats'>,
): Job {
  // The wide windows of version 1 allow for it.
  if (backlogMs <= 0 || !featuresOf(rules).shortWindows) return job;
  const itemsOfLane = Math.ceil(job.input.items / planOf(job, seats, 0).lanes);
  const least = Math.floor(Math.min(backlogMs, backlogMsMax) / itemsOfLane);
  return { ...job, slowItemMs: Math.max(job.slowItemMs, least) };
}

/**
 * One where a lane has no more than K seats: there a further draw, which one silent seat would cause,
 * weakens the bound of the receipt (V81). Version 1 has no spare seats, and needs none; nor do rules
 * whose waves walk one order.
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

/** Beyond so many, seats are taken to fetch an input from each other. */
const fetcherCountMax = 8;

/** Seats that share the line of the submitter's node. The wide windows of version 1 allow for them. */
function fetcherCount({ rules, seats }: Gateway): number {
  return featuresOf(rules).shortWindows ? Math.min(seats, fetcherCountMax) : 1;
}

export function freshNonce(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0]!;
}

function feeMaxOf({ fee, feeMax }: JobOptions, { genesis }: Gateway): bigint {
  const usual = defaultFeeFactor * (genesis.leastFee ?? 0n);
  return feeMax ?? (usual > fee ? usual : fee);
}

/**
 * The fields that depend on the latest block. The fee is the wished one, or what the network asks for.
 * @throws ClientError FEE_TOO_HIGH
 */
function anchored(
  { height, hash, timeMs, leastFee }: Anchor,
  { fee: wished, feeMax }: { readonly fee: bigint; readonly feeMax: bigint },
) {
  const fee = wished > leastFee ? wished : leastFee;
  if (fee > feeMax)
    throw new ClientError({ code: 'FEE_TOO_HIGH', fee: `${fee}`, feeMax: `${feeMax}` });
  return { anchorHeight: height, anchorHash: hash, includeByMs: timeMs + jobLifeMsMax, fee };
}

function feeNotes(fee: bigint, wished: bigint): readonly string[] {
  if (fee === wished) return [];
  return [`the network now takes ${fee} tokens for a million units of fuel, and not ${wished}`];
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

/** An input whose items the node has, or can find by the blob of their `places`. */
export type SuppliedInput = ItemList & {
  readonly places?: Cid | undefined;
  /** Whether the input has further items, which other jobs run. */
  readonly isPart: boolean;
};

/** An input that was read to its end. */
type CutInput = ReadInput & {
  /** Those of the first items may still be missing. */
  readonly cids: readonly Cid[];
  /** Index of the largest item. */
  readonly largest: number;
  /** Offset of each item in the data that was read, in bytes, and of their end. */
  readonly starts: readonly number[];
  /** An item that need not come back from the node to be measured. */
  readonly held: (index: number) => Promise<Uint8Array | undefined>;
  /** Line of the file in which each item begins. */
  readonly lines: readonly number[];
  /** That file, where there are several. */
  readonly paths: readonly (string | undefined)[];
};

/** Bytes of the first items that are kept. */
const firstBytesMax = 8 * 1024 * 1024;

/**
 * Cuts a file into items and uploads them. Memory holds only the items of one chunk and those that
 * are being uploaded.
 * @param meanwhile - Runs while the first items are uploaded: they are held anyway, and go last.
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
    // Also after a failure, so that no upload outlives this call.
    await Promise.allSettled([uploads.settled(), beside]);
  }
  await uploads.finish();
  await beside;
  return { ...cut, list: await gateway.putList(cids, signal) };
}
