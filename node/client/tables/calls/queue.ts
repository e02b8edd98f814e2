/** Queues the messages of concurrent callers for one table. `packs.ts` sends the queue in orders. */

import Denque from 'denque';
import { assert } from '../../../../protocol/assert.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { checkedLine, type TableMessage } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { failureRate } from '../batches/culprits.ts';
import { orderSize } from '../batches/order-size.ts';
import { checkCall } from '../options.ts';
import { checkDeadline, type WriteDeadline, watchDeadline } from '../order/deadline.ts';
import { asWriteError } from '../order/write-error.ts';
import { abandonedOrders } from './abandoned.ts';
import { writerBacklog } from './backlog.ts';
import { hintByte } from './hints.ts';
import { overloadGuard } from './overload.ts';
import {
  type QueuedMessage,
  startPack,
  type WriteOutcome,
  type WriterDeps,
  type WriterState,
} from './packs.ts';
import { sendWindow } from './send-window.ts';
import { largeSize } from './size.ts';

export type { WriteOutcome, WriterDeps };

/** The number of unsent messages from which `ready` waits, by the size of the network's orders. */
const queuedCountMax = { small: 4_096, large: 16_384 };

/** The options of one message of a writer. */
export type WriterSendOptions = WriteDeadline & {
  /**
   * What this transaction has in common with others, such as a warehouse. Transactions with equal hints run in
   * the same part of their group. A hint never changes a result, and is not sent before rules 7.
   */
  readonly hint?: string | number | null | undefined;
};

/** Sends the messages of any number of concurrent callers to one table. */
export type TableWriter = {
  /**
   * Rejects with a {@link WriteError}. Messages of concurrent calls are applied in any order.
   * @param options - Default: those of the writer.
   */
  readonly send: (
    message: Pick<TableMessage, 'key' | 'message'>,
    options?: WriterSendOptions,
  ) => Promise<WriteOutcome>;
  /** Resolves when few messages are queued. Await it before each `send` that you do not await. */
  readonly ready: () => Promise<void>;
  /** Refuses further messages, and resolves when all earlier ones have their outcome. */
  readonly close: () => Promise<void>;
};

export function openWriter(deps: WriterDeps): TableWriter {
  const { now = () => performance.now() } = deps;
  const writer: WriterState = {
    deps,
    queue: new Denque(),
    resends: new Denque(),
    small: orderSize(),
    large: largeSize(deps.pages),
    failures: failureRate(),
    window: sendWindow(now),
    backlog: writerBacklog(now),
    abandoned: abandonedOrders(deps.isQueued, now),
    overload: overloadGuard(now),
    running: { all: 0, partial: 0, trials: 0, places: 0, checks: 0 },
    mayBeLean: true,
    schedule: () => schedule(),
  };
  const { queue, resends, running } = writer;
  const waiting = { ready: [] as (() => void)[], close: [] as (() => void)[] };
  let isScheduled = false;
  let isClosed = false;

  const isReady = (): boolean =>
    queue.length < queuedCountMax.small || (queue.length < queuedCountMax.large && deps.isLarge());
  const pump = (): void => {
    isScheduled = false;
    for (let hasStarted = true; hasStarted; ) hasStarted = startPack(writer);
    const waitingCount = queue.length + resends.length;
    assert(waitingCount === 0 || running.all > 0, 'a waiting message has an order to wait for');
    if (waitingCount === 0) writer.overload.drained();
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
    const { key, message } = Object(given);
    const line = bytesOfLines([checkedLine(key, message, 1)]);
    const { timeoutMs = deps.deadline?.timeoutMs, signal = deps.deadline?.signal } = options ?? {};
    checkDeadline({ timeoutMs });
    schedule();
    const content = { line, hint: hintByte(options?.hint) };
    return queueMessage(deps, queue, content, { timeoutMs, signal }, now());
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
  { explain }: WriterDeps,
  queue: Denque<QueuedMessage>,
  { line, hint }: Pick<QueuedMessage, 'line' | 'hint'>,
  deadline: WriteDeadline,
  queuedMs: number,
): Promise<WriteOutcome> {
  const hasDeadline = (deadline.timeoutMs ?? deadline.signal) !== undefined;
  let unwatch = (): void => {};
  const outcome = new Promise<WriteOutcome>((resolve, reject) => {
    const queued: QueuedMessage = {
      line,
      hint,
      hasDeadline,
      queuedMs,
      timeoutMs: deadline.timeoutMs ?? Infinity,
      resolve,
      reject: (error) => {
        if (!queued.isAbandoned) reject(error);
      },
      outcome: null,
      isAbandoned: false,
      leaveOrder: null,
    };
    queue.push(queued);
    if (!hasDeadline) return;
    unwatch = watchDeadline(deadline, (reason) => {
      if (queued.outcome !== null) return resolve(queued.outcome);
      const isInOrder = queued.leaveOrder !== null;
      queued.isAbandoned = true;
      queued.leaveOrder?.();
      void explain(reason).then((error) => reject(asWriteError(error, isInOrder)));
    });
  });
  return hasDeadline ? outcome.finally(unwatch) : outcome;
}
