/**
 * Evaluates a subtask: maps its items in the order of a plan and combines the values.
 *
 * - A *step* is one call of a program: its value and fuel, or the class of its failure.
 * - A *plan* (`../algebra/execution-order.ts`) is the order and bracketing in which one seat works.
 * - A *fold* combines the values of subtasks into the value of a lane or a job.
 *
 * The host makes the calls, in whatever sandbox it has; this folder decides which calls are made and
 * what their outcomes mean. `fuel.ts` defines what a call costs before it runs.
 *
 * The rules are in spec/protocol/execution.md.
 */
import type { ItemFailureClass } from '../algebra/result.ts';
import { assert, mark } from '../assert.ts';
import { digestBytes } from '../params.ts';

/** Why a program failed: the classes that seats agree on. */
export type StepFailureClass = ItemFailureClass;

/** The result of one call of a program, and the fuel that it used. */
export type Step =
  | { readonly ok: true; readonly value: Uint8Array; readonly fuel: bigint }
  | { readonly ok: false; readonly class: StepFailureClass };

/** The result of a program that did not fail. */
type Value = Extract<Step, { readonly ok: true }>;

/** Fuel limits of a fold: for each combine, and for all of them together. */
export type FoldFuel = { readonly combine: bigint; readonly fold: bigint };

/** The outcome of a fold. `limit` is the fuel limit of the combine that failed. */
export type Folded<T extends Step> =
  | Value
  | (Exclude<T, { readonly ok: true }> & { readonly limit: bigint });

/** The possible states of an item, by index: not run, done, or why it failed. */
export const placeStates = [
  'skipped',
  'ok',
  'trap',
  'bad-value',
  'out-of-fuel',
  'too-deep',
] as const;

/**
 * The outcome of a subtask, in packed form because it may have 2^20 items.
 * @see SubtaskOutcome in node/base/interfaces.ts
 */
export type Evaluation = {
  /** One of {@link placeStates} for each item; `skipped` only above the lowest failing one. */
  readonly states: Uint8Array;
  /** SHA-256 of each item's value, 32 bytes for each item; zero if there is none. */
  readonly hashes: Uint8Array;
  /** SHA-256 of the value of each combine of the plan, in order; null if anything failed. */
  readonly folds: Uint8Array | null;
  /** The folded value; null when anything failed. */
  readonly value: Uint8Array | null;
  /** A combine failed and no item did. */
  readonly combineFailed: boolean;
  /** Fuel of all items up to the lowest failing one: the same for every plan. */
  readonly mapFuel: bigint;
};

export type EvaluationSteps = {
  /** Maps the item at a position. */
  readonly map: (position: number) => Step;
  /** Combines two values, neither of them empty. */
  readonly combine: (a: Uint8Array, b: Uint8Array) => Step;
  readonly sha256: (bytes: Uint8Array) => Uint8Array;
};

/** The plan entry that combines the top two values on the stack. */
export const combineEntry = -1;

/**
 * Whether a plan maps each of `itemCount` items once and folds them into one value. An invalid plan is a
 * bug of the caller.
 */
export function isPlan(plan: ArrayLike<number>, itemCount: number): boolean {
  if (itemCount < 1 || plan.length !== 2 * itemCount - 1) return false;
  const seen = new Uint8Array(itemCount);
  let height = 0;
  for (let at = 0; at < plan.length; at++) {
    const entry = plan[at]!;
    if (entry === combineEntry) {
      if (height < 2) return false;
      height -= 1;
      continue;
    }
    if (seen[entry] !== 0) return false;
    seen[entry] = 1;
    height += 1;
  }
  return height === 1;
}

/**
 * Combines two values: the empty value is the identity and never reaches the program.
 * @see spec/protocol/execution.md X28
 */
export function combineValues<T extends Step>(
  combine: (a: Uint8Array, b: Uint8Array) => T,
  a: Uint8Array,
  b: Uint8Array,
): Value | T {
  if (a.length > 0 && b.length > 0) return combine(a, b);
  mark('X28');
  return { ok: true, value: a.length > 0 ? a : b, fuel: 0n };
}

/**
 * Folds values from left to right. Each combine gets the per-combine limit or the remainder of the
 * fold's limit, whichever is smaller. The returned fuel is the sum of all combines, so that a fold can
 * be interrupted and resumed: put its value in front of the remaining values, and pass the remaining
 * fuel.
 * @see spec/protocol/execution.md X70, X98
 */
export function foldValues<T extends Step>(
  values: readonly Uint8Array[],
  fuel: FoldFuel,
  combine: (a: Uint8Array, b: Uint8Array, limit: bigint) => T,
): Folded<T> {
  let folded = new Uint8Array(0);
  let used = 0n;
  for (const value of values) {
    const limit = combineLimit({ ...fuel, fold: fuel.fold - used });
    const step: Value | T = combineValues((a, b) => combine(a, b, limit), folded, value);
    if (!step.ok) return { ...(step as Exclude<T, { readonly ok: true }>), limit };
    folded = step.value as typeof folded;
    used += step.fuel;
  }
  return { ok: true, value: folded, fuel: used };
}

/**
 * The fuel limit of the next combine in a fold.
 * @param fuel - What is left of the fold's limit, and the limit of a combine.
 */
export function combineLimit({ combine, fold }: FoldFuel): bigint {
  mark(combine < fold ? 'X98' : 'X70');
  return combine < fold ? combine : fold;
}

/**
 * Evaluates a postfix plan over `itemCount` items.
 *
 * An item that fails stops the folding but not the mapping: all items below the lowest failing one are
 * still mapped, so that the lowest failing item does not depend on the order of the plan. A combine that
 * fails only stops the folding: an item may still fail, and takes precedence.
 * @param fuelItem - The fuel limit of each item; a failing item is charged all of it.
 * @see spec/protocol/execution.md X29 to X32, X71, X72
 */
export function evaluatePlan(
  plan: ArrayLike<number>,
  itemCount: number,
  fuelItem: bigint,
  { map, combine, sha256 }: EvaluationSteps,
): Evaluation {
  assert(isPlan(plan, itemCount), 'a plan maps each place once and folds to one value');
  const states = new Uint8Array(itemCount);
  const hashes = new Uint8Array(itemCount * digestBytes);
  const fuels = new BigUint64Array(itemCount);
  const folds = new Uint8Array((itemCount - 1) * digestBytes);
  const stack: Uint8Array[] = [];
  let folded = 0;
  let lowestFailed = itemCount;
  let folding = true;
  for (let at = 0; at < plan.length; at++) {
    const entry = plan[at]!;
    if (entry === combineEntry) {
      if (!folding) continue;
      const b = stack.pop()!;
      const step = combineValues(combine, stack.pop()!, b);
      folding = step.ok;
      if (!step.ok) continue;
      mark('X30');
      folds.set(sha256(step.value), folded++ * digestBytes);
      stack.push(step.value);
      continue;
    }
    if (entry > lowestFailed) {
      mark('X31');
      continue;
    }
    const step = map(entry);
    states[entry] = placeStates.indexOf(step.ok ? 'ok' : step.class);
    fuels[entry] = step.ok ? step.fuel : fuelItem;
    if (step.ok) {
      mark('X29');
      hashes.set(sha256(step.value), entry * digestBytes);
      if (folding) stack.push(step.value);
    } else {
      lowestFailed = entry;
      folding = false;
      stack.length = 0;
    }
  }
  const packed = { states, hashes, mapFuel: chargedFuel(fuels, lowestFailed) };
  if (folding) return { ...packed, folds, value: stack[0]!, combineFailed: false };
  const combineFailed = lowestFailed === itemCount;
  if (combineFailed) mark('X32');
  return { ...packed, folds: null, value: null, combineFailed };
}

/** @see spec/protocol/execution.md X71, X72 */
function chargedFuel(fuels: BigUint64Array, lowestFailed: number): bigint {
  let sum = 0n;
  for (let position = 0; position < Math.min(fuels.length, lowestFailed + 1); position++) {
    mark(position < lowestFailed ? 'X71' : 'X72');
    sum += fuels[position]!;
  }
  return sum;
}
