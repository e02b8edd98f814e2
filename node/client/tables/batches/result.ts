/** Turns the receipt of a batch into its result or its error, with its cost and the outcomes of its messages. */
import { assert } from '../../../../protocol/assert.ts';
import { sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import {
  requestField,
  type SignedOutcome,
} from '../../../../protocol/receipt/table/signed-outcome.ts';
import { notSmallCode, outcomesRootOf } from '../../../../protocol/table/encoding/orders.ts';
import type { TableFailure } from '../../../../protocol/table/failure.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import {
  type OrderOutcomes,
  orderOutcomesCodec,
  outcomesRoot,
  parseOutcome,
} from '../../../../protocol/table/transact/outcomes.ts';
import { type TransitionView, transitionView } from '../../../api-schema/table-views.ts';
import type { MessageNote } from '../../../base/interfaces.ts';
import { type TableBatch, unlessInvalid } from '../../../verifier/tables/batch.ts';
import {
  quoted,
  TableError,
  type TableErrorDetail,
  wrongAnswer,
} from '../../../verifier/tables/error.ts';
import { checkedAnswer } from '../endpoints.ts';
import { type BatchTicket, followBatch } from '../order/follow.ts';
import {
  nullIfUnavailable,
  type ProvedRecord,
  provedReceipt,
  provedRefusals,
  type TableRefusal,
} from '../read/read.ts';
import type { TableSession } from '../session.ts';
import { type BatchCost, type CostItems, sumOfCosts } from './cost.ts';

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set if an order of transactions has failed. */
    readonly entry?: 'transact';
  }
}

/** What a transaction has returned. `line` is as in a refusal. */
export type TransactionReply = {
  readonly key: string;
  readonly line: number;
  readonly reply: unknown;
  /** Set for a signed request, which can be refused although its message has a reply. */
  readonly request?: SignedOutcome;
};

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

export type MessageOutcomes = Pick<AppliedBatch, 'refusals' | 'replies'>;

/** Whether a transaction has failed in the program, instead of being refused by it. */
export function isFailure({ cause = 'refused' }: TableRefusal): boolean {
  return cause !== 'refused';
}

export function isOfTransactions({ order }: ProvedRecord): boolean {
  return order?.entry === 'transact';
}

export function namesBatch({ record }: ProvedRecord, { bytes }: TableBatch): boolean {
  assert(record.batch !== null, 'the record of an order names its lines');
  return sameBytes(record.batch.cid, blobCid(bytes));
}

/** @param notes - Those of a run on this computer. */
export function transactionOutcomes(
  lines: readonly string[],
  outcomes: readonly string[],
  lineOf: (line: number) => number = (line) => line,
  notes: readonly MessageNote[] = [],
): { readonly replies: TransactionReply[]; readonly refusals: TableRefusal[] } {
  const replies: TransactionReply[] = [];
  const refusals: TableRefusal[] = [];
  for (const [at, text] of outcomes.entries()) {
    const place = { key: textAt(lines[at]!), line: lineOf(at + 1) };
    const outcome = parseOutcome(text);
    if (outcome.cause === null)
      replies.push({ ...place, reply: outcome.reply, ...requestField(lines[at]!, outcome.reply) });
    else refusals.push({ ...place, ...outcome, source: notes[at]?.source || null });
  }
  return { replies, refusals };
}

async function fetchOutcomes(
  session: TableSession,
  table: Uint8Array,
  proved: ProvedRecord,
  lineOf?: TableBatch['lineOf'],
): Promise<MessageOutcomes> {
  if (!isOfTransactions(proved))
    return {
      refusals: await provedRefusals(session, table, proved, lineOf).catch(nullIfUnavailable),
    };
  const found = await provedOutcomes(session, table, proved).catch(nullIfUnavailable);
  if (found === null) return { replies: null, refusals: null };
  const { lines, outcomes } = found;
  return transactionOutcomes(linesOfBytes(lines), linesOfBytes(outcomes, outcomes.length), lineOf);
}

/** Fetches the refusals and replies of a batch that `applyBatch` returned without them. */
export async function outcomesOf(
  session: TableSession,
  table: Uint8Array,
  { receipt }: AppliedBatch,
): Promise<MessageOutcomes> {
  return fetchOutcomes(session, table, provedReceipt(session, table, receipt));
}

/** Returns null if the ticket's batch was never ordered. @throws TableError if its transition failed */
export async function outcomeOf(session: TableSession, ticket: BatchTicket) {
  const proved = await followBatch(session, ticket);
  return proved && resultOf(session, unhex(ticket.table)!, proved, null);
}

/** @param describe - Makes the start of the message from the place of the failure. */
export function failureError(
  failure: TableFailure,
  batch: TableBatch | null,
  describe: (place: string) => string,
  more: Partial<TableErrorDetail> = {},
): TableError {
  const { code, detail, key } = failure;
  const line = failure.line && (batch?.lineOf(failure.line) ?? failure.line);
  const place = `${line === null ? '' : ` in line ${line}`}${key === null ? '' : ` at the key ${quoted(key)}`}`;
  return new TableError(code, `${describe(place)}: ${detail || code}`, { key, line, ...more });
}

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
  const transition = transitionView(record);
  const { after, failure, number, tag, messages, refused, round: rounds } = transition;
  const isShared = order !== undefined && order.count > 1;
  if (failure !== null)
    throw failureError(
      failure,
      batch,
      (place) =>
        isShared || failure.code === notSmallCode
          ? `the batch failed${place}, and had no effect`
          : `transition ${number} failed${place}; the table is unchanged`,
      { transition, receipt, cost, ...(isOfTransactions(proved) && { entry: 'transact' }) },
    );
  return {
    ...after!,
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

/** Accepts only the outcomes that the receipt commits to. Null unless its transactions have run. */
export async function provedOutcomes(
  { ask }: TableSession,
  table: Uint8Array,
  { record: { writer, tag }, order, unverifiedOutcomes }: ProvedRecord,
): Promise<OrderOutcomes | null> {
  const root = outcomesRootOf(order);
  if (root === null) return null;
  const verified = (bytes: Uint8Array): OrderOutcomes | null => {
    const given = tryDecode(orderOutcomesCodec, bytes);
    const found = given && unlessInvalid(() => outcomesRoot(given.lines, given.outcomes));
    return found !== null && sameBytes(found, root) ? given : null;
  };
  const attached = unverifiedOutcomes && verified(unverifiedOutcomes);
  if (attached) return attached;
  return checkedAnswer(ask, async ({ orderOutcomes }) => {
    const outcomes = verified(await orderOutcomes(table, writer, `${tag}`));
    if (outcomes !== null) return outcomes;
    throw wrongAnswer('outcomes that do not match the receipt');
  });
}
