/** The order and bracketing in which one seat executes a subtask, derived from a public seed. */
import { assert, mark } from '../assert.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { stream } from '../crypto/stream.ts';
import { itemCountMax } from '../params.ts';
import { atOnce, type Resumable, stretchHashCount } from '../steps.ts';

/** What identifies the noise of one seat on one subtask. All of it is public once the beacon is known. */
export type NoiseQuestion = {
  /** Beacon R that drew the seat. */
  readonly beacon: Uint8Array;
  readonly job: Uint8Array;
  readonly subtask: number;
  readonly wave: number;
  readonly seat: number;
};

/**
 * The seed of a seat's noise on a subtask; anyone can recompute the order that the seat had to use.
 * @see spec/protocol/algebra.md N1
 */
export function noiseSeed({ beacon, job, subtask, wave, seat }: NoiseQuestion): Digest {
  mark('N1');
  return hash('noise', beacon, job, subtask, wave, seat);
}

/** The plan entry that combines the top two values on the stack. Any other entry maps that item. */
export const combineEntry = -1;

/**
 * How a seat maps and folds `count` items: a postfix plan over positions `0..count - 1`.
 *
 * The order is a shuffle. The bracketing is a binary tree in which every node splits its items at a
 * uniformly random point. The larger part is evaluated first, so that at most `floor(log2 count) + 1`
 * values are held at once, whatever the seed.
 *
 * @param seed - 32 bytes, from {@link noiseSeed}.
 * @param count - Items of the subtask, 1 to itemCountMax.
 * @returns `2 count - 1` entries.
 * @see spec/protocol/algebra.md N2, N3, N4
 */
export function foldPlan(seed: Uint8Array, count: number): readonly number[] {
  return [...atOnce(foldPlanStretches(seed, count))];
}

/** The same plan, computed incrementally. */
export function* foldPlanStretches(seed: Uint8Array, count: number): Resumable<Int32Array> {
  assert(Number.isSafeInteger(count) && count >= 1 && count <= itemCountMax, 'a subtask has items');
  const random = stream(seed);
  const order = yield* random.shuffledStretches(count);
  mark('N2');
  const plan = new Int32Array(2 * count - 1);
  // Sizes of the parts that are not planned yet; 0 stands for the combine that joins two of them.
  const pending = [count];
  let next = 0;
  let at = 0;
  for (let size = pending.pop(); size !== undefined; size = pending.pop()) {
    if (size === 0) plan[at++] = combineEntry;
    else if (size === 1) plan[at++] = order[next++]!;
    else {
      const part = 1 + random.below(size - 1);
      const larger = Math.max(part, size - part);
      pending.push(0, size - larger, larger);
      continue;
    }
    if (at % stretchHashCount === 0) yield;
  }
  mark(count === 1 ? 'N4' : 'N3');
  return plan;
}

// Salts for commitments, so that values cannot be guessed from their hashes.

/**
 * The input of the HMAC, under a seat's secret, that gives the salt key of a lane. The key stays
 * secret until the seat reveals it, and is the same after a restart.
 * @see spec/protocol/algebra.md N5
 */
export function saltInput(drawId: Uint8Array, job: Uint8Array, lane: number): Digest {
  mark('N5');
  return hash('noise-context', drawId, job, lane);
}
