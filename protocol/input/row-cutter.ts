/** Cuts delimited text between rows without changing its bytes, for the form `numbered header`. */
import { mark } from '../assert.ts';
import { joinBytes, lineFeed, sameBytes } from '../bytes.ts';
import { itemBytesMax } from '../params.ts';
import { InputError } from './error.ts';

const carriageReturn = 0x0d;
const space = 0x20;
const quote = 0x22;
/** Comma, tab, semicolon and vertical bar, in order of preference. */
const delimiters: readonly number[] = [0x2c, 0x09, 0x3b, 0x7c];
const byteOrderMark: readonly number[] = [0xef, 0xbb, 0xbf];

/**
 * Finds the ends of rows in chunks of any size. The first row is the header row.
 * @see spec/protocol/execution.md X131
 */
export class RowScanner {
  #state: 'start' | 'plain' | 'quoted' | 'closed' = 'start';
  /** Null while the header row is read. */
  #delimiter: number | null = null;
  readonly #counts: number[] = delimiters.map(() => 0);
  #headerBytes = 0;
  #line = 1;
  #quoteLine = 1;
  #irregularLine: number | null = null;

  /** The offset after the next row; null if the row continues in the next chunk. */
  rowEnd(bytes: Uint8Array, from: number): number | null {
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at]!;
      if (this.#delimiter === null && byte === byteOrderMark[this.#headerBytes++]) continue;
      if (byte === lineFeed) this.#line += 1;
      if (this.#state === 'quoted') {
        if (byte === quote) this.#state = 'closed';
      } else if (byte === lineFeed) {
        this.#state = 'start';
        this.#delimiter ??= delimiters[this.#counts.indexOf(Math.max(...this.#counts))]!;
        return at + 1;
      } else if (this.#delimiter === null ? this.#counted(byte) : byte === this.#delimiter)
        this.#state = 'start';
      else if (this.#state !== 'plain') this.#atCellEdge(byte);
    }
    return null;
  }

  /** The line in which a quoted cell began that is still open. */
  openLine(): number | null {
    return this.#state === 'quoted' ? this.#quoteLine : null;
  }

  /** The first line in which a cell continues after its closing quote. */
  irregularLine(): number | null {
    return this.#irregularLine;
  }

  #counted(byte: number): boolean {
    const index = delimiters.indexOf(byte);
    if (index >= 0) this.#counts[index]! += 1;
    return index >= 0;
  }

  #atCellEdge(byte: number): void {
    if (byte === quote) {
      if (this.#state === 'start') this.#quoteLine = this.#line;
      this.#state = 'quoted';
    } else if (byte !== space && byte !== carriageReturn) {
      if (this.#state === 'closed') this.#irregularLine ??= this.#line;
      this.#state = 'plain';
    }
  }
}

/**
 * Cuts a file into parts: first its header row, then groups of whole rows.
 * @see spec/protocol/execution.md X131, X132
 */
export class RowCutter {
  readonly #scanner = new RowScanner();
  readonly #partBytes: number;
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  #offset = 0;

  /** @param partBytes - A group ends with the first row that brings it to this size. */
  constructor(partBytes: number) {
    this.#partBytes = partBytes;
  }

  /** The parts that a chunk completes. @throws {@link InputError} INPUT_QUOTES, INPUT_UNSPLITTABLE */
  push(chunk: Uint8Array): Uint8Array[] {
    mark('X131');
    const scanner = this.#scanner;
    const parts: Uint8Array[] = [];
    let from = 0;
    for (let end = scanner.rowEnd(chunk, 0); end !== null; end = scanner.rowEnd(chunk, end)) {
      if (this.#offset > 0 && this.#heldBytes + end - from < this.#partBytes) continue;
      this.#held.push(chunk.subarray(from, end));
      parts.push(this.#take());
      from = end;
    }
    // A copy, because the caller may reuse its chunk.
    this.#held.push(new Uint8Array(chunk.subarray(from)));
    this.#heldBytes += chunk.length - from;
    if (this.#heldBytes <= itemBytesMax) return parts;
    const line = this.#partBytes < itemBytesMax ? scanner.openLine() : null;
    if (line !== null) throw new InputError({ code: 'INPUT_QUOTES', line });
    throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset: this.#offset, itemBytesMax });
  }

  /** The last part, if there is one. */
  finish(): Uint8Array[] {
    return this.#heldBytes === 0 ? [] : [this.#take()];
  }

  /** A line whose quotes a command may read differently, once the whole file has been pushed. */
  doubtfulLine(): number | null {
    return this.#scanner.irregularLine() ?? this.#scanner.openLine();
  }

  #take(): Uint8Array {
    mark('X132');
    const part = joinBytes(this.#held);
    this.#held = [];
    this.#heldBytes = 0;
    this.#offset += part.length;
    return part;
  }
}

/** Whether two header rows are equal apart from a byte-order mark, quotes and line endings. */
export function sameHeader(one: Uint8Array, other: Uint8Array): boolean {
  mark('X133');
  const names = (row: Uint8Array): Uint8Array =>
    row
      .subarray(byteOrderMark.every((byte, at) => row[at] === byte) ? byteOrderMark.length : 0)
      .filter((byte) => byte !== quote && byte !== carriageReturn && byte !== lineFeed);
  return sameBytes(names(one), names(other));
}
