/**
 * Finds out from proofs what became of a request.
 *
 * Its marker row proves that it has run. The absence of that row proves the opposite only in a version that
 * belongs to the table for which the request was signed, that comes after every group of orders that began
 * by the deadline, and that is too early for the marker to have been removed.
 */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { orderKeys, orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { poll } from '../../base/async.ts';
import { replyIn } from '../../definition/bigints.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { anyAge } from '../http/proved.ts';
import { retryWhileDown } from '../http/retry.ts';
import { checkOptions } from '../options.ts';
import { checkDeadline, DeadlinePassed, watchDeadline } from '../tables/order/deadline.ts';
import { provedAfter } from '../tables/read/later-state.ts';
import { provedRow } from '../tables/read/read.ts';
import { type ReadSession, withSignal } from '../tables/session.ts';
import { parseRequest } from './parse.ts';
import { markerKeptMs, markerKeyOf, type SignedRequest } from './request.ts';
import { isSignedFor } from './signers.ts';

/** When to stop waiting for an outcome. */
export type OutcomeOptions = {
  /** The status is `unknown` after this many milliseconds. Default: 10 minutes. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
};

/** The proof of a request's marker row or of its absence. It is a file for `anwansi verify`. */
type MarkerProof = {
  readonly markerKey: string;
  readonly version: number;
  readonly proof: Uint8Array;
};

/**
 * What became of a request. With `refused`, `failed` and `expired`, it is proved to have no effect, now or
 * later. With `unknown`, it may have had one, so do not sign it again without reading the rows.
 */
export type RequestOutcome<Reply = unknown> =
  | (MarkerProof & { readonly status: 'done'; readonly reply: Reply })
  | (MarkerProof & { readonly status: 'refused' | 'failed' | 'expired'; readonly reason: string })
  | {
      readonly status: 'unknown';
      readonly cause: 'timeout' | 'too-old' | 'no-table' | 'other-table';
      readonly reason: string;
    };

const unknownReasons = {
  timeout: 'there is no proof of its outcome yet',
  'too-old': 'its deadline is more than an hour past, so its marker may have been removed',
  'no-table': 'the node reports that the table was deleted, or does not know it',
  'other-table':
    'it was altered, or signed for another table, such as a deleted one with this name',
} as const;

const expiredReason = 'it was not submitted before its deadline, or the program did not accept it';

/** Twice the default lifetime, so that the wait usually lasts until a request has expired. */
const timeoutMsDefault = 10 * 60_000;
/** Most outcomes come within seconds. After that, thousands of pages should not keep a node busy. */
const intervalMs = (checks: number): number => Math.min(200 * checks, 5_000);

function unknown(cause: keyof typeof unknownReasons): RequestOutcome<never> {
  return { status: 'unknown', cause, reason: unknownReasons[cause] };
}

export async function awaitOutcome<Reply>(
  shared: ReadSession,
  table: Uint8Array,
  given: SignedRequest,
  options: OutcomeOptions,
): Promise<RequestOutcome<Reply>> {
  checkOptions('outcome', options, { timeoutMs: true, signal: true });
  checkDeadline(options);
  const request = parseRequest(given);
  const { timeoutMs = timeoutMsDefault, signal } = options;
  const stop = new AbortController();
  const unwatch = watchDeadline({ timeoutMs, signal }, (reason) => stop.abort(reason));
  const session = withSignal(shared, stop.signal);
  const retrier = { signal: session.signal, awayMs: timeoutMs };
  try {
    return await retryWhileDown(() => followMarker<Reply>(session, table, request), retrier);
  } catch (error) {
    if (error instanceof DeadlinePassed) return unknown('timeout');
    if (error instanceof TableError && error.code === 'TABLE_UNKNOWN') return unknown('no-table');
    throw error;
  } finally {
    unwatch();
  }
}

async function followMarker<Reply>(
  session: ReadSession,
  table: Uint8Array,
  request: SignedRequest,
): Promise<RequestOutcome<Reply>> {
  const first = (await provedRow(session, table, '-', anyAge)).head;
  const scope = first.format === 2 ? { table: hex(table), createdMs: first.createdMs } : null;
  if (scope === null || !(await isSignedFor(scope, request))) return unknown('other-table');
  const markerKey = markerKeyOf(scope, request);
  const { deadlineMs } = request.message.signed;
  let decisive: number | null = null;
  const check = async (): Promise<RequestOutcome<Reply> | undefined> => {
    const { head, text, proof, blockTimeMs } = await provedRow(session, table, markerKey, anyAge);
    if (head.format === 1 || head.createdMs !== scope.createdMs) return unknown('other-table');
    const proved = { markerKey, version: head.version, proof };
    if (text !== null) return { ...outcomeIn<Reply>(text), ...proved };
    if (blockTimeMs <= deadlineMs) return undefined;
    if (blockTimeMs > deadlineMs + markerKeptMs) return unknown('too-old');
    decisive ??= await versionAfter(session, table, deadlineMs);
    if (decisive === null || head.version < decisive) return undefined;
    return { status: 'expired', reason: expiredReason, ...proved };
  };
  return poll(check, { intervalMs, signal: session.signal });
}

function outcomeIn<Reply>(marker: string) {
  const { reply = null, hasBigints, refused, failed } = Object(parseJson(marker));
  if (refused !== undefined) return { status: 'refused', reason: `${refused}` } as const;
  if (failed !== undefined) return { status: 'failed', reason: `${failed}` } as const;
  return { status: 'done', reply: replyIn({ reply, hasBigints }) as Reply } as const;
}

/** A version that has the writes of every group that began by the deadline. Null while none is proved. */
async function versionAfter(
  session: ReadSession,
  table: Uint8Array,
  deadlineMs: number,
): Promise<number | null> {
  // The proof of the head is not older than that of the group.
  const keys = [orderKeys.group(table), tableKeys.head(table)];
  const state = await provedAfter(session, deadlineMs, keys);
  if (state === 'open') return null;
  const group = orderStore(state.cursor, table).group().get();
  if (group !== null && group.terms.timeMs <= deadlineMs) return null;
  return tableStore(state.cursor).head(table).get()?.version ?? null;
}
