/** Orders and ends the two jobs of a call to the built-in `compute` machine. */
import { textOf, utf8 } from '../../bytes.ts';
import { jobId } from '../../job/job.ts';
import { jsonValue, textBytesMax } from '../../machine/value.ts';
import type { BlockContext } from '../context.ts';
import type { EndedJob } from '../jobs/end.ts';
import { jobEscrow, openJob } from '../jobs/order.ts';
import { enqueue } from '../tasks/queue.ts';
import type { ComputeTask } from '../tasks/store.ts';
import { computeLossExponent, finishing, taskJob } from '../tasks/task.ts';
import { failureOf } from './access.ts';
import { sendHeld } from './answers.ts';
import type { MachineLedger } from './store.ts';

export function orderComputation(
  ledger: MachineLedger,
  block: BlockContext,
  task: ComputeTask,
): void {
  const { job, kind } = task;
  const held = ledger.batch(task.answer);
  const batch = held.get()!;
  const escrow = jobEscrow(job, ledger.rules);
  // There may be more seats now than when the computation was requested.
  if (batch.budget < escrow) {
    failComputation(ledger, task, 'MESSAGE_BUDGET');
    return;
  }
  held.set({ ...batch, budget: batch.budget - escrow });
  openJob(ledger.cursor, job, block, block.parent, {
    tier: kind === 'finish' ? 'ledger' : 'exact',
    spare: 0,
    escrow,
    submitter: batch.payer,
    lossExponent: computeLossExponent(job, block),
  });
}

export function endComputation(
  ledger: MachineLedger,
  task: ComputeTask,
  { id, record }: Pick<EndedJob, 'id' | 'record'>,
  value: Uint8Array | null,
): void {
  const text = value === null ? '' : textOf(value);
  if (record.state !== 'settled' || utf8(text).length > textBytesMax) {
    failComputation(ledger, task, record.state === 'settled' ? 'JOB_ITEM_FAILED' : record.reason);
    return;
  }
  ledger.task(id).set(null);
  if (task.kind === 'finish') {
    ledger.count('computations', -1);
    sendHeld(ledger, task.answer, { text, capabilities: [] });
    return;
  }
  const job = taskJob(ledger, finishing(task.job));
  const values = record.lanes.map(({ claim }) => claim!.valueCid!);
  ledger.task(jobId(job)).set({ kind: 'finish', job, answer: task.answer, values });
  enqueue(ledger, jobId(job));
}

export function failComputation(
  ledger: MachineLedger,
  { job, answer }: ComputeTask,
  reason: string,
): void {
  ledger.task(jobId(job)).set(null);
  ledger.count('computations', -1);
  sendHeld(
    ledger,
    answer,
    jsonValue({ ...failureOf('COMPUTE_FAILED', reason), returned: null }),
    'failed',
  );
}
