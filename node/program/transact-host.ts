/** What every host of tables does for an order of transactions. */

import type { TableReply, TableRequest, TransactRequest } from '../../protocol/table/host.ts';
import { LostSubtree } from '../../protocol/table/trie/view.ts';
import { runInSlices } from '../base/async.ts';
import type { Executor, HostRows, TransactOutcome } from '../base/interfaces.ts';
import type { SandboxedProgram } from './program.ts';

/**
 * @param answer - The host's usual reply to a request. It fetches the rows that are missing.
 * @throws what `answer` throws
 */
export async function transactInSandbox(
  { task, rows }: TransactRequest,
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
  const outcome = await executor.transact(run, signal);
  if (failures.length > 0) throw failures[0];
  return outcome;
}
