/**
 * The commitment of a seat to its work on one subtask under rules 1, as two Merkle trees.
 *
 * - *Tree A* has one salted leaf for each item: its outcome and the hash of its value.
 * - *Tree B* follows the seat's bracketing: the hash of every intermediate value.
 */
import { assert, mark } from '../../assert.ts';
import { type Frame, hashFrame } from '../../crypto/frame.ts';
import { type Digest, hash } from '../../crypto/hash.ts';
import { leafHash } from '../../merkle/list.ts';
import { type LeafHasher, type ListTree, listTreeStretches } from '../../merkle/tree.ts';
import { digestBytes } from '../../params.ts';
import { type Resumable, stretchHashCount } from '../../steps.ts';
import { combineEntry } from '../execution-order.ts';
import {
  decidingItemCount,
  type ItemFailureClass,
  type ItemResult,
  itemOutcomes,
  type PackedTrace,
  type SubtaskResult,
  subtaskResult,
} from '../result.ts';

/** A seat's commitment to one subtask. Its leaves are recomputed when they are needed. */
export type SubtaskWork = {
  readonly subtask: number;
  readonly first: number;
  /** The number of items in tree A: all of them, or those up to the lowest failing one. */
  readonly committed: number;
  /** As in {@link PackedTrace}. */
  readonly states: Uint8Array;
  readonly hashes: Uint8Array;
  readonly saltKey: Uint8Array;
  readonly treeA: ListTree;
  readonly rootA: Digest;
  /** Root of the evaluation tree; null when anything failed. */
  readonly rootB: Digest | null;
  readonly result: SubtaskResult;
};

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

/**
 * Commits to a subtask as it was executed. Its result, on which seats must agree, does not depend on
 * the plan. The trees do: they record how this seat computed it.
 * @see spec/protocol/legacy.md N13, N14
 */
export function* subtaskWorkStretches(
  trace: PackedTrace,
  saltKey: Uint8Array,
): Resumable<SubtaskWork> {
  const { subtask, first, states, hashes } = trace;
  const committed = decidingItemCount(trace);
  const result = subtaskResult(trace);
  mark(result.ok || result.item === null ? 'N13' : 'N14');
  const leaves = itemLeafHasher({ subtask, first, states, hashes, saltKey });
  const treeA = yield* listTreeStretches(committed, leaves);
  const rootB = result.ok ? yield* evaluationRoot(trace) : null;
  return {
    subtask,
    first,
    committed,
    states,
    hashes,
    saltKey,
    treeA,
    rootA: treeA.root,
    rootB,
    result,
  };
}

/** The outcome of an item, by its position in the subtask. */
export function itemOf({ states, hashes }: SubtaskWork, position: number): ItemResult {
  const outcome = itemOutcomes[states[position]! - 1]!;
  if (outcome !== 'ok') return { ok: false, class: outcome };
  return {
    ok: true,
    valueHash: hashes.slice(position * digestBytes, (position + 1) * digestBytes),
  };
}

/** Computes the leaf hashes of tree A on demand. */
export function itemLeafHasher(
  work: Pick<SubtaskWork, 'subtask' | 'first' | 'states' | 'hashes' | 'saltKey'>,
): LeafHasher {
  const { subtask, first, states, hashes, saltKey } = work;
  const salt: Frame = hashFrame('salt', [saltKey.length, 8, 8]);
  salt.put(0, saltKey);
  salt.putInteger(1, subtask);
  const leaf: Frame = hashFrame('tree-a', [digestBytes, 8, 8, digestBytes]);
  leaf.putInteger(2, 0);
  return (position, target, at) => {
    const item = first + position;
    const outcome = itemOutcomes[states[position]! - 1]!;
    if (outcome !== 'ok') {
      // This applies to at most one leaf of a tree, the last one.
      const data = itemLeaf(saltKey, { subtask, item, outcome, valueHash: null });
      target.set(leafHash(data), at);
      return;
    }
    mark('N6');
    mark('N12');
    salt.putInteger(2, item);
    leaf.put(0, salt.hash());
    leaf.putInteger(1, item);
    leaf.put(3, hashes, position * digestBytes);
    target.set(leafHash(leaf.hash()), at);
  };
}

/**
 * The root of tree B: the evaluation itself, in the seat's order and bracketing.
 * @see spec/protocol/legacy.md N15, N16
 */
function* evaluationRoot({ plan, first, states, hashes, folds }: PackedTrace): Resumable<Digest> {
  assert(folds !== null && plan.length === 2 * states.length - 1, 'a plan covers its subtask');
  const leaf = hashFrame('tree-b-leaf', [8, digestBytes]);
  const inner = hashFrame('tree-b-node', [digestBytes, digestBytes, digestBytes]);
  const nodes: Digest[] = [];
  let combined = 0;
  for (let at = 0; at < plan.length; at++) {
    const entry = plan[at]!;
    if (entry === combineEntry) {
      mark('N16');
      const right = nodes.pop();
      const left = nodes.pop();
      assert(left !== undefined && right !== undefined, 'a combine has two values');
      inner.put(0, left);
      inner.put(1, right);
      inner.put(2, folds, combined++ * digestBytes);
      nodes.push(inner.hash());
    } else {
      mark('N15');
      assert(states[entry] === 1, 'a plan names items of its subtask');
      leaf.putInteger(0, first + entry);
      leaf.put(1, hashes, entry * digestBytes);
      nodes.push(leaf.hash());
    }
    if (at % stretchHashCount === stretchHashCount - 1) yield;
  }
  assert(nodes.length === 1, 'a plan folds to one value');
  return nodes[0]!;
}

/** The leaf of a subtask's work under workRoot. */
export function leafOfWork({ subtask, committed, rootA, rootB, result }: SubtaskWork): Digest {
  const valueHash = result.ok ? result.valueHash : null;
  return workLeaf({ subtask, committed, rootA, rootB, valueHash });
}
