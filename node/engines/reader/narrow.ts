/** Empties the cells of a large file that a query does not read, so that far less is uploaded and scanned. */
import { hex, joinBytes, lineFeed, utf8 } from '../../../protocol/bytes.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { backgroundSha256 } from '../../base/background-hash.ts';
import { narrowRows } from './kernel.ts';
import { cutItems, splitRows } from './rows.ts';
import type { RowChunks } from './source.ts';

/** The first bytes of a file's rows stay complete, and are examined in all columns. */
export const completeBytes: number = itemBytesMax;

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
  /** The last block, which is hashed while the next one is parsed. */
  let pending: Promise<Uint8Array> | undefined;
  for await (const block of cutItems(rows)) {
    const columns = bytes < completeBytes ? null : needed();
    bytes += block.length;
    const previous = pending;
    pending = columns?.includes(false) ? narrowBlock(block, columns) : undefined;
    if (previous !== undefined) yield previous;
    if (pending === undefined) yield block;
  }
  if (pending !== undefined) yield pending;
}

function narrowBlock(block: Uint8Array, needed: readonly boolean[]): Promise<Uint8Array> {
  const second = block.indexOf(lineFeed) + 1;
  const cells = splitRows(block.subarray(0, second))[0]!;
  const first = needed.map((isNeeded, at) => (isNeeded ? (cells[at] ?? '') : ''));
  const rest = narrowRows(block.subarray(second), needed).slice();
  return backgroundSha256(block).then((digest) => {
    // Without digits, the cell is NULL in a column of numbers or dates.
    first[needed.indexOf(false)] = hex(digest).replace(
      /\d/g,
      (digit) => 'ghijklmnop'[Number(digit)]!,
    );
    return joinBytes([utf8(`${first.join('\t')}\n`), rest]);
  });
}
