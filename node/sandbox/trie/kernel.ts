/**
 * Runs the kernel of programs/runtime/trie/ on the chunks of a table, without an object for each node.
 *
 * Every operation can *decline* by returning undefined: for a lost chunk, for lines that no honest lane
 * writes, or on a processor without SIMD. The caller then uses protocol/table/trie/, which is the reference.
 *
 * A thread has one instance of the kernel, with a fixed amount of memory. New chunks are first *staged* in it,
 * without their offsets, so that one thread can hash them and another can store them. The methods that
 * store their chunks leave no work in the kernel, so tables and nodes can take turns at every pause.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { lineFeed, utf8 } from '../../../protocol/bytes.ts';
import { domainPrefix } from '../../../protocol/crypto/hash.ts';
import { type Paced, pause } from '../../../protocol/pace.ts';
import { bucketCount } from '../../../protocol/table/holders.ts';
import { InvalidRow, textAt } from '../../../protocol/table/row.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { pathBytesMax, triePathOf } from '../../../protocol/table/trie/path.ts';
import type { FoundTrieRow } from '../../../protocol/table/trie/view.ts';
import { engine, type Global, type Memory } from '../executor/engine.ts';
import { type ChunkFiles, type Chunks, placeOfStub, readStub, writeStub } from './chunks.ts';

/** The lines that one call gets. Equal to `inputBytesMax` in bytes.h. */
const inputBytesMax = 32_768;
/** Staged chunks count their offsets from here. Equal to `stagedOffset` in chunks.h. */
const stagedOffset = 2 ** 47;

/** Applies lines to a stored subtree. They are in path order, each path once. Null stands for no rows. */
export type UpdateTask = { readonly top: TrieNode | null; readonly lines: Uint8Array };
/** Copies about `countMax` of a subtree's chunks that lie below an offset. */
export type RelocationTask = {
  readonly top: TrieNode | null;
  readonly below: number;
  readonly countMax: number;
};
export type KernelTask = UpdateTask | RelocationTask;

/** What some calls have done for a task: they have applied `lineBytes`, and staged `chunkCount` chunks. */
export type TaskProgress = {
  readonly top: TrieNode | null;
  readonly lineBytes: number;
  readonly chunkCount: number;
};

export function isTaskDone(task: KernelTask): boolean {
  if ('lines' in task) return task.lines.length === 0;
  return task.top === null || task.countMax <= 0 || placeOfStub(task.top)!.oldest >= task.below;
}

export function restOfTask<Task extends KernelTask>(task: Task, done: TaskProgress): Task {
  return 'lines' in task
    ? { ...task, top: done.top, lines: task.lines.subarray(done.lineBytes) }
    : { ...task, top: done.top, countMax: task.countMax - done.chunkCount };
}

/** A stub after the staged chunks have been stored at an offset. */
export function settledStub(stub: TrieNode | null, start: number): TrieNode | null {
  if (stub === null) return null;
  const settled = (at: number): number => (at < stagedOffset ? at : at - stagedOffset + start);
  const { offset, length, oldest, total } = placeOfStub(stub)!;
  return TrieNode.stub(stub, { offset: settled(offset), length, oldest: settled(oldest), total });
}

type KernelBuffer = 'input' | 'output' | 'stub' | 'results' | 'domain' | 'separator';

/** kernel.c describes these. */
type TrieKernelExports = Readonly<Record<`${KernelBuffer}At`, () => number>> & {
  readonly memory: Memory;
  readonly __stack_pointer: Global;
  readonly initialize: (cacheBytes: number) => void;
  readonly begin: (table: number, stagedBytes: number) => void;
  readonly settle: (end: number, hasChecksums: boolean, usesCache: boolean) => void;
  readonly find: (pathBytes: number) => number;
  readonly split: (length: number) => void;
  readonly update: (hasRows: boolean, length: number) => 0 | 1;
  readonly relocate: (below: number, countMax: number) => void;
  readonly outputBytes: () => number;
  readonly outputCount: () => number;
};

type KernelInstance = {
  readonly wasm: TrieKernelExports;
  readonly memory: Buffer;
  readonly stackTop: Global['value'];
};

/** `id` names the table's chunks in the kernel's cache. */
type KernelTable = { readonly segments: ChunkFiles; readonly separator: string | null; id: number };

class KernelDeclined extends Error {}

/** Loaded by the first call. Null if the engine lacks SIMD. */
let instance: KernelInstance | null | undefined;
let current: KernelTable | undefined;
let lastId = 0;
let cacheBytes = 64 * 1024 * 1024;

/** Makes this thread's cache smaller, unless the kernel is already loaded. */
export function limitKernelCache(bytes: number): void {
  cacheBytes = bytes;
}

function decline(): never {
  throw new KernelDeclined();
}

function writeShortText(memory: Buffer, at: number, bytes: Uint8Array): void {
  memory.set(bytes, memory.writeUInt8(bytes.length, at));
}

export const kernelPath = fileURLToPath(
  new URL('../../../programs/runtime/trie/kernel.wasm', import.meta.url),
);

function loadKernel(path: string): KernelInstance | null {
  const code = readFileSync(path);
  if (!engine.validate(code)) return null;
  const host = {
    decline,
    read: (offset: number, length: number, to: number): boolean =>
      current!.segments.read({ offset, length }, memory, to),
    path: (line: number, length: number, to: number): number => {
      const key = textAt(memory.toString('utf8', line, line + length));
      const path = triePathOf(key, current!.separator);
      return path.length <= pathBytesMax ? memory.write(path, to, 'latin1') : decline();
    },
  };
  const { exports } = new engine.Instance(new engine.Module(code), { host });
  const wasm = exports as unknown as TrieKernelExports;
  const memory: Buffer = Buffer.from(wasm.memory.buffer);
  writeShortText(memory, wasm.domainAt(), domainPrefix('table-key'));
  wasm.initialize(cacheBytes);
  return { wasm, memory, stackTop: wasm.__stack_pointer.value };
}

function resultOf({ wasm, memory }: KernelInstance, index: number): number {
  return memory.readUInt32LE(wasm.resultsAt() + 4 * index);
}

function outputOf({ wasm, memory }: KernelInstance): Uint8Array {
  return memory.subarray(wasm.outputAt(), wasm.outputAt() + wasm.outputBytes());
}

/** Passes as many whole lines as fit, and returns their length. */
function setInput({ wasm, memory }: KernelInstance, lines: Uint8Array, from: number): number {
  const input = lines.subarray(from, lines.lastIndexOf(lineFeed, from + inputBytesMax - 1) + 1);
  if (input.length === 0 || !isUtf8(input)) decline();
  memory.set(input, wasm.inputAt());
  return input.length;
}

export class TrieKernel {
  readonly #table: KernelTable;
  readonly #chunks: Chunks;
  readonly #codePath: string;

  /** @param codePath - A sandbox that runs from a bundle must be told where the kernel is. */
  constructor(
    segments: ChunkFiles,
    separator: string | null,
    chunks: Chunks,
    codePath: string = kernelPath,
  ) {
    this.#codePath = codePath;
    this.#table = { segments, separator, id: ++lastId };
    this.#chunks = chunks;
  }

  /** Runs one operation on a subtree. It keeps the first bytes of the chunks that earlier calls have staged. */
  #call<T>(
    stub: TrieNode | null,
    operation: (kernel: KernelInstance) => T,
    stagedBytes = 0,
  ): T | undefined {
    if (instance === undefined) instance = loadKernel(this.#codePath);
    const table = this.#table;
    if (instance === null || table.segments.isDropped) return undefined;
    const { wasm, memory } = instance;
    if (current !== table) writeShortText(memory, wasm.separatorAt(), utf8(table.separator ?? ''));
    current = table;
    wasm.begin(table.id, stagedBytes);
    if (stub !== null) writeStub(stub, memory, wasm.stubAt());
    try {
      return operation(instance);
    } catch (error) {
      // An exception skips the code that pops the kernel's stack.
      wasm.__stack_pointer.value = instance.stackTop;
      if (error instanceof KernelDeclined || error instanceof InvalidRow) return undefined;
      throw error;
    }
  }

  /** Looks up a path that begins with a stub's prefix. The depth counts from the stub. */
  find(stub: TrieNode, path: string): FoundTrieRow | undefined {
    if (path.length > pathBytesMax) return undefined;
    return this.#call(stub, (kernel) => {
      const { wasm, memory } = kernel;
      const depth = wasm.find(memory.write(path, wasm.inputAt(), 'latin1'));
      const start = resultOf(kernel, 0);
      if (start === 0) return { row: null, depth };
      return {
        row: TrieNode.row(path, memory.toString('utf8', start, resultOf(kernel, 1))),
        depth,
      };
    });
  }

  /** Divides a change list by bucket. The list should be in path order. */
  *split(list: Uint8Array): Paced<Map<number, Uint8Array> | undefined> {
    const parts = new Map<number, Uint8Array>();
    let last = { bucket: 0, start: 0 };
    for (let end = 0; end < list.length; ) {
      const from = end;
      const ends = this.#call(null, (kernel) => {
        kernel.wasm.split(setInput(kernel, list, from));
        return Array.from({ length: bucketCount }, (_, bucket) => resultOf(kernel, bucket));
      });
      if (ends === undefined) return undefined;
      for (const [bucket, endInInput] of ends.entries()) {
        if (endInInput === 0) continue;
        if (bucket < last.bucket) return undefined;
        if (bucket > last.bucket) last = { bucket, start: end };
        end = from + endInInput;
        parts.set(bucket, list.subarray(last.start, end));
      }
      yield pause;
    }
    return parts;
  }

  /** Applies changed rows to a stored subtree, and stores the result. See {@link UpdateTask}. */
  *update(top: TrieNode | null, lines: Uint8Array): Paced<TrieNode | null | undefined> {
    let task: UpdateTask = { top, lines };
    while (!isTaskDone(task)) {
      const done = this.#stageAndStore(task);
      if (done === undefined) return undefined;
      task = restOfTask(task, done);
      yield pause;
    }
    return task.top;
  }

  /** Like `Chunks.relocate`, but it stops earlier if the chunks are long. */
  relocate(top: TrieNode, below: number, countMax: number): TrieNode | undefined {
    const done = this.#stageAndStore({ top, below, countMax: countMax - this.#chunks.writeCount });
    return done && (done.chunkCount === 0 ? top : done.top!);
  }

  #stageAndStore(task: KernelTask): TaskProgress | undefined {
    const done = this.stage(task, 0);
    if (done === undefined || done.chunkCount === 0) return done;
    const start = this.#store(instance!, done.chunkCount, { usesCache: true });
    return { ...done, top: settledStub(done.top, start) };
  }

  #store(
    kernel: KernelInstance,
    chunkCount: number,
    { usesCache }: { usesCache: boolean },
  ): number {
    const { segments } = this.#table;
    const { end } = segments;
    kernel.wasm.settle(end, true, usesCache);
    try {
      const offset = segments.append(outputOf(kernel));
      assert(offset === end, 'chunks are stored at the offsets that their stubs name');
    } catch (error) {
      // The cache has chunks that were not appended, and other chunks will get their offsets.
      this.#table.id = ++lastId;
      throw error;
    }
    this.#chunks.writeCount += chunkCount;
    return end;
  }

  /**
   * Does a few milliseconds of a task, and stages its chunks after the first `stagedBytes` of earlier ones.
   * `staged` has both, until the next call in this thread.
   */
  stage(
    task: KernelTask,
    stagedBytes: number,
  ): (TaskProgress & { readonly staged: Uint8Array }) | undefined {
    const operation = (kernel: KernelInstance) => {
      const { wasm, memory } = kernel;
      let hasRows = true;
      let lineBytes = 0;
      if ('lines' in task) {
        hasRows = wasm.update(task.top !== null, setInput(kernel, task.lines, 0)) === 1;
        lineBytes = resultOf(kernel, 0);
        assert(lineBytes > 0, 'each call applies at least one change');
      } else wasm.relocate(Math.ceil(task.below), task.countMax);
      const top = hasRows ? readStub(memory, wasm.stubAt()) : null;
      return { top, lineBytes, chunkCount: wasm.outputCount(), staged: outputOf(kernel) };
    };
    return this.#call(task.top, operation, stagedBytes);
  }

  /** Stores the chunks that another thread has staged, and returns their offset. */
  storeStaged(staged: Uint8Array, chunkCount: number): number | undefined {
    const operation = (kernel: KernelInstance): number => {
      kernel.memory.set(staged, kernel.wasm.outputAt());
      return this.#store(kernel, chunkCount, { usesCache: false });
    };
    return this.#call(null, operation, staged.length);
  }

  /** Caches the chunks that this thread has staged last, once another thread has stored them. */
  cacheStaged(stagedBytes: number, start: number): void {
    this.#call(null, ({ wasm }) => wasm.settle(start, false, true), stagedBytes);
  }
}
