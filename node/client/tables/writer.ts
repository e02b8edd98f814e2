/**
 * Packs the messages of concurrent callers into orders, and gives each caller its own outcome.
 *
 * An order costs about the same with one message as with many. A full order is sent at once. Only a few
 * orders that are not full are under way together, so the others fill while they wait. A failed order has
 * no effect, so after a proof of the failure its halves are sent again, until the cause is alone.
 */
import { joinBytes } from '../../../protocol/bytes.ts';
import { notSmallCode, orderBytesMax } from '../../../protocol/table/order-formats.ts';
import { bytesOfLines } from '../../../protocol/table/row.ts';
import { wait } from '../../base/async.ts';
import { checkedKey, checkedValue, type TableMessage } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { AppliedBatch } from './apply.ts';
import { orderSize } from './order-size.ts';
import { asWriteError } from './write-error.ts';

/** The orders that one writer has under way: in all, and of those that are not full. */
export const writerOrderCountMax = 128;
const partialCountMax = 4;
/** The number of unsent messages from which `ready` waits. */
const queuedCountMax = 4_096;
/** How often, and after how many milliseconds, missing refusals are requested again. */
const refusalRetries = { count: 10, ms: 1_000 };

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
  /** Rejects with a {@link WriteError}. Messages of concurrent calls are applied in any order. */
  readonly send: (message: Pick<TableMessage, 'key' | 'message'>) => Promise<WriteOutcome>;
  /** Resolves when few messages are queued. Await it before each `send` that you do not await. */
  readonly ready: () => Promise<void>;
  /** Refuses further messages, and resolves when all earlier ones have their outcome. */
  readonly close: () => Promise<void>;
};

export type WriterParts = {
  /** A batch of several messages must go as an order. Errors say whether it may have been applied. */
  readonly apply: (bytes: Uint8Array, count: number) => Promise<AppliedBatch>;
  /** Fetches the refusals of a batch again. */
  readonly refusalsOf: (applied: AppliedBatch) => Promise<AppliedBatch['refusals']>;
  readonly signal: AbortSignal;
};

type QueuedMessage = {
  readonly line: Uint8Array;
  readonly resolve: (outcome: WriteOutcome) => void;
  readonly reject: (error: unknown) => void;
  next: QueuedMessage | null;
};

export function openWriter(parts: WriterParts): TableWriter {
  const size = orderSize();
  const running = { all: 0, partial: 0 };
  const queue = {
    first: null as QueuedMessage | null,
    last: null as QueuedMessage | null,
    count: 0,
  };
  const waiting = { ready: [] as (() => void)[], close: [] as (() => void)[] };
  let isScheduled = false;
  let isClosed = false;

  /** Returns the number of messages in all rounds, or null unless the pack succeeded as one order. */
  const deliver = async (pack: readonly QueuedMessage[]): Promise<number | null> => {
    try {
      const applied = await parts.apply(joinBytes(pack.map(({ line }) => line)), pack.length);
      size.succeeded(pack.length, applied.messages);
      await report(parts, pack, applied);
      return applied.messages;
    } catch (error) {
      if (pack.length === 1 || !isWorthSplitting(error)) {
        for (const { reject } of pack) reject(error);
        return null;
      }
      const half = Math.ceil(pack.length / 2);
      const [one, other] = await Promise.all([pack.slice(0, half), pack.slice(half)].map(deliver));
      if (one && other && [notSmallCode, 'TABLE_BUDGET'].includes(error.code))
        size.exceeded(pack.length, one + other);
      return null;
    }
  };

  const pump = (): void => {
    isScheduled = false;
    while (queue.first !== null && running.all < writerOrderCountMax) {
      const countMax = size.count();
      const pack = nextPack(queue.first, countMax);
      const partial = Number(pack.length < countMax && pack.length === queue.count);
      if (running.partial + partial > partialCountMax) break;
      queue.first = pack.at(-1)!.next;
      queue.count -= pack.length;
      pack.at(-1)!.next = null;
      running.all += 1;
      running.partial += partial;
      void deliver(pack).then(() => {
        running.all -= 1;
        running.partial -= partial;
        schedule();
      });
    }
    if (queue.count < queuedCountMax) for (const wake of waiting.ready.splice(0)) wake();
    if (running.all === 0) for (const wake of waiting.close.splice(0)) wake();
  };
  /** Calls that are made together go into one order. */
  const schedule = (): void => {
    if (!isScheduled) queueMicrotask(pump);
    isScheduled = true;
  };

  const enqueue = ({ key, message }: TableMessage): Promise<WriteOutcome> => {
    if (isClosed) throw new TableError('TABLE_WRITER_CLOSED', 'the writer was closed');
    const line = bytesOfLines([`[${checkedKey(key, 1)},${checkedValue(message, key, 1)}]`]);
    return new Promise((resolve, reject) => {
      const queued = { line, resolve, reject, next: null };
      if (queue.first === null) queue.first = queued;
      else queue.last!.next = queued;
      queue.last = queued;
      queue.count += 1;
      schedule();
    });
  };
  const waitFor = (event: keyof typeof waiting): Promise<void> =>
    new Promise((resolve) => {
      waiting[event].push(resolve);
      schedule();
    });
  return {
    send: (message) => {
      try {
        return enqueue(message);
      } catch (error) {
        return Promise.reject(asWriteError(error, false));
      }
    },
    ready: async () => (queue.count < queuedCountMax ? undefined : waitFor('ready')),
    close: () => {
      isClosed = true;
      return waitFor('close');
    },
  };
}

/** A message that is too long for an order is alone, and goes as a bulk batch. */
function nextPack(first: QueuedMessage, countMax: number): readonly QueuedMessage[] {
  const pack = [first];
  let bytes = first.line.length;
  for (let one = first.next; one !== null && pack.length < countMax; one = one.next) {
    bytes += one.line.length;
    if (bytes > orderBytesMax) break;
    pack.push(one);
  }
  return pack;
}

/** Only the error of a proved failure has a receipt. */
function isWorthSplitting(error: unknown): error is TableError {
  const isProved = error instanceof TableError && error.detail.receipt !== undefined;
  return isProved && !tableWideCodes.test(error.code);
}

async function report(
  { refusalsOf, signal }: WriterParts,
  pack: readonly QueuedMessage[],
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
  if (refusals === null || [...reasons.keys()].some((line) => !line || line > pack.length))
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
