/**
 * Checks a seat's commitment to its work on a lane, which only rules 1 use.
 *
 * The *transcript* has two trees for each subtask (`work.ts`), and *workRoot* is the root over all of
 * them. A seat commits to workRoot before anybody reveals a result. A seat that is drawn in a later
 * wave could copy a revealed result, so it must also *open* single items of its transcript.
 *
 * The rules are in spec/protocol/legacy.md.
 */
import { mark } from '../../assert.ts';
import { fixedBytes, nullable, oneOf, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { listProofShape, verifyInclusion } from '../../merkle/list.ts';
import { digestBytes, itemCountMax, subtaskCountMax } from '../../params.ts';
import { itemOutcomes } from '../result.ts';
import { itemLeaf, workLeaf } from './work.ts';

/**
 * The encoding of an opening. It has no salts, because they are derived from the salt key of the reveal.
 */
export const openingShape = struct({
  subtask: uint(subtaskCountMax - 1),
  /** Index in the job. */
  item: uint(itemCountMax - 1),
  outcome: oneOf(itemOutcomes),
  /** SHA-256 of the item's value; null unless the outcome is `ok`. */
  valueHash: nullable(fixedBytes(digestBytes)),
  /** The number of leaves in tree A, its root, and the item's path in it. */
  committed: uint(itemCountMax, 1),
  rootA: fixedBytes(digestBytes),
  itemPath: listProofShape,
  /** Root of tree B and hash of the subtask's value; both null if the subtask failed. */
  rootB: nullable(fixedBytes(digestBytes)),
  subtaskValueHash: nullable(fixedBytes(digestBytes)),
  /** The subtask's path to workRoot. */
  workPath: listProofShape,
});

/** One item of a transcript with its Merkle path to workRoot. */
export type Opening = ShapeOf<typeof openingShape>;

/** Items `first..end - 1` of one subtask of a lane. */
export type SubtaskSize = {
  readonly subtask: number;
  readonly first: number;
  readonly end: number;
};

/**
 * Whether an opening proves the picked item of the transcript under `workRoot`. Never throws for a
 * value of this shape. It proves that the seat committed to the item, not that the result is right.
 *
 * @param sizes - All subtasks of the lane in ascending order, derived from the job, never from the seat.
 * @see spec/protocol/legacy.md N21 to N25
 */
export function verifyOpening(
  workRoot: Uint8Array,
  saltKey: Uint8Array,
  sizes: readonly SubtaskSize[],
  pick: { readonly subtask: number; readonly item: number },
  opening: Opening,
): boolean {
  const at = sizes.findIndex(({ subtask }) => subtask === pick.subtask);
  const size = sizes[at];
  if (size === undefined || !answers(opening, pick, size)) return refused('N21');
  if (!coherent(opening, size)) return refused('N22');
  const { subtask, item, committed, rootA, rootB, subtaskValueHash: valueHash } = opening;
  const itemShown = verifyInclusion({
    root: rootA,
    size: committed,
    index: item - size.first,
    leaf: itemLeaf(saltKey, opening),
    proof: opening.itemPath,
  });
  if (!itemShown) return refused('N23');
  const workShown = verifyInclusion({
    root: workRoot,
    size: sizes.length,
    index: at,
    leaf: workLeaf({ subtask, committed, rootA, rootB, valueHash }),
    proof: opening.workPath,
  });
  if (!workShown) return refused('N24');
  mark('N25');
  return true;
}

/** Whether the opening is for the picked item, or a failed item below it, in a tree of a valid size. */
function answers(
  { subtask, item, outcome, committed }: Opening,
  pick: { readonly subtask: number; readonly item: number },
  { first, end }: SubtaskSize,
): boolean {
  if (subtask !== pick.subtask || pick.item < first || pick.item >= end) return false;
  if (!Number.isSafeInteger(item) || item < first || item > pick.item) return false;
  if (!Number.isSafeInteger(committed) || committed > end - first) return false;
  return item === pick.item || outcome !== 'ok';
}

/** Whether the fields of an opening are consistent with each other. */
function coherent(opening: Opening, { first, end }: SubtaskSize): boolean {
  const { item, outcome, valueHash, committed, rootA, rootB, subtaskValueHash } = opening;
  const digests = [valueHash, rootA, rootB, subtaskValueHash];
  if (digests.some((digest) => digest !== null && digest.length !== digestBytes)) return false;
  if (!itemOutcomes.includes(outcome) || (valueHash !== null) !== (outcome === 'ok')) return false;
  if ((rootB === null) !== (subtaskValueHash === null)) return false;
  // Tree A is complete, or ends at the failed item; a subtask has a value only if no item failed.
  const whole = committed === end - first;
  const last = item - first === committed - 1;
  if (outcome !== 'ok') return last && rootB === null;
  return whole || (!last && rootB === null);
}

function refused(line: string): false {
  mark(line);
  return false;
}
