/** Executes one lane: fetches its items, runs them in the seat's own order, stores the results. */
import { randomBytes } from 'node:crypto';
import { foldPlanStretches, noiseSeed } from '../../protocol/algebra/execution-order.ts';
import { type LaneLeaf, laneFoldFailure, subtaskLeaf } from '../../protocol/algebra/result.ts';
import { laneTranscriptStretches } from '../../protocol/algebra/transcript.ts';
import { type SubtaskWork, subtaskWorkStretches } from '../../protocol/algebra/work.ts';
import { hex } from '../../protocol/brand.ts';
import type { Digest } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { itemCount } from '../../protocol/job/job.ts';
import { laneSubtasks, subtaskItems } from '../../protocol/job/split.ts';
import type { AbstainClass } from '../../protocol/job/statement.ts';
import {
  listBlobBytesMax,
  listBlobStretches,
  type PackedList,
  readListStretches,
} from '../../protocol/merkle/blob.ts';
import { type Cid, cidCodec, cidDigest, listCid, rawCodec } from '../../protocol/merkle/cid.ts';
import { inlineValueBytesMax, itemBytesMax, programBytesMax } from '../../protocol/params.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { type Resumable, stretchHashCount } from '../../protocol/steps.ts';
import { unhurried } from '../async.ts';
import type { Executor, FileSource, ItemSource, SubtaskRun } from '../ports.ts';
import type { Blobs } from '../storage/blobs.ts';
import type { DoneOutcome, LaneJournal } from '../storage/lane-journal.ts';
import { runLedgerTask } from './ledger-task.ts';
import { mindsOrder, sampleValues } from './order-check.ts';
import { groupItemCount, runSubtasks } from './subtask-runner.ts';

/** Blobs of one lane that are fetched at the same time. */
export const laneFetchCountMax = 8;
/** Items that come one by one: then another peer is asked beside one that is slow. */
const fewItemCount = 32;
/** Values of subtasks that a lane holds until it folds them: in number and bytes. */
const heldValueCountMax = 256;
const heldValueBytesMax = 32 * 1024 * 1024;

/** What running a lane needs of its node. */
export type LaneParts = {
  readonly blobs: Blobs;
  /** Stores of other nodes in this process, whose files the executor can read. */
  readonly neighbours?: readonly Blobs[];
  readonly executor: Executor;
  /** Where it keeps its progress; absent if no restart could use that. */
  readonly journal?: LaneJournal | undefined;
  /**
   * Brings a blob here from whoever has it. Rejects when `signal` fires first, and when all peers
   * have said for `absentMsMax` that they have not got it.
   */
  readonly fetch: (
    cid: Uint8Array,
    bytesMax: number,
    signal: AbortSignal,
    absentMsMax: number,
  ) => Promise<void>;
  /** Brings those of many blobs here that a peer can send together; whatever else is left out. */
  readonly fetchAll?: (
    cids: readonly Cid[],
    signal: AbortSignal,
    isRetry: boolean,
  ) => Promise<void>;
  /** Items finished, for people who watch, and the fuel that they took here. */
  readonly progress: (key: string, items: number, fuel: bigint) => void;
  /** Keeps a result from being evicted: a receipt needs it. */
  readonly keep: (cid: Uint8Array) => void;
  /** Changes what is told, in a seat that plays a liar. */
  readonly lie: boolean;
  /** Told of a program whose result depends on the order; null where nobody is to look at that. */
  readonly refused: ((program: Uint8Array) => void) | null;
};

class Abstention extends Error {
  readonly reason: AbstainClass;
  constructor(reason: AbstainClass) {
    super(reason);
    this.reason = reason;
  }
}

/**
 * Executes a duty. A blob that is slow to come is waited for until `signal` fires: the seat is late
 * then, which says nothing about the job. It abstains from what nobody has.
 * An item is pinned until its subtask is done, so a lane may be larger than the quota. All other
 * pins are given back when it ends; its results stay kept.
 * @see spec/protocol/replica.md R46
 */
export async function runLane(
  duty: Duty,
  parts: LaneParts,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const ended = new AbortController();
  const either = AbortSignal.any([signal, ended.signal]);
  const supply = openSupply(duty, parts, either);
  try {
    return await execute(duty, parts, supply, either);
  } catch (error) {
    if (error instanceof Abstention) return { kind: 'local', class: error.reason };
    throw error;
  } finally {
    ended.abort();
    supply.releaseAll();
  }
}

/** Brings blobs here and pins them: for the subtask at a place, or else for the whole lane. */
type Supply = {
  /** @throws Abstention */
  readonly bring: (cid: Uint8Array, bytesMax: number, at?: number) => Promise<string>;
  /** Brings together what can come together. @throws Abstention */
  readonly seek: (cids: readonly Cid[]) => Promise<void>;
  /** Null for what is neither here nor at a neighbour. */
  readonly find: (cids: readonly Cid[], at: number) => Promise<readonly (FileSource | null)[]>;
  readonly release: (at: number) => void;
  readonly releaseAll: () => void;
};

const wholeLane = -1;

function openSupply(duty: Duty, parts: LaneParts, signal: AbortSignal): Supply {
  const { blobs, neighbours = [] } = parts;
  const stores = [blobs, ...neighbours];
  const pins = new Map<number, { readonly store: Blobs; readonly cids: readonly Uint8Array[] }[]>();
  const pin = (store: Blobs, cids: readonly Uint8Array[], at: number): void => {
    // Nobody would give back a pin that is taken now.
    if (signal.aborted) throw new Abstention('killed');
    for (const cid of cids) store.pin(cid);
    if (!pins.has(at)) pins.set(at, []);
    pins.get(at)!.push({ store, cids });
  };
  const release: Supply['release'] = (at) => {
    for (const { store, cids } of pins.get(at) ?? []) for (const cid of cids) store.release(cid);
    pins.delete(at);
  };
  const bring: Supply['bring'] = async (cid, bytesMax, at = wholeLane) => {
    try {
      pin(blobs, [cid], at);
      await parts.fetch(cid, bytesMax, signal, duty.patienceMs);
      const path = await blobs.path(cid);
      if (path !== null) return path;
    } catch {
      // Nobody has it, it is not what was signed, or there is no room for it here.
    }
    throw new Abstention('unavailable');
  };
  const isNear = async (cid: Cid): Promise<boolean> => {
    for (const store of stores) if (await store.has(cid)) return true;
    return false;
  };
  const seek = async (cids: readonly Cid[], isRetry = false): Promise<void> => {
    const missing: Cid[] = [];
    // Only blobs of one block can come together.
    for (const cid of cids)
      if (cidCodec(cid) === rawCodec && !(await isNear(cid))) missing.push(cid);
    if (missing.length <= fewItemCount || parts.fetchAll === undefined) return;
    // The connection may have been lost. Once one item has come, the others can come together.
    if (isRetry) await bring(missing[0]!, itemBytesMax);
    // What fails here is tried again one by one, with a reason.
    await parts.fetchAll(missing, signal, isRetry).catch(() => undefined);
    if (!isRetry) await seek(missing, true);
  };
  const find: Supply['find'] = async (cids, at) => {
    const found: (FileSource | null)[] = cids.map(() => null);
    let missing = [...cids.keys()];
    for (const store of stores) {
      if (missing.length === 0) break;
      const wanted = missing.map((place) => cids[place]!);
      pin(store, wanted, at);
      // A damaged file has been removed: its items are fetched anew.
      const sources = await store.places(wanted).catch(() => []);
      for (const [place, source] of sources.entries()) found[missing[place]!] = source;
      missing = missing.filter((place) => found[place] === null);
    }
    return found;
  };
  return { bring, seek, find, release, releaseAll: () => [...pins.keys()].forEach(release) };
}

async function execute(
  duty: Duty,
  parts: LaneParts,
  supply: Supply,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const { job } = duty.signed;
  const programPath = await supply.bring(job.program, programBytesMax);
  if (duty.task !== undefined)
    return runLedgerTask(duty, { ...parts, ...supply, programPath, signal });
  const cids = await itemCids(duty, parts, supply, signal);
  const items = itemCount(job);
  const turn = hex(duty.job);
  const fuel = { item: job.fuelItem, combine: job.fuelCombine };
  let mapFuel = 0n;
  const works: SubtaskWork[] = [];
  const fold = laneFold(programPath, duty, parts, signal);
  const leaves: LaneLeaf[] = [];
  // Nobody knows before what is folded again, and how.
  const chance = stream(new Uint8Array(randomBytes(32)));
  const sample = sampleValues(chance);
  const subtasks = laneSubtasks(job.subtasks, duty.lanes, duty.lane);
  const rangeOf = (at: number) => subtaskItems(items, job.subtasks, subtasks[at]!);
  const seekAhead = itemSeeker(cids, subtasks.length, rangeOf, supply);
  const planOf = (at: number) => {
    const { first, end } = rangeOf(at);
    const { beacon, wave, seat } = duty;
    const seed = noiseSeed({ beacon, job: duty.job, subtask: subtasks[at]!, wave, seat });
    return calmly(foldPlanStretches(seed, end - first), signal);
  };
  const prepare = async (at: number): Promise<SubtaskRun> => {
    await seekAhead(at);
    const plan = await planOf(at);
    const sources = await itemSources(cids, { at, ...rangeOf(at) }, supply, signal);
    return { programPath, parameters: job.parameters, items: sources, plan, fuel, turn };
  };
  const take = async (at: number, plan: SubtaskRun['plan'], outcome: DoneOutcome) => {
    const subtask = subtasks[at]!;
    const { first, end } = rangeOf(at);
    const { states, hashes, folds } = outcome;
    const trace = { subtask, first, plan, states, hashes, folds };
    const work = await calmly(subtaskWorkStretches(trace, duty.saltKey), signal);
    works.push(work);
    leaves.push({ subtask, result: work.result });
    mapFuel += outcome.mapFuel;
    if (outcome.value !== null && work.result.ok) {
      sample.add(outcome.value);
      await fold.add(outcome.value);
    }
    const used = outcome.spent.used ?? outcome.mapFuel;
    parts.progress(duty.key, end - first, used);
  };
  for await (const outcome of parts.journal?.replay() ?? [])
    await take(works.length, await planOf(works.length), outcome);
  const rest = { first: works.length, count: subtasks.length, prepare };
  for await (const { at, plan, outcome } of runSubtasks(parts.executor, rest, signal)) {
    if (outcome.kind === 'local') throw new Abstention(outcome.class);
    supply.release(at);
    await parts.journal?.add(outcome);
    await take(at, plan, outcome);
  }
  const value = await fold.end(leaves);
  if (value !== null && parts.refused !== null) {
    const again = (values: readonly Uint8Array[], most: bigint) => {
      const limits = { combine: job.fuelCombine, fold: most < job.fuelFold ? most : job.fuelFold };
      return parts.executor.fold(programPath, values, limits, signal, turn);
    };
    if (await mindsOrder({ sample, value, fuel: mapFuel }, again, chance)) {
      parts.refused(job.program);
      throw new Abstention('lawless');
    }
  }
  return finish(parts, works, { leaves, mapFuel }, value, signal);
}

/** Long work between other things; a lane that is broken off ends like a killed one. */
async function calmly<T>(work: Resumable<T>, signal: AbortSignal): Promise<T> {
  try {
    return await unhurried(work, signal);
  } catch (error) {
    if (signal.aborted) throw new Abstention('killed');
    throw error;
  }
}

async function itemCids(
  duty: Duty,
  parts: LaneParts,
  { bring }: Supply,
  signal: AbortSignal,
): Promise<PackedList | null> {
  const { input } = duty.signed.job;
  if (input.kind === 'generated') return null;
  const cid = listCid(input.root);
  await bring(cid, listBlobBytesMax);
  const bytes = await parts.blobs.read(cid);
  const cids = bytes === null ? null : await calmly(readListStretches(cid, bytes), signal);
  // A list of another length than was signed has no items to run: nobody can have them.
  if (cids === null || cids.count !== input.items) throw new Abstention('unavailable');
  return cids;
}

/**
 * Looks for the items of a lane, those of several small subtasks at a time.
 * @returns What to call, in order, before each subtask.
 */
function itemSeeker(
  cids: PackedList | null,
  subtasks: number,
  rangeOf: (at: number) => { readonly first: number; readonly end: number },
  { seek }: Supply,
): (at: number) => Promise<void> {
  let sought = 0;
  let seeking = Promise.resolve();
  const seekFrom = async (at: number): Promise<void> => {
    if (cids === null || at < sought) return;
    sought = at;
    let group: Cid[] = [];
    for (let count = 0; sought < subtasks && count < groupItemCount; sought++) {
      const { first, end } = rangeOf(sought);
      count += end - first;
      for (let item = first; item < end; item++) {
        group.push(cids.entry(item) as Cid);
        if (group.length < groupItemCount) continue;
        await seek(group);
        group = [];
      }
    }
    await seek(group);
  };
  return (at) => (seeking = seeking.then(() => seekFrom(at)));
}

/** Where a subtask's items are, in order. What did not come together comes a few at a time. */
async function itemSources(
  cids: PackedList | null,
  {
    at: subtask,
    first,
    end,
  }: { readonly at: number; readonly first: number; readonly end: number },
  { bring, find }: Supply,
  signal: AbortSignal,
): Promise<readonly ItemSource[]> {
  if (cids === null) return calmly(generatedSources(first, end), signal);
  const sources: ItemSource[] = [];
  for (let from = first; from < end; from += groupItemCount) {
    const count = Math.min(groupItemCount, end - from);
    const group = Array.from({ length: count }, (_, at) => cids.entry(from + at) as Cid);
    const found = [...(await find(group, subtask))];
    let next = 0;
    let failed = false;
    const fetcher = async (): Promise<void> => {
      while (next < count && !failed) {
        const at = next++;
        if (found[at] !== null) continue;
        try {
          found[at] = { kind: 'file', path: await bring(group[at]!, itemBytesMax, subtask) };
        } catch (error) {
          failed = true;
          throw error;
        }
      }
    };
    await Promise.all(Array.from({ length: laneFetchCountMax }, fetcher));
    for (const source of found) sources.push(source!);
  }
  return sources;
}

function* generatedSources(first: number, end: number): Resumable<readonly ItemSource[]> {
  const sources: ItemSource[] = [];
  for (let index = first; index < end; index++) {
    sources.push({ kind: 'generated', index });
    if (sources.length % stretchHashCount === 0) yield;
  }
  return sources;
}

/** The left fold of the subtasks' values, as they come. */
type LaneFold = {
  readonly add: (value: Uint8Array) => Promise<void>;
  /** The lane's value; null when an item or a combine failed. */
  readonly end: (leaves: LaneLeaf[]) => Promise<Uint8Array | null>;
};

/**
 * Folds now and then instead of at the end: a lane may have 65,536 values of 16 MiB. A left fold
 * may be broken off and taken up again anywhere, with the fuel that is left of it.
 */
function laneFold(
  programPath: string,
  duty: Duty,
  { executor }: LaneParts,
  signal: AbortSignal,
): LaneFold {
  let held: Uint8Array[] = [];
  let failed = false;
  const { fuelCombine: combine, fuelFold } = duty.signed.job;
  let left = fuelFold;
  const fold = async (): Promise<void> => {
    if (failed) return;
    const fuel = { combine, fold: left };
    const folded = await executor.fold(programPath, held, fuel, signal, hex(duty.job));
    if (folded.kind === 'local') throw new Abstention(folded.class);
    failed = folded.kind === 'failed';
    left -= folded.fuel;
    held = folded.kind === 'failed' ? [] : [folded.value];
  };
  return {
    add: async (value) => {
      if (failed) return;
      held.push(value);
      const bytes = held.reduce((sum, { length }) => sum + length, 0);
      if (held.length >= heldValueCountMax || bytes >= heldValueBytesMax) await fold();
    },
    end: async (leaves) => {
      if (leaves.some(({ result }) => !result.ok)) return null;
      await fold();
      if (!failed) return held[0]!;
      leaves.push(laneFoldFailure(duty.lanes));
      return null;
    },
  };
}

async function finish(
  { blobs, keep, lie }: LaneParts,
  works: readonly SubtaskWork[],
  { leaves, mapFuel }: { readonly leaves: readonly LaneLeaf[]; readonly mapFuel: bigint },
  honest: Uint8Array | null,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const value = lie ? falseValue(honest) : honest;
  const entries = await calmly(leafBytes(leaves), signal);
  const { cid, bytes } = await calmly(listBlobStretches(entries), signal);
  await blobs.putAs(cid, bytes);
  keep(cid);
  const valueCid = value === null ? null : await blobs.put(value);
  if (valueCid !== null) keep(valueCid);
  const transcript = await calmly(laneTranscriptStretches(works), signal);
  return {
    kind: 'done',
    // The list's id holds its root: laneRoot.
    claim: { laneRoot: cidDigest(cid) as Digest, valueCid, mapFuel },
    transcript,
    workRoot: transcript.workRoot,
    inlineValue: value !== null && value.length <= inlineValueBytesMax ? value : null,
  };
}

function* leafBytes(leaves: readonly LaneLeaf[]): Resumable<readonly Uint8Array[]> {
  const entries: Uint8Array[] = [];
  for (const leaf of leaves) {
    entries.push(subtaskLeaf(leaf));
    if (entries.length % 512 === 0) yield;
  }
  return entries;
}

/** What all liars of a development network tell alike. */
function falseValue(value: Uint8Array | null): Uint8Array {
  const lie = Uint8Array.from(value ?? [0]);
  if (lie.length > 0) lie[0] = lie[0]! ^ 1;
  return lie;
}
