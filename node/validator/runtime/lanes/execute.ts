/** Executes one lane: fetches its items, runs them in the seat's own order, stores the results. */

import { randomBytes } from 'node:crypto';
import { foldPlanStretches, noiseSeed } from '../../../../protocol/algebra/execution-order.ts';
import {
  type LaneLeaf,
  laneFoldFailure,
  subtaskLeaf,
  subtaskResult,
} from '../../../../protocol/algebra/result.ts';
import { hex } from '../../../../protocol/bytes.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { itemCount } from '../../../../protocol/job/job.ts';
import { foldFuelOf } from '../../../../protocol/job/paid-fuel.ts';
import { laneSubtasks, subtaskItems } from '../../../../protocol/job/split.ts';
import {
  listBlobBytesMax,
  listBlobStretches,
  type PackedList,
  readListStretches,
} from '../../../../protocol/merkle/blob.ts';
import { cidDigest, listCid } from '../../../../protocol/merkle/cid.ts';
import { inlineValueBytesMax } from '../../../../protocol/params.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../../protocol/replica/input.ts';
import { type Resumable, stretchHashCount } from '../../../../protocol/steps.ts';
import { runInSlices } from '../../../base/async.ts';
import type { Executor, ItemSource, SubtaskRun } from '../../../base/interfaces.ts';
import type { KeptOutputs } from '../../storage/blobs/kept-outputs.ts';
import type { DoneOutcome, LaneJournal } from '../../storage/lane-journal.ts';
import { runTableTask, type TableLaneDeps, tableTaskOf } from '../../tables/lane.ts';
import { runLedgerTask } from '../machines/turns.ts';
import { laneFold } from './fold.ts';
import { mindsOrder, sampleValues } from './order-check.ts';
import { laneOutputs } from './outputs.ts';
import { bringProgram } from './program.ts';
import { runSubtasks } from './subtask-runner.ts';
import {
  Abstention,
  type ItemRange,
  type ItemSupply,
  openSupply,
  type Supply,
  type SupplyDeps,
  supplyItems,
} from './supply.ts';

/** What a lane needs from its node in order to run. */
export type LaneDeps = SupplyDeps & {
  readonly executor: Executor;
  /** Records the lane's progress; absent if it could not be used after a restart. */
  readonly journal?: LaneJournal | undefined;
  /** Reports finished items, and the fuel that they used on this node, to observers. */
  readonly progress: (key: string, items: number, fuel: bigint) => void;
  /** Protects a result from eviction, because a receipt needs it. */
  readonly keep: (cid: Uint8Array) => void;
  /** Keeps the values of subtasks, for programs whose outputs are fetched from the seats. */
  readonly outputs?: Pick<KeptOutputs, 'put'>;
  /** Absent if no table lanes are run. */
  readonly tables?: TableLaneDeps;
  /** Falsifies the reported result, for a seat that simulates a dishonest validator. */
  readonly lie: boolean;
  /** Called for a program whose result depends on the order of values; null disables that check. */
  readonly refused: ((program: Uint8Array) => void) | null;
};

/**
 * Executes a duty. The seat waits for a slow blob until `signal` fires; it is then merely late, which
 * says nothing about the job. It abstains if no peer has a required blob.
 *
 * An item is only pinned until its subtask is done, so a lane may be larger than the quota. All other
 * pins are released when the lane ends, but its results are kept.
 * @see spec/protocol/replica.md R46
 */
export async function runLane(
  duty: Duty,
  deps: LaneDeps,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const ended = new AbortController();
  const either = AbortSignal.any([signal, ended.signal]);
  const supply = openSupply(duty, deps, either);
  try {
    return await execute(duty, deps, supply, either);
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
  deps: LaneDeps,
  supply: Supply,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const { job } = duty.signed;
  const tableTask = tableTaskOf(duty);
  if (tableTask !== null)
    return runTableTask(duty, tableTask, { ...deps, ...deps.tables!, bring: supply.bring }, signal);
  const programPath = await bringProgram(
    job,
    { ...deps, bring: supply.bringFile },
    signal,
    hex(duty.job),
  );
  if (duty.task !== undefined)
    return runLedgerTask(duty, { ...deps, ...supply, programPath, signal });
  const cids = await itemCids(duty, deps, supply, signal);
  const items = itemCount(job);
  const turn = hex(duty.job);
  const rationed = duty.isRationed ? { isRationed: duty.isRationed } : {};
  const fuel = { item: job.fuelItem, combine: job.fuelCombine, ...rationed };
  const fold = laneFold(programPath, duty, deps.executor, signal);
  const keepOutput = deps.outputs && (await laneOutputs(programPath, duty.job, deps.outputs));
  const leaves: LaneLeaf[] = [];
  // Nobody can predict which values are folded again, or in which order.
  const random = stream(new Uint8Array(randomBytes(32)));
  const sample = sampleValues(random);
  const subtasks = laneSubtasks(job.subtasks, duty.lanes, duty.lane);
  const rangeOf = (at: number) => subtaskItems(items, job.subtasks, subtasks[at]!);
  const { sources, executor }: ItemSupply =
    cids === null
      ? {
          sources: (at) => runYielding(generatedSources(rangeOf(at)), signal),
          executor: deps.executor,
        }
      : supplyItems(duty, deps, supply, { cids, subtasks: subtasks.length, rangeOf }, signal);
  const { beacon, wave, seat } = duty;
  const seedOf = (at: number) =>
    noiseSeed({ beacon, job: duty.job, subtask: subtasks[at]!, wave, seat });
  const prepare = async (at: number): Promise<SubtaskRun> => {
    const found = await sources(at);
    const { first, end } = rangeOf(at);
    const plan = await runYielding(foldPlanStretches(seedOf(at), end - first), signal);
    // Only programs for rewriter 2 can encode their items.
    const noise = job.programBytes === undefined ? {} : { noise: seedOf(at) };
    return { programPath, parameters: job.parameters, items: found, plan, ...noise, fuel, turn };
  };
  const take = async (at: number, outcome: DoneOutcome) => {
    const subtask = subtasks[at]!;
    const { first, end } = rangeOf(at);
    const { states, hashes, folds } = outcome;
    const result = subtaskResult({ first, states, hashes, folds });
    leaves.push({ subtask, result });
    if (outcome.value !== null && result.ok) {
      if ((await keepOutput?.(result.valueHash, outcome.value)) === false)
        throw new Abstention('unavailable');
      sample.add(outcome.value);
    }
    await fold.add(outcome);
    const used = outcome.spent.used ?? outcome.mapFuel;
    deps.progress(duty.key, end - first, used);
  };
  for await (const outcome of deps.journal?.replay() ?? []) await take(leaves.length, outcome);
  const rest = { first: leaves.length, count: subtasks.length, prepare };
  for await (const { at, outcome } of runSubtasks(executor, rest, signal)) {
    if (outcome.kind === 'local') throw new Abstention(outcome.class);
    supply.release(at);
    await deps.journal?.add(outcome);
    await take(at, outcome);
  }
  const { value, mapFuel, hasFailed } = await fold.end();
  if (hasFailed) leaves.push(laneFoldFailure(duty.lanes));
  if (value !== null && deps.refused !== null) {
    const again = (values: readonly Uint8Array[], fuelMax: bigint) => {
      const limits = { ...foldFuelOf(job), fold: fuelMax < job.fuelFold ? fuelMax : job.fuelFold };
      return deps.executor.fold(programPath, values, limits, signal, turn);
    };
    if (await mindsOrder({ sample, value, fuel: mapFuel }, again, random)) {
      deps.refused(job.program);
      throw new Abstention('lawless');
    }
  }
  return finish(deps, { leaves, mapFuel }, value, signal);
}

/** Runs long work while yielding to the event loop. An aborted lane abstains as `killed`. */
async function runYielding<T>(work: Resumable<T>, signal: AbortSignal): Promise<T> {
  try {
    return await runInSlices(work, signal);
  } catch (error) {
    if (signal.aborted) throw new Abstention('killed');
    throw error;
  }
}

async function itemCids(
  duty: Duty,
  deps: LaneDeps,
  { bring }: Supply,
  signal: AbortSignal,
): Promise<PackedList | null> {
  const { input } = duty.signed.job;
  if (input.kind === 'generated') return null;
  const cid = listCid(input.root);
  await bring(cid, listBlobBytesMax);
  const bytes = await deps.blobs.read(cid);
  const cids = bytes === null ? null : await runYielding(readListStretches(cid, bytes), signal);
  // If the list's length differs from the signed length, the signed items cannot exist anywhere.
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
  { blobs, keep, lie }: LaneDeps,
  { leaves, mapFuel }: { readonly leaves: readonly LaneLeaf[]; readonly mapFuel: bigint },
  honest: Uint8Array | null,
  signal: AbortSignal,
): Promise<LaneOutcome> {
  const value = lie ? falseValue(honest) : honest;
  const entries = await runYielding(leafBytes(leaves), signal);
  const { cid, bytes } = await runYielding(listBlobStretches(entries), signal);
  const kept = (stored: Uint8Array): Uint8Array => {
    keep(stored);
    return stored;
  };
  // Write concurrently, because each write waits for the disk several times.
  const [, valueCid] = await Promise.all([
    blobs.putAs(cid, bytes).then(() => kept(cid)),
    value === null ? null : blobs.put(value).then(kept),
  ]);
  return {
    kind: 'done',
    // The list's content id contains its root, which is the lane root.
    claim: { laneRoot: cidDigest(cid) as Digest, valueCid, mapFuel },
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

/** The false value that all dishonest seats of a development network agree on. */
function falseValue(value: Uint8Array | null): Uint8Array {
  const lie = Uint8Array.from(value ?? [0]);
  if (lie.length > 0) lie[0] = lie[0]! ^ 1;
  return lie;
}
