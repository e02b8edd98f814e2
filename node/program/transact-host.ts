/** What every host of tables does for an order or a part of transactions. */

import { assert } from '../../protocol/assert.ts';
import type {
  PartRun,
  TableReply,
  TableRequest,
  TransactRequest,
} from '../../protocol/table/host.ts';
import { LostSubtree } from '../../protocol/table/trie/view.ts';
import { runInSlices } from '../base/async.ts';
import type {
  Executor,
  HostRows,
  OrderOrPart,
  TransactOutcome,
  TransactResult,
  TransactRun,
} from '../base/interfaces.ts';
import type { SandboxedProgram } from './program.ts';

type TransactExecutor = Pick<Executor, 'transact' | 'recordPart'>;

export async function runOrderOrPart(
  executor: TransactExecutor,
  run: TransactRun<OrderOrPart>,
  signal: AbortSignal,
): Promise<TransactOutcome<TransactResult>> {
  const { task } = run;
  const running =
    task.kind === 'part'
      ? executor.recordPart?.({ ...run, task }, signal)
      : executor.transact?.({ ...run, task }, signal);
  return (
    running ?? {
      kind: 'local',
      class: 'unavailable',
      reason: 'this sandbox cannot run transactions',
    }
  );
}

/**
 * @param answer - The host's usual reply to a request. It fetches the rows that are missing.
 * @throws what `answer` throws
 */
export async function transactInSandbox(
  { task, rows }: TransactRequest | PartRun,
  {
    executor,
    programPath,
    signal,
  }: Pick<SandboxedProgram, 'programPath' | 'signal'> & {
    readonly executor: TransactExecutor;
  },
  answer: (request: TableRequest) => Promise<TableReply>,
  explains = false,
): Promise<TransactOutcome<TransactResult>> {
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
  const outcome = await runOrderOrPart(executor, run, signal);
  if (failures.length > 0) throw failures[0];
  return outcome;
}

/** Narrows the outcome of a task that is an order. */
export function assertOrderOutcome(
  outcome: TransactOutcome<TransactResult>,
): asserts outcome is TransactOutcome {
  assert(outcome.kind === 'local' || outcome.result.end !== 'recorded', 'only a part has records');
}
