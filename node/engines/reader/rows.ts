/**
 * The row format that the reader produces, whatever the format of the file.
 *
 * A *row* is a line of UTF-8 that ends with a line feed, with tabs between its cells. In a cell, `\t`,
 * `\n` and `\\` stand for a tab, a line feed and a backslash. An empty cell is NULL, and so are the
 * cells that a short row lacks. `\e` stands for nothing: alone it is the empty string, and `\eNULL` is
 * the string NULL rather than a marker for a missing value.
 */
import { joinBytes } from '../../../protocol/bytes.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { itemBytesMax, itemBytesTarget } from '../../../protocol/params.ts';
import type { RowChunks } from './source.ts';

export const emptyString = '\\e';

const escapes: Readonly<Record<string, string>> = { '\t': '\\t', '\n': '\\n', '\\': '\\\\' };
const unescapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', e: '' };
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export function escapeCell(text: string): string {
  if (text === '') return emptyString;
  return /[\t\n\\]/.test(text) ? text.replace(/[\t\n\\]/g, (one) => escapes[one]!) : text;
}

export function unescapeCell(cell: string): string {
  return cell.includes('\\') ? cell.replace(/\\(.)/g, (_, one) => unescapes[one] ?? one) : cell;
}

export function decodeText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Splits complete rows into their cells, which stay escaped. */
export function splitRows(rows: Uint8Array): string[][] {
  return decodeText(rows)
    .split('\n')
    .slice(0, -1)
    .map((row) => row.split('\t'));
}

/** Each item ends with the first row that reaches the target size, however the rows are chunked. */
export async function* cutItems(rows: RowChunks): RowChunks {
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  let offset = 0;
  for await (let chunk of rows) {
    while (heldBytes + chunk.length >= itemBytesTarget) {
      const end = chunk.indexOf(0x0a, itemBytesTarget - heldBytes - 1) + 1;
      if (heldBytes + end > itemBytesMax)
        throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset, itemBytesMax });
      yield joinBytes([...held, chunk.subarray(0, end)]);
      offset += heldBytes + end;
      held = [];
      heldBytes = 0;
      chunk = chunk.subarray(end);
    }
    if (chunk.length > 0) held.push(chunk);
    heldBytes += chunk.length;
  }
  if (heldBytes > 0) yield joinBytes(held);
}

/** Node's own search is many times faster than that of typed arrays. */
export function hasByte(bytes: Uint8Array, byte: number): boolean {
  return (globalThis.Buffer?.from(bytes.buffer, bytes.byteOffset, bytes.length) ?? bytes).includes(
    byte,
  );
}
