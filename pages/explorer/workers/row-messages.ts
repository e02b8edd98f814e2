/**
 * Continues a row's history where its values have expired, with the messages and edits for its key.
 *
 * The node only names transitions. Each message comes from an input that matches a receipt, so a node can
 * leave messages out, but cannot invent one.
 */
import {
  type RowMessagesView,
  searchedInputBytesMax,
} from '../../../node/api-schema/routes/tables.ts';
import { type TransitionView, transitionView } from '../../../node/api-schema/table-views.ts';
import type { FeedSource } from '../../../node/client/feed/source.ts';
import { messagesOf, type WatchedMessage } from '../../../node/client/feed/watch.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { wrongAnswer } from '../../../node/verifier/tables/error.ts';
import { hex } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';

/** One batch can have many thousands of messages for a row. */
const shownCountMax = 20;

/** `key` is null in a message for each row. `doubt` says why the outcome is unknown, if it is. */
export type AddressedMessage = WatchedMessage<string> & {
  readonly writer: string;
  readonly doubt: 'refusals' | 'group' | null;
};

/** `messages` are the last of `count`, the latest first. `unread` says why the input was not searched. */
export type AddressedTransition = {
  readonly transition: TransitionView;
  readonly messages: readonly AddressedMessage[];
  readonly count: number;
  readonly unread: 'large' | 'lost' | null;
};

/** `oldest` is the transition at which the search stopped. */
export type RowMessages = Omit<RowMessagesView, 'candidates'> & {
  readonly transitions: readonly AddressedTransition[];
  readonly oldest: TransitionView | null;
};

/** Only the outcomes of transactions are in a log. It also lists orders that failed or were left waiting. */
function* messagesTo(
  key: string,
  record: TransitionRecord,
  input: Uint8Array | null,
): Generator<AddressedMessage> {
  const log = input !== null && isGroup(record) ? groupLogCodec.decode(input) : null;
  const orders = log?.orders.slice(0, log.outcomes?.length) ?? [
    { writer: record.writer, lines: input, entry: 'step' },
  ];
  for (const [place, order] of orders.entries()) {
    const outcomes = log?.outcomes?.[place]?.length ? log.outcomes[place] : null;
    if (order.entry === 'transact' && outcomes === null) continue;
    const doubt = log ? (outcomes ? null : 'group') : record.refused > 0 ? 'refusals' : null;
    for (const one of messagesOf({ lines: order.lines, each: record.each, refusals: [], outcomes }))
      if (one.key === key || one.line === 0) yield { ...one, writer: hex(order.writer), doubt };
  }
}

/**
 * @param before - Only transitions with a lower number are searched.
 * @throws TableError TABLE_ANSWER_WRONG
 */
export async function rowMessages(
  { ask }: Pick<TableSession, 'ask'>,
  source: Pick<FeedSource, 'head' | 'record' | 'input'>,
  { table, key }: { readonly table: Uint8Array; readonly key: string },
  before: number,
): Promise<RowMessages> {
  const { head } = await source.head();
  const { candidates, ...search } = await ask.rowMessages(table, key, before);
  const { reached, end } = search;
  const isOrdered = candidates.every(
    (one, at) => one < (candidates[at - 1] ?? before) && one >= reached,
  );
  if (!isOrdered || reached > before - Number(end === 'limit'))
    throw wrongAnswer('the messages for a row in a wrong order');
  const transitions: AddressedTransition[] = [];
  let { missing } = search;
  for (const number of candidates) {
    const { record } = (await source.record(number)) ?? {};
    // The oldest records expire while they are being read.
    if (record === undefined) {
      missing++;
      continue;
    }
    if (record.outcome.kind !== 'done' || record.endedHeight <= head.createdHeight)
      throw wrongAnswer(`a history with transition ${number}, which made no version of this table`);
    const isLarge = (record.batch?.bytes ?? 0) > searchedInputBytesMax;
    const input = isLarge ? null : await source.input(record);
    const unread = isLarge ? 'large' : input === null ? 'lost' : null;
    // An edit sets a row to the last value that it has for the row.
    const all = [...messagesTo(key, record, input)].slice(record.isEdit ? -1 : 0);
    const messages = all.slice(-shownCountMax).reverse();
    if (all.length > 0 || unread !== null)
      transitions.push({ transition: transitionView(record), messages, count: all.length, unread });
  }
  const last = reached < before ? await source.record(reached) : null;
  return { reached, end, missing, transitions, oldest: last && transitionView(last.record) };
}
