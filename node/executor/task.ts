/** The tasks and messages between the executor and its sandbox processes. */
import { assert } from '../../protocol/assert.ts';
import { combineLimit, type FoldFuel } from '../../protocol/execution/evaluate.ts';
import type { SharedTurn } from '../../protocol/machine/shared-lane.ts';
import type { Owner } from '../../protocol/machine/update.ts';
import type { OwnedEntry } from '../../protocol/machine/value.ts';
import type { FailureClass, ItemSource, LocalFailureClass } from '../ports.ts';
import type { EngineReport, EngineVectors } from './engine-vectors.ts';

/** Subtasks of one job. Numbers and bytes are packed: a subtask may have 2^20 items. */
export type SubtaskTask = {
  readonly kind: 'subtasks';
  readonly programPath: string;
  readonly parameters: Uint8Array;
  /** Those of the first subtask, then those of the next. Empty for a child: parts went before. */
  readonly items: readonly ItemSource[];
  /** One a subtask. */
  readonly plans: readonly Int32Array[];
  /** Likewise: the noise seed, or null for a subtask whose items are mapped as they are. */
  readonly noises?: readonly (Uint8Array | null)[];
  readonly fuel: { readonly item: bigint; readonly combine: bigint; readonly isRationed?: true };
};

/** What a child is asked to do. */
export type Task =
  | SubtaskTask
  | CallTask
  | MachineTask
  /** Shows whether the engine does what all engines do. */
  | { readonly kind: 'examine'; readonly vectors: EngineVectors };

/** The turn of a machine, or those of a shared lane. */
export type MachineTask = {
  readonly kind: 'machine';
  readonly isShared: boolean;
  readonly turns: readonly {
    readonly programPath: string;
    readonly input: Omit<SharedTurn, 'owner'> & { readonly owner: Omit<Owner, 'entry'> };
    readonly ahead: readonly (readonly [key: string, entry: OwnedEntry | null])[];
  }[];
  /** Most fuel that all its batches can have used. */
  readonly fuel: bigint;
  /** Null for a child, which asks its parent (`entry-channel.ts`). */
  readonly entry: ((turn: number, key: string) => OwnedEntry | null) | null;
};

/** A task that comes to one value. */
export type CallTask = FoldTask | SingleTask;

type FoldTask = {
  readonly kind: 'fold';
  readonly programPath: string;
  readonly values: readonly Uint8Array[];
  readonly fuel: FoldFuel;
};

/** A task that is one call, and all that belongs to it. */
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

/** Units that a whole task may use, and that a single call of it may. */
export function callLimits(task: CallTask): { readonly all: bigint; readonly each: bigint } {
  return task.kind === 'fold'
    ? { all: task.fuel.fold, each: combineLimit(task.fuel) }
    : { all: task.fuel, each: task.fuel };
}

export { placeStates } from '../../protocol/execution/evaluate.ts';

/** Most fuel of an item and of a combine, that of all combines, most bytes of an instance. */
export type TaskUsage = {
  readonly itemMax: bigint;
  readonly combineMax: bigint;
  readonly combineSum: bigint;
  readonly memoryBytesMax: number;
  /** Fuel of all calls, of failing ones what this engine counted. */
  readonly used: bigint;
};

type ValueResult = {
  readonly kind: 'value';
  readonly value: Uint8Array;
  readonly wallMs: number;
  readonly fuel: bigint;
};

type FailedResult = {
  readonly kind: 'failed';
  readonly class: FailureClass;
  readonly reason: string;
  /** Limit of the call that failed. */
  readonly fuel: bigint;
  /** What all calls used, as this engine counted. */
  readonly used: bigint;
};

/** What a subtask came to. */
export type SubtaskResult = {
  /** One of {@link placeStates} a place. */
  readonly states: Uint8Array;
  /** 32 bytes a place. */
  readonly hashes: Uint8Array;
  /** 32 bytes a combine, or null. */
  readonly folds: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly combineFailed: boolean;
  readonly mapFuel: bigint;
  readonly spent: TaskUsage;
  readonly slowestItemMs: number;
  /** Of the lowest failing item, or else of the failing combine. */
  readonly said: string | null;
};

/** What a task came to, as a child tells it. */
export type TaskResult =
  /** Of the first subtasks: the child may leave later ones for another task. */
  | { readonly kind: 'subtasks'; readonly results: readonly SubtaskResult[] }
  | ValueResult
  | FailedResult
  | { readonly kind: 'examined'; readonly report: EngineReport }
  | { readonly kind: 'local'; readonly class: LocalFailureClass; readonly reason: string };

/** What a child is told: all parts of a subtask's items in order, then the task. */
export type ParentMessage =
  | { readonly kind: 'items'; readonly part: ItemPart }
  /** `stepMs`: the least time between two signs of progress. */
  | { readonly kind: 'task'; readonly task: Task; readonly stepMs: number };

/** Places of one part; the last part of a subtask may have fewer. */
export const partItemCount = 8_192;

/** An item as a child finds it: a file, a part of one, or the index of a generated item. */
export type TaskItem = string | bigint | FilePart;

/** Some bytes of a file that holds many items. */
export type FilePart = { readonly path: string; readonly start: number; readonly bytes: number };

/** Some items of a subtask, packed: a million paths would not fit into a child's heap. */
export type ItemPart = {
  /** Per place the index of a generated item, or -1 for one in a file. */
  readonly indices: Int32Array;
  /** Per place the number of its file, and where it begins there. */
  readonly files: Uint32Array;
  readonly starts: Uint32Array;
  /** Per place its bytes, or -1 for the whole file. */
  readonly lengths: Int32Array;
  /** Per file where its path ends in `paths`. */
  readonly ends: Uint32Array;
  /** The paths as UTF-8, one after another. */
  readonly paths: Uint8Array;
};

/** Packs items. @param place - Converts a path for the child. */
export function packItems(items: readonly ItemSource[], place: (path: string) => string): ItemPart {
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

/** The item at a place. */
export function itemAt(parts: readonly ItemPart[], place: number): TaskItem {
  const part = parts[Math.floor(place / partItemCount)]!;
  const at = place % partItemCount;
  const index = part.indices[at]!;
  if (index >= 0) return BigInt(index);
  const { paths, ends } = part;
  const file = part.files[at]!;
  const path = Buffer.from(paths.buffer, paths.byteOffset, paths.length).toString(
    'utf8',
    file === 0 ? 0 : ends[file - 1]!,
    ends[file]!,
  );
  const bytes = part.lengths[at]!;
  return bytes < 0 ? path : { path, start: part.starts[at]!, bytes };
}

/** What a child says. `step` feeds the wall guard. */
export type ChildMessage =
  | { readonly kind: 'ready' }
  | { readonly kind: 'step' }
  | {
      readonly kind: 'end';
      readonly result: TaskResult;
      readonly residentBytes: number;
      /** It goes on more slowly than a new one would. */
      readonly worn: boolean;
    };

/** How long a task may take: in all, or from one sign of progress to the next. */
export type TaskTimeout = { readonly wallMs: number; readonly each: 'task' | 'step' };
