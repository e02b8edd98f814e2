/** The tasks and messages between the executor and its sandbox processes. */
import { assert } from '../../../protocol/assert.ts';
import { combineLimit, type FoldFuel } from '../../../protocol/execution/evaluate.ts';
import type { SharedTurn } from '../../../protocol/machine/shared-lane.ts';
import type { Owner } from '../../../protocol/machine/update.ts';
import type { OwnedEntry } from '../../../protocol/machine/value.ts';
import type {
  CallOutcome,
  HostRows,
  ItemSource,
  LocalFailureClass,
  OrderOrPart,
  StoredGroup,
  SubtaskOutcome,
  TransactOutcome,
  TransactResult,
  TransactRun,
} from '../../base/interfaces.ts';
import type { EngineReport, EngineVectors } from './engine-vectors.ts';

/** Subtasks of one job. Numbers and bytes are packed: a subtask may have 2^20 items. */
export type SubtaskTask = {
  readonly kind: 'subtasks';
  readonly programPath: string;
  readonly parameters: Uint8Array;
  /** The items of all subtasks, in order. Empty in the child, which receives them earlier in parts. */
  readonly items: readonly ItemSource[];
  /** One plan per subtask. */
  readonly plans: readonly Int32Array[];
  /** One noise seed per subtask, or null for a subtask whose items are mapped unencoded. */
  readonly noises?: readonly (Uint8Array | null)[];
  readonly fuel: { readonly item: bigint; readonly combine: bigint; readonly isRationed?: true };
};

/** What a child is asked to do. */
export type Task =
  | SubtaskTask
  | CallTask
  | MachineTask
  | TransactTask
  /** Tests whether the engine follows the specification. */
  | { readonly kind: 'examine'; readonly vectors: EngineVectors };

/** The turn of one machine, or the turns of a shared lane. */
export type MachineTask = {
  readonly kind: 'machine';
  readonly isShared: boolean;
  readonly turns: readonly {
    readonly programPath: string;
    readonly input: Omit<SharedTurn, 'owner'> & { readonly owner: Omit<Owner, 'entry'> };
    readonly ahead: readonly (readonly [key: string, entry: OwnedEntry | null])[];
  }[];
  /** The maximum fuel that all its batches can use. */
  readonly fuel: bigint;
  /** Null in the child, which asks its parent instead (`entry-channel.ts`). */
  readonly entry: ((turn: number, key: string) => OwnedEntry | null) | null;
};

/** The transactions of one order, or of one part. */
export type TransactTask = Omit<TransactRun<OrderOrPart>, 'rows' | 'stored'> & {
  readonly kind: 'transact';
  /** Null in the child, which asks its parent instead (`row-channel.ts`). */
  readonly rows: HostRows | null;
  /** The child does not get `changesFrom` either. */
  readonly stored?: Omit<StoredGroup, 'changesFrom'> & Partial<StoredGroup>;
};

/** The largest fuel limit of a call. */
export function callFuelOf(task: OrderOrPart): bigint {
  if (task.kind !== 'part') return task.fuel;
  return task.orders.reduce((most, { fuel }) => (fuel > most ? fuel : most), 0n);
}

/** A task that produces one value. */
export type CallTask = FoldTask | SingleTask;

type FoldTask = {
  readonly kind: 'fold';
  readonly programPath: string;
  readonly values: readonly Uint8Array[];
  readonly fuel: FoldFuel;
};

/** A task that is a single call, with its arguments. */
type SingleTask = { readonly programPath: string; readonly fuel: bigint } & (
  | { readonly kind: 'render'; readonly parameters: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: 'count'; readonly parameters: Uint8Array }
  | { readonly kind: 'admit'; readonly rewriter: number }
  | {
      readonly kind: 'encoded';
      readonly parameters: Uint8Array;
      readonly item: string | bigint;
      readonly seed: Uint8Array;
    }
  | { readonly kind: 'sample'; readonly seed: Uint8Array }
  | {
      readonly kind: 'check';
      readonly parameters: Uint8Array;
      /** A path, or the index of a generated item. */
      readonly item: string | bigint;
      readonly value: Uint8Array;
      readonly seed: Uint8Array;
    }
);

/** The fuel limits of a whole task and of each call in it. */
export function callLimits(task: CallTask): { readonly all: bigint; readonly each: bigint } {
  return task.kind === 'fold'
    ? { all: task.fuel.fold, each: combineLimit(task.fuel) }
    : { all: task.fuel, each: task.fuel };
}

type SubtaskDone = Extract<SubtaskOutcome, { readonly kind: 'done' }>;

type CallDone = Extract<CallOutcome, { readonly kind: 'ok' }>;
type ValueResult = Omit<CallDone, 'kind'> & { readonly kind: 'value' };

type FailedResult = Required<Extract<CallOutcome, { readonly kind: 'failed' }>>;

/** The result of a subtask. */
export type SubtaskResult = Omit<SubtaskDone, 'kind' | 'spent' | 'said'> & {
  readonly spent: Required<SubtaskDone['spent']>;
  /** The message of the failing item with the lowest index, or else of the failing combine. */
  readonly said: string | null;
};

/** The result of a task, as reported by the child. */
export type TaskResult =
  /** Results of the first subtasks. The child may leave later subtasks for another task. */
  | { readonly kind: 'subtasks'; readonly results: readonly SubtaskResult[] }
  | ValueResult
  | FailedResult
  | Extract<TransactOutcome<TransactResult>, { readonly kind: 'transacted' }>
  | { readonly kind: 'examined'; readonly report: EngineReport }
  | { readonly kind: 'local'; readonly class: LocalFailureClass; readonly reason: string };

/** Messages to a child: all parts of a task's items in order, then the task itself. */
export type ParentMessage =
  | { readonly kind: 'items'; readonly part: ItemSlice }
  /** `stepMs` is the minimum time between two progress messages. */
  | { readonly kind: 'task'; readonly task: Task; readonly stepMs: number };

/** Items per part. The last part may have fewer. */
export const partItemCount = 8_192;

/** An item as the child sees it: a file, a range of a file, or the index of a generated item. */
export type TaskItem = string | bigint | FileSlice;

/** A byte range of a file that holds many items. */
export type FileSlice = { readonly path: string; readonly start: number; readonly bytes: number };

/** Some items of a subtask in compact form, because a million paths would not fit in a child's heap. */
export type ItemSlice = {
  /** For each item, its index if it is generated, or -1 if it is in a file. */
  readonly indices: Int32Array;
  /** For each item, the number of its file and its offset in that file. */
  readonly files: Uint32Array;
  readonly starts: Uint32Array;
  /** For each item, its length in bytes, or -1 for the whole file. */
  readonly lengths: Int32Array;
  /** For each file, the offset in `paths` at which its path ends. */
  readonly ends: Uint32Array;
  /** The paths as UTF-8, one after another. */
  readonly paths: Uint8Array;
};

/** Packs items. @param place - Converts a path for the child. */
export function packItems(
  items: readonly ItemSource[],
  place: (path: string) => string,
): ItemSlice {
  const indices = new Int32Array(items.length).fill(-1);
  const files = new Uint32Array(items.length);
  const starts = new Uint32Array(items.length);
  const lengths = new Int32Array(items.length).fill(-1);
  const numbers = new Map<string, number>();
  for (const [at, item] of items.entries()) {
    if (item.kind === 'generated') {
      indices[at] = item.index;
      continue;
    }
    assert(item.kind === 'file', 'stored items are fetched before they reach a sandbox');
    const number = numbers.get(item.path) ?? numbers.size;
    numbers.set(item.path, number);
    files[at] = number;
    if (item.part === undefined) continue;
    starts[at] = item.part.start;
    lengths[at] = item.part.bytes;
  }
  let end = 0;
  const paths = [...numbers.keys()].map((path) => Buffer.from(place(path)));
  const ends = Uint32Array.from(paths, ({ length }) => (end += length));
  return { indices, files, starts, lengths, ends, paths: Buffer.concat(paths) };
}

const decodedPaths = new WeakMap<ItemSlice, readonly string[]>();

function pathsOf(part: ItemSlice): readonly string[] {
  if (!decodedPaths.has(part)) {
    const { paths, ends } = part;
    const text = Buffer.from(paths.buffer, paths.byteOffset, paths.length);
    decodedPaths.set(
      part,
      Array.from(ends, (end, at) => text.toString('utf8', ends[at - 1] ?? 0, end)),
    );
  }
  return decodedPaths.get(part)!;
}

/** The item at a given index. */
export function itemAt(parts: readonly ItemSlice[], place: number): TaskItem {
  const part = parts[Math.floor(place / partItemCount)]!;
  const at = place % partItemCount;
  const index = part.indices[at]!;
  if (index >= 0) return BigInt(index);
  const path = pathsOf(part)[part.files[at]!]!;
  const bytes = part.lengths[at]!;
  return bytes < 0 ? path : { path, start: part.starts[at]!, bytes };
}

/** Messages from a child. `step` reports progress to the wall-clock guard. */
export type ChildMessage =
  | { readonly kind: 'ready' }
  | { readonly kind: 'step' }
  | {
      readonly kind: 'end';
      readonly result: TaskResult;
      readonly residentBytes: number;
      /** The child now runs more slowly than a new one would. */
      readonly worn: boolean;
    };

/** The timeout of a task: either in total, or between two progress messages. */
export type TaskTimeout = { readonly wallMs: number; readonly each: 'task' | 'step' };
