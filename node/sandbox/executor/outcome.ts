/** Converts calls of the executor into tasks of a sandbox process, and its replies into outcomes. */

import { assert } from '../../../protocol/assert.ts';
import { plainBytes } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { placeStates } from '../../../protocol/execution/evaluate.ts';
import { digestBytes, fuelCallMax, ledgerValueBytesMax } from '../../../protocol/params.ts';
import type {
  CallOutcome,
  Executor,
  FailureClass,
  ItemSource,
  LocalFailureClass,
  MessageNote,
  SubtaskOutcome,
  SubtaskRun,
  TransactOutcome,
  TransactResult,
} from '../../base/interfaces.ts';
import { plainText } from '../../base/text.ts';
import { checkPartResult, checkSequenceResult } from './row-channel.ts';
import {
  type CallTask,
  callLimits,
  type SubtaskResult,
  type SubtaskTask,
  type Task,
  type TaskResult,
} from './task.ts';
import { logBytesMax } from './trap-message.ts';

/** Packs subtasks into one task for a child. They may differ only in their items, plans and noise. */
export function subtaskTask(runs: readonly SubtaskRun[]): SubtaskTask {
  const { programPath, parameters, fuel } = runs[0]!;
  return {
    kind: 'subtasks',
    programPath,
    parameters,
    items: runs.length === 1 ? runs[0]!.items : runs.flatMap(({ items }) => items),
    fuel: { item: fuel.item, combine: fuel.combine, ...(fuel.isRationed && { isRationed: true }) },
    plans: runs.map(({ plan }) => (plan instanceof Int32Array ? plan : Int32Array.from(plan))),
    noises: runs.map(({ noise }) => noise ?? null),
  };
}

/** Admission runs no code. This fuel only gives a busy computer a minute to open the program. */
const admitFuel = 2n ** 30n;

/**
 * Implements an executor's single calls, each as one task.
 * @param place - Converts a path for the process that runs the task.
 */
export function executorCalls(
  call: (task: CallTask, signal: AbortSignal, turn?: string) => Promise<CallOutcome>,
  place: (path: string) => string,
): Required<
  Omit<
    Executor,
    | 'width'
    | 'runSubtask'
    | 'runSubtasks'
    | 'runTurn'
    | 'runSharedLane'
    | 'transact'
    | 'recordPart'
    | 'readsTables'
    | 'close'
  >
> {
  const sourceOf = (item: ItemSource): string | bigint => {
    assert(item.kind !== 'stored', 'stored items are fetched before they reach a sandbox');
    return item.kind === 'file' ? place(item.path) : BigInt(item.index);
  };
  return {
    admit: (path, rewriter, signal, turn) =>
      call({ kind: 'admit', programPath: place(path), rewriter, fuel: admitFuel }, signal, turn),
    mapEncoded: (path, { item, parameters, seed }, signal, fuel) =>
      call(
        { kind: 'encoded', programPath: place(path), parameters, item: sourceOf(item), seed, fuel },
        signal,
      ),
    fold: (path, values, fuel, signal, turn) =>
      call({ kind: 'fold', programPath: place(path), values, fuel }, signal, turn),
    render: (path, parameters, value, fuel, signal) =>
      call({ kind: 'render', programPath: place(path), parameters, value, fuel }, signal),
    count: (path, parameters, signal, fuel = fuelCallMax) =>
      call({ kind: 'count', programPath: place(path), parameters, fuel }, signal),
    sample: (path, seed, signal, fuel = fuelCallMax) =>
      call({ kind: 'sample', programPath: place(path), seed, fuel }, signal),
    check: (path, { item, parameters, value, seed }, signal, fuel = fuelCallMax) => {
      const question = { parameters, item: sourceOf(item), value, seed };
      return call({ kind: 'check', programPath: place(path), ...question, fuel }, signal);
    },
  };
}

/**
 * Whether a result is a valid reply to a task. A compromised child may send anything, and its reply is
 * the last way in which it can do harm.
 */
export function answers(task: Task, result: TaskResult): boolean {
  // It throws if a required field is missing.
  return tryOrNull(() => isAnswer(task, result)) ?? false;
}

function isAnswer(task: Task, result: TaskResult): boolean {
  if (result.kind === 'local')
    return localClasses.includes(result.class) && typeof result.reason === 'string';
  // Calls use at most twice their limits, because X93 lets a call be repeated. F55 maps an item twice.
  switch (task.kind) {
    case 'examine':
      return result.kind === 'examined';
    case 'machine':
      return (
        result.kind === 'value' &&
        result.value instanceof Uint8Array &&
        result.value.length <= ledgerValueBytesMax &&
        isUsed(result.fuel, task.fuel)
      );
    case 'transact':
      if (result.kind !== 'transacted') return false;
      if (task.task.kind === 'part') {
        checkPartResult(task.task, result.result);
        return isListOf(result.notes, 0, isNote);
      }
      checkSequenceResult(task.task, result.result, task.stored !== undefined);
      return isListOf(result.notes, task.explains ? task.task.lines.length : 0, isNote);
    case 'subtasks':
      break;
    default: {
      const { all, each } = callLimits(task);
      if (result.kind === 'value')
        return result.value instanceof Uint8Array && isUsed(result.fuel, all);
      return (
        result.kind === 'failed' &&
        failureClasses.includes(result.class) &&
        typeof result.reason === 'string' &&
        isUsed(result.used, 2n * all) &&
        // The fuel that a fold has left for a combine may be less than the combine limit.
        (task.kind === 'fold' ? isUsed(result.fuel, each) : result.fuel === each)
      );
    }
  }
  if (result.kind !== 'subtasks') return false;
  const { results } = result;
  return (
    Array.isArray(results) &&
    results.length >= 1 &&
    results.length <= task.plans.length &&
    results.every((one, at) => isSubtaskAnswer(task, (task.plans[at]!.length + 1) / 2, one))
  );
}

/** A few bytes can describe a list with billions of holes, which `every` would skip. */
const isListOf = <T>(list: readonly T[], countMax: number, isOne: (one: T) => boolean): boolean =>
  Array.isArray(list) && list.length <= countMax && [...list].every(isOne);
const isText = (value: unknown): boolean => typeof value === 'string';
const isNote = ({ source, log, fuel }: MessageNote): boolean =>
  typeof fuel === 'bigint' && isText(source) && isListOf(log, logBytesMax, isText);
const isBytes = (value: unknown, length: number): boolean =>
  value instanceof Uint8Array && value.length === length;
const isUsed = (fuel: unknown, limit: bigint): boolean =>
  typeof fuel === 'bigint' && fuel >= 0n && fuel <= limit;

function isSubtaskAnswer(task: SubtaskTask, count: number, result: SubtaskResult): boolean {
  const complete = result.value instanceof Uint8Array && isBytes(result.folds, (count - 1) * 32);
  return (
    isBytes(result.states, count) &&
    coherent(result.states) &&
    isBytes(result.hashes, count * digestBytes) &&
    isUsed(result.mapFuel, BigInt(count) * task.fuel.item) &&
    isUsed(result.spent.itemMax, task.fuel.item) &&
    isUsed(result.spent.combineMax, task.fuel.combine) &&
    isUsed(result.spent.combineSum, BigInt(count) * task.fuel.combine) &&
    Number.isSafeInteger(result.spent.memoryBytesMax) &&
    isUsed(result.spent.used, 2n * BigInt(count) * (2n * task.fuel.item + task.fuel.combine)) &&
    (result.said === null || typeof result.said === 'string') &&
    (complete || (result.value === null && result.folds === null))
  );
}

/** Maximum characters in a failure message. It may include the standard error of a command. */
const messageLengthMax = 1_100;

/** Maximum characters in the reason for a local failure. It may name an import and a fix. */
const reasonLengthMax = 1_000;

/** Sanitizes a child's text into one line. A compromised child may send text of any length. */
function sanitizedLine(text: string, lengthMax = messageLengthMax): string {
  return plainText(text.slice(0, 4 * lengthMax), lengthMax);
}

const failureClasses: readonly FailureClass[] = placeStates.slice(2) as FailureClass[];
const localClasses: readonly LocalFailureClass[] = [
  'timeout',
  'killed',
  'host-oom',
  'inadmissible',
  'unavailable',
];

/** Whether the states are valid, and only items after the first failing one were skipped. */
function coherent(states: Uint8Array): boolean {
  let failed = false;
  for (let place = 0; place < states.length; place++) {
    const state = states[place]!;
    if (state >= placeStates.length || (state === 0 && !failed)) return false;
    if (state > 1) failed = true;
  }
  return true;
}

const wrongReply = {
  kind: 'local',
  class: 'killed',
  reason: 'the sandbox process replied to a different request',
} as const;

/** Returns the outcomes of the first subtasks of the task, at least one. */
export function subtaskOutcomes(result: TaskResult): readonly SubtaskOutcome[] {
  if (result.kind === 'local') return [sanitizedLocal(result)];
  if (result.kind !== 'subtasks') return [wrongReply];
  return result.results.map(subtaskOutcome);
}

function subtaskOutcome(result: SubtaskResult): SubtaskOutcome {
  const { states, hashes, folds, value, combineFailed, mapFuel, spent, slowestItemMs } = result;
  const { said } = result;
  return {
    kind: 'done',
    states: plainBytes(states),
    hashes: plainBytes(hashes),
    folds: folds === null ? null : plainBytes(folds),
    value: value === null ? null : plainBytes(value),
    combineFailed,
    mapFuel,
    spent,
    slowestItemMs,
    ...(said === null ? {} : { said: sanitizedLine(said) }),
  };
}

export function callOutcome(result: TaskResult): CallOutcome {
  switch (result.kind) {
    case 'value':
      return {
        kind: 'ok',
        value: plainBytes(result.value),
        wallMs: result.wallMs,
        fuel: result.fuel,
      };
    case 'subtasks':
    case 'examined':
    case 'transacted':
      return wrongReply;
    case 'failed':
      return { ...result, reason: sanitizedLine(result.reason) };
    default:
      return sanitizedLocal(result);
  }
}

/** @typeParam Result - What the task gives, which `isAnswer` has checked for a child. */
export function transactOutcome<Result extends TransactResult>(
  result: TaskResult,
): TransactOutcome<Result> {
  if (result.kind === 'local') return sanitizedLocal(result);
  if (result.kind !== 'transacted') return wrongReply;
  const notes = result.notes.map(({ source, log, fuel }) => ({
    source: sanitizedLine(source),
    log: log.map((line) => sanitizedLine(line, logBytesMax)),
    fuel,
  }));
  return { kind: 'transacted', result: result.result as Result, notes };
}

function sanitizedLocal<T extends Extract<TaskResult, { readonly kind: 'local' }>>(result: T): T {
  return { ...result, reason: sanitizedLine(result.reason, reasonLengthMax) };
}
