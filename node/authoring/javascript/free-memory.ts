/** Zeroes what the engine has freed. A program does not store runs of zeros, so its calls do not pay for them. */
import { assert } from '../../../protocol/assert.ts';

/**
 * The engine's allocator is dlmalloc, whose chunks follow each other. The second word of a chunk has its size
 * and flags, and a free chunk begins with up to 32 bytes of bookkeeping.
 */
const chunk = { headAt: 4, sizeMask: ~7, followsUsed: 1, isUsed: 2, bookkeepingBytes: 32 };

/** Returns where the allocator's heap ends, and the bytes that are in use. */
export function clearFreeMemory(
  memory: Uint8Array,
  heapAt: number,
): { readonly end: number; readonly usedBytes: number } {
  const view = new DataView(memory.buffer, memory.byteOffset);
  let isUsed = true;
  let usedBytes = 0;
  let at = heapAt;
  while (at < memory.length) {
    const head = view.getUint32(at + chunk.headAt, true);
    const size = head & chunk.sizeMask;
    if (size === 0) break;
    const followsUsed: boolean = (head & chunk.followsUsed) !== 0;
    assert(followsUsed === isUsed, 'the heap of the engine has the layout that is expected');
    isUsed = (head & chunk.isUsed) !== 0;
    if (isUsed) usedBytes += size;
    else memory.fill(0, at + chunk.bookkeepingBytes, at + size);
    at += size;
  }
  return { end: at, usedBytes };
}
