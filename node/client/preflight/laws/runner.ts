/** Computes and combines values in the sandbox, and counts the fuel. */
import { hash } from 'node:crypto';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { placeStates } from '../../../../protocol/execution/evaluate.ts';
import { semaphore } from '../../../base/async.ts';
import type { CallOutcome, ItemSource, SubtaskOutcome } from '../../../base/interfaces.ts';
import { type Origin, originKey, type Statement, type Tree } from '../../../program/laws.ts';
import type { SandboxedProgram } from '../../../program/program.ts';

/** The outcome of computing a value: its bytes, a deterministic failure, or a local failure. */
export type ComputedValue =
  | { readonly kind: 'value'; readonly value: Uint8Array }
  /** `said` is the engine's message, which is not part of a report. */
  | { readonly kind: 'failed'; readonly class: FailedClass; readonly said?: string }
  | { readonly kind: 'unrun'; readonly reason: string };

/** Kinds of failures. Reports are stored, so add new kinds only at the end. */
export const failedClasses = [
  'trap',
  'bad-value',
  'out-of-fuel',
  'too-deep',
  'an item failed',
  'combine failed',
] as const;
export type FailedClass = (typeof failedClasses)[number];

/** The outcome of evaluating a statement. */
export type StatementOutcome =
  | { readonly kind: 'held' | 'failed-alike' }
  /** The two sides gave different bytes, or only one side failed. */
  | {
      readonly kind: 'broken' | 'one-sided';
      readonly left: ComputedValue;
      readonly right: ComputedValue;
      /** The values of the operands, if they are known. */
      readonly values?: readonly Uint8Array[];
    }
  /** An operand has no value. */
  | { readonly kind: 'no-value' }
  /** A side exceeded the fuel limit of the check. The limit of a job may be higher. */
  | { readonly kind: 'dear' }
  /** This computer could not run the statement. */
  | { readonly kind: 'unrun'; readonly reason: string };

export type LawRunner = {
  readonly make: (origin: Origin) => Promise<ComputedValue>;
  readonly judge: (statement: Statement) => Promise<StatementOutcome>;
  /** Runs items as one subtask in one sandbox process, combined according to the plan. */
  readonly subtask: (
    indices: readonly number[],
    plan: readonly number[],
  ) => Promise<SubtaskOutcome>;
  /** Fuel of all completed calls, and the number of calls that exceeded their limit. */
  readonly spent: () => { readonly fuel: bigint; readonly dear: number };
};

/** Number of cached values, and the maximum size of one. */
const keptCountMax = 8_192;
const keptBytesMax = 65_536;

/**
 * A failing call counts as its fuel limit divided by this number, because engines may disagree on how
 * much fuel it used. A call that runs out of fuel counts as its whole limit.
 */
const failedShare = 256n;

const failed = (failedClass: FailedClass, said?: string): ComputedValue => ({
  kind: 'failed',
  class: failedClass,
  ...(said === undefined ? {} : { said }),
});
const unrun = (reason: string): ComputedValue => ({ kind: 'unrun', reason });

/** Creates a runner. `callFuel` limits each call, and a fold is one call. */
export function openWorkbench(
  subject: SandboxedProgram,
  items: Items,
  callFuel: bigint,
): LawRunner {
  const { files } = subject;
  const calls = meteredCalls(subject, callFuel);
  // Caches promises, so that parallel requests compute a value once and use the same fuel.
  const kept = new Map<string, Promise<ComputedValue>>();
  // A value that was evicted and computed again counts once, so that the fuel is deterministic.
  const everMade = new Set<string>();
  const mapBytes = async (bytes: Uint8Array, by: Calls): Promise<ComputedValue> => {
    const file = await files.write(bytes);
    const result = await map({ kind: 'file', path: file }, by);
    await files.remove(file);
    return result;
  };
  const makeAnew = async (origin: Origin, by: Calls): Promise<ComputedValue> => {
    switch (origin.kind) {
      case 'empty':
        return { kind: 'value', value: new Uint8Array(0) };
      case 'item':
        return map(items.source(origin.index), by);
      case 'made':
        return mapBytes(origin.bytes, by);
      case 'sample':
        return ofCall(await by.sample(origin.seed));
      case 'fold': {
        const values: Uint8Array[] = [];
        for (const part of origin.parts) {
          const made = await make(part);
          if (made.kind !== 'value') return made;
          values.push(made.value);
        }
        return ofCall(await by.fold(values));
      }
      case 'doubled': {
        let made = await make(origin.part);
        for (let time = 0; time < origin.times && made.kind === 'value'; time++)
          made = ofCall(await by.fold([made.value, made.value]));
        return made;
      }
    }
  };
  const make = (origin: Origin): Promise<ComputedValue> => {
    const key = hash('sha256', originKey(origin));
    const known = kept.get(key);
    if (known !== undefined) return known;
    const making = makeAnew(origin, everMade.has(key) ? calls.uncounted : calls.counted);
    everMade.add(key);
    if (kept.size >= keptCountMax) return making;
    kept.set(key, making);
    const forget = (): void => void kept.delete(key);
    making.then((made) => {
      if (made.kind === 'unrun' || (made.kind === 'value' && made.value.length > keptBytesMax))
        forget();
    }, forget);
    return making;
  };
  const combine = async (tree: Tree, values: readonly Uint8Array[]): Promise<ComputedValue> => {
    if (typeof tree === 'number') return { kind: 'value', value: values[tree]! };
    // A left-leaning tree is one call, which folds the values in order.
    const following: Tree[] = [];
    let first: Tree = tree;
    while (typeof first !== 'number') {
      following.unshift(first[1]);
      first = first[0];
    }
    const folded: Uint8Array[] = [values[first]!];
    for (const part of following) {
      const made = await combine(part, values);
      if (made.kind !== 'value') return made;
      folded.push(made.value);
    }
    return ofCall(await calls.counted.fold(folded));
  };
  const judge = async ({ operands, left, right }: Statement): Promise<StatementOutcome> => {
    const values: Uint8Array[] = [];
    for (const operand of operands) {
      const made = await make(operand);
      if (made.kind === 'failed') return { kind: 'no-value' };
      if (made.kind === 'unrun') return made;
      values.push(made.value);
    }
    const [one, other] = await Promise.all([combine(left, values), combine(right, values)]);
    const held = compared(one, other);
    return held.kind === 'broken' || held.kind === 'one-sided' ? { ...held, values } : held;
  };
  const subtask: LawRunner['subtask'] = (indices, plan) =>
    calls.counted.subtask(indices.map(items.source), plan);
  return { make, judge, subtask, spent: () => ({ ...calls.sum }) };
}

/** Compares the two sides of a statement. */
export function compared(one: ComputedValue, other: ComputedValue): StatementOutcome {
  if (one.kind === 'unrun') return one;
  if (other.kind === 'unrun') return other;
  // A higher cost does not break a law, and the limit of a job may be higher.
  if (isOutOfFuel(one) || isOutOfFuel(other)) return { kind: 'dear' };
  // For a job, any failure of combine is the same outcome.
  if (one.kind === 'failed' && other.kind === 'failed') return { kind: 'failed-alike' };
  if (sameMade(one, other)) return { kind: 'held' };
  const isOneSided = one.kind === 'failed' || other.kind === 'failed';
  return { kind: isOneSided ? 'one-sided' : 'broken', left: one, right: other };
}

const isOutOfFuel = (made: ComputedValue): boolean =>
  made.kind === 'failed' && made.class === 'out-of-fuel';

/** The calls of a check, with limits for their number and fuel. */
type Calls = {
  readonly subtask: (
    sources: readonly ItemSource[],
    plan: readonly number[],
  ) => Promise<SubtaskOutcome>;
  readonly fold: (values: readonly Uint8Array[]) => Promise<CallOutcome>;
  readonly sample: (seed: Uint8Array) => Promise<CallOutcome>;
};

const map = async (source: ItemSource, by: Calls): Promise<ComputedValue> =>
  ofSubtask(await by.subtask([source], [0]));

function meteredCalls(subject: SandboxedProgram, callFuel: bigint) {
  const { executor, programPath, parameters, signal, turn, callCountMax = 64 } = subject;
  const places = semaphore(callCountMax);
  const admit = async <T>(work: () => Promise<T>): Promise<T> => {
    const leave = await places.take();
    return work().finally(leave);
  };
  const turned = turn === undefined ? {} : { turn };
  const foldFuel = { combine: callFuel, fold: callFuel };
  const callsTo = (sum: Sum): Calls => {
    const counted = (outcome: CallOutcome): CallOutcome => {
      if (outcome.kind === 'ok') sum.fuel += outcome.fuel;
      if (outcome.kind === 'failed') countFailed(sum, outcome.class, callFuel);
      return outcome;
    };
    return {
      subtask: (sources, plan) =>
        admit(async () => {
          const fuel = { item: callFuel, combine: callFuel };
          const run = { programPath, parameters, items: sources, plan, fuel, ...turned };
          return countSubtask(sum, await executor.runSubtask(run, signal), callFuel);
        }),
      fold: (values) =>
        admit(async () =>
          counted(await executor.fold(programPath, values, foldFuel, signal, turn)),
        ),
      sample: (seed) =>
        admit(async () => counted(await executor.sample(programPath, seed, signal, callFuel))),
    };
  };
  const sum: Sum = { fuel: 0n, dear: 0 };
  return { sum, counted: callsTo(sum), uncounted: callsTo({ fuel: 0n, dear: 0 }) };
}

/** Fuel of completed calls, and the number of calls that exceeded their limit. */
type Sum = { fuel: bigint; dear: number };

function countFailed(sum: Sum, failedClass: string, callFuel: bigint): void {
  const isOutOfFuel = failedClass === 'out-of-fuel';
  sum.fuel += isOutOfFuel ? callFuel : callFuel / failedShare;
  if (isOutOfFuel) sum.dear += 1;
}

function countSubtask(sum: Sum, outcome: SubtaskOutcome, callFuel: bigint): SubtaskOutcome {
  if (outcome.kind !== 'done') return outcome;
  const { mapFuel, spent, states, combineFailed } = outcome;
  sum.fuel += mapFuel + spent.combineSum;
  const state = states.find((one) => one > 1);
  if (state === undefined && !combineFailed) return outcome;
  // The outcome charges the whole limit for the failing item.
  if (state !== undefined) sum.fuel -= callFuel;
  countFailed(sum, placeStates[state as FailedState] ?? 'combine failed', callFuel);
  return outcome;
}

type FailedState = 2 | 3 | 4 | 5;

export function sameMade(a: ComputedValue, b: ComputedValue): boolean {
  return a.kind === 'value' && b.kind === 'value'
    ? sameBytes(a.value, b.value)
    : a.kind === 'failed' && b.kind === 'failed';
}

/** The value of a subtask. */
export function ofSubtask(outcome: SubtaskOutcome): ComputedValue {
  if (outcome.kind === 'local') return unrun(`${outcome.class}: ${outcome.reason}`);
  if (outcome.value !== null) return { kind: 'value', value: outcome.value };
  const state = outcome.states.find((one) => one > 1);
  if (state === undefined) return failed('combine failed', outcome.said);
  return failed(placeStates[state as FailedState], outcome.said);
}

export function ofCall(outcome: CallOutcome): ComputedValue {
  switch (outcome.kind) {
    case 'ok':
      return { kind: 'value', value: outcome.value };
    case 'failed':
      return failed(outcome.class);
    case 'local':
      return unrun(`${outcome.class}: ${outcome.reason}`);
  }
}

/** The complete outcome of a subtask as a string, for comparison. */
export function subtaskText(outcome: SubtaskOutcome): string {
  if (outcome.kind === 'local') return outcome.reason;
  const { states, hashes, folds, value, mapFuel } = outcome;
  const parts = [states, hashes, folds, value].map((part) => (part === null ? '-' : hex(part)));
  return hash('sha256', [...parts, mapFuel].join(' '));
}

// The subject of a check: a program in a sandbox, and items of a job.

/** The items of a job that a check may use. */
export type Items = {
  /** Number of items; 0 without an input. */
  readonly count: number;
  readonly source: (index: number) => ItemSource;
  /** `line` gives the input line at which an item starts, counted from 1; absent if unknown. */
  readonly file?: (index: number) => string | undefined;
  readonly line?: (index: number) => number;
  /** Whether the file was converted, so that byte positions do not refer to it. */
  readonly isReformed?: boolean;
  /** The bytes of an item; null if the program generates it. */
  readonly bytes: (index: number) => Promise<Uint8Array | null>;
  /** Indices of the items to use, in ascending order; selected by the seed by default. */
  readonly places?: readonly number[];
  /** Whether a seat may combine exactly these items in its own order. Defaults to true. */
  readonly together?: boolean;
};

export const noItems: Items = {
  count: 0,
  source: (index) => ({ kind: 'generated', index }),
  bytes: async () => null,
};
