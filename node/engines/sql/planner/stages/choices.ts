/** The questions that the planner asks. Only `file-order` can change the result. */
import type { Stage } from './stage.ts';

/** A table as the stages that would write it, from which the submitter can estimate its size. */
export type Preview = readonly Stage[];

/** How the rows of a left and a right table come together in the same items. */
export type JoinMethod =
  /** Broadcast the right table into the statement that computes the left one. */
  | 'extend'
  /** Partition the right table as the left one already is. */
  | 'align'
  /** Store both tables, and broadcast one or both. */
  | ('broadcast-right' | 'broadcast-left' | 'broadcast-both')
  | 'partition';

/** `keys` are the cells that the join compares for equality. */
export type JoinCandidate = { readonly rows: Preview; readonly keys: readonly number[] };

export type PlanQuestion =
  /** 1 runs the whole query in one item, on rows in the order of their files. */
  | {
      readonly kind: 'file-order';
      readonly canSplit: (table: string) => boolean;
      readonly bytesMax: number;
    }
  /** The table that a join starts with, and the one that is joined next. */
  | { readonly kind: 'first-table' | 'next-table'; readonly candidates: readonly JoinCandidate[] }
  | {
      readonly kind: 'join';
      readonly methods: readonly JoinMethod[];
      readonly left: Preview;
      readonly right: Preview;
      readonly isLeftStored: boolean;
    }
  /** The number of partitions, minus one. */
  | { readonly kind: 'partitions'; readonly rows: Preview }
  /** 1 partitions in a separate stage, whose larger items write fewer pieces. */
  | { readonly kind: 'repack'; readonly rows: Preview; readonly partitions: number }
  /** 1 merges partial groups or first rows once more, before they come into one item. */
  | { readonly kind: 'reduce'; readonly rows: Preview; readonly previous: Preview | null }
  /** 1 removes repeated values from the table of an IN. */
  | { readonly kind: 'deduplicate'; readonly rows: Preview }
  /** 1 groups by each DISTINCT argument first, instead of keeping a set in each group. */
  | { readonly kind: 'distinct'; readonly rows: Preview };

/** Returns an integer below `count`. A verifier never calls `question`. */
export type Choose = (count: number, question: () => PlanQuestion) => number;
