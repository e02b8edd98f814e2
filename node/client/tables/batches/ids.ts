/**
 * Applies a write at most once for each id, from any number of calls and computers.
 *
 * The ledger refuses a second order with the same tag, so the tags are derived from the id. A failure
 * uses up a tag, so an id has numbered *attempts*, and every call walks through them in the same way.
 *
 * The ledger remembers a tag for ten minutes after its order has ended. Each attempt therefore has a
 * *start*, before which it cannot have ended, and is signed only in the ten minutes after that time.
 *
 * @see spec/protocol/orders.md Z74 to Z76
 */

import { assert, mark } from '../../../../protocol/assert.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { jobLifeMsMax } from '../../../../protocol/params.ts';
import { isDevGenesis } from '../../../../protocol/receipt/trust/trust.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderFuelMax,
  orderMessageCountMax,
} from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { awaitChainTime } from '../../http/catch-up.ts';
import { declaredFuel } from '../calls/size.ts';
import { isUnsent } from '../legacy/long-batch.ts';
import { findOrder, followOrder } from '../order/follow.ts';
import { failureCodeOf, namesBatch } from '../read/outcomes.ts';
import { provedHead } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import { firstAttempt, isOutcomeOfId, nextAttempt, type WriteAttempt } from './attempts.ts';
import {
  type BatchOrder,
  fitsOrder,
  orderOutcome,
  type SentOrder,
  sendBatchOrder,
} from './order.ts';

const idBytesMax = 200;
/** Chain time can lag, so an order can end this many milliseconds before the clock time of its call. */
const startMarginMs = 90_000;
/** How much earlier the first call may have been, if the caller does not say. */
const idWindowMs = 300_000;

export type IdRequest = BatchOrder & {
  readonly id: string;
  /** The time of the first call on any computer, if the caller knows it. */
  readonly firstSentMs?: number | undefined;
  /** The time of the first call on this computer, if that call has left a ticket. */
  readonly ticketMs?: number | undefined;
};

export function attemptTag(id: string, attempt: number): bigint {
  mark('Z74');
  return BigInt(`0x${hex(hash('machine', 'order id', id, attempt).subarray(0, 8))}`);
}

/** Returns the attempts that this call has made, or else the last attempt of an earlier call. */
export async function sendWithId(
  session: TableSession,
  request: IdRequest,
): Promise<readonly SentOrder[]> {
  const { id, batch, fate, firstSentMs = 0 } = request;
  if (!Number.isSafeInteger(firstSentMs) || firstSentMs > Date.now() + startMarginMs)
    throw new TableError('TABLE_MALFORMED', 'the time of the first attempt must be in the past');
  await checkFitsFormat(session, request);
  let attempt = firstAttempt({
    caller: 'direct',
    isProgramPinned: request.program !== undefined,
    budget: request.budget,
    hasId: true,
    messageCount: batch.count,
    prefersOrder: true,
    fuelMax: fuelMaxFor(request),
    largeFuelMax: undefined,
  });
  const own: SentOrder[] = [];
  let sent = await sendFirst(session, request, attempt);
  for (;;) {
    const { record } = sent.proved;
    const code = failureCodeOf(sent.proved);
    const isReused = !namesBatch(sent.proved, batch);
    if (isReused || code !== null) {
      fate.ruleOutAttempt();
      // Otherwise the ledger may forget the tag in time to accept a transaction that this call has signed.
      const blocksOwnTransactions = sent.latestMs < record.timeMs + keptOutcomes.ms;
      if (blocksOwnTransactions && (isReused || isOutcomeOfId(code))) fate.ruleOutOtherCalls();
    }
    if (isReused)
      throw new TableError('TABLE_ID_REUSED', `the id ${quoted(id)} was used for other messages`);
    if (!sent.isRepeated) own.push(sent);
    const next = nextAttempt(attempt, orderOutcome(sent));
    if (next === null) break;
    attempt = next;
    mark('Z75');
    const { timeMs } = (await session.node.status({ signal: session.signal })).final;
    const startMs = record.timeMs;
    const renewMs = timeMs - startMs > idWindowMs ? timeMs : null;
    sent = await sendAttempt(session, request, attempt, { fromMs: 0, startMs, renewMs });
  }
  assert(sent.isRepeated || own.at(-1) === sent, 'the last attempt is the one that is reported');
  return sent.isRepeated ? [sent] : own;
}

/** Rejects what no call can have applied. @param batch - Null unless the write has only messages. */
export function checkIdFits(id: unknown, batch: TableBatch | null): void {
  if (typeof id !== 'string' || id === '' || !id.isWellFormed() || utf8(id).length > idBytesMax)
    throw new TableError('TABLE_MALFORMED', `an id is a string of 1 to ${idBytesMax} bytes`);
  if (batch === null)
    throw new TableError(
      'TABLE_MALFORMED',
      'an edit, or a message for each row, cannot have an id',
    );
}

function tooLongForId({
  messages,
  bytes,
}: Readonly<Record<'messages' | 'bytes', number>>): TableError {
  return new TableError(
    notSmallCode,
    `a batch with an id can have at most ${messages} messages and ${bytes} bytes`,
  );
}

/**
 * In format 1, a retry can come from a client of release 0.8, which would report that a longer batch had no effect.
 * @see spec/protocol/orders.md Z74
 */
async function checkFitsFormat(session: TableSession, request: IdRequest): Promise<void> {
  const { table, id, batch, firstSentMs = Infinity } = request;
  if (fitsOrder(batch, false)) return;
  const beganMs = Date.now();
  const fitsLarge = fitsOrder(batch, true);
  if (fitsLarge && (await provedHead(session, table)).format === 2) return;
  // A ticket shows that an earlier call has sent this batch, whatever the node says now.
  const hasTicket = request.ticketMs !== undefined;
  const first = {
    table: hex(table),
    tag: `${attemptTag(id, 0)}`,
    since: 0,
    earliestMs: Math.min(firstSentMs, beganMs - idWindowMs) - startMarginMs,
    latestMs: beganMs,
  };
  if (!hasTicket && (!fitsLarge || (await isUnsent(session, request, first))))
    request.fate.ruleOutOtherCalls();
  const smallLimits = { messages: orderMessageCountMax, bytes: orderBytesMax };
  throw tooLongForId(fitsLarge ? smallLimits : largeOrderLimits);
}

/**
 * TABLE_NOT_SMALL is the outcome of an id (Z75), so there is no second try with more fuel. Each message
 * of a step therefore gets what a small order would give it alone, or else the caller's `fuel`.
 */
function fuelMaxFor({ batch, fuel }: IdRequest): bigint | undefined {
  if (batch.count === 1 && fuel === undefined && fitsOrder(batch, false)) return undefined;
  return declaredFuel(batch.count, Math.max(Number(orderFuelMax) / 2, Number(fuel ?? 0)));
}

async function sendFirst(
  session: TableSession,
  request: IdRequest,
  attempt: WriteAttempt,
): Promise<SentOrder> {
  mark('Z76');
  const { node, genesis, signal } = session;
  const { firstSentMs, ticketMs = Infinity } = request;
  const beganMs = Date.now();
  // The call that left the ticket may itself have been a repeat.
  const isLateRetry = beganMs - ticketMs > idWindowMs;
  const firstCallMs = firstSentMs ?? (isLateRetry ? ticketMs : beganMs) - idWindowMs;
  const startMs = Math.min(firstCallMs, ticketMs) - startMarginMs;
  // A development network is often resumed after days, and takes long to catch up.
  const fromMs = isDevGenesis(genesis) ? 0 : (firstSentMs ?? beganMs) - startMarginMs;
  const isTooLateToSign = (atMs: number): boolean =>
    atMs + jobLifeMsMax >= startMs + keptOutcomes.ms;
  const times = { fromMs, startMs, renewMs: null };
  // A caller that names a first call that old wants only its outcome.
  if (firstSentMs !== undefined && isTooLateToSign(beganMs))
    return sendAttempt(session, request, attempt, times);
  const status = await node.status({ signal });
  // An outcome that exists needs no wait for the network.
  const isDelayed = status.sync === 'stalled' || status.catchUp !== undefined;
  const proved =
    isDelayed && (await findOrder(session, request.table, `${attemptTag(request.id, 0)}`));
  if (proved) return repeatOf(proved);
  const basis = { genesis, status, isWrite: true };
  const { final } = await awaitChainTime(node, basis, { ...session.retryPolicy, signal });
  const renewMs = isTooLateToSign(Date.now()) && final.timeMs > startMs ? final.timeMs : null;
  return sendAttempt(session, request, attempt, { ...times, renewMs });
}

function repeatOf(proved: SentOrder['proved']): SentOrder {
  return { proved, price: null, isRepeated: true, latestMs: 0 };
}

type AttemptTimes = {
  /** No transaction is signed that could be ordered before this chain time. */
  readonly fromMs: number;
  readonly startMs: number;
  /** The present chain time, if too little of the attempt's ten minutes is left. */
  readonly renewMs: number | null;
};

async function sendAttempt(
  session: TableSession,
  request: IdRequest,
  attempt: WriteAttempt,
  { fromMs, startMs, renewMs }: AttemptTimes,
): Promise<SentOrder> {
  const tag = attemptTag(request.id, attempt.number);
  // A proof that the attempt has not been made until some time moves its start to that time.
  const provedStartMs = renewMs === null ? startMs : renewMs - 1;
  if (renewMs !== null) {
    const ticket = { table: hex(request.table), tag: `${tag}`, since: 0 };
    const proved = await followOrder(session, {
      ...ticket,
      earliestMs: startMs,
      latestMs: provedStartMs,
    });
    if (proved !== null) return repeatOf(proved);
  }
  assert(provedStartMs >= startMs, 'a start only moves forward');
  const keep: IdRequest['keep'] = (ticket) => {
    if (ticket.latestMs >= provedStartMs + keptOutcomes.ms)
      throw new TableError(
        'TABLE_FATE_UNKNOWN',
        "the time in which this id is safe has passed, by this computer's clock, and its outcome was not found",
      );
    if (ticket.earliestMs! < fromMs)
      throw new TableError(
        'NETWORK_TIME_BEHIND',
        "chain time is more than a minute behind this computer's clock, so an id would not be safe",
      );
    return request.keep(ticket);
  };
  const sent = await sendBatchOrder(session, { ...request, sharedTag: tag, keep }, attempt);
  assert(sent !== null, 'a batch with an id fits into an order');
  return sent;
}
