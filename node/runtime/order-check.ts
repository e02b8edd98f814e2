/** Folds the values of a lane again in other orders, to detect a program whose result depends on it. */
import { mark } from '../../protocol/assert.ts';
import { sameBytes } from '../../protocol/brand.ts';
import type { Stream } from '../../protocol/crypto/stream.ts';
import type { CallOutcome } from '../ports.ts';

/** Values of a lane that are folded again, and the bytes that they may have together. */
const keptCountMax = 16;
const keptBytesMax = 4 * 1024 * 1024;
/** Part of a lane's fuel that this may use, and the least that it may. */
const fuelParts = 8n;
const fuelMin = 2n ** 24n;

/** A sample of the values of a lane, of which each has the same chance. */
export type ValueSample = {
  readonly add: (value: Uint8Array) => void;
  readonly values: () => readonly Uint8Array[];
  /** The sample is all values that were added, in their order. */
  readonly isWhole: () => boolean;
};

/** @param chance - Must not be known before the job is. */
export function sampleValues(chance: Stream): ValueSample {
  const kept: Uint8Array[] = [];
  let seen = 0;
  let bytes = 0;
  return {
    add: (value) => {
      seen += 1;
      const place = kept.length < keptCountMax ? kept.length : chance.below(seen);
      const freed = kept[place]?.length ?? 0;
      if (place >= keptCountMax || bytes - freed + value.length > keptBytesMax) return;
      bytes += value.length - freed;
      kept[place] = value;
    },
    values: () => kept,
    isWhole: () => seen === kept.length,
  };
}

/** Folds values from left to right, with at most so much fuel. */
export type FoldValues = (values: readonly Uint8Array[], fuel: bigint) => Promise<CallOutcome>;

/** What a seat has of its lane. */
export type FoldedLane = {
  readonly sample: Pick<ValueSample, 'values' | 'isWhole'>;
  /** All values, folded from left to right. */
  readonly value: Uint8Array;
  /** What the lane has used. */
  readonly fuel: bigint;
};

/**
 * Whether the result of a program depends on the order or the bracket of its values. Only bytes that
 * differ count: a fold that fails or runs out of fuel says nothing.
 * @see spec/protocol/laws.md T8, T9, T10
 */
export async function mindsOrder(
  lane: FoldedLane,
  fold: FoldValues,
  chance: Stream,
): Promise<boolean> {
  const sample = lane.sample.values();
  if (sample.length < 2) return false;
  // Two values have one bracket: taken twice they have several.
  const values = sample.length === 2 ? [...sample, ...sample] : sample;
  mark('T8');
  let left = lane.fuel / fuelParts;
  if (left < fuelMin) left = fuelMin;
  const folded = async (some: readonly Uint8Array[]): Promise<Uint8Array | null> => {
    if (some.length === 1) return some[0]!;
    if (left <= 0n) return null;
    const outcome = await fold(some, left);
    if (outcome.kind === 'local') return null;
    left -= outcome.fuel;
    return outcome.kind === 'ok' ? outcome.value : null;
  };
  const isFolded = values === sample && lane.sample.isWhole();
  const rising = isFolded ? lane.value : await folded(values);
  if (rising === null) return false;
  mark('T9');
  const order = otherOrder(values.length, chance).map((at) => values[at]!);
  const cut = 1 + chance.below(values.length - 1);
  const part = await folded(order.slice(cut));
  const own = part === null ? null : await folded([...order.slice(0, cut), part]);
  const minds = own !== null && !sameBytes(own, rising);
  if (minds) mark('T10');
  return minds;
}

/** An order by chance in which neither the first nor the last value stays where it was. */
function otherOrder(count: number, chance: Stream): readonly number[] {
  const order = chance.shuffled(count);
  const stays = order[0] === 0 || order.at(-1) === count - 1;
  return stays ? [...order].reverse() : order;
}
