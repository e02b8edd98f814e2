/** Adapts a job's subtasks and deadlines to the number of workers that the submitter expects per seat. */
import { subtaskCountMax } from '../../../protocol/params.ts';
import { defaultSubtaskCount } from '../../base/defaults.ts';

/** Subtasks per worker, so that few workers are idle while the last subtasks run. */
const perWorkerCount = 4;
/** Items per subtask for a data set. All items of a subtask are on disk while it runs. */
const dataItemCount = 64;

export type WorkShape = {
  readonly items: number;
  /** The number of subtasks that the submitter requested; null for the default. */
  readonly subtasks: number | null;
  /** Milliseconds that the slowest item takes on one core. */
  readonly slowItemMs: number;
  readonly seats: number;
  readonly isOfDataSet?: boolean;
  /** The fewest subtasks that have room for their outputs; null if seats keep no outputs. */
  readonly keptSubtasks?: number | null;
  /** Number of cores available to each seat. */
  readonly expectWorkers?: number | undefined;
};

/** Returns a job's subtask count, and the time per item from which its deadlines are derived. */
export function sharedAmongWorkers({
  items,
  subtasks: requested,
  slowItemMs,
  seats,
  expectWorkers,
  isOfDataSet = false,
  keptSubtasks,
}: WorkShape): { readonly subtasks: number; readonly slowItemMs: number } {
  const enough = Math.min(perWorkerCount * seats * (expectWorkers ?? 0), subtaskCountMax);
  const small = isOfDataSet ? Math.ceil(items / dataItemCount) : 0;
  const subtasks = Math.min(
    requested ?? Math.max(keptSubtasks ?? defaultSubtaskCount, enough, small),
    items,
  );
  // A job has at most one lane for each seat, and a subtask runs on one core.
  const busy = Math.max(1, Math.min(expectWorkers ?? 1, Math.floor(subtasks / seats)));
  return { subtasks, slowItemMs: Math.ceil(slowItemMs / busy) };
}
