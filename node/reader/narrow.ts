/** Empties the cells of a large file that a query does not read, so that far less is uploaded and scanned. */
import { hex, utf8 } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { itemBytesMax } from '../../protocol/params.ts';
import { cutItems } from './rows.ts';
import type { RowChunks } from './source.ts';

const tab = 9;
const lineFeed = 10;

/** The first bytes of a file's rows stay complete, and are examined in all columns. */
export const completeBytes: number = itemBytesMax;

/** For each column, how many columns from there on are not needed, up to the next one that is. */
export function unneededRuns(needed: readonly boolean[]): Int32Array {
  const runs = new Int32Array(needed.length);
  for (let at = needed.length - 1; at >= 0; at--)
    if (!needed[at]) runs[at] = 1 + (runs[at + 1] ?? 0);
  return runs;
}

/** The offset of the tab or line feed after `count` cells. If the row ends earlier, the complement of its end. */
export function skipCells(rows: DataView, length: number, start: number, count: number): number {
  let left = count;
  let at = start;
  for (; at + 4 <= length; at += 4) {
    const word = rows.getInt32(at, true);
    // The high bit of each byte that is at most a line feed.
    for (
      let low = ~(((word & 0x7f7f7f7f) + 0x75757575) | word) & 0x80808080;
      low !== 0;
      low &= low - 1
    ) {
      const shift = 24 - Math.clz32(low & -low);
      const byte = (word >> shift) & 255;
      if (byte >= tab && --left === 0) return at + (shift >> 3);
      if (byte === lineFeed) return ~(at + (shift >> 3));
    }
  }
  for (; ; at++) {
    const byte = rows.getUint8(at);
    if ((byte === tab || byte === lineFeed) && --left === 0) return at;
    if (byte === lineFeed) return ~at;
  }
}

/**
 * The hash of each block of complete rows takes the place of one emptied cell. So the items still
 * commit to the whole file, and a copy that differs in any cell has another root.
 * @param needed - Says for each column so far whether it is needed; null to keep all rows complete.
 */
export async function* narrowed(
  rows: RowChunks,
  needed: () => readonly boolean[] | null,
): RowChunks {
  let bytes = 0;
  for await (const block of cutItems(rows)) {
    const columns = bytes < completeBytes ? null : needed();
    bytes += block.length;
    yield columns?.includes(false) ? narrowBlock(block, columns) : block;
  }
}

function narrowBlock(block: Uint8Array, needed: readonly boolean[]): Uint8Array {
  // Without digits, the cell is NULL in a column of numbers or dates.
  const digest = utf8(hex(sha256(block)).replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!));
  const out = new Uint8Array(block.length + needed.length + digest.length);
  const firstEnd = block.indexOf(lineFeed);
  const marked = needed.indexOf(false);
  let end = 0;
  for (let column = 0, at = 0; column < needed.length; column++, at++) {
    const start = at;
    while (at < firstEnd && block[at] !== tab) at++;
    const cell = column === marked ? digest : block.subarray(start, needed[column] ? at : start);
    out.set(cell, end);
    end += cell.length;
    out[end++] = tab;
  }
  out[end - 1] = lineFeed;
  return out.subarray(0, copyNeeded(block.subarray(firstEnd + 1), unneededRuns(needed), out, end));
}

/** Returns the end of what it wrote. A row ends with its last needed cell. */
function copyNeeded(rows: Uint8Array, runs: Int32Array, out: Uint8Array, start: number): number {
  const { length } = rows;
  const view = new DataView(rows.buffer, rows.byteOffset, length);
  const width = runs.lastIndexOf(0) + 1;
  let end = start;
  for (let at = 0; at < length; at++) {
    for (let column = 0; column < width; at++) {
      let run = runs[column]!;
      column += run || 1;
      if (run === 0)
        for (let byte = rows[at]!; byte > lineFeed || byte < tab; byte = rows[++at]!)
          out[end++] = byte;
      else at = skipCells(view, length, at, run);
      if (at < 0) at = ~at;
      if (rows[at] === lineFeed || column === width) break;
      do out[end++] = tab;
      while (--run > 0);
    }
    for (; at + 4 <= length; at += 4) {
      const others = view.getInt32(at, true) ^ 0x0a0a0a0a;
      if (((others - 0x01010101) & ~others & 0x80808080) !== 0) break;
    }
    while (rows[at] !== lineFeed) at++;
    out[end++] = lineFeed;
  }
  return end;
}
