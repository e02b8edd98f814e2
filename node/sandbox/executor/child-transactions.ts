/** Runs an order of transactions in a sandbox process, which loads this file for its first such order. */
import type { RowChannel, RowFetch } from '../../../protocol/table/transact/sequence.ts';
import { askParent } from './channel.ts';
import { HostFailure } from './instance.ts';
import { sentWriteCountMax } from './row-channel.ts';
import type { TaskHost } from './run-task.ts';
import type { TaskResult, TransactTask } from './task.ts';
import { runTransactTask } from './transactions.ts';

/** Blocks until the parent has fetched what it lacked. */
function awaitRows({ isNeeded }: RowFetch): void {
  if (!askParent<boolean>(['load', isNeeded]))
    throw new HostFailure('unavailable', 'rows of the table are unavailable');
}

/** `row-channel.ts` answers these questions. */
const parentRows: RowChannel = {
  rows: (keys) => askParent(['rows', keys]),
  range: ({ prefix, from, limit }, changes) => {
    let at = 0;
    for (; changes.length - at > sentWriteCountMax; at += sentWriteCountMax)
      askParent(['writes', null, changes.slice(at, at + sentWriteCountMax)]);
    return askParent(['range', [prefix, from, limit], changes.slice(at)]);
  },
  wait: () => awaitRows({ isNeeded: true }),
};

/** @throws errors that `localFailure` converts */
export function runInChild(task: TransactTask, { programAt, step }: TaskHost): TaskResult {
  const run = runTransactTask(task, programAt(task.programPath), parentRows, step);
  for (let next = run.next(); ; next = run.next()) {
    if (next.done) return next.value;
    awaitRows(next.value);
  }
}
