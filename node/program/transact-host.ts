/** What every host of tables does for an order of transactions. */

import type { Paced } from '../../protocol/pace.ts';
import type { TableReply, TableRequest, TransactRequest } from '../../protocol/table/host.ts';
import { LostSubtree } from '../../protocol/table/trie/view.ts';
import { nextSlice, runInSlices } from '../base/async.ts';
import type { Executor, HostRows, TransactOutcome } from '../base/interfaces.ts';
import type { SandboxedProgram } from './program.ts';

/**
 * Does optional work until a sandbox has replied, and none after that. It yields to the event loop at every
 * pause, because the sandbox may be waiting for an answer.
 * @throws what the work throws
 */
export async function workUntil<T>(reply: Promise<T>, work: Paced<void> | null): Promise<T> {
  if (work === null) return reply;
  let isWaiting = true;
  const advance = async (): Promise<T> => {
    do await nextSlice();
    while (isWaiting && !work.next().done);
    return reply;
  };
  try {
    return await Promise.race([reply, advance()]);
  } finally {
    isWaiting = false;
  }
}

/**
 * @param answer - The host's usual reply to a request. It fetches the rows that are missing.
 * @throws what `answer` throws
 */
export async function transactInSandbox(
  { task, rows, prefetch }: TransactRequest,
  {
    executor,
    programPath,
    signal,
  }: Pick<SandboxedProgram, 'programPath' | 'signal'> & {
    readonly executor: Pick<Executor, 'transact'>;
  },
  answer: (request: TableRequest) => Promise<TableReply>,
  explains = false,
): Promise<TransactOutcome> {
  if (executor.transact === undefined)
    return { kind: 'local', class: 'unavailable', reason: 'this sandbox cannot run transactions' };
  const failures: unknown[] = [];
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const hostRows: HostRows = {
    rows: (keys) => rows.rows(keys),
    range: (query, changes) => rows.range(query, changes),
    rangeInSlices: (query, changes) =>
      runInSlices(rows.pacedRange(query, changes)).catch((error) => {
        // The executor would blame the sandbox for what the disk has lost.
        if (error instanceof LostSubtree) failures.push(error);
        throw error;
      }),
    write: (changes) => rows.write(changes),
    sample: (keys) => {
      workUntil(ended, prefetch?.(keys) ?? null).catch((error) => failures.push(error));
    },
    load: async (wanted) => {
      const work = rows.load(wanted);
      try {
        for (let next = work.next(); !next.done; ) next = work.next(await answer(next.value));
        return true;
      } catch (error) {
        failures.push(error);
        return false;
      }
    },
  };
  const run = { programPath, task, rows: hostRows, explains };
  const outcome = await executor.transact(run, signal).finally(end);
  if (failures.length > 0) throw failures[0];
  return outcome;
}
