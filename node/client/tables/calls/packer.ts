/** Tells a queue how large its orders of transactions may be, what they declare, and what follows a failed one. */
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableError } from '../../../verifier/tables/error.ts';
import { isWorthResending, tableWideCodes, tooLargeCodes } from '../order/retry.ts';
import type { QueuedMessage } from './message.ts';
import { CountSearch, declaredFuel, FuelEstimate } from './size.ts';

/** Receipts show the fuel, so a much larger order than any before is likely to fit too. */
const trustFactor = 8;

export type WriterPack = {
  readonly messages: readonly QueuedMessage[];
  readonly resendCount?: number;
};
/** `usedFuel` is an estimate, until a receipt shows it. That needs a network with a price. */
export type FueledPack = WriterPack & {
  fuelMax: bigint | undefined;
  usedFuel: number;
};
export type PackerDeps = {
  readonly isProgramPinned?: boolean;
};
/** A pack of more than `proven` messages is a trial. */
export type PackLimits = Readonly<Record<'proven' | 'target' | 'bytes', number>>;
/** The packs to send next. With `requeue`, the messages are packed anew, and with null, they fail. */
export type Recovery = readonly WriterPack[] | 'requeue' | null;

export class CallPacker {
  protected readonly deps: PackerDeps;
  protected readonly counts = new CountSearch();
  protected readonly estimate = new FuelEstimate();

  constructor(deps: PackerDeps) {
    this.deps = deps;
  }

  /** The number of unsent messages from which `ready` waits. */
  get queuedCountMax(): number {
    return 16_384;
  }

  limits(): PackLimits {
    const target = Math.max(1, Math.min(this.counts.target, this.estimate.countMax));
    const proven = Math.min(this.counts.proven(trustFactor), target);
    return { proven, target, bytes: largeOrderLimits.bytes };
  }

  withFuel(pack: WriterPack, _byteCount: number): FueledPack {
    const { length } = pack.messages;
    const { fuel } = this.estimate;
    return { ...pack, fuelMax: declaredFuel(length, fuel), usedFuel: length * fuel };
  }

  succeeded({ messages, usedFuel }: FueledPack, _allMessageCount: number): void {
    this.counts.succeeded(messages.length);
    this.estimate.measured(messages.length, usedFuel);
  }

  /** Needs the receipt of the failure. A caller gets an error only from an order of its own, or one of the whole table. */
  failed({ messages, resendCount = 0 }: FueledPack, { code }: TableError): Recovery {
    const { isProgramPinned = false } = this.deps;
    const count = messages.length;
    if (isWorthResending({ code, resendCount, isProgramPinned }, true))
      return [{ messages, resendCount: resendCount + 1 }];
    if (count === 1 || tableWideCodes.test(code)) return null;
    if (!tooLargeCodes.includes(code))
      return [{ messages: messages.slice(0, count / 2) }, { messages: messages.slice(count / 2) }];
    this.counts.exceeded(count);
    return 'requeue';
  }
}
