/** A table's files as a thread of `kernel-threads.ts` reads them during one round. */
import { closeSync, openSync, readSync } from 'node:fs';
import { assert } from '../../../../../protocol/assert.ts';
import type { VersionFiles } from '../../../../base/interfaces.ts';
import type { ChunkFiles, Extent } from '../../../../sandbox/trie/chunks.ts';

const openFileCountMax = 64;
const blockBytes = 16_384;
const blockCount = 64;

type SegmentFile = VersionFiles['segments'][number];
/** Some bytes of a segment, from an offset on. */
type FileBlock = Extent & { readonly bytes: Buffer };

export class RoundFiles implements ChunkFiles {
  readonly end = 0;
  readonly isDropped = false;
  segments: readonly SegmentFile[] = [];
  /** Chunks below this offset are read in blocks. A relocation needs their neighbors next. */
  readsAheadBelow = 0;
  readonly #descriptors = new Map<string, number>();
  readonly #buffers = Array.from({ length: blockCount }, () => Buffer.alloc(blockBytes));
  #blocks: (FileBlock | undefined)[] = [];

  read({ offset, length }: Extent, into: Uint8Array, at = 0): boolean {
    const block = offset < this.readsAheadBelow ? this.#blockAt(offset) : null;
    const isInBlock =
      block !== null && offset >= block.offset && offset + length <= block.offset + block.length;
    if (!isInBlock) return this.#read(offset, into, at, length) === length;
    const from = offset - block.offset;
    block.bytes.copy(into, at, from, from + length);
    return true;
  }

  #blockAt(offset: number): FileBlock {
    const index = Math.floor(offset / blockBytes);
    const slot = index % blockCount;
    const start = index * blockBytes;
    if (this.#blocks[slot]?.offset !== start) {
      const bytes = this.#buffers[slot]!;
      this.#blocks[slot] = {
        offset: start,
        length: this.#read(start, bytes, 0, blockBytes),
        bytes,
      };
    }
    return this.#blocks[slot]!;
  }

  /** Reads from one segment, and returns how many bytes it had. */
  #read(offset: number, into: Uint8Array, at: number, length: number): number {
    const segment = this.segments.findLast(({ start }) => start <= offset);
    if (segment === undefined) return 0;
    try {
      return readSync(this.#open(segment.path), into, at, length, offset - segment.start);
    } catch {
      // The main thread repeats the read, and decides what its error means.
      return 0;
    }
  }

  #open(path: string): number {
    if (!this.#descriptors.has(path)) {
      if (this.#descriptors.size === openFileCountMax) this.close();
      this.#descriptors.set(path, openSync(path, 'r'));
    }
    return this.#descriptors.get(path)!;
  }

  close(): void {
    for (const descriptor of this.#descriptors.values()) closeSync(descriptor);
    this.#descriptors.clear();
    this.#blocks = [];
  }

  append(): never {
    assert(false, 'only the main thread stores chunks');
  }
}
