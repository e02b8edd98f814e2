/** The ticket of an order, which is made before each submission and suffices to find out what became of it. */

import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { jobLifeMsMax } from '../../../../protocol/params.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import type { BatchTicket } from '../write-types.ts';

/**
 * The times of a ticket that covers an order's earlier transactions, and one with the deadline `latestMs`.
 * @param isRepeat - Whether an earlier offer may still be ordered.
 */
export function ticketTimes(earlier: BatchTicket | null, latestMs: number, isRepeat: boolean) {
  const times = {
    earliestMs: Math.min(earlier?.earliestMs ?? Infinity, latestMs - jobLifeMsMax),
    latestMs: Math.max(earlier?.latestMs ?? 0, latestMs),
  };
  // A used tag prevents a second run only for as long as the ledger keeps the first outcome.
  if (isRepeat && times.latestMs >= times.earliestMs + keptOutcomes.ms)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      'the node refused the batch without a proof, and its chain time then jumped',
    );
  return times;
}
