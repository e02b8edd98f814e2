/**
 * Takes a batch from its writer to its transition record. The public API is in `../tables.ts`.
 *
 * 1. `node/verifier/tables/batch.ts` checks every line, and `request.ts` the options, before anything is paid.
 * 2. `../local/sample.ts` runs a few messages locally, and `budget.ts` derives fuel and budget from them.
 * 3. `bulk.ts` uploads the batch and orders it with a random *tag*. Before sending the transaction, it
 *    issues a *ticket* with that tag, so an interrupted writer can find out if the batch was applied.
 * 4. `follow.ts` finds the record by the tag, or proves that there will be none. `result.ts` reads it.
 *
 * From rules 5, a small batch skips steps 2 and 3: `order.ts` sends it inside its transaction, as an
 * *order*. It takes those steps, as a *bulk batch*, only after a proof that it was too big for an order.
 * In table format 2, a *large order* comes between the two. `../writer/large-size.ts` chooses the fuel that it declares.
 *
 * `entry.ts` decides whether the lines are *transactions*. Those always go as a large order, never in bulk.
 * On request, `pieces.ts` sends a long batch of them in several. `../local/sources.ts` finds where they have failed.
 *
 * `ids.ts` derives an order's tags from an idempotency key, and `../writer/writer.ts` packs many callers' messages
 * into orders. `tickets.ts` stops a retry that differs from its first attempt. `write-deadline.ts` limits
 * the wait, and `write-error.ts` makes each error say whether the batch can have been applied.
 *
 * `../local/dry-run.ts` runs a whole batch locally instead. `../read/audit.ts` checks how past versions were made.
 * `../read/read.ts` audits every row and result that is returned. Lists and status are not verified.
 * `../endpoints.ts` has the requests, `../session.ts` the shared state, and `../text.ts` the display strings.
 *
 * The rules are in spec/protocol/table.md.
 */

import { assert } from '../../../../protocol/assert.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { notSmallCode } from '../../../../protocol/table/order-formats.ts';
import type { Semaphore } from '../../../base/async.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { withSources } from '../local/sources.ts';
import { provedHead } from '../read/read.ts';
import { type TableSession, withSignal } from '../session.ts';
import { guessedFuel, isLikelySmall } from '../writer/large-size.ts';
import { type NamedWork, type SendHooks, sendBulk } from './bulk.ts';
import { checkFitsOneOrder, entryFor, type TableEntry } from './entry.ts';
import { type ApplyProgress, type BatchTicket, followBatch } from './follow.ts';
import { checkIdFits, namesBatch, sendWithId } from './ids.ts';
import {
  failureCodeOf,
  isWorthResending,
  type OrderRequest,
  resendCountMax,
  sendOrder,
} from './order.ts';
import { applyInPieces } from './pieces.ts';
import { checkAccepted, checkedRequest, type TransitionOptions } from './request.ts';
import {
  type AppliedBatch,
  type BatchAttempt,
  costOf,
  isOfTransactions,
  resultOf,
} from './result.ts';
import {
  batchName,
  checkNoOtherRequest,
  checkSameVersion,
  idName,
  type TicketKeeper,
  ticketTerms,
} from './tickets.ts';
import { explainTimeout, type WriteDeadline, watchDeadline } from './write-deadline.ts';
import { asWriteError, type WriteFate } from './write-error.ts';

export type { AppliedBatch, ApplyProgress, TicketKeeper, TransitionOptions };

/** A writer also chooses the size of its orders, and limits its bulk batches. */
type BatchOptions = TransitionOptions &
  Pick<OrderRequest, 'concurrentCount' | 'fuelMax' | 'onFuel' | 'onOrdered'> & {
    readonly bulkSlots?: Semaphore;
  };

export async function applyBatch(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch | null,
  options: BatchOptions,
): Promise<AppliedBatch> {
  // An earlier call may have applied the batch.
  const fate = { isInDoubt: options.id !== undefined };
  try {
    const each = checkedRequest(batch, options);
    fate.isInDoubt ||= options.tickets !== undefined;
    const named = batch && { cid: blobCid(batch.bytes), bytes: batch.bytes.length };
    const work = { table, batch, each, named };
    const apply = options.id === undefined ? applyOnce : applyWithId;
    return await withinDeadline(session, options, (timed) => apply(timed, work, options, fate));
  } catch (error) {
    throw asWriteError(error, fate.isInDoubt);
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
  const settled = (): void => {
    fate.isInDoubt = false;
  };
  try {
    checkIdFits(id, each === null && !options.isEdit ? batch : null);
  } catch (error) {
    settled();
    throw error;
  }
  assert(id !== undefined && batch !== null, 'an id that fits has a batch');
  const name = idName(session.account, table, id);
  const request = requestOf(session, work, options);
  const earlier = await tickets?.get(name);
  if (tickets !== undefined)
    await checkNoOtherRequest(session, tickets, { ...request, own: earlier, settled });
  const firstSentMs = Math.min(options.firstSentMs ?? beganMs, earlier?.firstSentMs ?? beganMs);
  const attempts = await sendWithId(session, {
    ...options,
    id,
    table,
    batch,
    ticketMs: earlier?.firstSentMs,
    check: (head) => checkAccepted(session, head, options),
    keep: (ticket) => tickets?.set(name, { ...ticket, ...request, firstSentMs }),
    settled,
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
  const settled = (): void => {
    fate.isInDoubt = false;
  };
  const earlier = await tickets?.get(request.batch);
  if (tickets !== undefined)
    await checkNoOtherRequest(session, tickets, { ...request, own: earlier, settled });
  if (earlier === undefined) settled();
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
    send: async (batch, ticket, own) => {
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
        sendAnew(session, part, terms, { earlier: ticket, store: storePiece, fate: own })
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
  const hooks: SendHooks = {
    keep: async (ticket) => {
      await store(ticket);
      fate.isInDoubt = true;
    },
    settled: () => {
      fate.isInDoubt = false;
    },
  };
  hooks.settled();
  const isRetry = earlier !== undefined;
  const attempts = await sendUntilDecided(session, work, { ...options, ...hooks, isRetry });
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

/** Each attempt after the first follows a proof that the one before has failed. */
async function sendUntilDecided(
  session: TableSession,
  work: NamedWork,
  options: AttemptOptions,
): Promise<readonly BatchAttempt[]> {
  const { table, batch, each } = work;
  const isWriter = options.concurrentCount !== undefined;
  const check = (head: TableHead): void => checkAccepted(session, head, options);
  const attempts: BatchAttempt[] = [];
  let isOrder = batch !== null && each === null && !options.isEdit;
  const isChosen = isWriter && (batch!.count > 1 || options.fuelMax !== undefined);
  let { budget, fuelMax } = options;
  if (isOrder && !isChosen && !isLikelySmall(batch!)) fuelMax = guessedFuel(batch!, options.fuel);
  for (let tries = 0; ; tries++) {
    const mayResend = (code: string | null): boolean =>
      tries < resendCountMax &&
      isWorthResending(code, options) &&
      (isWriter || code === 'TABLE_OTHER_PROGRAM');
    const sent = isOrder
      ? await sendOrder(session, { ...options, budget, fuelMax, table, batch: batch!, check })
      : null;
    const release = sent ? undefined : await options.bulkSlots?.take(session.signal);
    const attempt =
      sent ?? (await sendInBulk(session, work, { ...options, budget }, mayResend).finally(release));
    if (attempt === 'as-order') {
      isOrder = true;
      continue;
    }
    if (attempt === null) continue;
    attempts.push(attempt);
    const code = failureCodeOf(attempt.proved);
    if (code === null) return attempts;
    options.settled();
    budget &&= budget - (sent?.proved.order.cost.work ?? 0n);
    // The order has exceeded limits that its caller did not choose. A writer splits it instead.
    const isTooBig = code === notSmallCode || (code === 'TABLE_BUDGET' && budget === undefined);
    const mayGrow = sent !== null && !isOfTransactions(sent.proved);
    if (mayGrow && isTooBig && !(isWriter && batch!.count > 1)) {
      isOrder = sent.mayBeLarge === true && fuelMax === undefined;
      fuelMax = guessedFuel(batch!, options.fuel);
    } else if (!mayResend(code)) return attempts;
  }
}

/** Sends no transactions. Lines that fit into an order get here only if the program has been replaced. */
async function sendInBulk(
  session: TableSession,
  work: NamedWork,
  options: AttemptOptions,
  mayResend: (code: string) => boolean,
): Promise<BatchAttempt | 'as-order' | null> {
  const { head, entry } = await currentEntry(session, work, options);
  if (entry === 'step') return sendBulk(session, { ...work, head }, options, mayResend);
  checkFitsOneOrder(work.batch!);
  if (mayResend('TABLE_OTHER_PROGRAM')) return 'as-order';
  throw new TableError('TABLE_OTHER_PROGRAM', `the program of ${head.name} has been replaced`);
}
