/** Decodes text files, converting their encodings and line endings to UTF-8 with line feeds. */
import { mark } from '../assert.ts';
import { concatBytes, lineFeed, utf8 } from '../bytes.ts';
import { tryOrNull } from '../errors.ts';
import { InputError } from './error.ts';

const nothing = new Uint8Array(0);
const carriageReturn = 0x0d;

/** Number of bytes that are inspected to detect the file type. */
const headBytes = 4_096;

/** Magic numbers of binary formats (null matches any byte), with a description for error messages. */
const signatures: readonly (readonly [start: readonly (number | null)[], name: string])[] = [
  [[0x1f, 0x8b], 'compressed by gzip'],
  [[0x50, 0x4b, 0x03, 0x04], 'a zip archive (such as .xlsx, .ods or .docx)'],
  [[0x42, 0x5a, 0x68, null, 0x31, 0x41, 0x59], 'compressed by bzip2'],
  [[0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00], 'compressed by xz'],
  [[0x28, 0xb5, 0x2f, 0xfd], 'compressed by zstd'],
  [[0x37, 0x7a, 0xbc, 0xaf], 'a 7z archive'],
  [[0x25, 0x50, 0x44, 0x46, 0x2d], 'a PDF'],
  [[0xd0, 0xcf, 0x11, 0xe0], 'an old Office file (such as .xls or .doc)'],
  [[0x50, 0x41, 0x52, 0x31, 0x15], 'a Parquet file'],
];

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

export type TextSurvey = { readonly lines: number; readonly isAscii: boolean };

export type TextOptions = {
  /** Leaves carriage returns to the caller, for which they may be data. */
  readonly keepsReturns?: boolean;
  /** Accepts any number of control characters, because one of them may be a delimiter. */
  readonly allowsControls?: boolean;
  /** Spares two slower passes over the text. */
  readonly survey?: (text: Uint8Array) => TextSurvey;
};

/**
 * Reads text in chunks of any size. The output does not depend on the chunk boundaries.
 * @see spec/protocol/execution.md X102 to X106
 */
export class TextReader {
  #head: Uint8Array | null = nothing;
  #encoding: Encoding = 'utf-8';
  /** The first bytes of an incomplete character. */
  #rest: Uint8Array = nothing;
  /**
   * Whether the last byte was a carriage return. A line feed after it is part of the same line ending.
   */
  #afterReturn = false;
  /** The 1-based number of the next line. */
  #line = 1;
  /** The first line with bytes that are invalid in the encoding. */
  #oddLine: number | null = null;
  #isLast = false;
  readonly #options: TextOptions;

  constructor(options: TextOptions = {}) {
    this.#options = options;
  }

  /** @throws {@link InputError} INPUT_NOT_TEXT */
  push(chunk: Uint8Array): Uint8Array {
    if (this.#head === null) return this.#read(chunk);
    this.#head = concatBytes(this.#head, chunk);
    return this.#head.length < headBytes ? nothing : this.#begin(this.#head);
  }

  /** Returns the remaining buffered text. @throws {@link InputError} as {@link push} does */
  finish(): Uint8Array {
    const last = this.#head === null ? nothing : this.#begin(this.#head);
    if (this.#rest.length === 0) return last;
    this.#isLast = true;
    return concatBytes(last, this.#read(nothing));
  }

  /** The first line so far with bytes that are invalid in the encoding. */
  oddLine(): number | null {
    return this.#oddLine;
  }

  /** Warnings for the submitter about the text. */
  notes(): readonly string[] {
    if (this.#oddLine === null) return [];
    return [
      `line ${this.#oddLine} of the input is not ${this.#encoding.toUpperCase()}, so some ` +
        'characters may be misread: save the file as UTF-8, or convert a legacy Windows file ' +
        'with `iconv -f WINDOWS-1252 -t UTF-8 FILE > NEWFILE`',
    ];
  }

  #begin(all: Uint8Array): Uint8Array {
    this.#head = null;
    const [encoding, markBytes] = textEncoding(all.subarray(0, headBytes), this.#options);
    this.#encoding = encoding;
    return this.#read(all.subarray(markBytes));
  }

  #read(chunk: Uint8Array): Uint8Array {
    const bytes = this.#rest.length === 0 ? chunk : concatBytes(this.#rest, chunk);
    const whole = this.#isLast ? bytes.length : wholeLength(bytes, this.#encoding);
    this.#rest = bytes.slice(whole);
    const lines = this.#withLineFeeds(this.#decoded(bytes.subarray(0, whole)));
    const survey = this.#options.survey?.(lines);
    if (this.#oddLine === null && !survey?.isAscii) this.#look(lines);
    this.#line += survey?.lines ?? lineEnds(lines);
    return lines;
  }

  /** Invalid UTF-8 is passed through unchanged, because the program may not need those bytes. */
  #decoded(bytes: Uint8Array): Uint8Array {
    if (this.#encoding === 'utf-8') return bytes;
    mark('X103');
    return utf8(new TextDecoder(this.#encoding, { ignoreBOM: true }).decode(bytes));
  }

  /** Records the first line that is invalid in the encoding. */
  #look(lines: Uint8Array): void {
    const at = this.#encoding === 'utf-8' ? indexOfOdd(lines) : indexOfReplaced(lines);
    if (at < 0) return;
    mark('X105');
    this.#oddLine = this.#line + lineEnds(lines.subarray(0, at));
  }

  /** Converts all line endings (CR LF, CR, LF) to line feeds. */
  #withLineFeeds(text: Uint8Array): Uint8Array {
    if (text.length === 0 || this.#options.keepsReturns) return text;
    const skipped = this.#afterReturn && text[0] === lineFeed ? 1 : 0;
    this.#afterReturn = text[text.length - 1] === carriageReturn;
    let from = text.indexOf(carriageReturn);
    if (from < 0) return text.subarray(skipped);
    mark('X106');
    // Copy explicitly, because `slice` on a Node Buffer does not copy.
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

/**
 * The encoding of a file that starts with `head`, and the length of its byte-order mark.
 * @throws {@link InputError} INPUT_NOT_TEXT
 */
export function textEncoding(
  head: Uint8Array,
  options: TextOptions = {},
): readonly [Encoding, number] {
  const found = signatures.find(([start]) =>
    start.every((byte, at) => byte === null || head[at] === byte),
  );
  if (found !== undefined) {
    mark('X102');
    throw new InputError({ code: 'INPUT_NOT_TEXT', line: 1, found: found[1] });
  }
  const [encoding, markBytes] = encodingOf(head);
  if (encoding === 'utf-8' && !options.allowsControls && 20 * controls(head) > head.length) {
    mark('X104');
    const kind = 'binary data with many control characters';
    throw new InputError({ code: 'INPUT_NOT_TEXT', line: 1, found: kind });
  }
  return [encoding, markBytes];
}

/** Counts the control characters that are rare in text. */
function controls(head: Uint8Array): number {
  const tab = 0x09;
  const escapes = 0x1b;
  const deleted = 0x7f;
  const isControl = (byte: number): boolean =>
    byte < tab || (byte > carriageReturn && byte < 0x20 && byte !== escapes) || byte === deleted;
  return head.reduce((count, byte) => count + Number(isControl(byte)), 0);
}

function isUtf8(bytes: Uint8Array): boolean {
  return tryOrNull(() => new TextDecoder('utf-8', { fatal: true }).decode(bytes)) !== null;
}

/** The offset of the first line that is not valid UTF-8; -1 if there is none. */
function indexOfOdd(text: Uint8Array): number {
  if (isUtf8(text)) return -1;
  // In UTF-8, a line feed byte is never part of another character.
  for (let start = 0; ; ) {
    const end = text.indexOf(lineFeed, start) + 1;
    if (end === 0 || !isUtf8(text.subarray(start, end))) return start;
    start = end;
  }
}

/**
 * The offset of the first U+FFFD, which a decoder substitutes for invalid input; -1 if there is none.
 */
function indexOfReplaced(text: Uint8Array): number {
  for (let at = text.indexOf(0xef); at >= 0; at = text.indexOf(0xef, at + 1))
    if (text[at + 1] === 0xbf && text[at + 2] === 0xbd) return at;
  return -1;
}

/** Detects the encoding, and returns it with the length of the byte-order mark. */
function encodingOf(head: Uint8Array): readonly [Encoding, number] {
  const [a, b, c] = head;
  if (a === 0xef && b === 0xbb && c === 0xbf) return ['utf-8', 3];
  if (a === 0xff && b === 0xfe) return ['utf-16le', 2];
  if (a === 0xfe && b === 0xff) return ['utf-16be', 2];
  // Without a byte-order mark, detect UTF-16 by the zero byte that is always on one side of ASCII
  // characters.
  const zeros = [0, 0];
  for (const [at, byte] of head.entries()) if (byte === 0) zeros[at & 1]! += 1;
  const [even = 0, odd = 0] = zeros;
  const most = Math.max(even, odd);
  if (most === 0 || most * 4 < head.length || even * odd > 0) return ['utf-8', 0];
  return [odd > 0 ? 'utf-16le' : 'utf-16be', 0];
}

/** The length of `bytes` without an incomplete character at the end. */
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

/** Counts line feeds. */
export function lineEnds(bytes: Uint8Array): number {
  let count = 0;
  for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, at + 1)) count++;
  return count;
}
