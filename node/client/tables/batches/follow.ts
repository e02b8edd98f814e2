/** Follows a batch until it ends, or until it is proved that no block included it. */

import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import {
  type TransitionRequest,
  tableKeys,
  tableStore,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import { followOrder, followTable, provedOrderFate } from '../order/follow.ts';
import { provedAfter } from '../read/later-state.ts';
import { type ProvedRecord, provedRecord } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import type { BatchTicket, TransitionProgress } from '../write-types.ts';

/** Returns null if the batch was not applied and never will be. @throws TableError TABLE_FATE_UNKNOWN */
export async function followBatch(
  session: TableSession,
  ticket: BatchTicket,
  onProgress?: (progress: TransitionProgress) => void,
): Promise<ProvedRecord | null> {
  const { tag, since, piece } = ticket;
  // The outcome of one piece must never pass for that of its batch.
  if (piece !== undefined)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      `the batch was sent in pieces, and at least its first ${piece.from} messages were applied; apply it in pieces again to finish it`,
    );
  if (ticket.earliestMs !== undefined) return followOrder(session, ticket, onProgress);
  const table = unhex(ticket.table)!;
  const filter = { since: `${since}`, writer: hex(session.account), tag };
  return followTable(session, ticket, onProgress, async (view, isListed) => {
    if (isListed) return 'open';
    const [found] = (await session.ask.transitions(table, { limit: 1 }, filter)).data;
    if (found === undefined)
      return view.timeMs > ticket.latestMs ? provedBatchFate(session, ticket) : 'open';
    const proved = await provedRecord(session, table, found.number);
    if (sameBytes(proved.record.writer, session.account) && `${proved.record.tag}` === tag)
      return proved;
    throw wrongAnswer('the receipt of another batch');
  });
}

async function provedBatchFate(
  session: TableSession,
  ticket: BatchTicket,
): Promise<ProvedRecord | null | 'open'> {
  const { account } = session;
  const { tag, since, latestMs } = ticket;
  const table = unhex(ticket.table)!;
  // A store of tickets that was written for an earlier release may have dropped `earliestMs`.
  const order = await provedOrderFate(session, ticket);
  if (order !== null) return order;
  const keys = [tableKeys.queue(table), tableKeys.run(table), tableKeys.head(table)];
  const state = await provedAfter(session, latestMs, keys);
  if (state === 'open') return state;
  const store = tableStore(state.cursor);
  const isOwn = (one: Pick<TransitionRequest, 'writer' | 'tag'> | null): boolean =>
    one !== null && `${one.tag}` === tag && sameBytes(one.writer, account);
  if ([...(store.queue(table).get() ?? []), store.run(table).get()].some(isOwn)) return 'open';
  const end = store.head(table).get()?.transitions ?? 0;
  if (end - since > transitionCountMax)
    throw new TableError('TABLE_FATE_UNKNOWN', 'the records from that time are no longer kept');
  for (let number = since; number < end; number++) {
    const proved = await provedRecord(session, table, number);
    if (isOwn(proved.record)) return proved;
  }
  return null;
}
