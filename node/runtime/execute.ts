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
import { foldFuelOf } from '../../protocol/job/paid-fuel.ts';
import { laneSubtasks, subtaskItems } from '../../protocol/job/split.ts';
import {
  listBlobBytesMax,
  listBlobStretches,
  type PackedList,
  readListStretches,
} from '../../protocol/merkle/blob.ts';
import { cidDigest, listCid } from '../../protocol/merkle/cid.ts';
import { inlineValueBytesMax } from '../../protocol/params.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { type Resumable, stretchHashCount } from '../../protocol/steps.ts';
import { unhurried } from '../async.ts';
import type { Executor, ItemSource, SubtaskRun } from '../ports.ts';
import type { KeptOutputs } from '../storage/kept-outputs.ts';
import type { DoneOutcome, LaneJournal } from '../storage/lane-journal.ts';
import { laneFold } from './lane-fold.ts';
import { laneOutputs } from './lane-outputs.ts';
import { bringProgram } from './lane-program.ts';
import { runLedgerTask } from './ledger-task.ts';
import { mindsOrder, sampleValues } from './order-check.ts';
import { runSubtasks } from './subtask-runner.ts';
import {
  Abstention,
  type ItemRange,
  type ItemSupply,
  openSupply,
  type Supply,
  type SupplyParts,
  supplyItems,
} from './supply.ts';
import { runTableTask, type TableLaneParts, tableTaskOf } from './table-lane.ts';

/** What running a lane needs of its node. */
export type LaneParts = SupplyParts & {
  readonly executor: Executor;
  /** Where it keeps its progress; absent if no restart could use that. */
  readonly journal?: LaneJournal | undefined;
  /** Items finished, for people who watch, and the fuel that they took here. */
  readonly progress: (key: string, items: number, fuel: bigint) => void;
  /** Keeps a result from being evicted: a receipt needs it. */
  readonly keep: (cid: Uint8Array) => void;
  /** Keeps the values of subtasks, for programs whose outputs are fetched from the seats. */
  readonly outputs?: Pick<KeptOutputs, 'put'>;
  /** Absent where no lane is a table's. */
  readonly tables?: TableLaneParts;
  /** Changes what is told, in a seat that plays a liar. */
  readonly lie: boolean;
  /** Told of a program whose result depends on the order; null where nobody is to look at that. */
  readonly refused: ((program: Uint8Array) => void) | null;
};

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

async function execute(
  duty: Duty,
  parts: LaneParts,
  supply: Supply,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const { job } = duty.signed;
  const tableTask = tableTaskOf(duty);
  if (tableTask !== null)
    return runTableTask(
      duty,
      tableTask,
      { ...parts, ...parts.tables!, bring: supply.bring },
      signal,
    );
  const programPath = await bringProgram(job, { ...parts, ...supply }, signal, hex(duty.job));
  if (duty.task !== undefined)
    return runLedgerTask(duty, { ...parts, ...supply, programPath, signal });
  const cids = await itemCids(duty, parts, supply, signal);
  const items = itemCount(job);
  const turn = hex(duty.job);
  const rationed = duty.isRationed ? { isRationed: duty.isRationed } : {};
  const fuel = { item: job.fuelItem, combine: job.fuelCombine, ...rationed };
  const works: SubtaskWork[] = [];
  const fold = laneFold(programPath, duty, parts.executor, signal);
  const keepOutput = parts.outputs && (await laneOutputs(programPath, duty.job, parts.outputs));
  const leaves: LaneLeaf[] = [];
  // Nobody knows before what is folded again, and how.
  const chance = stream(new Uint8Array(randomBytes(32)));
  const sample = sampleValues(chance);
  const subtasks = laneSubtasks(job.subtasks, duty.lanes, duty.lane);
  const rangeOf = (at: number) => subtaskItems(items, job.subtasks, subtasks[at]!);
  const { sources, executor }: ItemSupply =
    cids === null
      ? { sources: (at) => calmly(generatedSources(rangeOf(at)), signal), executor: parts.executor }
      : supplyItems(duty, parts, supply, { cids, subtasks: subtasks.length, rangeOf }, signal);
  const { beacon, wave, seat } = duty;
  const seedOf = (at: number) =>
    noiseSeed({ beacon, job: duty.job, subtask: subtasks[at]!, wave, seat });
  const planOf = (at: number) => {
    const { first, end } = rangeOf(at);
    return calmly(foldPlanStretches(seedOf(at), end - first), signal);
  };
  const prepare = async (at: number): Promise<SubtaskRun> => {
    const found = await sources(at);
    const plan = await planOf(at);
    // Only a program for rewriter 2 can encode.
    const noise = job.programBytes === undefined ? {} : { noise: seedOf(at) };
    return { programPath, parameters: job.parameters, items: found, plan, ...noise, fuel, turn };
  };
  const take = async (at: number, plan: SubtaskRun['plan'], outcome: DoneOutcome) => {
    const subtask = subtasks[at]!;
    const { first, end } = rangeOf(at);
    const { states, hashes, folds } = outcome;
    const trace = { subtask, first, plan, states, hashes, folds };
    const work = await calmly(subtaskWorkStretches(trace, duty.saltKey), signal);
    works.push(work);
    leaves.push({ subtask, result: work.result });
    if (outcome.value !== null && work.result.ok) {
      if ((await keepOutput?.(work.result.valueHash, outcome.value)) === false)
        throw new Abstention('unavailable');
      sample.add(outcome.value);
    }
    await fold.add(outcome);
    const used = outcome.spent.used ?? outcome.mapFuel;
    parts.progress(duty.key, end - first, used);
  };
  for await (const outcome of parts.journal?.replay() ?? [])
    await take(works.length, await planOf(works.length), outcome);
  const rest = { first: works.length, count: subtasks.length, prepare };
  for await (const { at, plan, outcome } of runSubtasks(executor, rest, signal)) {
    if (outcome.kind === 'local') throw new Abstention(outcome.class);
    supply.release(at);
    await parts.journal?.add(outcome);
    await take(at, plan, outcome);
  }
  const { value, mapFuel, hasFailed } = await fold.end();
  if (hasFailed) leaves.push(laneFoldFailure(duty.lanes));
  if (value !== null && parts.refused !== null) {
    const again = (values: readonly Uint8Array[], most: bigint) => {
      const limits = { ...foldFuelOf(job), fold: most < job.fuelFold ? most : job.fuelFold };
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

function* generatedSources({ first, end }: ItemRange): Resumable<readonly ItemSource[]> {
  const sources: ItemSource[] = [];
  for (let index = first; index < end; index++) {
    sources.push({ kind: 'generated', index });
    if (sources.length % stretchHashCount === 0) yield;
  }
  return sources;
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
  const kept = (stored: Uint8Array): Uint8Array => {
    keep(stored);
    return stored;
  };
  // Together, because each waits for the disk several times.
  const [, valueCid] = await Promise.all([
    blobs.putAs(cid, bytes).then(() => kept(cid)),
    value === null ? null : blobs.put(value).then(kept),
  ]);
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
