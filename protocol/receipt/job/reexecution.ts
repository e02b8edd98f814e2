/** Samples subtasks for a reader to re-execute, and compares the results. */

import type { LaneLeaf, SubtaskResult } from '../../algebra/result.ts';
import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { stream } from '../../crypto/stream.ts';
import type { Job } from '../../job/job.ts';
import { paysCombines } from '../../job/paid-fuel.ts';
import { laneSubtasks, subtaskItems } from '../../job/split.ts';
import type { LaneClaim } from '../../job/statement.ts';
import { type CheckOutcome, fails, holds, skips } from '../verdict.ts';
import { isInputOf } from './question.ts';

/** The reader's options for re-execution. */
export type ReexecutionOptions = {
  /** Number of subtasks to draw; all if there are fewer. */
  readonly count: number;
  /** 32 random bytes, chosen by the reader. */
  readonly seed: Uint8Array;
  /**
   * Content ids of all items of the reader's own copy of the input, in order; null if the program
   * generates its items, or the reader has no input.
   */
  readonly cids: readonly Uint8Array[] | null;
};

/** One subtask to execute, in any order and bracketing. */
export type ReexecutionTask = {
  readonly subtask: number;
  /** Items `first..end-1` of the job. */
  readonly first: number;
  readonly end: number;
  /** Content ids of those items; null if the program generates them from its parameters. */
  readonly cids: readonly Uint8Array[] | null;
  /** The accepted result. */
  readonly expected: SubtaskResult;
  /** The lane of the subtask, and the fuel that the lane claims for all its subtasks. */
  readonly lane: {
    readonly number: number;
    readonly subtasks: number;
    readonly mapFuel: bigint;
    /**
     * The maximum part of that fuel that can come from the fold, which is not re-executed; absent if
     * none.
     */
    readonly foldFuel?: bigint;
  };
};

/** The outcome of a task on the reader's computer. */
export type ReexecutedSubtask = { readonly result: SubtaskResult; readonly mapFuel: bigint };

/** @see spec/protocol/receipt.md V42 to V44 */
export function reexecutionPlan(
  job: Job,
  lanes: readonly { readonly leaves: readonly LaneLeaf[]; readonly claim: LaneClaim }[],
  { count, seed, cids }: ReexecutionOptions,
): CheckOutcome<readonly ReexecutionTask[]> {
  assert(Number.isSafeInteger(count) && count >= 1, 'somebody re-executes at least one subtask');
  const { input, subtasks } = job;
  const generated = input.kind === 'generated';
  if (!generated) {
    if (cids === null) {
      mark('V42');
      return skips('AUDIT_NO_INPUT', "rerunning subtasks requires a copy of the job's input");
    }
    if (!isInputOf(job, cids)) {
      mark('V43');
      return skips(
        'AUDIT_OTHER_INPUT',
        "subtasks cannot be rerun, because your input differs from the job's input",
      );
    }
  }
  const acceptedBySubtask = new Map<number, Pick<ReexecutionTask, 'expected' | 'lane'>>();
  for (const [number, { leaves, claim }] of lanes.entries()) {
    // A leaf after those of the subtasks is for the lane's fold.
    const own = laneSubtasks(subtasks, lanes.length, number).length;
    const fold = paysCombines(job) && own > 1 ? { foldFuel: job.fuelFold } : {};
    const lane = { number, subtasks: own, mapFuel: claim.mapFuel, ...fold };
    for (const { subtask, result } of leaves.slice(0, own))
      acceptedBySubtask.set(subtask, { expected: result, lane });
  }
  // A uniformly random set of subtasks, in ascending order.
  const chosen = stream(seed).shuffled(subtasks).slice(0, count);
  chosen.sort((a, b) => a - b);
  mark('V44');
  return holds(
    `subtasks selected to rerun: ${chosen.join(', ')}`,
    chosen.map((subtask) => {
      const range = subtaskItems(input.items, subtasks, subtask);
      return {
        subtask,
        ...range,
        cids: generated ? null : cids!.slice(range.first, range.end),
        ...acceptedBySubtask.get(subtask)!,
      };
    }),
  );
}

/**
 * Compares the outcomes with the leaves, and their fuel with the fuel that the lanes claim.
 * @param outcomes - One per task, in order; null if the reader's computer could not run the task.
 * @see spec/protocol/receipt.md V45 to V47, V69
 */
export function checkReexecution(
  tasks: readonly ReexecutionTask[],
  outcomes: readonly (ReexecutedSubtask | null)[],
): CheckOutcome<true> {
  const differing = tasks.filter((task, at) => {
    const outcome = outcomes[at] ?? null;
    return outcome !== null && !sameResult(task.expected, outcome.result);
  });
  const names = (some: readonly ReexecutionTask[]): string =>
    `${some.length === 1 ? 'subtask' : 'subtasks'} ${some.map(({ subtask }) => subtask).join(', ')}`;
  if (differing.length > 0) {
    mark('V45');
    const because = `rerunning ${names(differing)} gave results that differ from the receipt`;
    return fails('AUDIT_REEXECUTION', because);
  }
  const mismatch = tasks.find(({ lane }) => !fuelFits(lane, tasks, outcomes))?.lane;
  if (mismatch !== undefined) {
    mark('V69');
    const { number, mapFuel } = mismatch;
    const because = `the fuel used to rerun lane ${number} does not match the ${mapFuel} units in the receipt`;
    return fails('AUDIT_REEXECUTION', because);
  }
  const unrun = tasks.filter((_, at) => (outcomes[at] ?? null) === null);
  if (unrun.length > 0) {
    mark('V46');
    return skips('AUDIT_NOT_RUN', `${names(unrun)} could not be rerun on this computer`);
  }
  mark('V47');
  return holds(
    `rerunning ${names(tasks)} gave the same results; the step that combines them within a lane was not rerun`,
    true,
  );
}

/**
 * If all subtasks of a lane were executed, their fuel must equal the claimed fuel, except for the fuel
 * of a paid fold. Otherwise it must not exceed the claimed fuel.
 * @see spec/protocol/job.md F19
 */
function fuelFits(
  lane: ReexecutionTask['lane'],
  tasks: readonly ReexecutionTask[],
  outcomes: readonly (ReexecutedSubtask | null)[],
): boolean {
  const run = tasks.flatMap((task, at) =>
    task.lane.number === lane.number ? (outcomes[at] ?? []) : [],
  );
  const fuel = run.reduce((sum, { mapFuel }) => sum + mapFuel, 0n);
  if (lane.foldFuel !== undefined) mark('F19');
  const rest = lane.mapFuel - fuel;
  return rest >= 0n && (run.length < lane.subtasks || rest <= (lane.foldFuel ?? 0n));
}

export function sameResult(a: SubtaskResult, b: SubtaskResult): boolean {
  if (a.ok || b.ok) return a.ok && b.ok && sameBytes(a.valueHash, b.valueHash);
  return a.class === b.class && a.item === b.item;
}
