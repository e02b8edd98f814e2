/**
 * Queues the messages of concurrent callers for one table, sends them in orders, and gives each its outcome.
 *
 * An order costs about the same with one message as with many, so messages travel in *packs*. A full pack is
 * sent at once. Only a few packs that are not full are under way together, so the others fill while they wait.
 * A transaction that fails does not fail its order, and an order that fails has no effect.
 *
 * `packer.ts` sizes the packs, `pace.ts` and `overload.ts` hold them back, and `network.ts` makes each an order.
 */

import Denque from 'denque';
import { assert } from '../../../../protocol/assert.ts';
import { joinBytes } from '../../../../protocol/bytes.ts';
import { placesOf } from '../../../../protocol/ledger/tables/order-store.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { hasReceipt, type WriteResult, writeError } from '../order/outcome.ts';
import type { OrderHooks } from '../order/send.ts';
import type { TableWriter } from '../write-types.ts';
import { hintsOfPack } from './hints.ts';
import {
  type AppliedPack,
  type OutcomeDeps,
  type QueuedMessage,
  queuedMessage,
  report,
} from './message.ts';
import { OrderBacklog } from './overload.ts';
import { AbandonedOrders, ByteWindow, backlogWindow, lineWindow } from './pace.ts';
import type { CallPacker, FueledPack, PackerDeps, WriterPack } from './packer.ts';

export const writerOrderCountMax = 128;
/** For orders that are not full. */
const partialCountMax = 4;
/** The places in the table's queue from which no further pack is begun. A writer can get 768 (Z120). */
const placeCountMax = 720;
/** A shorter order does not count in the line's window, which saves the requests that tell when it leaves. */
const unpacedBytesMax = 1_024;

export type PackOptions = Pick<FueledPack, 'fuelMax'> &
  OrderHooks & {
    readonly hints: Uint8Array;
    /** How many such orders share the account's tokens. */
    readonly orderCount: number;
    readonly signal: AbortSignal | undefined;
  };

export type WriterDeps = OutcomeDeps &
  PackerDeps & {
    /** Sends one order. It never rejects. */
    readonly send: (
      bytes: Uint8Array,
      count: number,
      options: PackOptions,
    ) => Promise<WriteResult<AppliedPack>>;
    /** Whether the node says that the order with this tag is waiting or running. */
    readonly isQueued?: (tag: string) => Promise<boolean>;
    /** A monotonic clock in milliseconds. */
    readonly now?: () => number;
  };

export class WriteQueue implements TableWriter {
  readonly #deps: WriterDeps;
  readonly #packer: CallPacker;
  readonly #queue = new Denque<QueuedMessage>();
  /** What follows failed packs. It goes before the queue. */
  #resends: WriterPack[] = [];
  readonly #now = (): number => this.#deps.now?.() ?? performance.now();
  readonly #line = new ByteWindow(lineWindow, this.#now);
  readonly #backlog = new OrderBacklog(backlogWindow, this.#now);
  readonly #abandoned = new AbandonedOrders();
  /** The tasks under way, in all and by kind, and the places that their orders take in the table's queue. */
  readonly #running = { all: 0, partial: 0, trial: 0, check: 0, places: 0 };
  readonly #waiting = { ready: [] as (() => void)[], close: [] as (() => void)[] };
  #isScheduled = false;
  /** Whether the last applied order had several messages, whose callers may all send again. */
  #wasShared = false;
  #isClosed = false;

  constructor(deps: WriterDeps, packer: CallPacker) {
    this.#deps = deps;
    this.#packer = packer;
  }

  readonly send: TableWriter['send'] = (given, options) => {
    try {
      if (this.#isClosed) throw new TableError('TABLE_WRITER_CLOSED', 'the writer was closed');
      const { message, ended } = queuedMessage(this.#deps, given, options, this.#now());
      this.#queue.push(message);
      this.#schedule(this.#wasShared);
      return ended;
    } catch (error) {
      return Promise.reject(writeError(error, false));
    }
  };

  readonly ready = async (): Promise<void> => (this.#isReady() ? undefined : this.#until('ready'));

  readonly close = (): Promise<void> => {
    this.#isClosed = true;
    return this.#until('close');
  };

  #isReady(): boolean {
    return this.#queue.length < this.#packer.queuedCountMax;
  }

  #until(event: 'ready' | 'close'): Promise<void> {
    this.#schedule();
    return new Promise((resolve) => this.#waiting[event].push(resolve));
  }

  /**
   * Calls that are made together go into one order. Concurrent callers may each first await something, such as a
   * signature, so their order waits for the end of the event loop's turn. A web page has only slow timers for that.
   */
  #schedule(awaitsTurn = false): void {
    const defer = (awaitsTurn && globalThis.setImmediate) || queueMicrotask;
    if (!this.#isScheduled) defer(() => this.#pump());
    this.#isScheduled = true;
  }

  #pump(): void {
    this.#isScheduled = false;
    const overdue = this.#abandoned.overdue(this.#now());
    if (overdue !== undefined) this.#checkAbandoned(overdue);
    else for (let hasStarted = true; hasStarted; ) hasStarted = this.#startPack();
    const isDrained = this.#queue.length + this.#resends.length === 0;
    assert(isDrained || this.#running.all > 0, 'a waiting message has an order to wait for');
    if (isDrained) this.#backlog.refusedTimeoutMs = 0;
    if (this.#isReady()) for (const wake of this.#waiting.ready.splice(0)) wake();
    if (this.#running.all === 0) for (const wake of this.#waiting.close.splice(0)) wake();
  }

  async #run(task: Promise<void>, kinds: readonly ('partial' | 'trial' | 'check')[] = []) {
    for (const kind of ['all', ...kinds] as const) this.#running[kind] += 1;
    await task;
    for (const kind of ['all', ...kinds] as const) this.#running[kind] -= 1;
    this.#schedule();
  }

  /** Asks the node only while some caller waits, so that an idle writer lets its process end. */
  #checkAbandoned(tag: string): void {
    while (this.#queue.peekFront()?.isAbandoned) this.#queue.shift();
    this.#resends = this.#resends.filter(({ messages }) => messages.some((m) => !m.isAbandoned));
    if (this.#running.check === 0 && this.#queue.length + this.#resends.length > 0)
      void this.#run(this.#abandoned.check(tag, this.#now(), this.#deps.isQueued), ['check']);
  }

  /** Sends the next pack. Returns false if there is none, or if it has to wait. */
  #startPack(): boolean {
    const running = this.#running;
    if (this.#nextMessage(this.#now()) === undefined && this.#resends.length === 0) return false;
    const { proven, target, bytes } = this.#packer.limits();
    // Two orders fit into the line's window.
    const bytesMax = Math.min(bytes, Math.floor(this.#line.size / 2));
    const keepsUp = this.#backlog.hasRoom(largeOrderLimits.bytes);
    const hasPlace = running.all < writerOrderCountMax && running.places < placeCountMax;
    if (!hasPlace || !keepsUp || !this.#line.hasRoom(bytesMax)) return false;
    const resend = this.#resends.shift();
    if (resend !== undefined) {
      void this.#run(this.#deliver(resend));
      return true;
    }
    const { messages, isLong } = this.#take(running.trial === 0 ? target : proven, bytesMax);
    const isPartial = messages.length < target && !isLong;
    const mayBePartial = running.partial < partialCountMax;
    if (messages.length === 0 || (isPartial && !mayBePartial)) {
      this.#putBack(messages);
      return false;
    }
    const kinds: ('partial' | 'trial')[] = isPartial ? ['partial'] : [];
    if (messages.length > proven) kinds.push('trial');
    void this.#run(this.#deliver({ messages }), kinds);
    return true;
  }

  /** The first message of the queue, after removing those that are no longer to be sent. */
  #nextMessage(nowMs: number): QueuedMessage | undefined {
    const queue = this.#queue;
    while (queue.length > 0 && !this.#isWanted(queue.peekFront()!, nowMs)) queue.shift();
    return queue.peekFront();
  }

  /** A message that has waited for too long is refused here. */
  #isWanted(message: QueuedMessage, nowMs: number): boolean {
    if (message.isAbandoned) return false;
    const queuedBytes = this.#queue.length * message.line.length;
    if (!this.#backlog.refuses(message, queuedBytes, nowMs)) return true;
    const reason = 'the table cannot run the write in time, so it was refused and had no effect';
    message.abandon(
      Object.assign(new TableError('TABLE_WRITE_TIMEOUT', reason), { overloaded: true }),
    );
    return false;
  }

  /** A message that is too long for an order is taken alone. */
  #take(countMax: number, bytesMax: number) {
    const messages: QueuedMessage[] = [];
    let bytes = 0;
    let hintBytes = 0;
    const nowMs = this.#now();
    while (messages.length < countMax) {
      const next = this.#nextMessage(nowMs);
      if (next === undefined) break;
      const isFirst = messages.length === 0;
      const leftMs = Math.max(0, next.queuedMs + next.timeoutMs - nowMs);
      if (!this.#backlog.hasTime(leftMs, bytes + next.line.length, isFirst)) break;
      bytes += next.line.length;
      if (next.hint !== 0) hintBytes = messages.length + 1;
      if (bytes + hintBytes > bytesMax && !isFirst) break;
      messages.push(this.#queue.shift()!);
    }
    return { messages, isLong: bytes + hintBytes > bytesMax / 2 };
  }

  #putBack(messages: readonly QueuedMessage[]): void {
    for (const message of messages.toReversed()) this.#queue.unshift(message);
  }

  /** Gives each message of a pack its outcome or its error, or arranges for it to be sent again. */
  async #deliver(given: WriterPack): Promise<void> {
    const nowMs = this.#now();
    const messages = given.messages.filter((message) => this.#isWanted(message, nowMs));
    if (messages.length === 0) return;
    const bytes = joinBytes(messages.map(({ line }) => line));
    const pack = this.#packer.withFuel({ ...given, messages }, bytes.length);
    const result = await this.#sendOrder(pack, bytes);
    if (result.kind === 'applied') {
      this.#wasShared = messages.length > 1;
      this.#packer.succeeded(pack, result.value.messages);
      return report(this.#deps, messages, result.value);
    }
    const { kind, error } = result;
    // Without the receipt of a failure, sending again could apply a message twice.
    const hasFailed = kind === 'no-effect' && hasReceipt(error);
    const recovery = hasFailed ? this.#packer.failed(pack, error) : null;
    if (recovery === null) {
      const reported = writeError(error, kind === 'unknown');
      for (const message of messages) message.reject(reported);
      return;
    }
    for (const message of messages) message.leaveOrder = null;
    if (recovery === 'requeue') this.#putBack(messages);
    else this.#resends.push(...recovery);
  }

  /** Stops waiting for the order once all of its callers have. */
  async #sendOrder(pack: FueledPack, bytes: Uint8Array): Promise<WriteResult<AppliedPack>> {
    const { messages, fuelMax } = pack;
    const stop = messages.every(({ hasDeadline }) => hasDeadline) ? new AbortController() : null;
    let sent: { readonly tag: string; readonly ms: number } | null = null;
    const leaveOrder = (): void => {
      if (!messages.every(({ isAbandoned }) => isAbandoned)) return;
      if (sent !== null) this.#abandoned.add(sent.tag, sent.ms, this.#now());
      stop?.abort();
    };
    for (const message of messages) message.leaveOrder = leaveOrder;
    const hints = hintsOfPack(messages);
    const places = placesOf({ lines: bytes, hints });
    const leaveLine = bytes.length > unpacedBytesMax ? this.#line.enter(bytes.length) : undefined;
    const leaveBacklog = this.#backlog.enter(bytes.length);
    const onOrdered = (): void => {
      leaveLine!(true);
      this.#schedule();
    };
    this.#running.places += places;
    const result = await this.#deps.send(bytes, messages.length, {
      fuelMax,
      hints,
      orderCount: Math.min(writerOrderCountMax, Math.ceil(placeCountMax / places)),
      signal: stop?.signal,
      onProgress: (progress) => {
        if (progress.stage === 'sending') sent = { tag: progress.tag, ms: this.#now() };
      },
      onOrdered: leaveLine && onOrdered,
      onFuel: (measured) => {
        pack.usedFuel = measured;
      },
    });
    sent = null;
    this.#running.places -= places;
    for (const leave of [leaveLine, leaveBacklog]) leave?.(result.kind === 'applied');
    return result;
  }
}
