/**
 * The writer for any table: it shares the queue of `../calls/`, and adds what messages for a step need.
 *
 * One such message can fail its whole order, so a failed pack is divided until that message is alone
 * (`culprits.ts`). A message can also become several, which is its *fan-out* and limits the size of an order.
 * A message that fits into no order goes as a bulk batch.
 */
import { hex } from '../../../../protocol/bytes.ts';
import { notSmallCode, orderFuelMax } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { semaphore, sharedSignal } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import type { AppliedPack } from '../calls/message.ts';
import { callDeps } from '../calls/network.ts';
import {
  CallPacker,
  type FueledPack,
  type PackLimits,
  type Recovery,
  type WriterPack,
} from '../calls/packer.ts';
import { WriteQueue, type WriterDeps } from '../calls/queue.ts';
import { declaredFuel, rememberedCount } from '../calls/size.ts';
import { checkCall } from '../options.ts';
import { checkDeadline } from '../order/deadline.ts';
import { tableWideCodes, tooLargeCodes } from '../order/retry.ts';
import type { MessageOutcomes } from '../read/outcomes.ts';
import type { TableSession } from '../session.ts';
import type { TableWriter } from '../write-types.ts';
import { applyPack } from './apply.ts';
import { failureRate, inParts, isolatingParts } from './culprits.ts';
import { assumedFanOut, isLikelySmall } from './order.ts';
import { checkTerms, type TransitionOptions } from './request.ts';

/** After an order has run out of fuel, its messages get this many times as much. */
const boostFactor = 4;
/** A group may read 2,048 pages before an order begins, and the order fails above 4,096 (Z121). */
const pagedMessageCountMax = 2_048;

export type WriterOptions = Pick<
  TransitionOptions,
  'program' | 'entry' | 'fuel' | 'timeoutMs' | 'signal'
>;

/** The table's number of pages, as far as is known. */
export type StepWriterDeps = WriterDeps & {
  readonly pages: () => number;
};

/** With `fuelMin`, the pack goes as a large order, and each message is expected to use at least that. */
type StepPack = WriterPack & { readonly fuelMin?: number | undefined };

export function writerDeps(
  session: TableSession,
  table: Uint8Array,
  options: WriterOptions,
): StepWriterDeps {
  checkCall('tables.writer', options);
  checkDeadline(options);
  const { program, entry, fuel, timeoutMs, signal } = options;
  checkTerms({ entry, fuel });
  const shared = { program, entry, fuel, bulkSlots: semaphore(1) };
  const basis = () => session.orderBases.get(hex(table));
  const calls = callDeps(session, table, { program, fuel });
  // Without a chosen entry point, an order follows the table from a step to transactions and back.
  const send: WriterDeps['send'] = (bytes, count, pack) =>
    applyPack(session, table, { bytes, count, lineOf: (line) => line }, { ...shared, pack });
  return {
    ...calls,
    send: entry === 'transact' ? calls.send : send,
    deadline: { timeoutMs, signal: signal && sharedSignal(signal) },
    pages: () => basis()?.head.pages ?? 0,
  };
}

export function openWriter(deps: StepWriterDeps): TableWriter {
  const packs = new WeakMap<AppliedPack, Uint8Array>();
  const send: WriterDeps['send'] = async (bytes, count, options) => {
    const result = await deps.send(bytes, count, options);
    if (result.kind !== 'applied') return result;
    try {
      const value = { ...result.value, ...ownRefusals(result.value, result.value, bytes) };
      packs.set(value, bytes);
      return { kind: 'applied', value };
    } catch (error) {
      return { kind: 'unknown', error };
    }
  };
  const outcomesOf: WriterDeps['outcomesOf'] = async (applied) =>
    ownRefusals(applied, await deps.outcomesOf(applied), packs.get(applied)!);
  return new WriteQueue({ ...deps, send, outcomesOf }, new StepPacker(deps));
}

/** A step that is not written with our runtime can refuse without naming a line, or name another row's. */
function ownRefusals(
  { version, refused }: AppliedPack,
  outcomes: MessageOutcomes,
  bytes: Uint8Array,
): MessageOutcomes {
  if (!outcomes.refusals?.length) return outcomes;
  const lines = linesOfBytes(bytes);
  const refusals =
    lines.length === 1 ? [{ ...outcomes.refusals.at(-1)!, line: 1 }] : outcomes.refusals;
  if (
    refusals.every(
      ({ line, key }) => line && line <= lines.length && textAt(lines[line - 1]!) === key,
    )
  )
    return { ...outcomes, refusals };
  const message = `version ${version} refused ${refused} of the order's ${lines.length} messages, but it is not known which`;
  throw new TableError('TABLE_FATE_UNKNOWN', message);
}

class StepPacker extends CallPacker {
  declare protected readonly deps: StepWriterDeps;
  readonly #failures = failureRate();
  readonly #fanOuts: number[] = [];

  /** The highest among recent orders. */
  get #fanOut(): number {
    return this.#fanOuts.length > 0 ? Math.max(...this.#fanOuts) : assumedFanOut;
  }

  override limits(): PackLimits {
    const { proven, target, bytes } = super.limits();
    const largeMax =
      this.deps.pages() > pagedMessageCountMax
        ? pagedMessageCountMax
        : largeOrderLimits.messages / 2;
    const fitting = Math.floor(largeMax / this.#fanOut);
    const countMax = Math.min(Math.max(1, fitting), this.#failures.countMax());
    return { proven: Math.min(proven, countMax), target: Math.min(target, countMax), bytes };
  }

  override withFuel(pack: StepPack, byteCount: number): FueledPack {
    const { length } = pack.messages;
    const fuel = this.#fuel(pack);
    const small = {
      ...super.withFuel(pack, byteCount),
      fuelMax: undefined,
      usedFuel: length * fuel,
    };
    if (pack.fuelMin === undefined && isLikelySmall(byteCount, length, fuel, this.#fanOut))
      return small;
    return { ...small, fuelMax: declaredFuel(length, fuel) };
  }

  #fuel({ fuelMin = 0 }: StepPack): number {
    return Math.max(fuelMin, this.estimate.fuel);
  }

  override succeeded({ messages: { length }, usedFuel }: FueledPack, allCount: number): void {
    if (this.#fanOuts.push(allCount / length) > rememberedCount) this.#fanOuts.shift();
    this.counts.succeeded(length);
    this.estimate.measured(length, usedFuel);
    this.#failures.ended(length, false);
  }

  /** For a step, `applyPack` has already sent the pack again after an outage, or to a new program. */
  override failed(pack: StepPack & FueledPack, error: TableError): Recovery {
    const { messages, fuelMin, fuelMax, usedFuel } = pack;
    const { length: count } = messages;
    if (error.detail.entry === 'transact') return super.failed(pack, error);
    if (count === 1 || tableWideCodes.test(error.code)) return null;
    const fuel = this.#fuel(pack);
    // A step that loops and a lack of fuel look alike: both use up what the order has declared.
    const hasUsedAll = 2 * usedFuel >= (fuelMax ?? orderFuelMax);
    const lacksFuel = error.code === notSmallCode && hasUsedAll;
    const stepPacks = (parts: readonly WriterPack['messages'][], least?: number): StepPack[] =>
      parts.map((part) => ({ messages: part, fuelMin: least }));
    if (tooLargeCodes.includes(error.code) && !lacksFuel) {
      if (fuelMax === undefined) return stepPacks([messages], fuel);
      this.counts.exceeded(count);
      return 'requeue';
    }
    this.#failures.ended(count, !lacksFuel);
    if (lacksFuel) this.estimate.assumed = Math.max(this.estimate.assumed, boostFactor * fuel);
    const countMax = Math.min(count, this.#failures.countMax());
    const parts = isolatingParts(messages, error.detail).flatMap((one) => inParts(one, countMax));
    return stepPacks(parts, lacksFuel ? boostFactor * fuel : fuelMin);
  }
}
