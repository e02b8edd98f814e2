/** Runs the subtasks of a lane on all cores of its executor, and yields their outcomes in order. */
import { valueBytesMax } from '../../../../protocol/params.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../../../base/interfaces.ts';
import { outcomeBytes } from '../../storage/lane-journal.ts';

/** Number of items that are looked up together, and at which a group of small subtasks is full. */
export const groupItemCount = 4_096;
/** Maximum number of subtasks in a group. */
const groupSubtaskCount = 64;
/** Number of items of small subtasks that are prepared concurrently, so that their fetches overlap. */
const preparedItemCount = 4;
/** Maximum bytes of outcomes that are waiting for an earlier one or expected from running subtasks. */
export const outcomeBytesMax = 256 * 1024 * 1024;
/** Milliseconds of work above which a group stops growing: the sandbox round trip is then negligible. */
const groupMsMax = 50;
/** Milliseconds for which a lane uses only one core. Starting another sandbox takes about this long. */
const defaultAloneMs = 100;

export type LaneSubtasks = {
  /** Subtasks are run from index `first` up to, but not including, `count`. */
  readonly first: number;
  readonly count: number;
  /** Called in index order. For small subtasks, calls may overlap. */
  readonly prepare: (at: number) => Promise<SubtaskRun>;
  readonly aloneMs?: number;
};

export type RanSubtask = {
  /** Index among the subtasks of the lane. */
  readonly at: number;
  readonly outcome: SubtaskOutcome;
};

type PreparedSubtask = { readonly at: number; readonly run: SubtaskRun };

/**
 * Pipelines the work: while some subtasks execute, the next ones are prepared and earlier outcomes are
 * consumed. A *group* is as many subtasks as the executor can finish quickly in one task. Two groups per
 * core are in flight, so that no core waits for this process. A fleet's cores come and go, so they are
 * recounted periodically.
 * @param signal - Must fire once the caller stops iterating; it aborts the groups still in flight.
 * @throws any error from `prepare`
 */
export async function* runSubtasks(
  executor: Executor,
  { first, count, prepare, aloneMs = defaultAloneMs }: LaneSubtasks,
  signal: AbortSignal,
): AsyncGenerator<RanSubtask, void, undefined> {
  /** Sorted by index. */
  const ready: PreparedSubtask[] = [];
  const done = new Map<number, RanSubtask>();
  const failures: unknown[] = [];
  let next = first;
  let begun = first;
  let readyItems = 0;
  let doneBytes = 0;
  let preparing = 0;
  let preparingMax = 1;
  let running = 0;
  let runningMax = 1;
  let groupSize = 1;
  /** The most bytes that any group has returned; null before the first group. */
  let groupBytes: number | null = null;
  let isOver = false;
  let wake = (): void => undefined;

  const isFull = (): boolean =>
    begun === count || ready.length >= groupSize || readyItems >= groupItemCount;
  // File items stay pinned until all earlier subtasks are done, so they may not run far ahead. Other
  // subtasks continue while one waits for a lost worker's lease to expire.
  const isNear = ({ at, run }: PreparedSubtask): boolean =>
    at - next < (runningMax + 1) * groupSize * 2 || !run.items.some(({ kind }) => kind === 'file');
  // Until the size of the values is known, each core gets one group.
  const fits = (): boolean =>
    (groupBytes === null && 2 * running < runningMax) ||
    doneBytes + (running + 1) * (groupBytes ?? valueBytesMax) <= outcomeBytesMax;
  // The subtask that all others wait for may always run.
  const hasRoom = (): boolean => ready[0]!.at === next || (isNear(ready[0]!) && fits());
  const enqueue = (subtasks: readonly PreparedSubtask[]): void => {
    ready.push(...subtasks);
    ready.sort((a, b) => a.at - b.at);
    for (const { run } of subtasks) readyItems += run.items.length;
  };
  const prepareNext = async (): Promise<void> => {
    const at = begun++;
    preparing += 1;
    const run = await prepare(at);
    preparing -= 1;
    preparingMax = Math.max(1, Math.floor(preparedItemCount / Math.max(1, run.items.length)));
    enqueue([{ at, run: { ...run, at } }]);
  };
  const runGroup = async (): Promise<void> => {
    const group = ready.splice(0, groupSize);
    const runs = group.map(({ run }) => run);
    for (const { items } of runs) readyItems -= items.length;
    running += 1;
    const outcomes = await (executor.runSubtasks?.(runs, signal) ??
      Promise.all([executor.runSubtask(runs[0]!, signal)]));
    running -= 1;
    const bytes = outcomes.reduce((sum, outcome) => sum + bytesOf(outcome), 0);
    groupBytes = Math.max(groupBytes ?? 0, bytes);
    // The values are far larger than expected. Drop these and recompute them once there is room.
    if (doneBytes > outcomeBytesMax && group[0]!.at !== next) return enqueue(group);
    let workMs = 0;
    for (const [index, outcome] of outcomes.entries()) {
      const { at, run } = group[index]!;
      done.set(at, { at, outcome });
      if (outcome.kind === 'done') workMs += outcome.slowestItemMs * run.items.length;
    }
    doneBytes += bytes;
    enqueue(group.slice(outcomes.length));
    if (outcomes.length < group.length) groupSize = outcomes.length;
    else if (executor.runSubtasks !== undefined && group.length >= groupSize && workMs < groupMsMax)
      groupSize = Math.min(2 * groupSize, groupSubtaskCount);
  };
  const start = (work: Promise<void>): void =>
    void work.catch((error: unknown) => void failures.push(error)).then(advance);
  const advance = (): void => {
    wake();
    if (isOver || failures.length > 0) return;
    while (running < runningMax && ready.length > 0 && isFull() && hasRoom()) start(runGroup());
    while (preparing < preparingMax && !isFull()) start(prepareNext());
  };

  const widening = setInterval(() => {
    runningMax = executor.width === undefined ? 1 : 2 * executor.width();
    advance();
  }, aloneMs);
  try {
    for (; next < count; next++) {
      advance();
      while (!done.has(next) && failures.length === 0)
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      const ran = done.get(next);
      if (ran === undefined) throw failures[0];
      done.delete(next);
      doneBytes -= bytesOf(ran.outcome);
      yield ran;
    }
  } finally {
    isOver = true;
    clearInterval(widening);
  }
}

function bytesOf(outcome: SubtaskOutcome): number {
  return outcome.kind === 'local' ? 0 : outcomeBytes(outcome);
}
