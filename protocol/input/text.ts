/** Decodes text files as people save them: encodings and line ends become UTF-8 with line feeds. */
import { mark } from '../assert.ts';
import { concatBytes, utf8 } from '../brand.ts';
import { InputError } from './error.ts';

const nothing = new Uint8Array(0);
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

/** Bytes that are looked at to tell what a file is. */
const headBytes = 4_096;

/** How files begin that are no text (null for any byte), and what to call them. */
const signatures: readonly (readonly [start: readonly (number | null)[], name: string])[] = [
  [[0x1f, 0x8b], 'compressed by gzip'],
  [[0x50, 0x4b, 0x03, 0x04], 'a zip archive, as .xlsx, .ods and .docx are'],
  [[0x42, 0x5a, 0x68, null, 0x31, 0x41, 0x59], 'compressed by bzip2'],
  [[0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00], 'compressed by xz'],
  [[0x28, 0xb5, 0x2f, 0xfd], 'compressed by zstd'],
  [[0x37, 0x7a, 0xbc, 0xaf], 'a 7z archive'],
  [[0x25, 0x50, 0x44, 0x46, 0x2d], 'a PDF'],
  [[0xd0, 0xcf, 0x11, 0xe0], 'an old Office file, as .xls and .doc are'],
  [[0x50, 0x41, 0x52, 0x31, 0x15], 'a Parquet file'],
];

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/**
 * Reads a text in stretches of any size; what comes out does not depend on them.
 * @see spec/protocol/execution.md X102 to X106
 */
export class TextReader {
  #head: Uint8Array | null = nothing;
  #encoding: Encoding = 'utf-8';
  /** The beginning of a character whose end has not come yet. */
  #rest: Uint8Array = nothing;
  /** The last byte was a carriage return: a line feed behind it belongs to it. */
  #afterReturn = false;
  /** Number of the line that comes next, from 1. */
  #line = 1;
  /** The first line with bytes that are not of the encoding. */
  #oddLine: number | null = null;
  #isLast = false;

  /** @throws {@link InputError} INPUT_NOT_TEXT */
  push(chunk: Uint8Array): Uint8Array {
    if (this.#head === null) return this.#read(chunk);
    this.#head = concatBytes(this.#head, chunk);
    return this.#head.length < headBytes ? nothing : this.#begin(this.#head);
  }

  /** What was held back. @throws {@link InputError} as {@link push} does */
  finish(): Uint8Array {
    const last = this.#head === null ? nothing : this.#begin(this.#head);
    if (this.#rest.length === 0) return last;
    this.#isLast = true;
    return concatBytes(last, this.#read(nothing));
  }

  /** The first line so far with bytes that are not of the encoding. */
  oddLine(): number | null {
    return this.#oddLine;
  }

  /** What the submitter should know of his text. */
  notes(): readonly string[] {
    if (this.#oddLine === null) return [];
    return [
      `line ${this.#oddLine} of the input is not ${this.#encoding.toUpperCase()}, and is read as far ` +
        'as it is: save the file as UTF-8; an older one of Windows by ' +
        '`iconv -f WINDOWS-1252 -t UTF-8 FILE > NEWFILE`',
    ];
  }

  #begin(all: Uint8Array): Uint8Array {
    this.#head = null;
    const head = all.subarray(0, headBytes);
    const found = signatures.find(([start]) =>
      start.every((byte, at) => byte === null || head[at] === byte),
    );
    if (found !== undefined) {
      mark('X102');
      throw new InputError({ code: 'INPUT_NOT_TEXT', line: 1, found: found[1] });
    }
    const [encoding, markBytes] = encodingOf(head);
    if (encoding === 'utf-8' && 20 * controls(head) > head.length) {
      mark('X104');
      const kind = 'not a text: it is full of control characters';
      throw new InputError({ code: 'INPUT_NOT_TEXT', line: 1, found: kind });
    }
    this.#encoding = encoding;
    return this.#read(all.subarray(markBytes));
  }

  #read(chunk: Uint8Array): Uint8Array {
    const bytes = this.#rest.length === 0 ? chunk : concatBytes(this.#rest, chunk);
    const whole = this.#isLast ? bytes.length : wholeLength(bytes, this.#encoding);
    this.#rest = bytes.slice(whole);
    const lines = this.#withLineFeeds(this.#decoded(bytes.subarray(0, whole)));
    if (this.#oddLine === null) this.#look(lines);
    this.#line += lineEnds(lines);
    return lines;
  }

  /** Bytes that are not UTF-8 stay as they are: a program may do without them. */
  #decoded(bytes: Uint8Array): Uint8Array {
    if (this.#encoding === 'utf-8') return bytes;
    mark('X103');
    return utf8(new TextDecoder(this.#encoding, { ignoreBOM: true }).decode(bytes));
  }

  /** Looks for the first line that was not of the encoding. */
  #look(lines: Uint8Array): void {
    const at = this.#encoding === 'utf-8' ? indexOfOdd(lines) : indexOfReplaced(lines);
    if (at < 0) return;
    mark('X105');
    this.#oddLine = this.#line + lineEnds(lines.subarray(0, at));
  }

  /** Line ends of all systems (CR LF, CR, LF) as line feeds. */
  #withLineFeeds(text: Uint8Array): Uint8Array {
    if (text.length === 0) return text;
    const skipped = this.#afterReturn && text[0] === lineFeed ? 1 : 0;
    this.#afterReturn = text[text.length - 1] === carriageReturn;
    let from = text.indexOf(carriageReturn);
    if (from < 0) return text.subarray(skipped);
    mark('X106');
    // The slice of a Node Buffer would be no copy.
    const lines = new Uint8Array(text);
    let to = from;
    for (; from < text.length; from++) {
      const byte = text[from]!;
      if (byte === lineFeed && text[from - 1] === carriageReturn) continue;
      lines[to++] = byte === carriageReturn ? lineFeed : byte;
    }
    return lines.subarray(skipped, to);
  }
}

/** How many bytes are control characters that no text has many of. */
function controls(head: Uint8Array): number {
  const tab = 0x09;
  const escapes = 0x1b;
  const deleted = 0x7f;
  const isControl = (byte: number): boolean =>
    byte < tab || (byte > carriageReturn && byte < 0x20 && byte !== escapes) || byte === deleted;
  return head.reduce((count, byte) => count + Number(isControl(byte)), 0);
}

function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** Where the first line begins that is not UTF-8; -1 for nowhere. */
function indexOfOdd(text: Uint8Array): number {
  if (isUtf8(text)) return -1;
  // A line feed is never part of another character of UTF-8.
  for (let start = 0; ; ) {
    const end = text.indexOf(lineFeed, start) + 1;
    if (end === 0 || !isUtf8(text.subarray(start, end))) return start;
    start = end;
  }
}

/** Where U+FFFD stands first, by which a decoder replaces what it cannot read; -1 for nowhere. */
function indexOfReplaced(text: Uint8Array): number {
  for (let at = text.indexOf(0xef); at >= 0; at = text.indexOf(0xef, at + 1))
    if (text[at + 1] === 0xbf && text[at + 2] === 0xbd) return at;
  return -1;
}

/** The encoding of a text, and the bytes of the mark that says so. */
function encodingOf(head: Uint8Array): readonly [Encoding, number] {
  const [a, b, c] = head;
  if (a === 0xef && b === 0xbb && c === 0xbf) return ['utf-8', 3];
  if (a === 0xff && b === 0xfe) return ['utf-16le', 2];
  if (a === 0xfe && b === 0xff) return ['utf-16be', 2];
  // Without a mark: letters of ASCII have a zero byte beside them, always on the same side.
  const zeros = [0, 0];
  for (const [at, byte] of head.entries()) if (byte === 0) zeros[at & 1]! += 1;
  const [even = 0, odd = 0] = zeros;
  const most = Math.max(even, odd);
  if (most === 0 || most * 4 < head.length || even * odd > 0) return ['utf-8', 0];
  return [odd > 0 ? 'utf-16le' : 'utf-16be', 0];
}

/** Length of the whole characters that bytes begin with, where they are of the encoding. */
function wholeLength(bytes: Uint8Array, encoding: Encoding): number {
  const { length } = bytes;
  if (encoding !== 'utf-8') {
    const even = length - (length % 2);
    const high = even === 0 ? 0 : bytes[encoding === 'utf-16le' ? even - 1 : even - 2]!;
    return high >= 0xd8 && high < 0xdc ? even - 2 : even;
  }
  for (let back = 1; back <= Math.min(3, length); back++) {
    const byte = bytes[length - back]!;
    if (byte < 0x80) return length;
    if (byte < 0xc0) continue;
    const size = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
    return size > back ? length - back : length;
  }
  return length;
}

/** How many line feeds there are. */
export function lineEnds(bytes: Uint8Array): number {
  let count = 0;
  for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, at + 1)) count++;
  return count;
}
