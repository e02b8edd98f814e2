/** Turns the receipt of a batch into its result or its error, with its cost and the outcomes of its messages. */
import { type TransitionView, transitionView } from '../../../api-schema/table-views.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { failureOf, fetchOutcomes, type TransactionReply } from '../read/outcomes.ts';
import { nullIfUnavailable, type ProvedRecord, type TableRefusal } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import { type BatchCost, type CostItems, sumOfCosts } from './cost.ts';

/** A complete transition, as its audited receipt shows it. */
export type AppliedBatch = NonNullable<TransitionView['after']> &
  Pick<TransitionView, 'number' | 'tag' | 'messages' | 'refused'> & {
    readonly rounds: number;
    /** The messages without effect. Null if no holder provided them. The transition is still valid. */
    readonly refusals: readonly TableRefusal[] | null;
    /** Only for transactions: those that took effect, in order. Null if `refusals` is. */
    readonly replies?: readonly TransactionReply[] | null;
    /** A file for `anwansi verify`. */
    readonly receipt: Uint8Array;
    /** True if an earlier call with the same tickets had sent the batch, so this call sent nothing. */
    readonly resumed: boolean;
    /** Set with an `id`: whether another call sent the batch. Only this flag is the node's word. */
    readonly repeated?: boolean;
    /** Null if an earlier call sent the batch, or if the node does not know the cost. */
    readonly cost: BatchCost | null;
    /** Set if the batch shares its version and number with other orders. `place` counts from 0. */
    readonly order?: { readonly place: number; readonly count: number };
    /**
     * Set if transactions were applied with `inPieces`. The version and the receipt are those of the last
     * piece. Counts, outcomes and cost cover the lines from `firstLine`; an earlier call has applied the others.
     */
    readonly pieces?: {
      readonly count: number;
      readonly firstLine: number;
      /** The pieces that `replies` and `refusals` lack, because no holder provided their outcomes. */
      readonly unlisted: readonly AppliedPiece['lines'][];
    };
  };

/** One order of a batch that is applied with `inPieces`, and the lines that it has covered. */
export type AppliedPiece = AppliedBatch & {
  /** The number of messages before the piece. */
  readonly from: number;
  readonly lines: { readonly first: number; readonly last: number };
};

/** An order or a bulk batch that has ended, and the price of its transaction if that is known. */
export type BatchAttempt = { readonly proved: ProvedRecord; readonly price: bigint | null };

export async function costOf(
  { ask }: TableSession,
  table: Uint8Array,
  attempts: readonly BatchAttempt[],
): Promise<BatchCost | null> {
  const costs: CostItems[] = [];
  for (const { proved, price } of attempts) {
    if (price === null) return null;
    const own = proved.order?.cost;
    const cost = own
      ? { queue: own.fee, jobs: own.work, deposit: own.deposit - own.refund }
      : await ask.cost(table, proved.record.number).catch(nullIfUnavailable);
    if (cost === null) return null;
    costs.push({ ...cost, transaction: price });
  }
  return sumOfCosts(costs);
}

export async function resultOf(
  session: TableSession,
  table: Uint8Array,
  proved: ProvedRecord,
  batch: TableBatch | null,
  cost: BatchCost | null = null,
): Promise<AppliedBatch> {
  const { record, receipt, order } = proved;
  const { after, number, tag, messages, refused, round: rounds } = transitionView(record);
  if (after === null) throw failureOf(proved, batch, cost);
  const isShared = order !== undefined && order.count > 1;
  return {
    ...after,
    number,
    tag,
    messages,
    refused,
    rounds,
    ...(await fetchOutcomes(session, table, proved, batch?.lineOf)),
    receipt,
    resumed: false,
    cost,
    ...(isShared && { order: { place: order.place, count: order.count } }),
  };
}
