/** Re-executes subtasks of a receipt on this machine, from the reader's own copy of the input. */

import { randomBytes } from 'node:crypto';
import { type SubtaskResult, subtaskResult } from '../../../protocol/algebra/result.ts';
import { mark } from '../../../protocol/assert.ts';
import type { Job } from '../../../protocol/job/job.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import {
  type ReexecutedSubtask,
  type ReexecutionTask,
  sameResult,
} from '../../../protocol/receipt/job/reexecution.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';
import type { ItemSource, LocalSandbox } from '../../base/interfaces.ts';

/** The local result of each drawn subtask; null if this machine cannot run it. */
export async function reexecute(
  { reexecution, receipt }: Pick<Audit, 'reexecution' | 'receipt'>,
  /** Paths of the items of the reader's input. */
  sources: readonly string[],
  parts: LocalSandbox,
): Promise<readonly (ReexecutedSubtask | null)[]> {
  const tasks = reexecution?.value ?? null;
  if (tasks === null || receipt === null) return [];
  const programPath = await parts.files.write(receipt.program);
  const outcomes: (ReexecutedSubtask | null)[] = [];
  const { job } = receipt.job;
  const admitted = await parts.executor.admit?.(programPath, job.rewriter, parts.signal);
  if (admitted?.kind === 'local') return tasks.map(() => null);
  for (const task of tasks) {
    const outcome = await runTask(task, programPath, job, sources, parts);
    outcomes.push(
      outcome && isUndecided(task.expected, outcome.result, receipt.program) ? null : outcome,
    );
  }
  return outcomes;
}

/**
 * The reader uses different noise, and an encoding may stay within a limit only for some seeds.
 * @see spec/protocol/execution.md F56
 */
function isUndecided(claimed: SubtaskResult, own: SubtaskResult, program: Uint8Array): boolean {
  const isAtLimit = (one: SubtaskResult): boolean =>
    !one.ok && (one.class === 'out-of-fuel' || one.class === 'too-deep');
  if (sameResult(claimed, own) || !(isAtLimit(claimed) || isAtLimit(own))) return false;
  mark('F56');
  return readModule(program).exports.some(({ name }) => name === 'anw_encode');
}

async function runTask(
  { first, end }: ReexecutionTask,
  programPath: string,
  { parameters, input, fuelItem, fuelCombine }: Job,
  sources: readonly string[],
  { executor, signal }: LocalSandbox,
): Promise<ReexecutedSubtask | null> {
  const items: ItemSource[] = [];
  const plan: number[] = [];
  for (let item = first; item < end; item++) {
    items.push(
      input.kind === 'generated'
        ? { kind: 'generated', index: item }
        : { kind: 'file', path: sources[item]! },
    );
    // The result does not depend on the order or grouping, so fold from left to right.
    plan.push(item - first);
    if (item > first) plan.push(-1);
  }
  const fuel = { item: fuelItem, combine: fuelCombine };
  const run = { programPath, parameters, items, plan, noise: randomBytes(32), fuel };
  const outcome = await executor.runSubtask(run, signal);
  if (outcome.kind === 'local') return null;
  const { states, hashes, folds, mapFuel } = outcome;
  return { result: subtaskResult({ first, states, hashes, folds }), mapFuel };
}
