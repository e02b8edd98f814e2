/** The failures that a measurement can find before a job is submitted. */
import type { FailureClass } from '../ports.ts';

/** A failure on this machine that will occur on every other one, too. */
export type PredictedFailure = {
  readonly class: FailureClass;
  /** The message of this machine's engine; null if there is none. */
  readonly said: string | null;
  /** The fuel limit within which it failed. */
  readonly limit: bigint;
} & (
  | {
      readonly what: 'item';
      readonly item: number;
      readonly place: ItemPlace | null;
      /** The lines that cause the failure; null if unknown. */
      readonly lines: FailingLines | null;
      /** Number of items that were run, and that failed. */
      readonly tried: number;
      readonly failed: number;
    }
  /** The item whose value was to be combined with those before it. */
  | { readonly what: 'combine'; readonly item: number }
  /** Number of items whose values were combined. */
  | { readonly what: 'render'; readonly items: number }
);

/** The position of an item in the input, and its beginning. */
export type ItemPlace = {
  readonly start: number;
  readonly bytes: number;
  readonly head: Uint8Array;
  /** The line in which it starts, if byte positions do not refer to the file as given; else null. */
  readonly line: number | null;
  /** The file that it is of, where there are several. */
  readonly file?: string;
};

/** A range of whole lines that fails by itself in the same way as its item. */
export type FailingLines = {
  /** Numbers of the first and the last line, from 1. */
  readonly first: number;
  readonly last: number;
  /** Whether lines are counted in the input, or in the item because its position is unknown. */
  readonly of: 'input' | 'item';
  /** The beginning of the last line, without its line end. */
  readonly text: Uint8Array;
  /** Whether it does not fail without its first line, nor without its last one. */
  readonly least: boolean;
};
