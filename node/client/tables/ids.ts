/**
 * Applies a write at most once for each id, from any number of calls and computers.
 *
 * The ledger refuses a second order with the same tag, so the tags are derived from the id. A failure
 * uses up a tag, so an id has numbered *attempts*, and every call walks through them in the same way.
 *
 * @see spec/protocol/orders.md Z74 to Z76
 */
import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { keptOutcomes } from '../../../protocol/ledger/tables/order-outcomes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderMessageCountMax,
} from '../../../protocol/table/order-formats.ts';
import type { TableBatch } from '../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../verifier/tables/error.ts';
import { followOrder } from './follow.ts';
import {
  failureCodeOf,
  fitsOrder,
  isWorthResending,
  type OrderAttempt,
  type OrderRequest,
  resendCountMax,
  type SentOrder,
  sendOrder,
} from './order.ts';
import type { TableSession } from './session.ts';

const idBytesMax = 200;
/** How long before a call its order can have ended, by chain time. */
const startMarginMs = 90_000;
/** How much earlier the first call may have been, if the caller does not say. */
const idWindowMs = 300_000;
/** Bounds the fees if a node claims that each of our failed attempts was somebody else's. */
const attemptCountMax = 256;

/** The failures that lead to the next attempt. All clients must agree on them. */
const advancingCodes: ReadonlySet<string | null> = new Set([
  'TABLE_JOB_FAILED',
  'TABLE_NOT_STORED',
  'TABLE_DAMAGED',
  'TABLE_OTHER_PROGRAM',
  'TABLE_NO_PROGRAM',
  'TABLE_NOT_WRITER',
  'TABLE_DELETED',
  'TABLE_BUDGET',
  'TABLE_TOO_LARGE',
  'TABLES_FULL',
]);

export type IdRequest = OrderRequest & {
  readonly id: string;
  readonly firstSentMs?: number | undefined;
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
  const { id, batch, firstSentMs = 0 } = request;
  if (!Number.isSafeInteger(firstSentMs) || firstSentMs > Date.now() + startMarginMs)
    throw new TableError('TABLE_MALFORMED', 'the time of the first attempt must be in the past');
  // That this call's transactions are gone says nothing about those of other calls.
  const order = { ...request, settled: () => undefined };
  const own: SentOrder[] = [];
  let sent = await sendOrder(session, { ...order, attempt: firstAttempt(session, request) });
  if (sent === null)
    throw new TableError('TRANSACTION_UNSUPPORTED', 'an id needs protocol version 5');
  for (let next = 1; ; next++) {
    const { record } = sent.proved;
    const code = failureCodeOf(sent.proved);
    // After its entry is removed, an old receipt says nothing about what this call has signed.
    const isCurrent = sent.latestMs < record.timeMs + keptOutcomes.ms;
    if (!sameBytes(record.batch!.cid, blobCid(batch.bytes))) {
      if (isCurrent) request.settled();
      throw new TableError('TABLE_ID_REUSED', `the id ${quoted(id)} was used for other messages`);
    }
    if (!sent.isRepeated) own.push(sent);
    if (!advancingCodes.has(code)) {
      if (code !== null && isCurrent) request.settled();
      break;
    }
    const mayResend = isWorthResending(code, request) && own.length <= resendCountMax;
    if (!(sent.isRepeated || mayResend) || next === attemptCountMax) break;
    mark('Z75');
    sent = await sendLater(session, order, attemptTag(id, next), record.timeMs);
  }
  return sent.isRepeated ? [sent] : own;
}

/** Rejects what no call can have applied. @param batch - Null unless the write has only messages. */
export function checkIdFits(id: string, batch: TableBatch | null): void {
  if (typeof id !== 'string' || id === '' || !id.isWellFormed() || utf8(id).length > idBytesMax)
    throw new TableError('TABLE_MALFORMED', `an id is a string of 1 to ${idBytesMax} bytes`);
  if (batch === null)
    throw new TableError(
      'TABLE_MALFORMED',
      'an edit, or a message for each row, cannot have an id',
    );
  if (!fitsOrder(batch))
    throw new TableError(
      notSmallCode,
      `a batch with an id can have at most ${orderMessageCountMax} messages and ${orderBytesMax} bytes`,
    );
}

function firstAttempt({ genesis }: TableSession, { id, firstSentMs }: IdRequest): OrderAttempt {
  mark('Z76');
  const nowMs = Date.now();
  return {
    tag: attemptTag(id, 0),
    // A development network is often resumed after days, and takes long to catch up.
    fromMs: isDevGenesis(genesis) ? 0 : (firstSentMs ?? nowMs) - startMarginMs,
    untilMs: (firstSentMs ?? nowMs - idWindowMs) - startMarginMs + keptOutcomes.ms,
  };
}

/** @param failedMs - A chain time before the previous attempt ended. */
async function sendLater(
  session: TableSession,
  request: OrderRequest,
  tag: bigint,
  failedMs: number,
): Promise<SentOrder> {
  const { timeMs } = (await session.node.status({ signal: session.signal })).final;
  const isOld = timeMs - failedMs > idWindowMs;
  if (isOld) {
    // A proof that the attempt has never been made gives it a new start.
    const ticket = { table: hex(request.table), tag: `${tag}`, since: 0 };
    const proved = await followOrder(session, {
      ...ticket,
      earliestMs: failedMs,
      latestMs: timeMs - 1,
    });
    if (proved !== null) return { proved, price: null, isRepeated: true, latestMs: 0 };
  }
  const attempt = { tag, fromMs: 0, untilMs: (isOld ? timeMs - 1 : failedMs) + keptOutcomes.ms };
  const sent = await sendOrder(session, { ...request, attempt });
  if (sent !== null) return sent;
  throw new TableError('TABLE_ANSWER_WRONG', 'the node denies that the network has orders');
}
