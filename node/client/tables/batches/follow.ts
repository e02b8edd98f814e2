/** Follows a batch until it ends, or until it is proved that no block included it. */
import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import {
  type TransitionRequest,
  tableKeys,
  tableStore,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import {
  followOrder,
  followTable,
  type OrderProgress,
  provedOrderFate,
  type TransitionProgress,
} from '../order/follow.ts';
import type { OrderTicket } from '../order/ticket.ts';
import { provedAfter } from '../read/later-state.ts';
import { type ProvedRecord, provedRecord } from '../read/read.ts';
import type { TableSession } from '../session.ts';

/** Everything needed to find out what happened to a batch. It is plain JSON. */
export type BatchTicket = OrderTicket & {
  /** A hash of the batch, its table and its writer. Like the next two, it is missing before release 0.6. */
  readonly batch?: string | undefined;
  readonly terms?: Partial<TicketTerms> | undefined;
  /** Set with an id: when its first call began, by that computer's clock. */
  readonly firstSentMs?: number | undefined;
  /** Set if the order is a piece: the number of messages before it, which were applied, and in it. */
  readonly piece?: { readonly from: number; readonly count: number } | undefined;
};

/** The options that make a request differ from another with an equal batch. Null means not given. */
export type TicketTerms = Readonly<
  Record<
    'id' | 'expected' | 'program' | 'entry' | 'fuel' | 'rounds' | 'budget' | 'inPieces',
    string | null
  >
>;

/** How far a batch in pieces has come. Both fields are line numbers. */
export type PiecesDone = {
  /** The last line that is proved to be applied, or null if there is none. */
  readonly appliedThrough: number | null;
  /** The last line of the piece whose outcome is open, or null if there is none. */
  readonly openThrough: number | null;
};

/** A progress update while a batch is applied to a table. */
export type ApplyProgress =
  | OrderProgress
  | ({ readonly stage: 'piece' } & PiecesDone)
  | { readonly stage: 'resuming'; readonly tag: string };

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
