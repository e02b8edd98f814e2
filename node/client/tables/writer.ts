/**
 * Packs the messages of concurrent callers into orders, and gives each caller its own outcome.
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
 * slow line.
 */
import { assert } from '../../../protocol/assert.ts';
import { joinBytes } from '../../../protocol/bytes.ts';
import { placesOf } from '../../../protocol/ledger/tables/order-store.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import {
  notSmallCode,
  orderBytesMax,
  orderFuelMax,
} from '../../../protocol/table/order-formats.ts';
import { bytesOfLines } from '../../../protocol/table/row.ts';
import { wait } from '../../base/async.ts';
import { Deque } from '../../base/deque.ts';
import { checkedKey, checkedValue, type TableMessage } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { AppliedBatch } from './apply.ts';
import { type FailureRate, failureRate, inParts, isolatingParts } from './culprits.ts';
import { declaredFuel, isLikelySmall, type LargeSize, largeSize } from './large-size.ts';
import { checkCall } from './options.ts';
import type { OrderRequest } from './order.ts';
import { type OrderSize, orderSize } from './order-size.ts';
import { type SendWindow, sendWindow } from './send-window.ts';
import { checkDeadline, type WriteDeadline, watchDeadline } from './write-deadline.ts';
import { asWriteError } from './write-error.ts';

/** The orders that one writer has under way: in all, and of those that are not full. */
export const writerOrderCountMax = 128;
const partialCountMax = 4;
/** The places in the table's queue from which no further pack is begun. A writer can get 768 (Z120). */
const placeCountMax = 720;
/** A shorter order does not count in the window, which saves the requests that tell when it leaves. */
const unpacedBytesMax = 1_024;
/** The number of unsent messages from which `ready` waits, by the size of the network's orders. */
const queuedCountMax = { small: 4_096, large: 16_384 };
/** How often, and after how many milliseconds, missing refusals are requested again. */
const refusalRetries = { count: 10, ms: 1_000 };

/** The failures that a smaller order avoids. */
const tooLargeCodes: readonly string[] = [notSmallCode, 'TABLE_BUDGET'];
/** The failures that every part of an order would have too. */
const tableWideCodes = /^TABLE_(NOT_WRITER|NO_PROGRAM|OTHER_PROGRAM|DELETED|CANCELLED|NOT_STORED)$/;

/** The verified outcome of one message. */
export type WriteOutcome = {
  /** The version of the table that its order is part of. */
  readonly version: number;
  /** Why the program refused the message, which then had no effect; otherwise null. */
  readonly refusal: string | null;
  /** A file for `anwansi verify`. It covers the whole order, but has only a hash of the messages. */
  readonly receipt: Uint8Array;
};

/** Sends the messages of any number of concurrent callers to one table. */
export type TableWriter = {
  /**
   * Rejects with a {@link WriteError}. Messages of concurrent calls are applied in any order.
   * @param options - Default: those of the writer.
   */
  readonly send: (
    message: Pick<TableMessage, 'key' | 'message'>,
    options?: WriteDeadline,
  ) => Promise<WriteOutcome>;
  /** Resolves when few messages are queued. Await it before each `send` that you do not await. */
  readonly ready: () => Promise<void>;
  /** Refuses further messages, and resolves when all earlier ones have their outcome. */
  readonly close: () => Promise<void>;
};

type PackOptions = Pick<OrderRequest, 'fuelMax' | 'onFuel' | 'onOrdered' | 'concurrentCount'> &
  Pick<WriteDeadline, 'signal'>;

export type WriterParts = {
  /** Whether the network has large orders, and the table's number of pages, as far as is known. */
  readonly isLarge: () => boolean;
  readonly pages: () => number;
  /** A batch of several messages must go as an order. Errors say whether it may have been applied. */
  readonly apply: (bytes: Uint8Array, count: number, options: PackOptions) => Promise<AppliedBatch>;
  /** Fetches the refusals of a batch again. */
  readonly refusalsOf: (applied: AppliedBatch) => Promise<AppliedBatch['refusals']>;
  /** Makes the error for a message whose deadline has passed. */
  readonly explain: (reason: unknown) => Promise<unknown>;
  readonly signal: AbortSignal;
  /** A monotonic clock in milliseconds. */
  readonly now?: () => number;
  /** For each message that has none of its own. */
  readonly deadline?: WriteDeadline;
};

type QueuedMessage = {
  readonly line: Uint8Array;
  readonly hasDeadline: boolean;
  readonly resolve: (outcome: WriteOutcome) => void;
  readonly reject: (error: unknown) => void;
  /** Set once its caller has stopped waiting. The message is then never sent again. */
  isAbandoned: boolean;
  /** Set while the message is in an order. Call it after abandoning the message. */
  leaveOrder: (() => void) | null;
};
type WriterPack = readonly QueuedMessage[];
/** With `fuelMin`, the pack goes as a large order, and each message is expected to use at least that. */
type SizedPack = { readonly pack: WriterPack; readonly fuelMin?: number | undefined };

/** What a writer has learned, and what it has under way. */
type WriterState = {
  readonly parts: WriterParts;
  readonly queue: Deque<QueuedMessage>;
  /** The parts of failed packs. They go before the queue. */
  readonly resends: Deque<SizedPack>;
  readonly small: OrderSize;
  readonly large: LargeSize;
  readonly failures: FailureRate;
  readonly window: SendWindow;
  readonly running: Record<'all' | 'partial' | 'trials' | 'places', number>;
  /** Asks for another look at the queue. */
  readonly schedule: () => void;
};

/** Sends the next pack. Returns false if there is none, or if it has to wait. */
function startPack(writer: WriterState): boolean {
  const { parts, queue, resends, running, window } = writer;
  const isLarge = parts.isLarge();
  const size = isLarge ? writer.large : writer.small;
  const bytesMax = isLarge ? Math.min(largeOrderLimits.bytes, window.orderBytes()) : orderBytesMax;
  if (running.all >= writerOrderCountMax) return false;
  if (isLarge && (running.places >= placeCountMax || !window.hasRoom(bytesMax))) return false;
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
  const { pack, bytes } = takePack(queue, running.trials === 0 ? target : proven, bytesMax);
  if (pack.length === 0) return false;
  const isPartial = pack.length < target && bytes <= (isLarge ? bytesMax / 2 : bytesMax);
  if (!isPartial || running.partial < partialCountMax)
    return start({ pack }, isPartial, pack.length > proven);
  queue.unshift(pack);
  return false;
}

/** Gives each message of a pack its outcome, or arranges for it to be sent again. */
async function deliver(writer: WriterState, { pack: given, fuelMin }: SizedPack): Promise<void> {
  const { parts, large, failures } = writer;
  const pack = given.filter(({ isAbandoned }) => !isAbandoned);
  const { length: count } = pack;
  if (count === 0) return;
  const isLarge = parts.isLarge();
  const size = isLarge ? large : writer.small;
  const bytes = joinBytes(pack.map(({ line }) => line));
  const fuel = Math.max(fuelMin ?? 0, large.fuel());
  const fitsSmall = isLikelySmall({ bytes, count }, { fuel, fanOut: size.fanOut() });
  const isSmall = !isLarge || (fitsSmall && fuelMin === undefined);
  const fuelMax = isSmall ? undefined : declaredFuel(count, fuel);
  // Without a price, a receipt does not show the fuel.
  let used = count * fuel;
  const onFuel = (measured: number): void => {
    used = measured;
  };
  try {
    const applied = await sendPack(writer, pack, bytes, { fuelMax, onFuel });
    size.succeeded(count, applied.messages);
    large.measured(count, used);
    failures.ended(count, false);
    await report(parts, pack, applied);
  } catch (error) {
    if (count === 1 || !isWorthSplitting(error)) {
      for (const { reject } of pack) reject(error);
      return;
    }
    for (const message of pack) message.leaveOrder = null;
    // A loop and a lack of fuel look alike: both use up what the order has declared.
    const lacksFuel =
      isLarge && error.code === notSmallCode && 2 * used >= (fuelMax ?? orderFuelMax);
    const isTooLarge = tooLargeCodes.includes(error.code) && !lacksFuel;
    if (isTooLarge && isLarge && isSmall) writer.resends.push({ pack, fuelMin: fuel });
    else if (isTooLarge) {
      size.exceeded(count);
      writer.queue.unshift(pack);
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

export function openWriter(parts: WriterParts): TableWriter {
  const writer: WriterState = {
    parts,
    queue: new Deque(),
    resends: new Deque(),
    small: orderSize(),
    large: largeSize(parts.pages),
    failures: failureRate(),
    window: sendWindow(parts.now),
    running: { all: 0, partial: 0, trials: 0, places: 0 },
    schedule: () => schedule(),
  };
  const { queue, resends, running } = writer;
  const waiting = { ready: [] as (() => void)[], close: [] as (() => void)[] };
  let isScheduled = false;
  let isClosed = false;

  const isReady = (): boolean =>
    queue.length < queuedCountMax.small || (queue.length < queuedCountMax.large && parts.isLarge());
  const pump = (): void => {
    isScheduled = false;
    for (let hasStarted = true; hasStarted; ) hasStarted = startPack(writer);
    const waitingCount = queue.length + resends.length;
    assert(waitingCount === 0 || running.all > 0, 'a waiting message has an order to wait for');
    if (isReady()) for (const wake of waiting.ready.splice(0)) wake();
    if (running.all === 0) for (const wake of waiting.close.splice(0)) wake();
  };
  /** Calls that are made together go into one order. */
  const schedule = (): void => {
    if (!isScheduled) queueMicrotask(pump);
    isScheduled = true;
  };

  const enqueue: TableWriter['send'] = (given, options) => {
    if (isClosed) throw new TableError('TABLE_WRITER_CLOSED', 'the writer was closed');
    checkCall('a line of a batch', given);
    checkCall('writer.send', options);
    const { key, message } = given;
    const line = bytesOfLines([`[${checkedKey(key, 1)},${checkedValue(message, key, 1)}]`]);
    const { timeoutMs = parts.deadline?.timeoutMs, signal = parts.deadline?.signal } =
      options ?? {};
    checkDeadline({ timeoutMs });
    schedule();
    return queueMessage(parts, queue, line, { timeoutMs, signal });
  };
  const waitFor = (event: keyof typeof waiting): Promise<void> =>
    new Promise((resolve) => {
      waiting[event].push(resolve);
      schedule();
    });
  return {
    send: (message, options) => {
      try {
        return enqueue(message, options);
      } catch (error) {
        return Promise.reject(asWriteError(error, false));
      }
    },
    ready: async () => (isReady() ? undefined : waitFor('ready')),
    close: () => {
      isClosed = true;
      return waitFor('close');
    },
  };
}

/** Puts a message into the queue, and returns its outcome. */
function queueMessage(
  { explain }: WriterParts,
  queue: Deque<QueuedMessage>,
  line: Uint8Array,
  deadline: WriteDeadline,
): Promise<WriteOutcome> {
  const hasDeadline = (deadline.timeoutMs ?? deadline.signal) !== undefined;
  let unwatch = (): void => {};
  const outcome = new Promise<WriteOutcome>((resolve, reject) => {
    const queued: QueuedMessage = {
      line,
      hasDeadline,
      resolve,
      reject: (error) => {
        if (!queued.isAbandoned) reject(error);
      },
      isAbandoned: false,
      leaveOrder: null,
    };
    queue.push(queued);
    if (!hasDeadline) return;
    unwatch = watchDeadline(deadline, (reason) => {
      const isInOrder = queued.leaveOrder !== null;
      queued.isAbandoned = true;
      queued.leaveOrder?.();
      void explain(reason).then((error) => reject(asWriteError(error, isInOrder)));
    });
  });
  return hasDeadline ? outcome.finally(unwatch) : outcome;
}

/**
 * A message that is too long for an order is alone, and goes as a bulk batch.
 * @returns `bytes` is Infinity if the next message did not fit.
 */
function takePack(
  queue: Deque<QueuedMessage>,
  countMax: number,
  bytesMax: number,
): { readonly pack: WriterPack; readonly bytes: number } {
  const pack: QueuedMessage[] = [];
  let bytes = 0;
  while (pack.length < countMax) {
    const next = queue.shift();
    if (next === undefined) break;
    if (next.isAbandoned) continue;
    bytes += next.line.length;
    if (bytes > bytesMax && pack.length > 0) {
      queue.unshift([next]);
      return { pack, bytes: Infinity };
    }
    pack.push(next);
  }
  return { pack, bytes: Math.min(bytes, bytesMax) };
}

/** Stops waiting for the order once all of its callers have. */
async function sendPack(
  { parts, running, window, schedule }: WriterState,
  pack: WriterPack,
  bytes: Uint8Array,
  options: Pick<PackOptions, 'fuelMax' | 'onFuel'>,
): Promise<AppliedBatch> {
  const stop = pack.every(({ hasDeadline }) => hasDeadline) ? new AbortController() : null;
  const leaveOrder = (): void => {
    if (pack.every(({ isAbandoned }) => isAbandoned)) stop?.abort();
  };
  for (const message of pack) message.leaveOrder = leaveOrder;
  const isLarge = parts.isLarge();
  const places = isLarge ? placesOf({ lines: bytes }) : 1;
  const leave = isLarge && bytes.length > unpacedBytesMax ? window.enter(bytes.length) : null;
  const onOrdered = (): void => {
    leave?.(true);
    schedule();
  };
  running.places += places;
  try {
    const applied = await parts.apply(bytes, pack.length, {
      ...options,
      concurrentCount: Math.min(writerOrderCountMax, Math.ceil(placeCountMax / places)),
      signal: stop?.signal,
      onOrdered: leave ? onOrdered : undefined,
    });
    leave?.(true);
    return applied;
  } finally {
    leave?.(false);
    running.places -= places;
  }
}

/** Without a proof of the failure, which is its receipt, sending again could apply a message twice. */
function isWorthSplitting(error: unknown): error is TableError {
  const isProved = error instanceof TableError && error.detail.receipt !== undefined;
  return isProved && !tableWideCodes.test(error.code);
}

async function report(
  { refusalsOf, signal }: WriterParts,
  pack: WriterPack,
  applied: AppliedBatch,
): Promise<void> {
  const { version, receipt, refused } = applied;
  let { refusals } = applied;
  try {
    for (let tries = 0; refusals === null && tries < refusalRetries.count; tries++)
      refusals = await wait(refusalRetries.ms, signal).then(() => refusalsOf(applied));
  } catch (error) {
    throw asWriteError(error, true);
  }
  // A program that is not written with our runtime can refuse without naming a line.
  const reasons = new Map(
    refusals?.map(({ line, reason }) => [pack.length === 1 ? 1 : line, reason]),
  );
  const namesOwnLines = [...reasons.keys()].every((line) => line && line <= pack.length);
  if (refusals === null || !namesOwnLines)
    throw asWriteError(
      new TableError(
        'TABLE_FATE_UNKNOWN',
        `version ${version} refused ${refused} of the order's ${pack.length} messages, but it is not known which`,
      ),
      true,
    );
  for (const [at, { resolve }] of pack.entries())
    resolve({ version, refusal: reasons.get(at + 1) ?? null, receipt });
}
