/** What a definition gets from the runtime, in `programs/runtime/javascript-3/`. */
import type { KeyedValue, KeyOrder, RangeRead } from './list.ts';
import type { Refuser } from './refusals.ts';
import type { StoredText } from './stored.ts';

/** The `db` that the runtime gives to `transact`. */
export type PlainRows = {
  readonly get: (key: string) => unknown;
  readonly set: (key: string, value: unknown) => void;
  readonly range: (prefix: string, options: { from: string; limit: number }) => KeyedValue[];
};

/** `cleanup.js` explains all but the first two. */
export type RuntimeFunctions = {
  readonly storedText: StoredText;
  readonly compare: KeyOrder;
  readonly spareKeys: (wanted: number) => number;
  readonly timeOf: (key: string) => number;
  readonly removeNumbered: (prefix: string, first: number, count: number) => void;
  readonly removeExpired: (
    range: RangeRead & { readonly removedMax: number; readonly keptFromMs: number },
  ) => string | null;
};

/** The call that is running. All functions are made at build time, and find their call here. */
export type RunningCall = {
  rows: PlainRows;
  table: string;
  timeMs: number;
  /** The collections whose index state this call has updated. */
  written: string[];
  /** The streams that this call has emitted to, with the number of their last event before it. */
  emitted: { readonly stream: string; readonly lastBefore: number; first: number; last: number }[];
  readonly refuse: Refuser;
  readonly runtime: RuntimeFunctions;
};
