/** Runs an order of transactions in a sandbox process, which loads this file for its first such order. */
import { awaitRows, parentRows } from './row-channel.ts';
import type { TaskHost } from './run-task.ts';
import type { TaskResult, TransactTask } from './task.ts';
import { runTransactTask } from './transactions.ts';

/** @throws errors that `localFailure` converts */
export function runInChild(task: TransactTask, { programAt, step }: TaskHost): TaskResult {
  const run = runTransactTask(task, programAt(task.programPath), parentRows, step);
  for (let next = run.next(); ; next = run.next()) {
    if (next.done) return next.value;
    awaitRows(next.value);
  }
}
