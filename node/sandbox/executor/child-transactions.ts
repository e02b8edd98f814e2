/** Runs an order of transactions in a sandbox process, which loads this file for its first such order. */
import { createPublicKey, hash, verify } from 'node:crypto';
import type { RowChannel, RowFetch, RowWrite } from '../../../protocol/table/transact/sequence.ts';
import { askParent } from './channel.ts';
import { HostFailure } from './instance.ts';
import { nativeVerifier } from './native-verifier.ts';
import { installSignatureVerifier } from './read-import.ts';
import { sentWriteCountMax } from './row-channel.ts';
import type { TaskHost } from './run-task.ts';
import type { FileRows } from './stored-rows.ts';
import type { TaskResult, TransactTask } from './task.ts';
import { runTransactTask } from './transactions.ts';
import { withWriteMarks } from './write-marks.ts';

installSignatureVerifier(nativeVerifier({ createPublicKey, verify }));

const digestOf = (answer: Uint8Array): string => hash('sha256', answer);

/** Blocks until the parent has fetched what it lacked. */
function awaitRows({ isNeeded }: RowFetch): void {
  if (!askParent<boolean>(['load', isNeeded]))
    throw new HostFailure('unavailable', 'rows of the table are unavailable');
}

/** The parent decodes and checks a result without a pause, so that has at most this many writes. */
const resultWriteCountMax = 16_384;

/** Sends writes to the parent until at most `countMax` are left, and returns those. */
function sendExcess(
  changes: readonly RowWrite[],
  countMax: number,
  step?: () => void,
): readonly RowWrite[] {
  let at = 0;
  for (; changes.length - at > countMax; at += sentWriteCountMax) {
    askParent(['writes', null, changes.slice(at, at + sentWriteCountMax)]);
    step?.();
  }
  return changes.slice(at);
}

/** `row-channel.ts` answers these questions. */
const parentRows: RowChannel = {
  rows: (keys) => askParent(['rows', keys]),
  range: ({ prefix, from, limit }, changes) =>
    askParent(['range', [prefix, from, limit], sendExcess(changes, sentWriteCountMax)]),
  wait: () => awaitRows({ isNeeded: true }),
};

/**
 * @param stored - The rows, if this process reads them by itself.
 * @throws errors that `localFailure` converts
 */
export function runInChild(
  task: TransactTask,
  { programAt, step }: TaskHost,
  stored: FileRows | undefined,
): TaskResult {
  const opened = programAt(task.programPath);
  // Only a validator makes enough calls to repay a second compilation.
  const program = stored === undefined ? opened : withWriteMarks(opened);
  const run = runTransactTask(task, program, stored ?? parentRows, {
    step,
    digestOf,
  });
  let next = run.next();
  for (; !next.done; next = run.next()) awaitRows(next.value);
  const ended = next.value;
  if (ended.kind !== 'transacted' || ended.result.end === 'recorded') return ended;
  const result = stored?.complete(ended.result) ?? ended.result;
  if (result.end !== 'done') return ended;
  const changes = sendExcess(result.changes, resultWriteCountMax, step);
  return { ...ended, result: { ...result, changes } };
}
