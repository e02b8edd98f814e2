/** Runs a whole job in the local sandbox, in several orders, as different seats would. */
import { hash } from 'node:crypto';
import { foldPlan } from '../../protocol/algebra/execution-order.ts';
import type { CallOutcome } from '../base/interfaces.ts';
import { seededStream } from '../client/preflight/laws/generate.ts';
import {
  type ComputedValue,
  type Items,
  ofSubtask,
  sameMade,
} from '../client/preflight/laws/runner.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { splitReport } from '../program/traceback.ts';

/** The outcome of a local job. */
export type LocalJob =
  | {
      readonly kind: 'done';
      readonly items: number;
      readonly subtasks: number;
      /** Number of different orders that were tried; 1 if only one exists. */
      readonly orders: number;
      readonly result: Uint8Array;
    }
  /** The program failed, as it would on every computer. */
  | {
      readonly kind: 'failed';
      readonly where: string;
      readonly reason: string;
      /** The lines of a traceback; absent without one. */
      readonly details?: readonly string[];
      /** One of the items `first..end-1` failed; null if the failure was not in an item. */
      readonly items: { readonly first: number; readonly end: number } | null;
    }
  /** This computer could not run it. */
  | { readonly kind: 'unrun'; readonly where: string; readonly reason: string }
  /** Two orders gave different values. */
  | { readonly kind: 'disordered'; readonly where: string };

/** Fuel limit of one call. It equals the limit for measured items, which is seconds of work. */
export const callFuelMax = 2n ** 33n;
/** Maximum number of subtasks of a local job. */
const subtaskMax = 8;
/** Minimum number of items of a subtask, if the job has enough: one item has only one order. */
const subtaskItems = 4;
/** Maximum number of orders in which each subtask runs. */
const orderCount = 3;
/** Maximum number of drawn orders. With few items, some of them are equal. */
const drawCount = 24;

type Value = Extract<ComputedValue, { readonly kind: 'value' }>;

const wholeFold = 'the fold of all subtasks';

/** Runs each subtask in several orders, folds their values in several orders, and renders them. */
export async function runLocally(
  sandboxed: SandboxedProgram,
  items: Items,
  seed: string,
): Promise<LocalJob> {
  const { executor, programPath, parameters, signal } = sandboxed;
  const subtasks = Math.min(Math.ceil(items.count / subtaskItems), subtaskMax);
  const values: Uint8Array[] = [];
  let orders = 1;
  for (let subtask = 0; subtask < subtasks; subtask++) {
    const first = Math.floor((items.count * subtask) / subtasks);
    const end = Math.floor((items.count * (subtask + 1)) / subtasks);
    const where = end - first === 1 ? `item ${first}` : `items ${first} to ${end - 1}`;
    const plans = differentPlans(end - first, `${seed} ${first}`);
    orders = Math.max(orders, plans.length);
    const made = await runOrders(sandboxed, items, first, plans);
    if (made === 'disordered') return { kind: 'disordered', where };
    if (made.kind !== 'value') return failure(where, made, { first, end });
    values.push(made.value);
  }
  const places = differentPlaces(values.length, seed);
  orders = Math.max(orders, places.length);
  const folded = await foldOrders(sandboxed, values, places);
  if (folded === 'disordered') return { kind: 'disordered', where: wholeFold };
  if (folded.kind !== 'value') return folded;
  const shown = await executor.render(programPath, parameters, folded.value, callFuelMax, signal);
  if (shown.kind !== 'ok') return ofCall('anw_render', shown);
  return { kind: 'done', items: items.count, subtasks, orders, result: shown.value };
}

/** Distinct fold plans, drawn from different noise as for different seats. */
function differentPlans(count: number, seed: string): readonly (readonly number[])[] {
  return different((draw) =>
    foldPlan(hash('sha256', `anwansi/test ${seed} ${draw}`, 'buffer'), count),
  );
}

/** Distinct orders of the values of all subtasks: the order of their items, and shuffled ones. */
function differentPlaces(count: number, seed: string): readonly (readonly number[])[] {
  const draw = seededStream(seed, 'lanes');
  const inOrder = Array.from({ length: count }, (_, place) => place);
  return different((time) => (time === 0 ? inOrder : draw.shuffled(count)));
}

function different(drawn: (draw: number) => readonly number[]): readonly (readonly number[])[] {
  const found = new Map<string, readonly number[]>();
  for (let draw = 0; draw < drawCount && found.size < orderCount; draw++) {
    const one = drawn(draw);
    found.set(one.join(), one);
  }
  return [...found.values()];
}

async function runOrders(
  { executor, programPath, parameters, signal }: SandboxedProgram,
  items: Items,
  first: number,
  plans: readonly (readonly number[])[],
): Promise<ComputedValue | 'disordered'> {
  const count = (plans[0]!.length + 1) / 2;
  const sources = Array.from({ length: count }, (_, place) => items.source(first + place));
  const fuel = { item: callFuelMax, combine: callFuelMax };
  const runs = plans.map((plan) =>
    executor.runSubtask({ programPath, parameters, items: sources, plan, fuel }, signal),
  );
  const [one, ...others] = (await Promise.all(runs)).map(ofSubtask);
  const unrun = [one!, ...others].find(({ kind }) => kind === 'unrun');
  if (unrun !== undefined) return unrun;
  return others.every((other) => sameMade(one!, other)) ? one! : 'disordered';
}

async function foldOrders(
  { executor, programPath, signal }: SandboxedProgram,
  values: readonly Uint8Array[],
  orders: readonly (readonly number[])[],
): Promise<Value | Extract<LocalJob, { readonly kind: 'failed' | 'unrun' }> | 'disordered'> {
  const foldFuel = { combine: callFuelMax, fold: callFuelMax * BigInt(subtaskMax) };
  const folds: Value[] = [];
  for (const places of orders) {
    const some = places.map((place) => values[place]!);
    const folded = await executor.fold(programPath, some, foldFuel, signal);
    if (folded.kind !== 'ok') return ofCall(wholeFold, folded);
    folds.push({ kind: 'value', value: folded.value });
  }
  return folds.every((other) => sameMade(folds[0]!, other)) ? folds[0]! : 'disordered';
}

function failure(
  where: string,
  made: Exclude<ComputedValue, Value>,
  items: Extract<LocalJob, { readonly kind: 'failed' }>['items'],
): LocalJob {
  if (made.kind === 'unrun') return { kind: 'unrun', where, reason: made.reason };
  const report = reportOf(made.said ?? '');
  const said = made.said === undefined ? '' : ` (${report.reason})`;
  return { kind: 'failed', where, ...report, reason: `${made.class}${said}`, items };
}

function reportOf(said: string): { readonly reason: string; readonly details?: readonly string[] } {
  const { summary, lines } = splitReport(said);
  return { reason: summary, ...(lines.length > 0 && { details: lines }) };
}

function ofCall(
  where: string,
  { kind, class: failed, reason }: Exclude<CallOutcome, { readonly kind: 'ok' }>,
): Extract<LocalJob, { readonly kind: 'failed' | 'unrun' }> {
  return kind === 'failed'
    ? { kind: 'failed', where, ...reportOf(reason), items: null }
    : { kind: 'unrun', where, reason: `${failed}: ${reason}` };
}
