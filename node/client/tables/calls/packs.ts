/**
 * Sends the queue of a writer in orders, and gives each message its own outcome.
 *
 * An order costs about the same with one message as with many, so messages travel in *packs*. A full pack is
 * sent at once. Only a few packs that are not full are under way together, so the others fill while they wait.
 *
 * A failed order has no effect, so its messages are sent again after a proof of the failure. If the pack was
 * too large, they return to the queue, and `order-size.ts` chooses a smaller size. Otherwise its halves are
 * sent, until the message that caused the failure is alone.
 *
 * From rules 6, a pack can fill a large order. `large-size.ts` then chooses its size and its fuel, and
 * `culprits.ts` divides a failed pack in fewer steps than halving takes. `send-window.ts` sets the pace on a
 * slow line, and `backlog.ts` that for slow validators. `abandoned.ts` holds back retries, and
 * `overload.ts` decides which messages have too little time left.
 *
 * A transaction that fails does not fail its order, so a pack of transactions fails only for its size.
 */

import type Denque from 'denque';
import { assert } from '../../../../protocol/assert.ts';
import { joinBytes } from '../../../../protocol/bytes.ts';
import { placesOf } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  requestField,
  type SignedOutcome,
} from '../../../../protocol/receipt/table/signed-outcome.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderFuelMax,
} from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { textAt, textOfBytes } from '../../../../protocol/table/row.ts';
import type { FailureCause } from '../../../../protocol/table/transact/message.ts';
import { wait } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { type FailureRate, inParts, isolatingParts } from '../batches/culprits.ts';
import type { OrderSize } from '../batches/order-size.ts';
import type { TransitionOptions } from '../batches/request.ts';
import { type AppliedBatch, isFailure, type MessageOutcomes } from '../batches/result.ts';
import type { WriteDeadline } from '../order/deadline.ts';
import type { OrderRequest } from '../order/send.ts';
import { asWriteError } from '../order/write-error.ts';
import type { AbandonedOrders } from './abandoned.ts';
import type { WriterBacklog } from './backlog.ts';
import { hintsOfPack } from './hints.ts';
import type { OverloadGuard, TimedMessage } from './overload.ts';
import type { SendWindow } from './send-window.ts';
import { declaredFuel, isLikelySmall, type LargeSize } from './size.ts';

/**
 * The orders that one writer has under way: in all, and of those that are not full.
 * While a validator is down, a message that misses a group may lose a whole deadline.
 */
export const writerOrderCountMax = 128;
const partialCountMax = { usual: 4, seatDown: 12 };
/** The places in the table's queue from which no further pack is begun. A writer can get 768 (Z120). */
const placeCountMax = 720;
/** A shorter order does not count in the window, which saves the requests that tell when it leaves. */
const unpacedBytesMax = 1_024;
/** How often, and after how many milliseconds, missing refusals and replies are requested again. */
const outcomeRetries = { count: 10, ms: 1_000 };

/** The failures that a smaller order avoids. */
const tooLargeCodes: readonly string[] = [notSmallCode, 'TABLE_BUDGET'];
/** The failures that every part of an order would have too. */
const tableWideCodes = /^TABLE_(NOT_WRITER|NO_PROGRAM|OTHER_PROGRAM|DELETED|CANCELLED|NOT_STORED)$/;

/** The verified outcome of one message. */
export type WriteOutcome = {
  /** The version of the table that its order is part of. */
  readonly version: number;
  /** The message's line in its order, from 1. */
  readonly line: number;
  /** What a transaction has returned. Null for a step, and for a message without effect. */
  readonly reply: unknown;
  /** Why the message had no effect. Null only if it was applied. */
  readonly refusal: string | null;
  /** Whether the program refused the message, or how a transaction failed. Null if it was applied. */
  readonly cause: FailureCause | null;
  /** Set for a signed request, which can be refused although `refusal` is null. */
  readonly request?: SignedOutcome;
  /** Where a transaction failed, if a run on this computer has shown it. Null after `refuse`. */
  readonly source: string | null;
  /** A file for `anwansi verify`. It covers the whole order, but has only a hash of the messages. */
  readonly receipt: Uint8Array;
};

type PackOptions = Pick<
  OrderRequest,
  'fuelMax' | 'hints' | 'isLean' | 'onFuel' | 'onOrdered' | 'onProgress' | 'concurrentCount'
> &
  Pick<TransitionOptions, 'signal' | 'tickets'>;

export type WriterDeps = {
  /** Whether the network has large orders, and the table's number of pages, as far as is known. */
  readonly isLarge: () => boolean;
  readonly pages: () => number;
  /** Whether a validator is down, and the rules let a group wait for it. */
  readonly isSeatDown?: () => boolean;
  /** Whether the node says that the order with this tag is waiting or running. */
  readonly isQueued?: (tag: string) => Promise<boolean>;
  /** A batch of several messages must go as an order. Errors say whether it may have been applied. */
  readonly apply: (bytes: Uint8Array, count: number, options: PackOptions) => Promise<AppliedBatch>;
  /** Fetches the refusals and replies of a batch again. */
  readonly outcomesOf: (applied: AppliedBatch) => Promise<MessageOutcomes>;
  /** Adds source lines to the refusals of transactions that have failed. It never rejects. */
  readonly withSources: (applied: AppliedBatch) => Promise<AppliedBatch>;
  /** Makes the error for a message whose deadline has passed. */
  readonly explain: (reason: unknown) => Promise<unknown>;
  readonly signal: AbortSignal;
  /** A monotonic clock in milliseconds. */
  readonly now?: () => number;
  /** For each message that has none of its own. */
  readonly deadline?: WriteDeadline;
};

export type QueuedMessage = TimedMessage & {
  readonly line: Uint8Array;
  /** The byte that the order carries for it, or 0. */
  readonly hint: number;
  readonly hasDeadline: boolean;
  readonly resolve: (outcome: WriteOutcome) => void;
  readonly reject: (error: unknown) => void;
  /** Set as soon as it is known. The message may then still wait for its source line. */
  outcome: WriteOutcome | null;
  /** Set once its caller has stopped waiting. The message is then never sent again. */
  isAbandoned: boolean;
  /** Set while the message is in an order. Call it after abandoning the message. */
  leaveOrder: (() => void) | null;
};
type WriterPack = readonly QueuedMessage[];
/** With `fuelMin`, the pack goes as a large order, and each message is expected to use at least that. */
type SizedPack = { readonly pack: WriterPack; readonly fuelMin?: number | undefined };

/** What a writer has learned, and what it has under way. */
export type WriterState = {
  readonly deps: WriterDeps;
  readonly queue: Denque<QueuedMessage>;
  /** The parts of failed packs. They go before the queue. */
  readonly resends: Denque<SizedPack>;
  readonly small: OrderSize;
  readonly large: LargeSize;
  readonly failures: FailureRate;
  readonly window: SendWindow;
  readonly backlog: WriterBacklog;
  readonly abandoned: AbandonedOrders;
  readonly overload: OverloadGuard;
  /** `all` counts the orders, and a check of the abandoned ones. */
  readonly running: Record<'all' | 'partial' | 'trials' | 'places' | 'checks', number>;
  /** False once an order has failed because it declared less fuel than usual. */
  mayBeLean: boolean;
  /** Asks for another look at the queue. */
  readonly schedule: () => void;
};

/** Sends the next pack. Returns false if there is none, or if it has to wait. */
export function startPack(writer: WriterState): boolean {
  const { deps, queue, resends, running, window, backlog } = writer;
  const isLarge = deps.isLarge();
  const size = isLarge ? writer.large : writer.small;
  const bytesMax = isLarge ? Math.min(largeOrderLimits.bytes, window.orderBytes()) : orderBytesMax;
  if (writer.abandoned.hasOverdue()) {
    checkAbandoned(writer);
    return false;
  }
  trimQueue(queue, (message) => isWanted(writer, message));
  if (running.all >= writerOrderCountMax) return false;
  // A group that draws a stopped validator misses its deadline anyway, so it should be full.
  const isSeatDown = deps.isSeatDown?.() === true;
  const keepsUp = backlog.hasRoom() || isSeatDown;
  const hasRoom = running.places < placeCountMax && window.hasRoom(bytesMax) && keepsUp;
  if (isLarge && !hasRoom) return false;
  const start = (sized: SizedPack, isPartial = false, isTrial = false): true => {
    const count = (change: 1 | -1): void => {
      running.all += change;
      if (isPartial) running.partial += change;
      if (isTrial) running.trials += change;
    };
    count(1);
    assert(running.trials <= 1, 'only one order of an unproven size is under way');
    void deliver(writer, sized).then(() => {
      count(-1);
      writer.schedule();
    });
    return true;
  };
  if (resends.length > 0) return start(resends.shift()!);
  const target = Math.min(size.target(), writer.failures.countMax());
  const proven = Math.min(size.proven(), target);
  const { pack, bytes } = takePack(writer, running.trials === 0 ? target : proven, bytesMax);
  if (pack.length === 0) return false;
  const isPartial = pack.length < target && bytes <= (isLarge ? bytesMax / 2 : bytesMax);
  if (!isPartial || running.partial < partialCountMax[isSeatDown ? 'seatDown' : 'usual'])
    return start({ pack }, isPartial, pack.length > proven);
  putBack(queue, pack);
  return false;
}

/** Whether a message is still to be sent. One that has waited for too long is refused here. */
function isWanted({ deps, overload, queue }: WriterState, message: QueuedMessage): boolean {
  if (message.isAbandoned) return false;
  if (!overload.refuses(message, queue.length * message.line.length)) return true;
  const reason = 'the table cannot run the write in time, so it was refused and had no effect';
  const error = Object.assign(new TableError('TABLE_WRITE_TIMEOUT', reason), { overloaded: true });
  void deps.explain(error).then((explained) => message.reject(asWriteError(explained, false)));
  return false;
}

/** Returns a pack's messages to the front of the queue, in their order. */
function putBack(queue: Denque<QueuedMessage>, pack: readonly QueuedMessage[]): void {
  for (const message of pack.toReversed()) queue.unshift(message);
}

/** Removes messages from the front of the queue, until one is kept. */
function trimQueue(queue: Denque<QueuedMessage>, keeps: (message: QueuedMessage) => boolean): void {
  let next = queue.shift();
  while (next !== undefined && !keeps(next)) next = queue.shift();
  if (next !== undefined) queue.unshift(next);
}

/** Asks the node only while some caller waits, so that an idle writer lets its process end. */
function checkAbandoned({ queue, resends, abandoned, running, schedule }: WriterState): void {
  // Messages whose callers have left must not count as waiting.
  trimQueue(queue, ({ isAbandoned }) => !isAbandoned);
  for (let left = resends.length; left > 0; left--) {
    const next = resends.shift()!;
    if (next.pack.some(({ isAbandoned }) => !isAbandoned)) resends.push(next);
  }
  if (running.checks > 0 || queue.length + resends.length === 0) return;
  const count = (change: 1 | -1): void => {
    running.all += change;
    running.checks += change;
  };
  count(1);
  void abandoned.check().then(() => {
    count(-1);
    schedule();
  });
}

/** Gives each message of a pack its outcome, or arranges for it to be sent again. */
async function deliver(writer: WriterState, { pack: given, fuelMin }: SizedPack): Promise<void> {
  const { deps, large, failures } = writer;
  const pack = given.filter((message) => isWanted(writer, message));
  const { length: count } = pack;
  if (count === 0) return;
  const isLarge = deps.isLarge();
  const size = isLarge ? large : writer.small;
  const bytes = joinBytes(pack.map(({ line }) => line));
  const fuel = Math.max(fuelMin ?? 0, large.fuel());
  const fitsSmall = isLikelySmall({ bytes, count }, { fuel, fanOut: size.fanOut() });
  const isSmall = !isLarge || (fitsSmall && fuelMin === undefined);
  const fuelMax = isSmall ? undefined : declaredFuel(count, fuel);
  // Declared fuel lengthens the deadline that a group with a stopped validator has to wait out.
  const isLean = isLarge && isSmall && writer.mayBeLean && deps.isSeatDown?.() === true;
  // Without a price, a receipt does not show the fuel.
  let used = count * fuel;
  const onFuel = (measured: number): void => {
    used = measured;
  };
  try {
    const applied = await sendPack(writer, pack, bytes, { fuelMax, isLean, onFuel });
    size.succeeded(count, applied.messages);
    large.measured(count, used);
    failures.ended(count, false);
    await report(deps, pack, applied);
  } catch (error) {
    const wasTooLean = isLean && isLimitOfTransactions(error);
    if (wasTooLean) writer.mayBeLean = false;
    if ((count === 1 && !wasTooLean) || !isWorthSplitting(error)) {
      for (const { reject } of pack) reject(error);
      return;
    }
    for (const message of pack) message.leaveOrder = null;
    const hasSteps = error.detail.entry !== 'transact';
    // A step that loops and a lack of fuel look alike: both use up what the order has declared.
    const lacksFuel =
      hasSteps && isLarge && error.code === notSmallCode && 2 * used >= (fuelMax ?? orderFuelMax);
    const isTooLarge = tooLargeCodes.includes(error.code) && !lacksFuel;
    const needsLargeOrder = wasTooLean || (isTooLarge && hasSteps && isLarge && isSmall);
    if (needsLargeOrder) writer.resends.push({ pack, fuelMin: fuel });
    else if (isTooLarge) {
      size.exceeded(count);
      putBack(writer.queue, pack);
    } else if (isLarge) {
      failures.ended(count, !lacksFuel);
      const countMax = Math.min(count, failures.countMax());
      for (const part of isolatingParts(pack, error.detail).flatMap((one) =>
        inParts(one, countMax),
      ))
        writer.resends.push({ pack: part, fuelMin: lacksFuel ? large.lacked(fuel) : fuelMin });
    } else {
      const halves = inParts(pack, Math.ceil(count / 2));
      await Promise.all(halves.map((half) => deliver(writer, { pack: half })));
    }
  }
}

/**
 * A message that is too long for an order is alone, and goes as a bulk batch.
 * @returns `bytes` is Infinity if the next message did not fit.
 */
function takePack(
  writer: WriterState,
  countMax: number,
  bytesMax: number,
): { readonly pack: WriterPack; readonly bytes: number } {
  const { queue, overload } = writer;
  const pack: QueuedMessage[] = [];
  let bytes = 0;
  let hintBytes = 0;
  while (pack.length < countMax) {
    const next = queue.shift();
    if (next === undefined) break;
    if (!isWanted(writer, next)) continue;
    if (!overload.hasTime(next, bytes + next.line.length, pack.length === 0)) {
      queue.unshift(next);
      break;
    }
    bytes += next.line.length;
    if (next.hint !== 0) hintBytes = pack.length + 1;
    if (bytes + hintBytes > bytesMax && pack.length > 0) {
      queue.unshift(next);
      return { pack, bytes: Infinity };
    }
    pack.push(next);
  }
  return { pack, bytes: Math.min(bytes, bytesMax) };
}

/** Stops waiting for the order once all of its callers have. */
async function sendPack(
  { deps, running, window, backlog, abandoned, overload, schedule }: WriterState,
  pack: WriterPack,
  bytes: Uint8Array,
  options: Pick<PackOptions, 'fuelMax' | 'isLean' | 'onFuel'>,
): Promise<AppliedBatch> {
  const stop = pack.every(({ hasDeadline }) => hasDeadline) ? new AbortController() : null;
  let abandon: (() => void) | null = null;
  const leaveOrder = (): void => {
    if (!pack.every(({ isAbandoned }) => isAbandoned)) return;
    abandon?.();
    stop?.abort();
  };
  for (const message of pack) message.leaveOrder = leaveOrder;
  const isLarge = deps.isLarge();
  const hints = hintsOfPack(pack);
  const places = isLarge ? placesOf({ lines: bytes, hints }) : 1;
  const leave = isLarge && bytes.length > unpacedBytesMax ? window.enter(bytes.length) : null;
  const onOrdered = (): void => {
    leave?.(true);
    schedule();
  };
  const ends = [backlog.enter(bytes.length), overload.enter(bytes.length)];
  let isApplied = false;
  running.places += places;
  try {
    const applied = await deps.apply(bytes, pack.length, {
      ...options,
      hints,
      concurrentCount: Math.min(writerOrderCountMax, Math.ceil(placeCountMax / places)),
      signal: stop?.signal,
      onProgress: (progress) => {
        if (progress.stage === 'sending') abandon = abandoned.enter(progress.tag);
      },
      onOrdered: leave ? onOrdered : undefined,
    });
    isApplied = true;
    return applied;
  } finally {
    abandon = null;
    leave?.(isApplied);
    for (const end of ends) end(isApplied);
    running.places -= places;
  }
}

function isLimitOfTransactions(error: unknown): boolean {
  return (
    isWorthSplitting(error) &&
    tooLargeCodes.includes(error.code) &&
    error.detail.entry === 'transact'
  );
}

/** Without a proof of the failure, which is its receipt, sending again could apply a message twice. */
function isWorthSplitting(error: unknown): error is TableError {
  const isProved = error instanceof TableError && error.detail.receipt !== undefined;
  return isProved && !tableWideCodes.test(error.code);
}

async function report(
  { outcomesOf, withSources, signal }: WriterDeps,
  pack: WriterPack,
  applied: AppliedBatch,
): Promise<void> {
  const { version, receipt, refused } = applied;
  let outcomes: MessageOutcomes = applied;
  try {
    for (let tries = 0; outcomes.refusals === null && tries < outcomeRetries.count; tries++)
      outcomes = await wait(outcomeRetries.ms, signal).then(() => outcomesOf(applied));
  } catch (error) {
    throw asWriteError(error, true);
  }
  // A program that is not written with our runtime can refuse without naming a line, or name another row's.
  const refusals = new Map(
    outcomes.refusals?.map((one) => [pack.length === 1 ? 1 : one.line, one]),
  );
  const lines = pack.map(({ line }) => textOfBytes(line));
  const namesOwnLines = [...refusals].every(
    ([line, { key }]) => line && line <= pack.length && textAt(lines[line - 1]!) === key,
  );
  if (outcomes.refusals === null || !namesOwnLines) {
    const unknown =
      outcomes.replies === null ? 'their outcomes could not be fetched' : 'it is not known which';
    const message = `version ${version} refused ${refused} of the order's ${pack.length} messages, but ${unknown}`;
    throw asWriteError(new TableError('TABLE_FATE_UNKNOWN', message), true);
  }
  const replies = new Map(outcomes.replies?.map(({ line, reply }) => [line, reply]));
  for (const [at, message] of pack.entries()) {
    const line = at + 1;
    const refusal = refusals.get(line);
    message.outcome = {
      version,
      line,
      reply: replies.get(line) ?? null,
      refusal: refusal?.reason ?? null,
      cause: refusal ? (refusal.cause ?? 'refused') : null,
      ...requestField(lines[at]!, replies.get(line)),
      source: null,
      receipt,
    };
    if (!refusal || !isFailure(refusal)) message.resolve(message.outcome);
  }
  if (!outcomes.refusals.some(isFailure)) return;
  const explained = await withSources({ ...applied, ...outcomes });
  for (const { line, source = null } of explained.refusals!.filter(isFailure)) {
    const { resolve, outcome } = pack[line! - 1]!;
    resolve({ ...outcome!, source });
  }
}
