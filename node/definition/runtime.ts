/** What a definition gets from the runtime, in `programs/runtime/javascript/`. */
import type { CollectionRules } from './indexes.ts';
import type { KeyedValue, KeyOrder, RangeRead } from './list.ts';
import type { ValuePattern } from './patterns.ts';
import type { Refuser } from './refusals.ts';
import type { ValueFunctions } from './stored.ts';
import type { TableDefinition, TableOperation } from './types.ts';

/** The context that the runtime gives to `transact`. */
export type PlainContext = {
  readonly key: string;
  readonly table: string;
  readonly from: { readonly writer: string };
  readonly owners: readonly string[];
  readonly timeMs: number;
  readonly refuse: (reason: string) => never;
};

/** The `db` that the runtime gives to `transact`. */
export type PlainRows = {
  readonly get: (key: string) => unknown;
  readonly set: (key: string, value: unknown) => void;
  readonly range: (prefix: string, options: { from: string; limit: number }) => KeyedValue[];
};

/** `reason` refuses a call that would leave the counter out of bounds. */
export type CounterRules = {
  readonly min: number | null;
  readonly max: number | null;
  readonly reason: string;
};

export type RuntimeFunctions = ValueFunctions & {
  readonly compare: KeyOrder;
  /** Always false under rules 6, which do not tell. */
  readonly isSealed: () => boolean;
  /** The SHA-256 of a JSON text, in hexadecimal. */
  readonly hashJson: (text: string) => string;
  /** Begins the call's output with the line of SC1. False if the table cannot have a schedule. */
  readonly openSchedule: () => boolean;
  /** The JSON of a row, or `null`. */
  readonly rowText: (key: string) => string;
  /** These two decline with undefined, for a row that does not match and for an id that needs an escape. */
  readonly readRow: (key: string, pattern: ValuePattern) => unknown;
  readonly lineOf: (key: string, pattern: ValuePattern, row: unknown) => string | undefined;
  /** JSON with sorted fields and at most this many bytes. It declines if a name is an index, and can always decline. */
  readonly jsonWithin: (value: unknown, bytes: number) => string | undefined;
  /** Whether a value is the valid id of a call, unless it declines. */
  readonly isId: (id: unknown) => true | undefined;
  /** Writes a row, given the result of `lineOf`. */
  readonly setLine: (key: string, line: string) => void;
  /** A counter's value with the call's own additions, or NaN if its row has something else. */
  readonly count: (key: string) => number;
  /** These two read no row. They take effect when the call ends, as `updates.js` explains. */
  readonly add: (key: string, amount: number, rules: CounterRules) => void;
  readonly append: (key: string, entry: unknown, keptFromMs: number) => void;
  /** Lets the call's appends remove entries from before their `keptFromMs`, with the keys that it has left. */
  readonly trimStreams: () => void;
  /** `cleanup.js` explains these three. */
  readonly isSweeping: (hash: string) => boolean;
  readonly spareKeys: (wanted: number) => number;
  readonly removeExpired: (
    range: RangeRead & { readonly removedMax: number; readonly keptFromMs: number },
  ) => string | null;
};

/** The call that is running. All functions are made at build time, and find their call here. */
export type RunningCall = {
  rows: PlainRows;
  table: string;
  timeMs: number;
  /** Differs from that of the previous call, which shares this object if the source runs. */
  number: number;
  /** Calls `onRefusal`, which each entry point sets, because each ends a refused message in its own way. */
  readonly refuse: Refuser;
  onRefusal: Refuser;
  /** All entry points share these, because each call pays for their memory. */
  readonly collections: ReadonlyMap<string, CollectionRules>;
  readonly runtime: RuntimeFunctions;
  /** The keys of the rows that operations have written since the call's first `each`. */
  written: string[] | null;
};

export type MessageHandler = (message: Record<string, unknown>, context: PlainContext) => unknown;

/** What `extension.ts` builds on. `reading` and `writing` are the two kinds of `db`. */
export type ProgramParts = {
  readonly call: RunningCall;
  readonly definition: TableDefinition;
  readonly reading: Readonly<Record<string, object>>;
  readonly writing: Readonly<Record<string, object>>;
  readonly refuse: (code: string, text?: string) => never;
  readonly handlerOf: (operation: TableOperation) => MessageHandler;
};
