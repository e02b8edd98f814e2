/**
 * The leaves of a seat's commitment to its work on one subtask under rules 1, which has two Merkle trees.
 *
 * - *Tree A* has one salted leaf for each item: its outcome and the hash of its value.
 * - *Tree B* follows the seat's bracketing: the hash of every intermediate value.
 */
import { mark } from '../../assert.ts';
import { type Digest, hash } from '../../crypto/hash.ts';
import { type ItemFailureClass, itemOutcomes } from '../result.ts';

/** The name of an item's outcome in tree A. */
export type ItemOutcome = 'ok' | ItemFailureClass;

/** Hashed in place of a missing digest; no digest is this short. */
const nothing = new Uint8Array(0);

/** The content of a leaf of tree A. */
export type ItemLeaf = {
  readonly subtask: number;
  readonly item: number;
  readonly outcome: ItemOutcome;
  /** Null unless the outcome is `ok`. */
  readonly valueHash: Uint8Array | null;
};

/**
 * The salt of one item, by its index in the job.
 * @see spec/protocol/legacy.md N6
 */
export function itemSalt(saltKey: Uint8Array, subtask: number, item: number): Digest {
  mark('N6');
  return hash('salt', saltKey, subtask, item);
}

/**
 * The data of an item's leaf in tree A. Without the salt, nobody can test guesses against it.
 * @see spec/protocol/legacy.md N12
 */
export function itemLeaf(saltKey: Uint8Array, leaf: ItemLeaf): Digest {
  mark('N12');
  const { subtask, item, outcome, valueHash } = leaf;
  const salt = itemSalt(saltKey, subtask, item);
  return hash('tree-a', salt, item, itemOutcomes.indexOf(outcome), valueHash ?? nothing);
}

/**
 * The data of a subtask's leaf under workRoot.
 * @param work - `committed` counts the leaves of tree A, which its root alone does not determine.
 * @see spec/protocol/legacy.md N17
 */
export function workLeaf(work: {
  readonly subtask: number;
  readonly committed: number;
  readonly rootA: Uint8Array;
  readonly rootB: Uint8Array | null;
  readonly valueHash: Uint8Array | null;
}): Digest {
  mark('N17');
  const { subtask, committed, rootA, rootB, valueHash } = work;
  return hash('work', subtask, committed, rootA, rootB ?? nothing, valueHash ?? nothing);
}
