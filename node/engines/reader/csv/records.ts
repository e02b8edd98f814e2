/** Splits delimited text of a known dialect into *records*: rows before the header row is known. */

import { concatBytes, lineFeed, utf8 } from '../../../../protocol/bytes.ts';
import { InputError } from '../../../../protocol/input/error.ts';
import { lineEnds } from '../../../../protocol/input/text.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import { simpleSplitter } from '../kernel.ts';
import { decodeText } from '../rows.ts';

export type CsvDialect = {
  readonly delimiter: string;
  /** Each of these is empty if the file has none. `escape` equals `quote` if quotes are doubled. */
  readonly quote: string;
  readonly escape: string;
  readonly comment: string;
  /** Whether the escape also applies outside quotes and forms `\n` and `\t`, as in database dumps. */
  readonly escapesAll: boolean;
  /** Whether quotes turn a marker such as NULL into a string. */
  readonly quotesMarkers: boolean;
};

/**
 * A cell whose quotes do not follow the dialect. With `local`, only its own text is in doubt, and is kept
 * as written. With `broken`, it is unknown where cells and rows end. `spanning` is valid, but may be
 * several rows of a file without quoting.
 */
export type QuoteFault = {
  readonly kind: 'local' | 'broken' | 'spanning';
  readonly line: number;
  readonly column: number;
  readonly text: string;
};

const tab = 9;
const carriageReturn = 13;
const space = 32;
const hash = 35;
const backslash = 92;
const capitalN = 78;
const letterE = 101;
const incomplete = -1;
/** The record that stands for a comment line, so that lines can still be counted. */
export const commentRecord = '\\c';
const dumpEscapes: Readonly<Record<string, number>> = {
  t: tab,
  n: lineFeed,
  r: carriageReturn,
  b: 8,
  f: 12,
  v: 11,
};

export class RecordSplitter {
  /** Quoted cells; those that clearly need quotes; other cells; quotes inside the latter. Only the general path counts them. */
  readonly counts = { quoted: 0, needed: 0, unquoted: 0, strayQuotes: 0 };
  readonly #dialect: CsvDialect;
  readonly #onFault: (fault: QuoteFault) => void;
  readonly #delimiter: Uint8Array;
  readonly #comment: Uint8Array;
  readonly #quote: number;
  readonly #escape: number;
  readonly #hasFastPath: boolean;
  readonly #isSample: boolean;
  #held: Uint8Array = new Uint8Array(0);
  #out: Uint8Array = new Uint8Array(0);
  #end = 0;
  #line: number;
  #offset = 0;
  #isLast = false;

  /** @param line - The number of the first line; null for a sample, whose cells are all counted. */
  constructor(dialect: CsvDialect, line: number | null, onFault: (fault: QuoteFault) => void) {
    this.#dialect = dialect;
    this.#onFault = onFault;
    this.#line = line ?? 1;
    this.#isSample = line === null;
    this.#delimiter = utf8(dialect.delimiter);
    this.#comment = utf8(dialect.comment);
    this.#quote = dialect.quote.codePointAt(0) ?? -1;
    this.#escape = dialect.escape === dialect.quote ? -1 : (dialect.escape.codePointAt(0) ?? -1);
    this.#hasFastPath =
      line !== null &&
      this.#delimiter.length === 1 &&
      this.#delimiter[0] !== lineFeed &&
      dialect.comment === '' &&
      !(dialect.escapesAll && dialect.quote === '') &&
      /^["\\]*$/.test(dialect.quote + dialect.escape);
  }

  /** Returns the records that are complete with this chunk. @throws InputError INPUT_UNSPLITTABLE */
  push(chunk: Uint8Array, isLast = false): Uint8Array {
    let all = this.#held.length === 0 ? chunk : concatBytes(this.#held, chunk);
    if (isLast && all.length > 0 && all.at(-1) !== lineFeed)
      all = concatBytes(all, Uint8Array.of(lineFeed));
    const text = all.subarray(0, all.lastIndexOf(lineFeed) + 1);
    this.#isLast = isLast;
    this.#end = 0;
    // No record grows to more than three times its size.
    const room = 3 * text.length;
    const fast = this.#hasFastPath
      ? simpleSplitter(text, room, this.#delimiter[0]!, this.#quote)
      : null;
    this.#out = fast?.out ?? new Uint8Array(room);
    let at = 0;
    while (at < text.length) {
      if (fast !== null) {
        const done = fast.split(at, this.#end);
        at = done.read;
        this.#end = done.written;
        this.#line += done.lines;
      }
      const written = this.#end;
      const end = at < text.length ? this.#record(text, at) : incomplete;
      if (end === incomplete) {
        this.#end = written;
        break;
      }
      at = end;
    }
    this.#offset += at;
    this.#held = new Uint8Array(all.subarray(at));
    if (this.#held.length > itemBytesMax) {
      if (at < text.length) this.#fault('broken', text, at, 0);
      throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset: this.#offset, itemBytesMax });
    }
    return this.#out.slice(0, this.#end);
  }

  /** Puts `\e` before a quoted cell that would otherwise be NULL, blank or a comment. Returns its new end. */
  #protect(start: number, end: number): number {
    const out = this.#out;
    const first = out[start];
    const { quotesMarkers } = this.#dialect;
    const mayMatter =
      first === hash ||
      first === space ||
      ((first === capitalN || first === backslash) && end - start < 5);
    const isNeeded =
      start === end ||
      (mayMatter &&
        (quotesMarkers ? /^(NULL|NA|\\\\N| +)$|^#/ : /^#([ #]|$)/).test(
          decodeText(out.subarray(start, end)),
        ));
    if (!isNeeded) return end;
    if (start < end) out.copyWithin(start + 2, start, end);
    out[start] = backslash;
    out[start + 1] = letterE;
    return end + 2;
  }

  /** The general path. Returns the start of the next record. */
  #record(text: Uint8Array, start: number): number {
    let at = start;
    if (this.#comment.length > 0 && startsWith(text, at, this.#comment)) {
      for (const byte of utf8(commentRecord)) this.#out[this.#end++] = byte;
      at = text.indexOf(lineFeed, at);
    } else
      for (let column = 0; ; column++) {
        let first = at;
        while (text[first] === space && !this.#endsCell(text, first)) first++;
        at =
          text[first] === this.#quote
            ? this.#quotedCell(text, first, column)
            : this.#bareCell(text, at);
        if (at === incomplete) return incomplete;
        if (text[at] === lineFeed || text[at] === carriageReturn) break;
        this.#out[this.#end++] = tab;
        at += this.#delimiter.length;
      }
    this.#out[this.#end++] = lineFeed;
    this.#line += 1 + lineEnds(text.subarray(start, at));
    return text[at] === carriageReturn && text[at + 1] === lineFeed ? at + 2 : at + 1;
  }

  #endsCell(text: Uint8Array, at: number): boolean {
    const byte = text[at];
    return (
      byte === lineFeed ||
      byte === carriageReturn ||
      (byte === this.#delimiter[0] && startsWith(text, at, this.#delimiter))
    );
  }

  #bareCell(text: Uint8Array, start: number): number {
    const escaping = this.#dialect.escapesAll ? this.#escape : -1;
    let at = start;
    for (; !this.#endsCell(text, at); at++) {
      if (text[at] === this.#quote) this.counts.strayQuotes++;
      if (text[at] !== escaping) this.#put(text[at]!);
      else if (at + 2 < text.length) at = this.#escaped(text, at);
      else if (this.#isLast) this.#put(escaping);
      else return incomplete;
    }
    if (at === start && text[at] === lineFeed && text[at - 1] === lineFeed) return at;
    this.counts.unquoted++;
    // A database dump has \N for NULL, so its empty cells are strings.
    if (at === start && escaping >= 0 && this.#quote < 0)
      this.#end = this.#protect(this.#end, this.#end);
    return at;
  }

  /** Writes what an escape stands for, and returns its last offset. An unknown escape stays as it is. */
  #escaped(text: Uint8Array, at: number): number {
    const next = text[at + 1]!;
    const { escapesAll, quote } = this.#dialect;
    const isLiteral =
      next === this.#quote || next === this.#escape || (escapesAll && this.#endsCell(text, at + 1));
    const byte = isLiteral
      ? next
      : quote === ''
        ? dumpEscapes[String.fromCharCode(next)]
        : undefined;
    this.#put(byte ?? this.#escape);
    return byte === undefined ? at : at + 1;
  }

  #quotedCell(text: Uint8Array, start: number, column: number): number {
    const written = this.#end;
    let at = start + 1;
    let hasLines = false;
    for (; at < text.length; at++) {
      const byte = text[at]!;
      if (byte === this.#quote && text[++at] !== byte) break;
      hasLines ||= byte === lineFeed;
      if (byte === this.#escape) at = this.#escaped(text, at);
      else this.#put(byte);
    }
    if (at >= text.length && !this.#isLast) return incomplete;
    while (text[at] === space && !this.#endsCell(text, at)) at++;
    if (this.#endsCell(text, at)) {
      if (hasLines && this.#mayBeRows(text, start, at))
        this.#fault('spanning', text, start, column);
      else if (this.#isSample && needsQuotes(text.subarray(start + 1, at - 1), this.#dialect))
        this.counts.needed++;
      this.counts.quoted++;
      this.#end = this.#protect(written, this.#end);
      return at;
    }
    this.#end = written;
    const end = this.#bareCell(text, start);
    this.#fault(end >= at ? 'local' : 'broken', text, start, column);
    return end;
  }

  /** Whether the lines of a quoted cell would be equally wide rows if its quotes were inch or ditto marks. */
  #mayBeRows(text: Uint8Array, start: number, end: number): boolean {
    const { delimiter, quote } = this.#dialect;
    const cell = decodeText(text.subarray(start + 1, end - 1));
    const isDitto =
      [delimiter, '\n'].includes(cell[0]!) && [delimiter, '\n'].includes(cell.at(-1)!);
    if (!cell.includes(delimiter) || cell.includes(quote) || (delimiter !== '\t' && !isDitto))
      return false;
    const lines = text.subarray(text.lastIndexOf(lineFeed, start) + 1, text.indexOf(lineFeed, end));
    const plain = decodeText(lines);
    return (
      plain.split(quote).length === 3 &&
      new Set(plain.split('\n').map((line) => line.split(delimiter).length)).size === 1
    );
  }

  #fault(kind: QuoteFault['kind'], text: Uint8Array, start: number, column: number): void {
    const [shown] = decodeText(text.subarray(start, start + 80)).split('\n');
    this.#onFault({
      kind,
      line: this.#line,
      column,
      text: kind === 'local' ? shown!.split(this.#dialect.delimiter)[0]! : shown!,
    });
  }

  #put(byte: number): void {
    if (byte === tab || byte === lineFeed || byte === backslash) this.#out[this.#end++] = backslash;
    this.#out[this.#end++] = byte === tab ? 0x74 : byte === lineFeed ? 0x6e : byte;
  }
}

function needsQuotes(content: Uint8Array, { delimiter, quote }: CsvDialect): boolean {
  const cell = decodeText(content);
  return (
    cell === '' || [delimiter, quote, '\n'].some((sign) => cell !== sign && cell.includes(sign))
  );
}

export function startsWith(text: Uint8Array, start: number, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (text[start + at] !== prefix[at]) return false;
  return true;
}
