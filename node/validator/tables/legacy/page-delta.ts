/**
 * Describes a page by the rows in which it differs from another page, its *base*.
 *
 * A delta is a series of instructions. Each has three big-endian 16-bit numbers: an offset in the base,
 * the number of bytes to copy from there, and the number of new bytes, which follow the numbers.
 */
import { pageLimits } from '../../../../protocol/table/encoding/page.ts';

const headerBytes = 6;
const lengthMax = 0xffff;
const newline = 10;
const scratch = new Uint8Array(pageLimits.bytes);

const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
const scratchView = viewOf(scratch);

function lineEnd(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && bytes[at++] !== newline);
  return at;
}

/** The number of equal bytes at two offsets, up to `max`. */
function matchLength(a: DataView, aAt: number, b: DataView, bAt: number, max: number): number {
  let same = 0;
  while (same + 8 <= max && a.getBigInt64(aAt + same, true) === b.getBigInt64(bAt + same, true))
    same += 8;
  while (same < max && a.getUint8(aAt + same) === b.getUint8(bAt + same)) same++;
  return same;
}

/**
 * Merges the lines of both pages in linear time. Lines that are not in byte order only make the delta
 * longer. Returns null unless the delta is shorter than `bytesLimit`.
 */
export function pageDelta(
  base: Uint8Array,
  page: Uint8Array,
  bytesLimit: number = page.length,
): Uint8Array | null {
  if (page.length === 0 || Math.max(base.length, page.length) > pageLimits.bytes) return null;
  const baseView = viewOf(base);
  const pageView = viewOf(page);
  let length = 0;
  let header = 0;
  for (let from = 0, at = 0; at < page.length; ) {
    const max = Math.min(base.length - from, page.length - at, lengthMax);
    const same = matchLength(baseView, from, pageView, at, max);
    const isRemoved = same < max && base[from + same]! < page[at + same]!;
    let copied = same;
    while (copied > 0 && page[at + copied - 1] !== newline) copied--;
    if (copied > 0 || length === 0) {
      header = length;
      length += headerBytes;
      if (length >= bytesLimit) return null;
      scratchView.setUint16(header, from);
      scratchView.setUint16(header + 2, copied);
      from += copied;
      at += copied;
    }
    if (isRemoved) from = lineEnd(base, from);
    else {
      const end = lineEnd(page, at);
      if (length + end - at >= bytesLimit) return null;
      while (at < end) scratch[length++] = page[at++]!;
    }
    scratchView.setUint16(header + 4, length - header - headerBytes);
  }
  return scratch.slice(0, length);
}

/** Returns null if the delta is malformed or the result is too long. The caller must check its hash. */
export function applyPageDelta(base: Uint8Array, delta: Uint8Array): Uint8Array | null {
  return rebuilt(base, delta)?.slice() ?? null;
}

export function isDeltaOf(page: Uint8Array, base: Uint8Array, delta: Uint8Array): boolean {
  const result = rebuilt(base, delta);
  return result !== null && Buffer.compare(result, page) === 0;
}

/** The result is valid only until the next call in this module. */
function rebuilt(base: Uint8Array, delta: Uint8Array): Uint8Array | null {
  const view = viewOf(delta);
  let length = 0;
  for (let at = 0; at < delta.length; ) {
    if (at + headerBytes > delta.length) return null;
    const from = view.getUint16(at);
    const copied = view.getUint16(at + 2);
    const added = view.getUint16(at + 4);
    at += headerBytes;
    const end = at + added;
    if (
      from + copied > base.length ||
      end > delta.length ||
      length + copied + added > scratch.length
    )
      return null;
    scratch.set(base.subarray(from, from + copied), length);
    length += copied;
    while (at < end) scratch[length++] = delta[at++]!;
  }
  return scratch.subarray(0, length);
}
