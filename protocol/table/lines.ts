/** Converts between lines and bytes with pauses, however many lines there are and however long one is. */
import { mark } from '../assert.ts';
import { isDue, type Paced, pause } from '../pace.ts';
import { bytesOfLines, InvalidRow, lineCountMax, textOfBytes, tooManyLines } from './row.ts';

/** The bytes or characters that are converted at once. */
const pieceLength = 65_536;

/** The end of the piece that starts at an offset. It is never inside a valid character. */
function pieceEnd(bytes: Uint8Array, from: number): number {
  let end = from + pieceLength;
  if (end >= bytes.length) return bytes.length;
  for (let back = 0; back < 3 && bytes[end]! >> 6 === 0b10; back++) end--;
  return end;
}

/** Like `linesOfBytes`, and with the same error if the bytes have several faults. */
export function* decodeLines(bytes: Uint8Array, countMax: number = lineCountMax): Paced<string[]> {
  mark('Z18');
  const lines: string[] = [];
  let unfinished = '';
  for (let from = 0; from < bytes.length; ) {
    const end = pieceEnd(bytes, from);
    const text = textOfBytes(bytes.subarray(from, end));
    if (lines.length <= countMax) {
      const pieces = text.split('\n');
      pieces[0] = unfinished + pieces[0];
      unfinished = pieces.pop()!;
      for (const line of pieces) lines.push(line);
    }
    if (isDue(end - from)) yield pause;
    from = end;
  }
  if (lines.length > countMax) throw tooManyLines();
  if (unfinished !== '') throw new InvalidRow('its last line has no end');
  return lines;
}

/** Like `bytesOfLines`. */
export function* encodeLines(lines: readonly string[]): Paced<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for (let end = 0; end < lines.length; ) {
    const from = end;
    let length = 0;
    while (end < lines.length && length < pieceLength) length += lines[end++]!.length + 1;
    pieces.push(bytesOfLines(lines.slice(from, end)));
    if (isDue(length)) yield pause;
  }
  if (pieces.length === 1) return pieces[0]!;
  const bytes = new Uint8Array(pieces.reduce((total, { length }) => total + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
    yield pause;
  }
  return bytes;
}
