/** What running stages needs from a network, or from this computer. */
import type { SqlTable } from '../table.ts';
import type { StoredValue } from './packing.ts';

export type ReadableItems = {
  readonly items: number;
  readonly bytes: number;
  readonly item: (index: number) => Promise<Uint8Array>;
};

/** A table with the items that the reader made of it. */
export type ScannedTable = SqlTable & ReadableItems;

export type StageJob = ReadableItems & {
  readonly label: string;
  readonly parameters: Uint8Array;
  readonly isLast: boolean;
  /** Set if the items are those of a table from `first` on, which need not be uploaded again. */
  readonly scan?: { readonly table: string; readonly first: number };
};

export type StageHost<Proof> = {
  /** Runs one item on this computer, and returns its value. @throws SqlError SQL_FAILED */
  readonly tryItem: (
    parameters: Uint8Array,
    item: Uint8Array,
    onFuel?: (fuel: bigint) => void,
  ) => Promise<Uint8Array>;
  /** Passes the value of each item to `keep`, in any order, and again if the job had to be repeated. */
  readonly runJob: (
    job: StageJob,
    keep: (index: number, value: Uint8Array) => Promise<void>,
  ) => Promise<Proof>;
  /** Keeps a value until the query ends. It is read in many small parts. */
  readonly store: (value: Uint8Array) => Promise<StoredValue>;
};
