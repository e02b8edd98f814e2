/** The failures that a measurement can find before a job is submitted. */
import type { FailureClass } from '../base/interfaces.ts';

/** A failure on this computer that will also occur on every other computer. */
export type PredictedFailure = {
  readonly class: FailureClass;
  /** The local engine's error message; null if there is none. */
  readonly said: string | null;
  /** The fuel limit under which it failed. */
  readonly limit: bigint;
} & (
  | {
      readonly what: 'item';
      readonly item: number;
      readonly place: ItemPlace | null;
      /** The lines that cause the failure; null if unknown. */
      readonly lines: FailingLines | null;
      /** The number of items that were run, and the number that failed. */
      readonly tried: number;
      readonly failed: number;
    }
  /** `item` is the item whose value was being combined with the values before it. */
  | { readonly what: 'combine'; readonly item: number }
  /** `items` is the number of items whose values were combined. */
  | { readonly what: 'render'; readonly items: number }
);

/** The position of an item in the input, and its first bytes. */
export type ItemPlace = {
  readonly start: number;
  readonly bytes: number;
  readonly head: Uint8Array;
  /** The line where the item starts, if byte offsets do not match the original file; otherwise null. */
  readonly line: number | null;
  /** The file that contains the item, if the input has several files. */
  readonly file?: string;
};

/** A range of whole lines that fails by itself in the same way as its item. */
export type FailingLines = {
  /** The first and last line numbers, counted from 1. */
  readonly first: number;
  readonly last: number;
  /** Whether lines are numbered within the input, or within the item if its position is unknown. */
  readonly of: 'input' | 'item';
  /** The beginning of the last line, without its line terminator. */
  readonly text: Uint8Array;
  /** Whether the range is minimal: it stops failing if its first or its last line is removed. */
  readonly least: boolean;
};
