/** Folds the values of a lane again in other orders, to detect a program whose result depends on it. */
import { mark } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import type { Stream } from '../../../../protocol/crypto/stream.ts';
import type { CallOutcome } from '../../../base/interfaces.ts';

/** Maximum count and total size of the lane values that are folded again. */
const keptCountMax = 16;
const keptBytesMax = 4 * 1024 * 1024;
/** The check may use the lane's fuel divided by `fuelParts`, but at least `fuelMin`. */
const fuelParts = 8n;
const fuelMin = 2n ** 24n;

/** A uniform random sample of a lane's values. */
export type ValueSample = {
  readonly add: (value: Uint8Array) => void;
  readonly values: () => readonly Uint8Array[];
  /** Whether the sample contains all added values, in their original order. */
  readonly isWhole: () => boolean;
};

/** @param random - Must not be predictable before the job is known. */
export function sampleValues(random: Stream): ValueSample {
  const kept: Uint8Array[] = [];
  let seen = 0;
  let bytes = 0;
  return {
    add: (value) => {
      seen += 1;
      const slot = kept.length < keptCountMax ? kept.length : random.below(seen);
      const freed = kept[slot]?.length ?? 0;
      if (slot >= keptCountMax || bytes - freed + value.length > keptBytesMax) return;
      bytes += value.length - freed;
      kept[slot] = value;
    },
    values: () => kept,
    isWhole: () => seen === kept.length,
  };
}

/** Folds values from left to right, using at most `fuel`. */
export type FoldValues = (values: readonly Uint8Array[], fuel: bigint) => Promise<CallOutcome>;

/** A seat's results for its lane. */
export type FoldedLane = {
  readonly sample: Pick<ValueSample, 'values' | 'isWhole'>;
  /** All values, folded from left to right. */
  readonly value: Uint8Array;
  /** The fuel that the lane used. */
  readonly fuel: bigint;
};

/**
 * Whether a program's result depends on the order or bracketing of its values. Only differing bytes
 * count as evidence: a fold that fails or runs out of fuel is inconclusive.
 * @see spec/protocol/laws.md T8, T9, T10
 */
export async function mindsOrder(
  lane: FoldedLane,
  fold: FoldValues,
  random: Stream,
): Promise<boolean> {
  const sample = lane.sample.values();
  if (sample.length < 2) return false;
  // Two values have only one bracketing, so repeat them to get several.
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
  const inOrder = isFolded ? lane.value : await folded(values);
  if (inOrder === null) return false;
  mark('T9');
  const order = otherOrder(values.length, random).map((at) => values[at]!);
  const cut = 1 + random.below(values.length - 1);
  const part = await folded(order.slice(cut));
  const own = part === null ? null : await folded([...order.slice(0, cut), part]);
  const differs = own !== null && !sameBytes(own, inOrder);
  if (differs) mark('T10');
  return differs;
}

/** A random order in which neither the first nor the last value keeps its position. */
function otherOrder(count: number, random: Stream): readonly number[] {
  const order = random.shuffled(count);
  const stays = order[0] === 0 || order.at(-1) === count - 1;
  return stays ? [...order].reverse() : order;
}
