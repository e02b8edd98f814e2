/**
 * Why work can be split among seats and merged again, and the results on which the seats must agree.
 *
 * A job's program *maps* each item to a value, and *combines* two values into one. Combining must be
 * commutative and associative: `a + b = b + a`, and `(a + b) + c = a + (b + c)`. Every order and every
 * grouping of the items then gives the same value, so the items can be divided:
 *
 * 1. A *subtask* is a run of items (`../job/split.ts`). Each seat maps and combines them in an order
 *    and a grouping of its own (`execution-order.ts`), so that a program that breaks a law tends to
 *    make the seats disagree.
 * 2. A *lane* is a group of seats that run the same subtasks. Each seat *folds* the values of those
 *    subtasks into one, from left to right. It claims that value and the *lane root*, the Merkle root
 *    over the subtasks' results. Neither depends on the seat's order, so honest seats agree.
 * 3. The reader of a receipt folds the values of the lanes into the job's result.
 *
 * A bulk transition of a table is split in the same way (`../table/table.ts`). A *gather* sorts its
 * messages into *parts* that share no rows, and each part is a subtask. Their values combine by set
 * union, which obeys both laws, and the next gather merges them into the new root. The table's own
 * program need not obey the laws, because each row receives its messages in a defined order. A table's
 * transactions can read any row, so they are not split: one lane runs them one after another.
 *
 * The rules are in spec/protocol/algebra.md.
 */
import { assert, mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import { fixedBytes, oneOf, type Shape, struct, uint, union } from '../codec/schema.ts';
import type { Digest } from '../crypto/hash.ts';
import { listRoot } from '../merkle/list.ts';
import { digestBytes, itemCountMax, subtaskCountMax } from '../params.ts';

/** Why a program failed on an item. Seats agree on it: it is part of the result, not of the host. */
export const itemFailureClasses = ['trap', 'bad-value', 'out-of-fuel', 'too-deep'] as const;
export type ItemFailureClass = (typeof itemFailureClasses)[number];
export type FailureClass = ItemFailureClass | 'combine-failed';

/** The outcome of one item. */
export type ItemResult =
  | { readonly ok: true; readonly valueHash: Uint8Array }
  | { readonly ok: false; readonly class: ItemFailureClass };

/** The outcome of a subtask; of several failing items, the lowest one counts. */
export type SubtaskResult =
  | { readonly ok: true; readonly valueHash: Uint8Array }
  /** `item` is the lowest failing one, by its index in the job. */
  | { readonly ok: false; readonly class: ItemFailureClass; readonly item: number }
  /** No item failed, but a combine did. Which one depends on the seat, so it is not included. */
  | { readonly ok: false; readonly class: 'combine-failed'; readonly item: null };

/** An outcome's code is its index here. Never reuse a code for another meaning. */
export const itemOutcomes = ['ok', ...itemFailureClasses] as const;

/** How a subtask was executed, in packed form because it may have 2^20 items. */
export type PackedTrace = {
  readonly first: number;
  /** For each item: 0 if it was not run, otherwise 1 + the index of its outcome in `itemOutcomes`. */
  readonly states: Uint8Array;
  /** 32 bytes for each item; unspecified if the item has no value. */
  readonly hashes: Uint8Array;
  /** 32 bytes for each combine; null if anything failed. */
  readonly folds: Uint8Array | null;
};

/** The number of items up to the lowest failing one. Every seat maps these, whatever its order. */
function decidingItemCount({ states }: PackedTrace): number {
  assert(states.length > 0, 'a subtask has items');
  for (let position = 0; position < states.length; position++) {
    assert(states[position] !== 0, 'every item below the lowest failing one was mapped');
    if (states[position] !== 1) return position + 1;
  }
  return states.length;
}

/** The result of a subtask, which does not depend on the plan that the seat followed. */
export function subtaskResult(trace: PackedTrace): SubtaskResult {
  const { first, states, hashes, folds } = trace;
  const position = decidingItemCount(trace) - 1;
  const last = itemOutcomes[states[position]! - 1];
  assert(last !== undefined, 'an item has an outcome');
  if (last !== 'ok') return { ok: false, class: last, item: first + position };
  if (folds === null) return { ok: false, class: 'combine-failed', item: null };
  assert(folds.length === position * digestBytes, 'each combine has a value');
  return { ok: true, valueHash: (folds.length > 0 ? folds : hashes).slice(-digestBytes) };
}

/** One leaf of laneRoot. */
export type LaneLeaf = {
  /** The subtask's number in the job. In the last leaf of a failed fold, the number of lanes g. */
  readonly subtask: number;
  readonly result: SubtaskResult;
};

const resultShape = union({
  ok: struct({ valueHash: fixedBytes(digestBytes) }),
  failed: struct({ class: oneOf(itemFailureClasses), item: uint(itemCountMax - 1) }),
  'combine-failed': struct({}),
});

const wireShape = struct({ subtask: uint(subtaskCountMax), result: resultShape });

/** A leaf as it is encoded under laneRoot and in a receipt. */
export const laneLeafShape: Shape<LaneLeaf> = {
  write: ({ subtask, result }) => wireShape.write({ subtask, result: toWire(result) }),
  read: (wire, at) => {
    const { subtask, result } = wireShape.read(wire, at);
    switch (result.kind) {
      case 'ok':
        return { subtask, result: { ok: true, valueHash: result.valueHash } };
      case 'failed':
        return { subtask, result: { ok: false, class: result.class, item: result.item } };
      case 'combine-failed':
        return { subtask, result: { ok: false, class: 'combine-failed', item: null } };
    }
  },
};

function toWire(result: SubtaskResult) {
  if (result.ok) return { kind: 'ok', valueHash: result.valueHash } as const;
  if (result.class === 'combine-failed') return { kind: 'combine-failed' } as const;
  return { kind: 'failed', class: result.class, item: result.item } as const;
}

export const laneLeafCodec: Codec<LaneLeaf> = codec('lane leaf', 64, laneLeafShape);

/**
 * The bytes of a subtask's leaf.
 * @throws {@link CodecError} for a leaf outside the limits, which is a bug.
 * @see spec/protocol/algebra.md N7, N8, N9
 */
export function subtaskLeaf(leaf: LaneLeaf): Uint8Array {
  const { result } = leaf;
  mark(result.ok ? 'N7' : result.class === 'combine-failed' ? 'N9' : 'N8');
  return laneLeafCodec.encode(leaf);
}

/**
 * The last leaf of laneRoot if the fold of the subtasks' values failed.
 * @param lanes - The job's number of lanes, g.
 * @see spec/protocol/algebra.md N10
 */
export function laneFoldFailure(lanes: number): LaneLeaf {
  mark('N10');
  return { subtask: lanes, result: { ok: false, class: 'combine-failed', item: null } };
}

/**
 * The root of a lane's results: what all its honest seats agree on, whatever their noise.
 * @param leaves - One for each subtask of the lane, in ascending order; {@link laneFoldFailure}
 * last, if any.
 * @see spec/protocol/algebra.md N11
 */
export function laneRoot(leaves: readonly LaneLeaf[]): Digest {
  mark('N11');
  return listRoot(leaves.map(subtaskLeaf));
}
