/**
 * Builds and opens the transcripts that seats of earlier releases made under rules 1, and measures plans.
 * @see spec/protocol/legacy.md
 */
import { combineEntry } from '../../../protocol/algebra/execution-order.ts';
import type { Opening } from '../../../protocol/algebra/legacy/transcript.ts';
import { itemLeaf, workLeaf } from '../../../protocol/algebra/legacy/work.ts';
import {
  type ItemResult,
  itemOutcomes,
  type SubtaskResult,
  subtaskResult,
} from '../../../protocol/algebra/result.ts';
import { assert } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { type Digest, hash } from '../../../protocol/crypto/hash.ts';
import { inclusionProof, listRoot } from '../../../protocol/merkle/list.ts';
import { digestBytes } from '../../../protocol/params.ts';

/** What an executor reports about one subtask, with the plan that it followed. */
export type SubtaskTrace = {
  readonly subtask: number;
  /** The job-wide index of the subtask's first item. */
  readonly first: number;
  readonly plan: readonly number[] | Int32Array;
  /** The result of each item, or null for an item after the first failing one that was not run. */
  readonly items: readonly (ItemResult | null)[];
  /** Hash of the value after each combine of the plan, in order; null when anything failed. */
  readonly folds: readonly Uint8Array[] | null;
};

/** A seat's commitment to one subtask. */
export type SubtaskWork = Pick<SubtaskTrace, 'subtask' | 'first' | 'items'> & {
  /** The number of items in tree A: all of them, or those up to the lowest failing one. */
  readonly committed: number;
  readonly leaves: readonly Digest[];
  readonly rootA: Digest;
  /** Null if anything failed. */
  readonly rootB: Digest | null;
  readonly result: SubtaskResult;
};

/** A seat's work on its lane, with one entry for each subtask. */
export type LaneTranscript = { readonly works: readonly SubtaskWork[]; readonly workRoot: Digest };

export function resultOfTrace({ first, items, folds }: SubtaskTrace): SubtaskResult {
  const states = new Uint8Array(items.length);
  const hashes = new Uint8Array(items.length * digestBytes);
  items.forEach((item, place) => {
    if (item === null) return;
    states[place] = 1 + itemOutcomes.indexOf(item.ok ? 'ok' : item.class);
    if (item.ok) hashes.set(item.valueHash, place * digestBytes);
  });
  return subtaskResult({ first, states, hashes, folds: folds && concatBytes(...folds) });
}

export function subtaskWork(trace: SubtaskTrace, saltKey: Uint8Array): SubtaskWork {
  const { subtask, first, items } = trace;
  const result = resultOfTrace(trace);
  const committed = result.ok || result.item === null ? items.length : result.item - first + 1;
  const leaves = items
    .slice(0, committed)
    .map((item, at) => itemLeaf(saltKey, { subtask, item: first + at, ...outcomeOf(item!) }));
  const rootB = result.ok ? evaluationRoot(trace) : null;
  return { subtask, first, items, committed, leaves, rootA: listRoot(leaves), rootB, result };
}

function outcomeOf(item: ItemResult): Pick<Opening, 'outcome' | 'valueHash'> {
  return item.ok
    ? { outcome: 'ok', valueHash: item.valueHash }
    : { outcome: item.class, valueHash: null };
}

/** The root of tree B, which follows the seat's order and bracketing. */
function evaluationRoot({ plan, first, items, folds }: SubtaskTrace): Digest {
  assert(folds !== null && plan.length === 2 * items.length - 1, 'a plan covers its subtask');
  const nodes: Digest[] = [];
  let combined = 0;
  for (const entry of plan) {
    if (entry === combineEntry) {
      const right = nodes.pop();
      const left = nodes.pop();
      assert(left !== undefined && right !== undefined, 'a combine has two values');
      nodes.push(hash('tree-b-node', left, right, folds[combined++]!));
    } else {
      const item = items[entry];
      assert(item?.ok === true, 'a plan names items of its subtask');
      nodes.push(hash('tree-b-leaf', first + entry, item.valueHash));
    }
  }
  assert(nodes.length === 1, 'a plan folds to one value');
  return nodes[0]!;
}

/** The leaf of a subtask's work under workRoot. */
export function leafOfWork(work: SubtaskWork): Digest {
  return workLeaf({ ...work, valueHash: work.result.ok ? work.result.valueHash : null });
}

export function laneTranscript(works: readonly SubtaskWork[]): LaneTranscript {
  assert(
    works.every((work, at) => at === 0 || works[at - 1]!.subtask < work.subtask),
    'the subtasks of a lane rise',
  );
  return { works, workRoot: listRoot(works.map(leafOfWork)) };
}

/** Opens the picked item, or the lowest failing one if the picked one is above it. */
export function openItem({ works }: LaneTranscript, subtask: number, item: number): Opening {
  const at = works.findIndex((work) => work.subtask === subtask);
  const work = works[at];
  assert(work !== undefined && item >= work.first, 'an opened item is of the lane');
  const { first, committed, rootA, rootB, result } = work;
  const position = Math.min(item - first, committed - 1);
  const opened = work.items[position]!;
  assert(item - first < committed || !opened.ok, 'an opened item is of its subtask');
  return {
    subtask,
    item: first + position,
    ...outcomeOf(opened),
    committed,
    rootA,
    itemPath: inclusionProof(work.leaves, position),
    rootB,
    subtaskValueHash: result.ok ? result.valueHash : null,
    workPath: inclusionProof(works.map(leafOfWork), at),
  };
}

/** The number of combines between a plan's result and its deepest item, which is 0 for a single item. */
export function foldDepth(plan: Iterable<number>): number {
  const depths: number[] = [];
  for (const entry of plan) {
    if (entry !== combineEntry) depths.push(0);
    else depths.push(Math.max(depths.pop()!, depths.pop()!) + 1);
  }
  assert(depths.length === 1, 'a plan folds to one value');
  return depths[0]!;
}
