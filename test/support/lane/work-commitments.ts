/** Computes work commitments and plan depths from plain values, in a single step. */
import { combineEntry } from '../../../protocol/algebra/execution-order.ts';
import {
  type LaneTranscript,
  laneTranscriptStretches,
} from '../../../protocol/algebra/legacy/transcript.ts';
import { type SubtaskWork, subtaskWorkStretches } from '../../../protocol/algebra/legacy/work.ts';
import {
  type ItemResult,
  itemOutcomes,
  type PackedTrace,
} from '../../../protocol/algebra/result.ts';
import { assert } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { atOnce } from '../../../protocol/steps.ts';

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

export function subtaskWork(trace: SubtaskTrace, saltKey: Uint8Array): SubtaskWork {
  return atOnce(subtaskWorkStretches(packedTrace(trace), saltKey));
}

function packedTrace({ items, folds, ...trace }: SubtaskTrace): PackedTrace {
  const states = new Uint8Array(items.length);
  const hashes = new Uint8Array(items.length * digestBytes);
  items.forEach((item, place) => {
    if (item === null) return;
    states[place] = 1 + itemOutcomes.indexOf(item.ok ? 'ok' : item.class);
    if (item.ok) hashes.set(item.valueHash, place * digestBytes);
  });
  return { ...trace, states, hashes, folds: folds === null ? null : concatBytes(...folds) };
}

export function laneTranscript(works: readonly SubtaskWork[]): LaneTranscript {
  return atOnce(laneTranscriptStretches(works));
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
