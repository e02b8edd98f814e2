/**
 * Takes a batch from its writer to its transition record. The public API is in `../tables.ts`.
 *
 * 1. `node/verifier/tables/batch.ts` checks every line, and `request.ts` the options, before anything is paid.
 * 2. `../local/sample.ts` runs a few messages locally, and `budget.ts` derives fuel and budget from them.
 * 3. `bulk.ts` uploads the batch and orders it with a random *tag*. Before sending the transaction, it
 *    issues a *ticket* with that tag, so an interrupted writer can find out if the batch was applied.
 * 4. `follow.ts` finds the record by the tag, or proves that there will be none. `result.ts` reads it.
 *
 * A small batch skips steps 2 and 3: `order.ts` sends it inside its transaction, as an
 * *order*. It takes those steps, as a *bulk batch*, only after a proof that it was too big for an order.
 * A *large order* comes between the two. `../calls/size.ts` chooses the fuel that it declares.
 *
 * `entry.ts` decides whether the lines are *transactions*. Those always go as a large order, never in bulk.
 * On request, `pieces.ts` sends a long batch of them in several. `../local/sources.ts` finds where they have failed.
 *
 * `ids.ts` derives an order's tags from an idempotency key, and `../calls/queue.ts` packs many callers' messages
 * into orders. `tickets.ts` stops a retry that differs from its first attempt. `write-deadline.ts` limits
 * the wait. `attempts.ts` decides whether and how a batch is sent again. `fate.ts` knows whether it can have
 * been applied, and `write-error.ts` makes each error say so.
 *
 * `../local/dry-run.ts` runs a whole batch locally instead. `../read/audit.ts` checks how past versions were made.
 * `../read/read.ts` audits every row and result that is returned. Lists and status are not verified.
 * `../endpoints.ts` has the requests, `../session.ts` the shared state, and `../text.ts` the display strings.
 * `../legacy/` has what only table format 1 and rules 5 need.
 *
 * The rules are in spec/protocol/table.md.
 */

import { assert } from '../../../../protocol/assert.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import type { Semaphore } from '../../../base/async.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { guessedFuel, isLikelySmall } from '../calls/size.ts';
import { checkFitsOneOrder, entryFor, type TableEntry } from '../entry.ts';
import { withSources } from '../local/sources.ts';
import {
  type AttemptOutcome,
  firstAttempt,
  nextAttempt,
  type WriteAttempt,
} from '../order/attempts.ts';
import { explainTimeout, type WriteDeadline, watchDeadline } from '../order/deadline.ts';
import { type ApplyProgress, type BatchTicket, followBatch } from '../order/follow.ts';
import { WriteFate } from '../order/outcome.ts';
import {
  callerTerms,
  failureCodeOf,
  type OrderRequest,
  orderOutcome,
  sendOrder,
} from '../order/send.ts';
import { asWriteError } from '../order/write-error.ts';
import { provedHead } from '../read/read.ts';
import { type TableSession, withSignal } from '../session.ts';
import { type NamedWork, nameOfBatch, type SendHooks, sendBulk } from './bulk.ts';
import { checkIdFits, sendWithId } from './ids.ts';
import { applyInPieces } from './pieces.ts';
import {
  checkAccepted,
  checkedRequest,
  type GuardedOptions,
  type TransitionOptions,
} from './request.ts';
import { type AppliedBatch, type BatchAttempt, costOf, namesBatch, resultOf } from './result.ts';
import {
  batchName,
  checkNoOtherRequest,
  checkSameVersion,
  idName,
  type TicketKeeper,
  ticketTerms,
} from './tickets.ts';

export type { AppliedBatch, ApplyProgress, TicketKeeper, TransitionOptions };

/** A writer also chooses the size of its orders, and limits its bulk batches. */
type BatchOptions = GuardedOptions &
  Pick<
    OrderRequest,
    'concurrentCount' | 'fuelMax' | 'hints' | 'isLean' | 'onFuel' | 'onOrdered'
  > & {
    readonly bulkSlots?: Semaphore;
  };

export async function applyBatch(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch | null,
  options: BatchOptions,
): Promise<AppliedBatch> {
  const fate = new WriteFate({ hasId: options.id !== undefined });
  try {
    const each = checkedRequest(batch, options);
    if (options.tickets !== undefined) fate.suspectEarlierCall();
    const work = { table, batch, each, named: nameOfBatch(batch) };
    const apply = options.id === undefined ? applyOnce : applyWithId;
    return await withinDeadline(session, options, async (timed) => {
      const applied = await apply(timed, work, options, fate);
      await options.guard?.repair(timed, table, applied.version);
      return applied;
    });
  } catch (error) {
    throw asWriteError(error, fate.mayBeApplied);
  }
}

/** The work ends through its signal, so it sends nothing after its error has been reported. */
export async function withinDeadline<T>(
  session: TableSession,
  deadline: WriteDeadline,
  work: (session: TableSession) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const unwatch = watchDeadline(deadline, (reason) => stop.abort(reason));
  const hasDeadline = (deadline.timeoutMs ?? deadline.signal) !== undefined;
  try {
    stop.signal.throwIfAborted();
    return await work(hasDeadline ? withSignal(session, stop.signal) : session);
  } catch (error) {
    throw await explainTimeout(session.node, error);
  } finally {
    unwatch();
  }
}

/** What a ticket records about its request. */
function requestOf(
  { account }: TableSession,
  { table, named, each }: NamedWork,
  options: BatchOptions,
) {
  const content = { table, cid: named?.cid ?? null, each, isEdit: options.isEdit ?? false };
  return { batch: batchName(account, content), terms: ticketTerms(options) };
}

async function applyWithId(
  session: TableSession,
  work: NamedWork,
  options: BatchOptions,
  fate: WriteFate,
): Promise<AppliedBatch> {
  const { table, batch, each } = work;
  const { id, tickets } = options;
  const beganMs = Date.now();
  try {
    checkIdFits(id, each === null && !options.isEdit ? batch : null);
  } catch (error) {
    fate.ruleOutOtherCalls();
    throw error;
  }
  assert(id !== undefined && batch !== null, 'an id that fits has a batch');
  const name = idName(session.account, table, id);
  const request = requestOf(session, work, options);
  const earlier = await tickets?.get(name);
  if (tickets !== undefined)
    await checkNoOtherRequest(session, tickets, { ...request, own: earlier, fate });
  const firstSentMs = Math.min(options.firstSentMs ?? beganMs, earlier?.firstSentMs ?? beganMs);
  const attempts = await sendWithId(session, {
    ...options,
    id,
    table,
    batch,
    ticketMs: earlier?.firstSentMs,
    check: (head) => checkAccepted(session, head, options),
    keep: (ticket) => tickets?.set(name, { ...ticket, ...request, firstSentMs }),
    fate,
  });
  const applied = await reportOf(session, work, options, attempts);
  return { ...applied, repeated: attempts.at(-1)!.isRepeated };
}

async function applyOnce(
  session: TableSession,
  work: NamedWork,
  options: BatchOptions,
  fate: WriteFate,
): Promise<AppliedBatch> {
  const { tickets } = options;
  if (options.inPieces && tickets === undefined)
    throw new TableError(
      'TABLE_MALFORMED',
      'a batch in pieces needs tickets, so that a rerun applies no piece twice',
    );
  const request = requestOf(session, work, options);
  const earlier = await tickets?.get(request.batch);
  if (tickets !== undefined)
    await checkNoOtherRequest(session, tickets, { ...request, own: earlier, fate });
  if (earlier === undefined) fate.ruleOutOtherCalls();
  const store = (ticket: BatchTicket) => tickets?.set(request.batch, { ...ticket, ...request });
  if (earlier?.piece === undefined) {
    const resumed = earlier && (await resume(session, work, options, earlier));
    if (resumed) return resumed;
    const isInPieces =
      options.inPieces && (await currentEntry(session, work, options)).entry === 'transact';
    if (!isInPieces) return sendAnew(session, work, options, { earlier, store, fate });
    if (earlier !== undefined) throw lostPieceError();
  }
  return applyInPieces(session, {
    ...options,
    batch: work.batch!,
    earlier,
    fate,
    send: async (batch, ticket) => {
      const piece = { from: batch.from, count: batch.count };
      const part = { ...work, batch, named: null };
      const expected = piece.from === 0 ? options.expected : undefined;
      const terms = { ...options, expected, entry: 'transact' } as const;
      const storePiece = async (sent: BatchTicket): Promise<void> => {
        await store({ ...sent, piece });
        const kept = (await tickets!.get(request.batch))?.piece;
        if (kept?.from !== piece.from || kept.count !== piece.count)
          throw new TableError(
            'TABLE_MALFORMED',
            'a batch in pieces needs tickets that keep every field, but `piece` was lost',
          );
      };
      return (
        (ticket && (await resume(session, part, terms, { ...ticket, piece: undefined }))) ??
        sendAnew(session, part, terms, { earlier: ticket, store: storePiece, fate })
      );
    },
  });
}

function lostPieceError(): TableError {
  return new TableError(
    'TABLE_FATE_UNKNOWN',
    'the ticket does not say which lines of the batch were sent, so some may have been applied',
  );
}

/** Returns null if the ticket's batch is proved to have had no effect. */
async function resume(
  session: TableSession,
  work: NamedWork,
  options: BatchOptions,
  earlier: BatchTicket,
): Promise<AppliedBatch | null> {
  options.onProgress?.({ stage: 'resuming', tag: earlier.tag });
  const proved = await followBatch(session, earlier, options.onProgress);
  if (proved?.order && work.batch && !namesBatch(proved, work.batch)) throw lostPieceError();
  if (proved?.record.outcome.kind !== 'done') return null;
  checkSameVersion(earlier, proved, options.expected);
  return { ...(await reportOf(session, work, options, [{ proved, price: null }])), resumed: true };
}

type TicketState = {
  /** Its batch has had no effect. */
  readonly earlier: BatchTicket | undefined;
  readonly store: (ticket: BatchTicket) => unknown;
  readonly fate: WriteFate;
};

async function sendAnew(
  session: TableSession,
  work: NamedWork,
  options: BatchOptions,
  { earlier, store, fate }: TicketState,
): Promise<AppliedBatch> {
  fate.ruleOutOtherCalls();
  const isRetry = earlier !== undefined;
  const attempts = await sendUntilDecided(session, work, {
    ...options,
    keep: store,
    fate,
    isRetry,
  });
  return reportOf(session, work, options, attempts);
}

/** A writer looks for source lines itself, after it has reported the other messages. */
async function reportOf(
  session: TableSession,
  { table, batch }: NamedWork,
  { concurrentCount }: BatchOptions,
  attempts: readonly BatchAttempt[],
): Promise<AppliedBatch> {
  const cost = await costOf(session, table, attempts);
  const applied = await resultOf(session, table, attempts.at(-1)!.proved, batch, cost);
  return concurrentCount === undefined ? withSources(session, table, applied) : applied;
}

async function currentEntry(
  session: TableSession,
  work: NamedWork,
  options: BatchOptions,
): Promise<{ readonly head: TableHead; readonly entry: TableEntry }> {
  const head = await provedHead(session, work.table);
  checkAccepted(session, head, options);
  return { head, entry: await entryFor(session, head, { ...options, ...work }) };
}

type AttemptOptions = BatchOptions & SendHooks & { readonly isRetry: boolean };

/** `error` is thrown unless another attempt follows. */
type AttemptResult = {
  readonly outcome: AttemptOutcome;
  readonly ended?: BatchAttempt;
  readonly error?: TableError;
};

/** Returns the attempts that have a record. */
async function sendUntilDecided(
  session: TableSession,
  work: NamedWork,
  options: AttemptOptions,
): Promise<readonly BatchAttempt[]> {
  const attempts: BatchAttempt[] = [];
  for (let attempt = firstAttemptOf(work, options); ; ) {
    assert(!options.fate.mayPieceBeApplied, 'every earlier attempt has had no effect');
    const isBulk = attempt.route === 'bulk';
    const send = isBulk ? sendInBulk : sendAsOrder;
    const release = isBulk ? await options.bulkSlots?.take(session.signal) : undefined;
    const { outcome, ended, error } = await send(session, work, options, attempt).finally(release);
    if (ended !== undefined) {
      attempts.push(ended);
      if (failureCodeOf(ended.proved) !== null) options.fate.ruleOutAttempt();
    }
    const next = nextAttempt(attempt, outcome);
    if (next === null && error !== undefined) throw error;
    if (next === null) return attempts;
    attempt = next;
  }
}

function firstAttemptOf({ batch, each }: NamedWork, options: BatchOptions): WriteAttempt {
  const terms = callerTerms(options);
  const messageCount = batch?.count ?? 0;
  const prefersOrder = batch !== null && each === null && !options.isEdit;
  const largeFuelMax = prefersOrder ? guessedFuel(batch, options.fuel) : undefined;
  const isChosen = terms.caller === 'writer' && (messageCount > 1 || options.fuelMax !== undefined);
  const startsLarge = prefersOrder && !isChosen && !isLikelySmall(batch);
  const fuelMax = startsLarge ? largeFuelMax : options.fuelMax;
  return firstAttempt({
    ...terms,
    hasId: false,
    messageCount,
    prefersOrder,
    fuelMax,
    largeFuelMax,
  });
}

async function sendAsOrder(
  session: TableSession,
  { table, batch }: NamedWork,
  options: AttemptOptions,
  attempt: WriteAttempt,
): Promise<AttemptResult> {
  assert(batch !== null, 'an order has messages');
  const check = (head: TableHead): void => checkAccepted(session, head, options);
  const sent = await sendOrder(session, { ...options, table, batch, check }, attempt);
  if (sent === null) return { outcome: { kind: 'needs-bulk' } };
  return { outcome: orderOutcome(sent), ended: sent };
}

/** Sends no transactions. Lines that fit into an order get here only if the program has been replaced. */
async function sendInBulk(
  session: TableSession,
  work: NamedWork,
  options: AttemptOptions,
  { budget }: WriteAttempt,
): Promise<AttemptResult> {
  const { head, entry } = await currentEntry(session, work, options);
  if (entry !== 'step') {
    checkFitsOneOrder(work.batch!);
    const message = `the program of ${head.name} has been replaced`;
    return {
      outcome: { kind: 'needs-order' },
      error: new TableError('TABLE_OTHER_PROGRAM', message),
    };
  }
  // The ticket keeps the name of the caller's batch, so a retry finds it without this check.
  const batch = (await options.guard?.check(session, { ...work, head })) ?? work.batch;
  const named = batch === work.batch ? work.named : nameOfBatch(batch);
  const sent = await sendBulk(session, { ...work, head, batch, named }, { ...options, budget });
  return sent instanceof TableError
    ? { outcome: { kind: 'bulk-ended', code: sent.code }, error: sent }
    : { outcome: { kind: 'bulk-ended', code: failureCodeOf(sent.proved) }, ended: sent };
}
