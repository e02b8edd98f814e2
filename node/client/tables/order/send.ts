/**
 * Sends one *order*: messages that travel inside a transaction of the writer's account, under a *tag*.
 *
 * The order is signed on a recent head of the table (`basis.ts`), with the terms that its caller chooses.
 * Each submission is preceded by a *ticket*, which suffices to find the outcome. The order ends with its receipt, or
 * with a proof that it has expired (`follow.ts`), and otherwise its outcome is unknown (`outcome.ts`).
 *
 * All transactions of an order have the same tag, which the ledger accepts once. So nothing in this file can
 * apply a message twice, whatever the node claims. Only a new order can, and `retry.ts` says when one may follow.
 */
import { hex } from '../../../../protocol/bytes.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { jobLifeMsMax } from '../../../../protocol/params.ts';
import type { TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { orderBytesMax } from '../../../../protocol/table/encoding/orders.ts';
import { lifeMs } from '../../../api-schema/bids.ts';
import { freshNonce } from '../../../api-schema/nonce.ts';
import { wait } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { outcomeText, type TransactionOutcome, transactOn } from '../../accounts/transaction.ts';
import { isRefusal, nullIfCode } from '../../http/error.ts';
import { OutdatedRulesError } from '../../http/live-rules.ts';
import { failureCodeOf, failureOf } from '../read/outcomes.ts';
import { type AuditedOrder, nullIfUnavailable } from '../read/read.ts';
import type { OrderBasis, TableSession } from '../session.ts';
import type { ApplyProgress, BatchTicket } from '../write-types.ts';
import { basisFor, keepBasis, usedFuel } from './basis.ts';
import { awaitOrder, findOrder, followOrder } from './follow.ts';
import type { WriteResult } from './outcome.ts';
import { firstOffer, nextOffer, type RetryTerms } from './retry.ts';

const tagUsedCode = 'TABLE_TAG_USED';
/** Polling interval in milliseconds for a transaction whose place in a block is to be reported. */
const orderedPauseMs = { first: 150, most: 1_000 };

export type OrderTerms = Omit<TableChangeOf<'order'>, 'kind' | 'table' | 'tag'>;

export type OrderHooks = {
  readonly onProgress?: ((progress: ApplyProgress) => void) | undefined;
  /** Called if the node reports, before the order has ended, that its transaction is in a block. */
  readonly onOrdered?: (() => void) | undefined;
  /** Called with the fuel that the order's messages have used, if its cost shows that. */
  readonly onFuel?: ((fuel: number) => void) | undefined;
};

export type OrderRequest = RetryTerms &
  OrderHooks & {
    readonly table: Uint8Array;
    /** Throws a TableError if the table would refuse the order. */
    readonly termsFor: (basis: OrderBasis) => Promise<OrderTerms>;
    readonly needsFreshHead?: boolean;
    /** A tag that other calls may use too. Default: a random one. */
    readonly sharedTag?: bigint | undefined;
    /** Awaited before each submission. If it throws, that submission is not made. */
    readonly keep?: ((ticket: BatchTicket) => unknown) | undefined;
    /** Called with the ids of the transactions that the node took, and with what it has said about them. */
    readonly onBidden?: (bids: ReadonlySet<string>, outcome: TransactionOutcome | null) => void;
  };

type OrderInFlight = {
  readonly session: TableSession;
  readonly request: OrderRequest;
  readonly tag: bigint;
  /** Null exactly while no transaction of this call can be ordered. */
  ticket: BatchTicket | null;
};

/** Never rejects. An order that has failed with a receipt has a `value` too. */
export async function sendOrder(
  session: TableSession,
  request: OrderRequest,
): Promise<WriteResult<AuditedOrder> & { readonly value?: AuditedOrder }> {
  const tag = request.sharedTag ?? freshNonce();
  const order: OrderInFlight = { session, request, tag, ticket: null };
  try {
    const value = await offer(order).catch((error: unknown) => findRefused(order, error));
    if (failureCodeOf(value) === null) return { kind: 'applied', value };
    return { kind: 'no-effect', error: failureOf(value), value };
  } catch (error) {
    return { kind: order.ticket === null ? 'no-effect' : 'unknown', error };
  }
}

/** Null unless the node or one of our own checks has refused the order. */
function refusalCodeOf(error: unknown): string | null {
  if (error instanceof TableError || error instanceof OutdatedRulesError) return error.code;
  return isRefusal(error) ? (error as TableError).code : null;
}

/** An order can exist despite a refusal: the node may lie, or another call has sent it under the shared tag. */
async function findRefused({ session, request, tag, ticket }: OrderInFlight, error: unknown) {
  const mayExist = request.sharedTag !== undefined || ticket !== null;
  if (!mayExist || refusalCodeOf(error) === null) throw error;
  const proved = await findOrder(session, request.table, `${tag}`).catch(nullIfUnavailable);
  if (proved === null) throw error;
  return proved;
}

/** Offers the order until the node takes it, and returns its receipt. */
async function offer(order: OrderInFlight): Promise<AuditedOrder> {
  const { session, request } = order;
  const { table, caller, isProgramPinned } = request;
  let offers = { ...firstOffer, caller, isProgramPinned };
  for (let needsFresh = request.needsFreshHead ?? false; ; needsFresh = true) {
    if (offers.pauseMs > 0) await wait(offers.pauseMs, session.signal);
    const { basis, isFresh } = await basisFor(session, table, needsFresh);
    let found: AuditedOrder | null;
    try {
      found = await submit(order, basis, await request.termsFor(basis));
    } catch (error) {
      const code = refusalCodeOf(error);
      const next = code === null ? null : nextOffer(offers, { code, isHeadFresh: isFresh });
      if (next === null) throw error;
      offers = next;
      continue;
    }
    const proved = found ?? (await followOrder(session, order.ticket!, request.onProgress));
    if (proved === null) {
      order.ticket = null;
      const message = 'the batch was not accepted in time';
      throw new TableError('TRANSACTION_NOT_INCLUDED_IN_TIME', message);
    }
    if (failureCodeOf(proved) !== 'TABLE_OTHER_PROGRAM') keepBasis(session, table, basis, proved);
    if (basis.rate > 0n) request.onFuel?.(usedFuel(basis, proved));
    return proved;
  }
}

/** Signs and submits the order. After null, the order's entry in the ledger or its absence decides the outcome. */
async function submit(
  order: OrderInFlight,
  { status }: OrderBasis,
  terms: OrderTerms,
): Promise<AuditedOrder | null> {
  const { session, request, tag } = order;
  const { table, onProgress } = request;
  // An earlier transaction may still be ordered, even if the node claimed to refuse it.
  const isRepeat = order.ticket !== null;
  const bids = new Set<string>();
  let isBidding = true;
  onProgress?.({ stage: 'sending', tag: `${tag}`, fuel: terms.fuel, budget: terms.budget });
  const outcome = await transactOn(
    { ...session, actions: [{ kind: 'table', change: { kind: 'order', table, tag, ...terms } }] },
    {
      genesis: session.genesis,
      status,
      beforeSend: ({ transaction }) => keepTicket(order, transaction.latestMs, isRepeat),
      afterSend: (id) => {
        if (bids.size === 0) onProgress?.({ stage: 'sent' });
        if (bids.size === 0 && request.onOrdered) void reportOrdered(order, bids, () => isBidding);
        bids.add(id);
      },
      // The receipt ends the bidding, whatever the node says about the transaction.
      until: () => awaitOrder(session, order.ticket!),
      firstPauseMs: 0,
      repeatMs: terms.lines.length > orderBytesMax ? lifeMs / 2 : 0,
    },
  )
    .catch(nullIfCode(tagUsedCode))
    .finally(() => {
      isBidding = false;
    });
  if (outcome === null) return null;
  request.onBidden?.(bids, 'receipt' in outcome ? null : outcome);
  if ('receipt' in outcome) return outcome;
  if (outcome.state !== 'gone' || outcome.reason === tagUsedCode) return null;
  // After any lasting failure of a repeat, the fate of the earlier transaction decides.
  const isTemporary = outcome.reason === 'TABLE_OTHER_PROGRAM' || outcome.reason === 'TABLE_BUSY';
  if (isRepeat && !isTemporary) return null;
  if (!isRepeat) order.ticket = null;
  throw new TableError(outcome.reason!, outcomeText(outcome));
}

/** Stores a ticket that covers the order's earlier transactions, and one with the deadline `latestMs`. */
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
  if (isRepeat && ticket.latestMs >= ticket.earliestMs + keptOutcomes.ms)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      'the node refused the batch without a proof, and its chain time then jumped',
    );
  session.signal.throwIfAborted();
  await request.keep?.(ticket);
  order.ticket = ticket;
}

/** The node's word is enough, because it only sets a writer's pace. */
async function reportOrdered(order: OrderInFlight, bids: Set<string>, isBidding: () => boolean) {
  const { node, signal } = order.session;
  for (let pause = orderedPauseMs.first; ; pause = Math.min(1.2 * pause, orderedPauseMs.most)) {
    const view = await wait(pause, signal)
      .then(() => (isBidding() ? node.transaction([...bids].at(-1)!, { signal }) : null))
      .catch(() => null);
    if (view?.state === 'ordered') order.request.onOrdered?.();
    if (view?.state !== 'pending') return;
  }
}
