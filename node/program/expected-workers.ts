/** What follows for a job from the workers that its submitter expects behind each seat. */
import { subtaskCountMax } from '../../protocol/params.ts';
import { defaultSubtaskCount } from '../defaults.ts';

/** Subtasks for each worker, so that few are idle while the last ones run. */
const perWorkerCount = 4;
/** Items of a subtask of a data set: they are all on the disk while it runs. */
const dataItemCount = 64;

export type WorkShape = {
  readonly items: number;
  /** The number that the submitter wishes; null for the default. */
  readonly subtasks: number | null;
  /** Milliseconds of the slowest item on one core. */
  readonly slowItemMs: number;
  readonly seats: number;
  readonly isOfDataSet?: boolean;
  /** As few as have room for their outputs; null if seats keep none. */
  readonly keptSubtasks?: number | null;
  /** Cores that work for each seat. */
  readonly expectWorkers?: number | undefined;
};

/** The subtasks of a job, and the time for an item from which its deadlines follow. */
export function sharedAmongWorkers({
  items,
  subtasks: wished,
  slowItemMs,
  seats,
  expectWorkers,
  isOfDataSet = false,
  keptSubtasks,
}: WorkShape): { readonly subtasks: number; readonly slowItemMs: number } {
  const enough = Math.min(perWorkerCount * seats * (expectWorkers ?? 0), subtaskCountMax);
  const small = isOfDataSet ? Math.ceil(items / dataItemCount) : 0;
  const subtasks = Math.min(
    wished ?? Math.max(keptSubtasks ?? defaultSubtaskCount, enough, small),
    items,
  );
  // A job has at most one lane for each seat, and a subtask runs on one core.
  const busy = Math.max(1, Math.min(expectWorkers ?? 1, Math.floor(subtasks / seats)));
  return { subtasks, slowItemMs: Math.ceil(slowItemMs / busy) };
}
