/** Sends a batch as an order, and waits for its proved outcome. */

import { assert } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { jobLifeMsMax } from '../../../../protocol/params.ts';
import { orderSizeOf, type TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderFuelMax,
  orderMessageCountMax,
  rateFuel,
} from '../../../../protocol/table/encoding/orders.ts';
import { messageFuelMax, roundCountMax } from '../../../../protocol/table/encoding/rounds.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { featuresOf } from '../../../../protocol/versions.ts';
import { lifeMs } from '../../../api-schema/bids.ts';
import { freshNonce } from '../../../api-schema/nonce.ts';
import { wait } from '../../../base/async.ts';
import { transactionFuel } from '../../../base/defaults.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { outcomeText, transactOn } from '../../accounts/transaction.ts';
import { isRefusal, nullIfCode, nullIfFailed } from '../../http/error.ts';
import { orderBudget } from '../batches/budget.ts';
import type { TransitionOptions } from '../batches/request.ts';
import { isOfTransactions } from '../batches/result.ts';
import { fuelForTransactions, leanFuel } from '../calls/size.ts';
import { entryFor } from '../entry.ts';
import { keepsOrderSmall, listFuelOf } from '../legacy/paged-writes.ts';
import {
  type AuditedOrder,
  nullIfUnavailable,
  type ProvedRecord,
  wrongAnswer,
} from '../read/read.ts';
import type { OrderBasis, TableSession } from '../session.ts';
import { type AttemptOutcome, nextAttempt, type WriteAttempt } from './attempts.ts';
import { basisFor, hasLargeOrders, keepBasis } from './basis.ts';
import { awaitOrder, type BatchTicket, findOrder, followOrder } from './follow.ts';
import type { WriteFate } from './outcome.ts';

const tagUsedCode = 'TABLE_TAG_USED';

type CallerOptions = 'expected' | 'fuel' | 'budget' | 'rounds' | 'entry' | 'program' | 'onProgress';

export type OrderRequest = Pick<TransitionOptions, CallerOptions> & {
  readonly table: Uint8Array;
  readonly batch: TableBatch;
  /** Makes the order large, if {@link allowsLargeOrder}. Transactions always make it large. */
  readonly fuelMax?: bigint | undefined;
  /** One byte for each transaction. They must fit into the order together with the batch. */
  readonly hints?: Uint8Array | undefined;
  /** Declares little fuel for transactions. Only for a caller that sends them again if it is too little. */
  readonly isLean?: boolean | undefined;
  /** Called with the fuel that the order's messages have used, if its cost shows that. */
  readonly onFuel?: ((fuel: number) => void) | undefined;
  /** Called if the node reports, before the order has ended, that its transaction is in a block. */
  readonly onOrdered?: (() => void) | undefined;
  /** Throws a TableError if the table would refuse the batch. */
  readonly check: (head: TableHead) => void;
  /** Called before each transaction is sent. */
  readonly keep: (ticket: BatchTicket) => unknown;
  readonly fate: WriteFate;
  /** Default: a random tag. */
  readonly sharedTag?: SharedTag | undefined;
  /** Set by a writer: how many orders it may have under way. It waits for room, and needs no price. */
  readonly concurrentCount?: number | undefined;
};

/** A tag that other calls may use too, and the chain times between which it may be ordered. */
type SharedTag = {
  readonly tag: bigint;
  readonly fromMs: number;
  readonly untilMs: number;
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
type PaidOrder = Pick<SentOrder, 'price' | 'isRepeated'>;

/** The state of one order. All of its transactions have the same tag. */
type OrderInFlight = {
  readonly session: TableSession;
  readonly request: OrderRequest;
  readonly tag: bigint;
  /** Null while no transaction of this call can have been ordered. */
  ticket: BatchTicket | null;
};

/** Polling interval in milliseconds for a transaction whose place in a block is to be reported. */
const orderedPauseMs = { first: 150, most: 1_000 };

export function fitsOrder({ bytes, count }: TableBatch, isLarge: boolean): boolean {
  return isLarge
    ? bytes.length <= largeOrderLimits.bytes && count <= largeOrderLimits.messages
    : bytes.length <= orderBytesMax && count <= orderMessageCountMax;
}

export function failureCodeOf({ record: { outcome } }: ProvedRecord): string | null {
  return outcome.kind === 'failed' ? outcome.failure.code : null;
}

/** The terms of a write's attempts that come directly from its options. */
export function callerTerms({
  concurrentCount,
  program,
  budget,
}: Pick<OrderRequest, 'concurrentCount' | 'program' | 'budget'>): Pick<
  WriteAttempt,
  'caller' | 'isProgramPinned' | 'budget'
> {
  const caller = concurrentCount === undefined ? 'direct' : 'writer';
  return { caller, isProgramPinned: program !== undefined, budget };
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

/** Returns null, and sends nothing, if the batch is too large or the network has no orders. */
export async function sendOrder(
  session: TableSession,
  options: OrderRequest,
  attempt: WriteAttempt,
): Promise<SentOrder | null> {
  const request = { ...options, budget: attempt.budget, fuelMax: attempt.fuelMax };
  const { table, batch, sharedTag } = request;
  if (!fitsOrder(batch, orderSizeOf(request.fuelMax).size === 'large')) return null;
  if (!fitsOrder(batch, false) && !(await takesLargeOrders(session, table))) return null;
  const order: OrderInFlight = {
    session,
    request,
    tag: sharedTag?.tag ?? freshNonce(),
    ticket: null,
  };
  try {
    const sent = await deliver(order, attempt);
    if (sent !== null) adviseOfExpiry(session, sent);
    return sent;
  } catch (error) {
    // The order can exist despite a refusal: the node may lie, or another call with its id has sent it.
    const mayExist = sharedTag !== undefined || order.ticket !== null;
    if (!mayExist || refusalCodeOf(error) === null) throw error;
    const proved = await findOrder(session, table, `${order.tag}`).catch(nullIfUnavailable);
    if (proved === null) throw error;
    const latestMs = order.ticket?.latestMs ?? 0;
    return { proved, price: null, isRepeated: sharedTag !== undefined, latestMs };
  }
}

/** A later attempt may succeed, and would hide that this one has cost far more than usual. */
export function adviseOfExpiry(
  { advise }: Pick<TableSession, 'advise'>,
  { proved, isRepeated }: SentOrder,
): void {
  const { work } = proved.order.cost;
  if (isRepeated || work === 0n || failureCodeOf(proved) !== 'TABLE_JOB_FAILED') return;
  advise?.(
    `an order expired without effect, and paid ${work} tokens for its declared fuel; see \`anwansi explain JOB_OUT_OF_TIME\``,
  );
}

/** Asks the node only if no earlier answer shows that the network has large orders. */
export async function takesLargeOrders(session: TableSession, table: Uint8Array): Promise<boolean> {
  const { node, signal, orderBases } = session;
  return (
    hasLargeOrders(session, orderBases.get(hex(table))?.status) ||
    hasLargeOrders(session, await node.status({ signal }))
  );
}

function allowsLargeOrder(
  session: TableSession,
  { sharedTag, concurrentCount }: OrderRequest,
  { head, status }: OrderBasis,
): boolean {
  const isPlainBatch = sharedTag === undefined && concurrentCount === undefined;
  return hasLargeOrders(session, status) && !keepsOrderSmall(head, isPlainBatch);
}

/** Repeating a transaction is safe here, because the ledger accepts only one order with the tag. */
async function deliver(order: OrderInFlight, first: WriteAttempt): Promise<SentOrder | null> {
  const { session, request } = order;
  const { table, expected, onProgress } = request;
  let attempt = first;
  const offersAgain = (code: string, isHeadFresh: boolean): boolean => {
    const next = nextAttempt(attempt, { kind: 'order-refused', code, isHeadFresh });
    attempt = next ?? attempt;
    assert(attempt.number === first.number, 'a refusal never leads to a new tag');
    return next !== null;
  };
  for (;;) {
    if (attempt.pauseMs > 0) await wait(attempt.pauseMs, session.signal);
    // With a fresh head, an outdated `expected` is rejected here, before anything is paid.
    const needsFreshHead = attempt !== first || expected !== undefined;
    const { basis, isFresh } = await basisFor(session, table, needsFreshHead);
    const mayBeLarge = basis !== null && allowsLargeOrder(session, request, basis);
    if (!fitsOrder(request.batch, mayBeLarge)) {
      if (offersAgain(notSmallCode, isFresh)) continue;
      if (hasLargeOrders(session, basis?.status) && order.ticket === null) return null;
      throw wrongAnswer('a state without large orders, after one with them');
    }
    if (basis === null && order.ticket === null) return null;
    if (basis === null) throw wrongAnswer('a status without orders, after it took one');
    const sent = await submit(order, basis).catch((error: unknown) => {
      const code = refusalCodeOf(error);
      if (code === null || !offersAgain(code, isFresh)) throw error;
      return null;
    });
    if (sent === null) continue;
    const ticket = ticketOf(order);
    const proved = sent.proved ?? (await followOrder(session, ticket, onProgress));
    if (proved === null) {
      forget(order);
      throw new TableError(
        'TRANSACTION_NOT_INCLUDED_IN_TIME',
        'the batch was not accepted in time',
      );
    }
    const isOutdated = failureCodeOf(proved) === 'TABLE_OTHER_PROGRAM';
    if (!isOutdated) keepBasis(session, table, basis, proved);
    if (basis.rate > 0n) request.onFuel?.(usedFuel(basis, proved));
    return { ...sent, proved, latestMs: ticket.latestMs, mayBeLarge };
  }
}

/** A receipt has the cost of an order's work, which includes a share of the page list. */
function usedFuel({ rate, head }: OrderBasis, { order }: AuditedOrder): number {
  const fuel = (order.cost.work * rateFuel) / rate - listFuelOf(head) / BigInt(order.count);
  return Math.max(0, Number(fuel));
}

/** Null unless the node or one of our own checks has refused the order. */
function refusalCodeOf(error: unknown): string | null {
  return error instanceof TableError || isRefusal(error) ? (error as TableError).code : null;
}

function ticketOf({ ticket }: OrderInFlight): BatchTicket {
  assert(ticket !== null, 'an order has a ticket before it is sent');
  return ticket;
}

function forget(order: OrderInFlight): void {
  order.ticket = null;
  order.request.fate.ruleOutAttempt();
}

/** Earlier rules would refuse the field. A hint changes no result, so it is left out. */
function hintsField(
  { hints }: OrderRequest,
  { status }: OrderBasis,
): Pick<TableChangeOf<'order'>, 'hints'> {
  return hints?.length && featuresOf(status.rules).orderHints ? { hints } : {};
}

/** The fields of an order that depend on its entry point. */
async function entryFields(
  session: TableSession,
  request: OrderRequest,
  basis: OrderBasis,
): Promise<Pick<TableChangeOf<'order'>, 'fuel' | 'fuelMax' | 'entry' | 'hints'>> {
  const { batch, entry: asked, fuelMax, concurrentCount } = request;
  const entry = await entryFor(session, basis.head, { batch, entry: asked });
  if (entry === 'transact') {
    const { fuel = transactionFuel } = request;
    assert(!request.isLean || !request.sharedTag, 'a write with an id has no second try');
    const fields = { fuel, entry, ...hintsField(request, basis) };
    if (request.isLean) return { ...fields, fuelMax: leanFuel(fuel) };
    const learned = concurrentCount === undefined ? undefined : fuelMax;
    return { ...fields, fuelMax: fuelForTransactions(batch.count, fuel, learned) };
  }
  const wanted = orderSizeOf(fuelMax);
  const isLarge = wanted.size === 'large' && allowsLargeOrder(session, request, basis);
  // With the default fuel, a message that needs more gives TABLE_NOT_SMALL, so no sample is needed.
  const { fuel = isLarge ? messageFuelMax : orderFuelMax } = request;
  return { fuel, ...(isLarge && { fuelMax: wanted.fuelMax }) };
}

/** Signs and sends the order. Without `proved`, the order's entry or its absence decides the outcome. */
async function submit(
  order: OrderInFlight,
  basis: OrderBasis,
): Promise<PaidOrder & { readonly proved?: AuditedOrder }> {
  const { session, request, tag } = order;
  const { table, batch, rounds = roundCountMax, expected = null } = request;
  request.check(basis.head);
  const { fuel, ...large } = await entryFields(session, request, basis);
  const size = { lines: batch.bytes, ...large };
  const budget = orderBudget(session, basis, size, request);
  const { program } = basis.head;
  assert(program !== null, 'the check has refused a table without a program');
  const terms = { table, tag, fuel, rounds, program, expected, budget, ...size };
  // An earlier transaction may still be ordered, even if the node claimed to refuse it.
  const isRepeat = order.ticket !== null;
  const bids = new Set<string>();
  let isBidding = true;
  request.onProgress?.({ stage: 'sending', tag: `${tag}`, fuel, budget });
  const outcome = await transactOn(
    { ...session, actions: [{ kind: 'table', change: { kind: 'order', ...terms } }] },
    {
      genesis: session.genesis,
      status: basis.status,
      beforeSend: ({ transaction }) => keepTicket(order, transaction.latestMs, isRepeat),
      afterSend: (id) => {
        const isFirst = bids.size === 0;
        bids.add(id);
        if (isFirst) request.onProgress?.({ stage: 'sent' });
        if (isFirst && request.onOrdered) void reportOrdered(order, bids, () => isBidding);
      },
      // The receipt ends the bidding, whatever the node says about the transaction.
      until: () => awaitOrder(session, ticketOf(order)),
      firstPauseMs: 0,
      repeatMs: batch.bytes.length > orderBytesMax ? lifeMs / 2 : 0,
    },
  )
    .catch(nullIfCode(tagUsedCode))
    .finally(() => {
      isBidding = false;
    });
  if (outcome !== null && 'receipt' in outcome)
    return { proved: outcome, ...(await paidBid(order, bids)) };
  const isTagUsed = outcome === null || outcome.reason === tagUsedCode;
  if (isTagUsed) return { price: null, isRepeated: request.sharedTag !== undefined };
  // After any other failure of a repeat, the fate of the earlier transaction decides.
  const isTemporary = outcome.reason === 'TABLE_OTHER_PROGRAM' || outcome.reason === 'TABLE_BUSY';
  if (outcome.state === 'gone' && (!isRepeat || isTemporary)) {
    if (!isRepeat) forget(order);
    throw new TableError(outcome.reason!, outcomeText(outcome));
  }
  return { price: outcome.state === 'ordered' ? outcome.price : null, isRepeated: false };
}

/** The node's word is enough, because it only sets a writer's pace. */
async function reportOrdered(
  { session: { node, signal }, request }: OrderInFlight,
  bids: ReadonlySet<string>,
  isBidding: () => boolean,
): Promise<void> {
  for (let pause = orderedPauseMs.first; ; pause = Math.min(1.2 * pause, orderedPauseMs.most)) {
    const view = await wait(pause, signal)
      .then(() => (isBidding() ? node.transaction([...bids].at(-1)!, { signal }) : null))
      .catch(() => null);
    if (view?.state === 'ordered') request.onOrdered?.();
    if (view?.state !== 'pending') return;
  }
}

/** Stores a ticket that covers the order's earlier transactions, and one with this deadline. */
async function keepTicket(order: OrderInFlight, latestMs: number, isRepeat: boolean) {
  const { session, request, tag, ticket: earlier } = order;
  const ticket = {
    network: hex(session.network),
    table: hex(request.table),
    tag: `${tag}`,
    since: 0,
    earliestMs: Math.min(earlier?.earliestMs ?? Infinity, latestMs - jobLifeMsMax),
    latestMs: Math.max(earlier?.latestMs ?? 0, latestMs),
  };
  // A used tag prevents a second run only for as long as the ledger keeps the first outcome.
  const outlivesTag = ticket.latestMs >= ticket.earliestMs + keptOutcomes.ms;
  if (isRepeat && outlivesTag)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      'the node refused the batch without a proof, and its chain time then jumped',
    );
  const { fromMs = -Infinity, untilMs = Infinity } = request.sharedTag ?? {};
  if (latestMs >= untilMs)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      "the time in which this id is safe has passed, by this computer's clock, and its outcome was not found",
    );
  if (latestMs - jobLifeMsMax < fromMs)
    throw new TableError(
      'NETWORK_TIME_BEHIND',
      "chain time is more than a minute behind this computer's clock, so an id would not be safe",
    );
  session.signal.throwIfAborted();
  await request.fate.beforeSend(ticket.tag, () => request.keep(ticket));
  order.ticket = ticket;
}

/** Asks the node which of this call's bids it has ordered, and at what price. */
async function paidBid(
  { session: { node, signal }, request }: OrderInFlight,
  bids: Iterable<string>,
): Promise<PaidOrder> {
  let isRepeated = false;
  const needsPrice = request.concurrentCount === undefined;
  for (const id of needsPrice ? bids : []) {
    const view = await node.transaction(id, { signal }).catch(nullIfFailed(signal));
    if (view?.state === 'ordered')
      return { price: view.price ? BigInt(view.price) : null, isRepeated: false };
    isRepeated ||= view !== null && request.sharedTag !== undefined;
  }
  return { price: null, isRepeated };
}
