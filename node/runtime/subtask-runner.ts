/** Runs the subtasks of a lane on all cores of its executor, and yields their outcomes in order. */
import { valueBytesMax } from '../../protocol/params.ts';
import type { Executor, SubtaskOutcome, SubtaskRun } from '../ports.ts';
import { outcomeBytes } from '../storage/lane-journal.ts';

/** Items that are looked for together, and that small subtasks have that are run together. */
export const groupItemCount = 4_096;
/** Subtasks that are run together. */
const groupSubtaskCount = 64;
/** Items of small subtasks that are prepared at once, so that their fetches overlap. */
const preparedItemCount = 4;
/** Bytes of outcomes that wait for an earlier one, or are expected from running subtasks. */
export const outcomeBytesMax = 256 * 1024 * 1024;
/** Milliseconds of work above which a group does not grow: the way to a sandbox no longer counts. */
const groupMsMax = 50;
/** Milliseconds for which a lane keeps to one core: a further sandbox takes as long to start. */
const defaultAloneMs = 100;

export type LaneSubtasks = {
  /** Places from `first` on, and below `count`, are run. */
  readonly first: number;
  readonly count: number;
  /** Called in the order of the places; for small subtasks, before the last call has ended. */
  readonly prepare: (at: number) => Promise<SubtaskRun>;
  readonly aloneMs?: number;
};

export type RanSubtask = {
  /** Place among the subtasks of the lane. */
  readonly at: number;
  readonly plan: SubtaskRun['plan'];
  readonly outcome: SubtaskOutcome;
};

type PreparedSubtask = { readonly at: number; readonly run: SubtaskRun };

/**
 * While some subtasks are executed, the next ones are prepared and the outcomes of the last ones are
 * used. A *group* is as many as the executor can do quickly in one task. Twice as many groups are
 * under way as it has cores, so that none of them waits for this process. The cores of a fleet come
 * and go, so they are counted again and again.
 * @param signal - Must fire once the caller has left: it ends the groups that are still under way.
 * @throws what `prepare` throws
 */
export async function* runSubtasks(
  executor: Executor,
  { first, count, prepare, aloneMs = defaultAloneMs }: LaneSubtasks,
  signal: AbortSignal,
): AsyncGenerator<RanSubtask, void, undefined> {
  /** In the order of their places. */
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
  /** Most bytes that a group has returned; null before the first. */
  let groupBytes: number | null = null;
  let isOver = false;
  let wake = (): void => undefined;

  const isFull = (): boolean =>
    begun === count || ready.length >= groupSize || readyItems >= groupItemCount;
  // Items in files stay pinned until all subtasks before theirs are done. Other subtasks go on
  // while one waits for the lease of a lost worker.
  const isNear = ({ at, run }: PreparedSubtask): boolean =>
    at - next < (runningMax + 1) * groupSize * 2 || !run.items.some(({ kind }) => kind === 'file');
  // Before anything is known of the values, each core gets one group.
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
    // Values are far larger than expected: these are computed again once there is room.
    if (doneBytes > outcomeBytesMax && group[0]!.at !== next) return enqueue(group);
    let workMs = 0;
    for (const [place, outcome] of outcomes.entries()) {
      const { at, run } = group[place]!;
      done.set(at, { at, plan: run.plan, outcome });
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
