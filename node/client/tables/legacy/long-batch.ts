/** Proves that no call has sent a long batch with an id, which format 1 does not allow. */

import { tableKeys, tableStore } from '../../../../protocol/ledger/tables/store.ts';
import type { BatchOrder } from '../batches/order.ts';
import { followOrder } from '../order/follow.ts';
import { provedAfter } from '../read/later-state.ts';
import { namesBatch } from '../read/outcomes.ts';
import type { TableSession } from '../session.ts';
import type { BatchTicket } from '../write-types.ts';

/**
 * The table may have had format 2 before it was deleted and created again, and a node can serve a head from
 * before a conversion. So both the absence of the order and the format are proved after the call's start.
 * @param firstAttempt - Its `latestMs` is the start of the call.
 */
export async function isUnsent(
  session: TableSession,
  { table, batch }: Pick<BatchOrder, 'table' | 'batch'>,
  firstAttempt: BatchTicket,
): Promise<boolean> {
  const earlier = await followOrder(session, firstAttempt);
  if (earlier !== null) return !namesBatch(earlier, batch);
  const state = await provedAfter(session, firstAttempt.latestMs, [tableKeys.head(table)]);
  const head = state === 'open' ? null : tableStore(state.cursor).head(table).get();
  return head !== null && head.format === 1;
}
