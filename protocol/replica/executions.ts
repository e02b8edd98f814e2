/**
 * Decides what our seat executes, and when, so that missed deadlines do not multiply its work.
 *
 * A lane that misses a deadline draws more seats, and in the end draws its late seats again. If all seats
 * are slow, each thus gets duties for the other lanes of the job, and several for each lane. An
 * *execution* is one run of a lane on the host. It serves all of the seat's duties for that lane, and
 * the executions of one job run one after another, unless a restart interrupted a committed duty.
 */
import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import type { Duty } from './effect.ts';
import type { DutyState, LaneExecution, ReplicaState } from './state.ts';

/**
 * The execution that gives a new duty its outcome.
 * @param earlier - Our duties in earlier waves of the lane. A claim does not depend on its wave.
 * @see spec/protocol/replica.md R82
 */
export function joinExecution(duty: Duty, earlier: readonly DutyState[]): LaneExecution {
  const usable = earlier.find(({ execution }) => execution.outcome?.kind !== 'local');
  if (usable === undefined) return { duty, isStarted: false, outcome: null, dutyCount: 1 };
  mark('R82');
  usable.execution.dutyCount += 1;
  return usable.execution;
}

/** Called when a duty ends. The execution ends with its last duty. */
export function leaveExecution(state: ReplicaState, execution: LaneExecution): void {
  execution.dutyCount -= 1;
  if (execution.dutyCount === 0 && execution.isStarted)
    state.effects.push({ kind: 'forget', key: execution.duty.key });
}

/** Starts an execution, unless it has started before. */
export function startExecution(state: ReplicaState, execution: LaneExecution): void {
  if (execution.isStarted) return;
  execution.isStarted = true;
  state.effects.push({ kind: 'execute', duty: execution.duty });
}

/**
 * Starts the waiting execution of the earliest wave, for each job that has none running.
 * @see spec/protocol/replica.md R83
 */
export function startWaitingExecutions(state: ReplicaState): void {
  const unfinished = unfinishedExecutions(state);
  const waiting = unfinished.filter(({ isStarted }) => !isStarted);
  if (waiting.length === 0) return;
  mark('R83');
  const running = unfinished.filter(({ isStarted }) => isStarted);
  const busyJobs = new Set(running.map(({ duty }) => hex(duty.job)));
  for (const execution of waiting.sort((a, b) => a.duty.wave - b.duty.wave)) {
    const job = hex(execution.duty.job);
    if (!busyJobs.has(job)) startExecution(state, execution);
    busyJobs.add(job);
  }
}

/** An execution is listed once for each of its duties. */
export function unfinishedExecutions({ duties }: ReplicaState): LaneExecution[] {
  return [...duties.values()]
    .map(({ execution }) => execution)
    .filter(({ outcome }) => outcome === null);
}
