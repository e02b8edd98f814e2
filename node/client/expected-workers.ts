/** What follows for a job from the workers that its submitter expects behind each seat. */
import { subtaskCountMax } from '../../protocol/params.ts';

/** Subtasks of a job whose submitter names no number. */
const subtaskCountUsual = 256;
/** Subtasks for each worker, so that few are idle while the last ones run. */
const perWorkerCount = 4;

export type WorkShape = {
  readonly items: number;
  /** The number that the submitter wishes; null for the default. */
  readonly subtasks: number | null;
  /** Milliseconds of the slowest item on one core. */
  readonly slowItemMs: number;
  readonly seats: number;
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
}: WorkShape): { readonly subtasks: number; readonly slowItemMs: number } {
  const enough = Math.min(perWorkerCount * seats * (expectWorkers ?? 0), subtaskCountMax);
  const subtasks = Math.min(wished ?? Math.max(subtaskCountUsual, enough), items);
  // A job has at most one lane for each seat, and a subtask runs on one core.
  const busy = Math.max(1, Math.min(expectWorkers ?? 1, Math.floor(subtasks / seats)));
  return { subtasks, slowItemMs: Math.ceil(slowItemMs / busy) };
}
