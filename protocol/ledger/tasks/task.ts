/**
 * The jobs that the ledger orders by itself. Nobody signs them, and they have no receipts.
 *
 * A *task* is such a job together with what the ledger needs to apply its result: the turns of
 * machines, the jobs of a computation, or a gather or step of a table.
 *
 * 1. Machines and tables put their work into one first-in, first-out queue (`queue.ts`).
 * 2. At the end of a block, `../task-scheduler.ts` takes tasks from the queue while the block has
 *    room, and orders their jobs.
 * 3. The seats publish the job's value, and the scheduler hands it back to the machine or table.
 *
 * This file builds the jobs and computes their error bounds. `store.ts` defines the state. Nothing
 * here depends on the ledger's code for machines or tables.
 */
import { mark } from '../../assert.ts';
import { builtInAddress } from '../../crypto/built-in-addresses.ts';
import { zeroDigest } from '../../crypto/hash.ts';
import type { Job } from '../../job/job.ts';
import {
  batchFuelMax,
  costTableVersion,
  protocolVersion,
  rewriterVersion,
  waveCountMin,
} from '../../params.ts';
import { featuresOf } from '../../versions.ts';
import type { BlockContext } from '../context.ts';
import type { TaskLedger } from './store.ts';

/** The time that deadlines allow for a batch that uses all its fuel, in milliseconds. */
export const batchMs = 250;

/** A job of one item. Its nonce is a serial number, which makes its id unique. */
export function taskJob(
  { rules, count }: TaskLedger,
  own: Pick<Job, 'program' | 'lossExponent' | 'adversary'> & Partial<Job>,
): Job {
  return {
    version: protocolVersion,
    rewriter: rewriterVersion,
    costTable: costTableVersion,
    network: rules.network,
    submitter: builtInAddress('compute'),
    input: { kind: 'generated', items: 1 },
    cut: 'generated',
    parameters: new Uint8Array(0),
    subtasks: 1,
    tier: 'exact',
    spare: 0,
    slowItemMs: batchMs,
    fee: 0n,
    waves: waveCountMin,
    fuelItem: 2n * batchFuelMax,
    fuelCombine: 1n,
    fuelFold: 1n,
    fuelRender: 1n,
    anchorHeight: 0,
    anchorHash: zeroDigest,
    includeByMs: 0,
    ...own,
    nonce: BigInt(count('next')),
  };
}

/** The job that folds and renders the lanes of another job: one item, with the fuel for both steps. */
export function finishing(job: Job): Job {
  const fuelItem = job.fuelFold + job.fuelRender;
  return {
    ...job,
    input: { kind: 'generated', items: 1 },
    cut: 'generated',
    subtasks: 1,
    fuelItem,
  };
}

/**
 * The loss of a turn that begins at a height, as an exponent. There are 2^k heights with the same k,
 * and the sum of 1 / ((k + 1) (k + 2)) is 1, so the losses of all heights add up to at most the
 * machine's loss.
 * @see spec/protocol/machine.md U20
 */
export function turnLossExponent(
  {
    lossExponent,
    createdHeight,
  }: { readonly lossExponent: number; readonly createdHeight: number },
  height: number,
): number {
  mark('U20');
  const k = BigInt((height - createdHeight + 1).toString(2).length - 1);
  return lossExponent + `${2n ** k * (k + 1n) * (k + 2n) - 1n}`.length;
}

/**
 * The loss of each of the two jobs of a computation, as an exponent. An adversary can choose when to
 * request a computation, so from rules 4 the loss is the share of one height, counted from the
 * genesis.
 * @see spec/protocol/machine.md U26, F14
 */
export function computeLossExponent(
  { lossExponent }: Pick<Job, 'lossExponent'>,
  { version, height }: Pick<BlockContext, 'version' | 'height'>,
): number {
  if (!featuresOf(version).fixedOrder) return lossExponent + 1;
  mark('F14');
  return turnLossExponent({ lossExponent, createdHeight: 0 }, height);
}
