/** Sends a batch as an order, with the terms that its entry point needs. */

import { orderSizeOf } from '../../../../protocol/table/encoding/change.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderFuelMax,
  orderMessageCountMax,
} from '../../../../protocol/table/encoding/orders.ts';
import { messageFuelMax, roundCountMax } from '../../../../protocol/table/encoding/rounds.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { wrongAnswer } from '../../../verifier/tables/error.ts';
import type { TransactionOutcome } from '../../accounts/transaction.ts';
import { nullIfFailed } from '../../http/error.ts';
import { transactionTerms } from '../calls/network.ts';
import type { PackOptions } from '../calls/queue.ts';
import { assumedFuel, declaredFuel, isLight } from '../calls/size.ts';
import { checkAccepted, entryFor } from '../entry.ts';
import { keepsOrderSmall } from '../legacy/paged-writes.ts';
import { UnfitOrder } from '../order/basis.ts';
import { adviseOfExpiry, orderBudget } from '../order/budget.ts';
import { type OrderRequest, type OrderTerms, sendOrder } from '../order/send.ts';
import { failureCodeOf, isOfTransactions } from '../read/outcomes.ts';
import type { AuditedOrder } from '../read/read.ts';
import type { OrderBasis, TableSession } from '../session.ts';
import type { BatchTicket } from '../write-types.ts';
import type { AttemptOutcome, WriteAttempt } from './attempts.ts';
import type { WriteFate } from './fate.ts';
import type { TransitionOptions } from './request.ts';

/** Before any receipt, a message is assumed to become this many messages. */
export const assumedFanOut = 4;
/** What a whole batch is assumed to use at least, because it may have exceeded a small order. */
const guessedFuelMin = 2 ** 28;

type CallerOptions = 'expected' | 'fuel' | 'budget' | 'rounds' | 'entry' | 'program' | 'onProgress';

export type BatchOrder = Pick<TransitionOptions, CallerOptions> &
  Pick<OrderRequest, 'table' | 'sharedTag'> & {
    readonly batch: TableBatch;
    /** Called before each transaction is sent. */
    readonly keep: (ticket: BatchTicket) => unknown;
    readonly fate: WriteFate;
    /** Set if a writer has packed the batch. */
    readonly pack?: PackOptions | undefined;
  };

export type SentOrder = {
  readonly proved: AuditedOrder;
  /** That of the transaction, or null if it is not known. */
  readonly price: bigint | null;
  /** Whether another call sent the order, as far as the node says. */
  readonly isRepeated: boolean;
  /** The latest deadline of this call's transactions, or 0 if it has signed none. */
  readonly latestMs: number;
  /** Whether it is known that the batch may go as a large order. */
  readonly mayBeLarge?: boolean;
};

export function fitsOrder({ bytes, count }: TableBatch, isLarge: boolean): boolean {
  return isLarge
    ? bytes.length <= largeOrderLimits.bytes && count <= largeOrderLimits.messages
    : bytes.length <= orderBytesMax && count <= orderMessageCountMax;
}

/** Whether messages that use `fuel` and become `fanOut` messages each are likely to succeed as a small order. */
export function isLikelySmall(
  byteCount: number,
  count: number,
  fuel = assumedFuel,
  fanOut = assumedFanOut,
): boolean {
  return isLight(byteCount, count, fuel) && count * fanOut <= orderMessageCountMax;
}

/** The `fuelMax` of a batch whose messages nobody has measured. @param fuel - The caller's limit for each. */
export function guessedFuel({ count }: TableBatch, fuel = 0n): bigint {
  return declaredFuel(count, Math.max(assumedFuel, guessedFuelMin / count, Number(fuel)));
}

export function orderOutcome({
  proved,
  isRepeated,
  mayBeLarge = false,
}: SentOrder): AttemptOutcome {
  return {
    kind: 'order-ended',
    code: failureCodeOf(proved),
    workCost: proved.order.cost.work,
    isOfTransactions: isOfTransactions(proved),
    isRepeated,
    mayBeLarge,
  };
}

/** Returns null, and sends nothing, if the batch is too large. */
export async function sendBatchOrder(
  session: TableSession,
  request: BatchOrder,
  attempt: WriteAttempt,
): Promise<SentOrder | null> {
  const { batch, sharedTag, fate } = request;
  if (!fitsOrder(batch, orderSizeOf(attempt.fuelMax).size === 'large')) return null;
  const isPlainBatch = sharedTag === undefined && attempt.caller === 'direct';
  let mayBeLarge = false;
  let latestMs = 0;
  let bidding: Bidding | null = null;
  const result = await sendOrder(session, {
    ...request,
    ...request.pack,
    caller: attempt.caller,
    isProgramPinned: attempt.isProgramPinned,
    // With a fresh head, an outdated `expected` is rejected before anything is paid.
    needsFreshHead: request.expected !== undefined,
    termsFor: (basis) => {
      mayBeLarge = !keepsOrderSmall(basis.head, isPlainBatch);
      return termsOf(session, request, attempt, basis, mayBeLarge);
    },
    keep: async (ticket) => {
      await fate.beforeSend(ticket.tag, () => request.keep(ticket));
      latestMs = Math.max(latestMs, ticket.latestMs);
    },
    onBidden: (bids, outcome) => {
      bidding = { bids, outcome };
    },
  });
  if (result.kind !== 'applied' && result.value === undefined) {
    if (result.kind === 'no-effect') fate.ruleOutAttempt();
    if (!(result.error instanceof UnfitOrder)) throw result.error;
    if (result.kind === 'no-effect') return null;
    throw wrongAnswer('a state without such orders, after it took one');
  }
  const proved = result.value!;
  // A writer reports no cost, so it does not ask for the price.
  const paid =
    attempt.caller === 'writer'
      ? { price: null, isRepeated: false }
      : await paidBid(session, bidding, sharedTag !== undefined);
  const sent = { proved, latestMs, mayBeLarge, ...paid };
  adviseOfExpiry(session, sent);
  return sent;
}

async function termsOf(
  session: TableSession,
  request: BatchOrder,
  { budget: given, fuelMax }: WriteAttempt,
  basis: OrderBasis,
  mayBeLarge: boolean,
): Promise<OrderTerms> {
  const { batch, pack, rounds = roundCountMax, expected = null } = request;
  if (!fitsOrder(batch, mayBeLarge))
    throw new UnfitOrder(notSmallCode, 'the batch does not fit into an order');
  checkAccepted(session, basis.head, request);
  const entry = await entryFor(session, basis.head, { batch, entry: request.entry });
  const isLarge = mayBeLarge && orderSizeOf(fuelMax).size === 'large';
  // With the default fuel, a message that needs more gives TABLE_NOT_SMALL, so no sample is needed.
  const { fuel = isLarge ? messageFuelMax : orderFuelMax } = request;
  const limits =
    entry === 'transact'
      ? transactionTerms(batch.count, request.fuel, pack)
      : { fuel, ...(isLarge && { fuelMax: fuelMax! }) };
  const size = { lines: batch.bytes, ...limits };
  const budget = orderBudget(session, basis, size, { budget: given, orderCount: pack?.orderCount });
  return { ...size, budget, rounds, expected, program: basis.head.program! };
}

/** `outcome` is null if the receipt has ended the bidding. */
type Bidding = { readonly bids: ReadonlySet<string>; readonly outcome: TransactionOutcome | null };

/** Asks the node which of this call's bids it has ordered, and at what price, unless it has said so. */
async function paidBid(
  { node, signal }: TableSession,
  bidding: Bidding | null,
  isTagShared: boolean,
): Promise<Pick<SentOrder, 'price' | 'isRepeated'>> {
  // The order has a receipt although this call's transaction was refused or has failed.
  if (bidding === null || bidding.outcome?.state === 'gone')
    return { price: null, isRepeated: isTagShared };
  const { outcome } = bidding;
  if (outcome !== null)
    return { price: outcome.state === 'ordered' ? outcome.price : null, isRepeated: false };
  let isRepeated = false;
  for (const id of bidding.bids) {
    const view = await node.transaction(id, { signal }).catch(nullIfFailed(signal));
    if (view?.state === 'ordered')
      return { price: view.price ? BigInt(view.price) : null, isRepeated: false };
    isRepeated ||= view !== null && isTagShared;
  }
  return { price: null, isRepeated };
}
