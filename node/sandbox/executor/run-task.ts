/** Runs a task on a compiled program, in a child process or in the calling thread. */

import { evaluatePlan, type Folded } from '../../../protocol/execution/evaluate.ts';
import { unpaidFuelMax } from '../../../protocol/execution/fuel.ts';
import { largeRewriterVersion } from '../../../protocol/params.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { type CallResult, HostFailure, takePeakBytes, takeUsedFuel } from './instance.ts';
import {
  check,
  combine,
  count,
  fold,
  type Item,
  inadmissible,
  mapEncoded,
  mapItem,
  mapWithNoise,
  type OpenedProgram,
  render,
  requireRewriter,
  sample,
} from './program.ts';
import {
  type CallTask,
  callLimits,
  type SubtaskResult,
  type SubtaskTask,
  type Task,
  type TaskItem,
  type TaskResult,
} from './task.ts';

/** What a task needs from the process or thread that runs it. */
export type TaskHost = {
  /** The compiled program at a path. @throws HostFailure */
  readonly programAt: (path: string) => OpenedProgram;
  /** Calls `use` with an item: the index of a generated one, or its bytes. */
  readonly withItem: (item: TaskItem, use: (item: Item) => CallResult) => CallResult;
  readonly sha256: (bytes: Uint8Array) => Uint8Array;
  /** Called after each step, as a heartbeat. */
  readonly step: () => void;
  /** Processor time in nanoseconds, from an arbitrary start. */
  readonly workedNs: () => bigint;
};

/** Items of a subtask. */
export type TaskItems = {
  readonly count: number;
  readonly at: (place: number) => TaskItem;
};

type ProgramTask = Exclude<Task, { readonly kind: 'examine' | 'machine' | 'transact' }>;

/** Runs a task. @throws errors that {@link localFailure} converts */
export function runTask(task: ProgramTask, items: TaskItems, host: TaskHost): TaskResult {
  takeUsedFuel();
  const program = host.programAt(task.programPath);
  // Only a table may run a program of rewriter 3, and its steps are calls of `anw_render`.
  if (task.kind !== 'render' && task.kind !== 'admit')
    requireRewriter(program, largeRewriterVersion);
  if (task.kind === 'subtasks') return runSubtasks(task, program, items, host);
  const begunNs = host.workedNs();
  const startMs = performance.now();
  const result = call(task, program, host);
  const wallMs = performance.now() - startMs;
  if (result.ok) return { kind: 'value', value: result.value, wallMs, fuel: result.fuel };
  const { class: failure, reason, limit: fuel } = result;
  const used = usedAtMost(callLimits(task).all, host.workedNs() - begunNs);
  return { kind: 'failed', class: failure, reason, fuel, used };
}

/** Converts an exception to the reason why this computer could not run a task. */
export function localFailure(error: unknown): TaskResult {
  if (error instanceof HostFailure)
    return { kind: 'local', class: error.class, reason: error.message };
  // The file is larger than any program, and was not read.
  if (error instanceof ProgramError)
    return { kind: 'local', class: 'inadmissible', reason: inadmissible(error.detail).message };
  const reason = error instanceof Error ? error.message : String(error);
  return { kind: 'local', class: error instanceof RangeError ? 'host-oom' : 'killed', reason };
}

/**
 * The fuel used by a series of calls in which one failed, for local accounting. Inside a loop the fuel
 * is held in a local variable, which a trap loses, so each nanosecond of CPU time counts as one unit
 * if that gives more.
 */
function usedAtMost(most: bigint, workedNs: bigint): bigint {
  const used = larger(takeUsedFuel(), workedNs);
  return used < most ? used : most;
}

const larger = (a: bigint, b: bigint): bigint => (a > b ? a : b);

/** A task starts no more subtasks after this many milliseconds, or this many bytes of values. */
const togetherMsMax = 200;
const togetherBytesMax = 8 * 1024 * 1024;

function runSubtasks(
  task: SubtaskTask,
  program: OpenedProgram,
  items: TaskItems,
  host: TaskHost,
): TaskResult {
  const results: SubtaskResult[] = [];
  const untilMs = performance.now() + togetherMsMax;
  let first = 0;
  let bytes = 0;
  for (const [at, plan] of task.plans.entries()) {
    const before = first;
    const own = { count: (plan.length + 1) / 2, at: (place: number) => items.at(before + place) };
    const noise = (program.exports.encodes && task.noises?.[at]) || null;
    const result = runSubtask(task, { plan, noise }, program, own, host);
    results.push(result);
    first += own.count;
    bytes += result.value?.length ?? 0;
    if (performance.now() > untilMs || bytes > togetherBytesMax) break;
  }
  return { kind: 'subtasks', results };
}

function runSubtask(
  { parameters, fuel }: SubtaskTask,
  { plan, noise }: { readonly plan: Int32Array; readonly noise: Uint8Array | null },
  program: OpenedProgram,
  items: TaskItems,
  { withItem, sha256, step, workedNs }: TaskHost,
): SubtaskResult {
  let slowestItemMs = 0;
  const spent = { itemMax: 0n, combineMax: 0n, combineSum: 0n };
  let paid = 0n;
  const begunNs = workedNs();
  // Each failing item has a lower index than the one before; only one combine can fail.
  const said: { item?: string; combine?: string } = {};
  takePeakBytes();
  const outcome = evaluatePlan(plan, items.count, fuel.item, {
    map: (place) => {
      const startMs = performance.now();
      const mapped = withItem(items.at(place), (item) =>
        noise === null
          ? mapItem(program, parameters, item, fuel.item)
          : mapWithNoise(
              program,
              { parameters, item, seed: sha256(placed(noise, place)) },
              fuel.item,
            ),
      );
      slowestItemMs = Math.max(slowestItemMs, performance.now() - startMs);
      spent.itemMax = larger(spent.itemMax, mapped.ok ? mapped.fuel : fuel.item);
      if (mapped.ok) paid += mapped.fuel;
      else said.item = mapped.reason;
      step();
      return mapped;
    },
    combine: (a, b) => {
      if (fuel.isRationed && spent.combineSum > unpaidFuelMax(paid))
        throw new HostFailure('timeout', 'its unpaid combine calls use too much fuel');
      const combined = combine(program, a, b, fuel.combine);
      const used = combined.ok ? combined.fuel : fuel.combine;
      spent.combineMax = larger(spent.combineMax, used);
      spent.combineSum += used;
      if (!combined.ok) said.combine = combined.reason;
      step();
      return combined;
    },
    sha256,
  });
  const most = BigInt(items.count) * (fuel.item + fuel.combine);
  const used = outcome.value === null ? usedAtMost(most, workedNs() - begunNs) : takeUsedFuel();
  const result = { ...outcome, spent: { ...spent, memoryBytesMax: takePeakBytes(), used } };
  return { ...result, slowestItemMs, said: said.item ?? said.combine ?? null };
}

/** The bytes that are hashed into an item's seed: the seed of its subtask, and its index in it. */
function placed(noise: Uint8Array, place: number): Uint8Array {
  return Uint8Array.of(...noise, place >> 24, place >> 16, place >> 8, place);
}

function call(task: CallTask, program: OpenedProgram, host: TaskHost): Folded<CallResult> {
  if (task.kind === 'fold') return fold(program, task.values, task.fuel, host.step);
  const result = callOnce(task, program, host);
  return result.ok ? result : { ...result, limit: task.fuel };
}

function callOnce(
  task: Exclude<CallTask, { kind: 'fold' }>,
  program: OpenedProgram,
  { withItem }: TaskHost,
): CallResult {
  const { fuel } = task;
  switch (task.kind) {
    case 'render':
      return render(program, task.parameters, task.value, fuel);
    case 'count':
      return count(program, task.parameters, fuel);
    case 'admit':
      requireRewriter(program, task.rewriter);
      return { ok: true, value: new Uint8Array(0), fuel: 0n };
    case 'encoded':
      return withItem(task.item, (item) => mapEncoded(program, { ...task, item }, fuel));
    case 'sample':
      return sample(program, task.seed, fuel);
    case 'check':
      return withItem(task.item, (item) => check(program, { ...task, item }, fuel));
  }
}
