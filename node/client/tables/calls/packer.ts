/** Tells a queue how large its orders of transactions may be, what they declare, and what follows a failed one. */
import { unreachable } from '../../../../protocol/assert.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableError } from '../../../verifier/tables/error.ts';
import { recoveryOf } from '../order/retry.ts';
import type { AppliedPack, QueuedMessage } from './message.ts';
import { CountSearch, declaredFuel, FuelEstimate, isLight } from './size.ts';

/** Receipts show the fuel, so a much larger order than any before is likely to fit too. */
const trustFactor = 8;

export type WriterPack = {
  readonly messages: readonly QueuedMessage[];
  readonly resendCount?: number;
};
export type OrderFuel = { readonly fuelMax: bigint | undefined; readonly isLean: boolean };
export type PackerDeps = {
  readonly isProgramPinned?: boolean;
  /** Whether a validator is down, and the rules let a group wait for it. */
  readonly isSeatDown?: () => boolean;
};
/** A pack of more than `proven` messages is a trial. */
export type PackLimits = Readonly<Record<'proven' | 'target' | 'bytes', number>>;
/** The packs to send next. With `requeue`, the messages are packed anew, and with null, they fail. */
export type Recovery = readonly WriterPack[] | 'requeue' | null;

export class CallPacker {
  protected readonly deps: PackerDeps;
  protected readonly counts = new CountSearch();
  protected readonly estimate = new FuelEstimate();
  /** False once an order has failed because it declared less fuel than usual. */
  #mayBeLean = true;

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

  fuelOf({ messages: { length } }: WriterPack, byteCount: number): OrderFuel {
    const { fuel } = this.estimate;
    // Declared fuel lengthens the deadline that a group with a stopped validator has to wait out.
    const isLean = this.#mayBeLean && isLight(byteCount, length, fuel) && this.deps.isSeatDown?.();
    return { fuelMax: declaredFuel(length, fuel), isLean: isLean === true };
  }

  /** @param usedFuel - Null if the receipt does not show it, because the network has no price. */
  succeeded(
    { messages: { length } }: WriterPack,
    _applied: AppliedPack,
    usedFuel: number | null,
  ): void {
    this.counts.succeeded(length);
    this.estimate.measured(length, usedFuel ?? length * this.estimate.fuel);
  }

  /** Only for an order whose receipt shows that it has failed. */
  failed(
    pack: WriterPack,
    { code }: TableError,
    { isLean }: OrderFuel,
    _usedFuel: number | null,
  ): Recovery {
    const { messages, resendCount = 0 } = pack;
    const { isProgramPinned = false } = this.deps;
    const count = messages.length;
    const recovery = recoveryOf({ code, count, isLean, resendCount, isProgramPinned });
    switch (recovery) {
      case 'resend':
        return [{ messages, resendCount: resendCount + 1 }];
      case 'usual-fuel':
        this.#mayBeLean = false;
        return [pack];
      case 'smaller-orders':
        this.counts.exceeded(count);
        return 'requeue';
      case 'halves':
        return [
          { messages: messages.slice(0, count / 2) },
          { messages: messages.slice(count / 2) },
        ];
      case 'give-up':
        return null;
      default:
        return unreachable(recovery);
    }
  }
}
