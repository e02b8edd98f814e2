/**
 * Takes a batch from its writer to its transition record. The public API is in `../tables.ts`.
 *
 * A batch is atomic. It is checked before anything is paid, and then goes by one of three routes:
 *
 * - A short batch travels inside its transaction, as an *order* (`order.ts`). A *large order* declares its fuel.
 * - A *bulk batch* is uploaded first, with fuel and budget from a local sample (`bulk.ts`). A short batch for a
 *   step takes this route only after a proof that it was too big for an order (`attempts.ts`).
 * - Transactions never go in bulk. On request, a long batch of them goes in *pieces* (`pieces.ts`).
 *
 * Each attempt has a *tag*, by which its record is found, or proved not to exist. A *ticket* with that tag is
 * stored before the attempt is sent, so that an interrupted writer can find out what happened (`tickets.ts`).
 * An *id* derives the tags from an idempotency key (`ids.ts`).
 *
 * The rules are in spec/protocol/table.md.
 */

import { assert } from '../../../../protocol/assert.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import type { Semaphore } from '../../../base/async.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import type { PackOptions } from '../calls/queue.ts';
import { checkAccepted, checkFitsOneOrder, entryFor, type TableEntry } from '../entry.ts';
import { withSources } from '../local/sources.ts';
import { explainTimeout, type WriteDeadline, watchDeadline } from '../order/deadline.ts';
import { type WriteResult, writeError } from '../order/outcome.ts';
import { failureCodeOf, namesBatch } from '../read/outcomes.ts';
import { provedHead } from '../read/read.ts';
import { type TableSession, withSignal } from '../session.ts';
import type { BatchTicket } from '../write-types.ts';
import { type AttemptOutcome, firstAttempt, nextAttempt, type WriteAttempt } from './attempts.ts';
import { type NamedWork, nameOfBatch, type SendHooks, sendBulk } from './bulk.ts';
import { WriteFate } from './fate.ts';
import { followBatch } from './follow.ts';
import { checkIdFits, sendWithId } from './ids.ts';
import {
  type BatchOrder,
  guessedFuel,
  isLikelySmall,
  orderOutcome,
  sendBatchOrder,
} from './order.ts';
import { applyInPieces } from './pieces.ts';
import { checkedRequest, type GuardedOptions } from './request.ts';
import { type AppliedBatch, type BatchAttempt, costOf, resultOf } from './result.ts';
import {
  batchName,
  checkNoOtherRequest,
  checkSameVersion,
  idName,
  ticketTerms,
} from './tickets.ts';

/** A writer also chooses the size of its orders, and limits its bulk batches. */
type BatchOptions = GuardedOptions & Pick<BatchOrder, 'pack'> & { readonly bulkSlots?: Semaphore };

export async function applyBatch(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch | null,
  options: GuardedOptions,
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
    throw writeError(error, fate.mayBeApplied);
  }
}

/** Applies the messages that a writer has packed, with no ticket and no source lines. It never rejects. */
export async function applyPack(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch,
  options: BatchOptions & { readonly pack: PackOptions },
): Promise<WriteResult<AppliedBatch>> {
  const fate = new WriteFate({ hasId: false });
  const work = { table, batch, each: null, named: null };
  const sending = { ...options, fate, keep: () => {}, isRetry: false, caller: 'writer' } as const;
  try {
    const value = await withinDeadline(session, options.pack, async (timed) => {
      const attempts = await sendUntilDecided(timed, work, sending);
      return resultOf(timed, table, attempts.at(-1)!.proved, batch);
    });
    return { kind: 'applied', value };
  } catch (error) {
    return { kind: fate.mayBeApplied ? 'unknown' : 'no-effect', error };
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
    keep: (ticket) => tickets?.set(name, { ...ticket, ...request, firstSentMs }),
    fate,
  });
  const applied = await reportOf(session, work, attempts);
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
  return { ...(await reportOf(session, work, [{ proved, price: null }])), resumed: true };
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
    caller: 'direct',
  });
  return reportOf(session, work, attempts);
}

async function reportOf(
  session: TableSession,
  { table, batch }: NamedWork,
  attempts: readonly BatchAttempt[],
): Promise<AppliedBatch> {
  const cost = await costOf(session, table, attempts);
  const applied = await resultOf(session, table, attempts.at(-1)!.proved, batch, cost);
  return withSources(session, table, applied);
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

type AttemptOptions = BatchOptions &
  SendHooks &
  Pick<WriteAttempt, 'caller'> & { readonly isRetry: boolean };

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

function firstAttemptOf({ batch, each }: NamedWork, options: AttemptOptions): WriteAttempt {
  const { caller, pack, budget } = options;
  const messageCount = batch?.count ?? 0;
  const prefersOrder = batch !== null && each === null && !options.isEdit;
  const largeFuelMax = prefersOrder ? guessedFuel(batch, options.fuel) : undefined;
  const isChosen = caller === 'writer' && (messageCount > 1 || pack?.fuelMax !== undefined);
  const startsLarge = prefersOrder && !isChosen && !isLikelySmall(batch.bytes.length, batch.count);
  const fuelMax = startsLarge ? largeFuelMax : pack?.fuelMax;
  return firstAttempt({
    caller,
    budget,
    isProgramPinned: options.program !== undefined,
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
  const sent = await sendBatchOrder(session, { ...options, table, batch }, attempt);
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
  const named = (batch === work.batch && work.named) || nameOfBatch(batch);
  const sent = await sendBulk(session, { ...work, head, batch, named }, { ...options, budget });
  return sent instanceof TableError
    ? { outcome: { kind: 'bulk-ended', code: sent.code }, error: sent }
    : { outcome: { kind: 'bulk-ended', code: failureCodeOf(sent.proved) }, ended: sent };
}
