/**
 * Runs the kernel of programs/runtime/trie/ on the chunks of a table, without an object for each node.
 *
 * Every operation can *decline* by returning undefined: for a lost chunk, for lines that no honest lane
 * writes, or on a processor without SIMD. The caller then uses protocol/table/trie/, which is the reference.
 *
 * A process has one instance of the kernel, with a fixed amount of memory. No call leaves work in it, so
 * tables and nodes can take turns at every pause.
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
import { type ChunkFiles, type Chunks, readStub, writeStub } from './chunks.ts';

/** The lines that one call gets. Equal to `inputBytesMax` in bytes.h. */
const inputBytesMax = 32_768;

type KernelBuffer = 'input' | 'output' | 'stub' | 'results' | 'domain' | 'separator';

/** kernel.c describes these. */
type TrieKernelExports = Readonly<Record<`${KernelBuffer}At`, () => number>> & {
  readonly memory: Memory;
  readonly __stack_pointer: Global;
  readonly initialize: () => void;
  readonly begin: (table: number, end: number) => void;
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
  wasm.initialize();
  return { wasm, memory, stackTop: wasm.__stack_pointer.value };
}

function resultOf({ wasm, memory }: KernelInstance, index: number): number {
  return memory.readUInt32LE(wasm.resultsAt() + 4 * index);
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

  /** Runs one operation on a subtree, and appends the chunks that it has written. */
  #call<T>(stub: TrieNode | null, operation: (kernel: KernelInstance) => T): T | undefined {
    if (instance === undefined) instance = loadKernel(this.#codePath);
    const table = this.#table;
    if (instance === null || table.segments.isDropped) return undefined;
    const { wasm, memory } = instance;
    if (current !== table) writeShortText(memory, wasm.separatorAt(), utf8(table.separator ?? ''));
    current = table;
    const { end } = table.segments;
    wasm.begin(table.id, end);
    if (stub !== null) writeStub(stub, memory, wasm.stubAt());
    try {
      const result = operation(instance);
      if (wasm.outputBytes() === 0) return result;
      const output = memory.subarray(wasm.outputAt(), wasm.outputAt() + wasm.outputBytes());
      const offset = table.segments.append(output);
      assert(offset === end, 'chunks are stored at the offsets that their stubs name');
      this.#chunks.writeCount += wasm.outputCount();
      return result;
    } catch (error) {
      // An exception skips the code that pops the kernel's stack.
      wasm.__stack_pointer.value = instance.stackTop;
      // The cache has chunks that were not appended, and other chunks will get their offsets.
      if (wasm.outputBytes() > 0) table.id = ++lastId;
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

  /**
   * Applies changed rows to a stored subtree, and stores the result. Null stands for no rows.
   * @param lines - In path order, each path once.
   */
  *update(stub: TrieNode | null, lines: Uint8Array): Paced<TrieNode | null | undefined> {
    let top = stub;
    for (let from = 0; from < lines.length; ) {
      const slice = this.#updateSlice(top, lines, from);
      if (slice === undefined) return undefined;
      assert(slice.length > 0, 'each call applies at least one change');
      top = slice.top;
      from += slice.length;
      yield pause;
    }
    return top;
  }

  #updateSlice(stub: TrieNode | null, lines: Uint8Array, from: number) {
    return this.#call(stub, (kernel) => {
      const { wasm, memory } = kernel;
      const hasRows = wasm.update(stub !== null, setInput(kernel, lines, from));
      return { top: hasRows ? readStub(memory, wasm.stubAt()) : null, length: resultOf(kernel, 0) };
    });
  }

  /** Like `Chunks.relocate`, but it stops earlier if the chunks are long. */
  relocate(stub: TrieNode, offset: number, countMax: number): TrieNode | undefined {
    return this.#call(stub, ({ wasm, memory }) => {
      wasm.relocate(Math.ceil(offset), countMax - this.#chunks.writeCount);
      return wasm.outputCount() === 0 ? stub : readStub(memory, wasm.stubAt());
    });
  }
}
