/** Parses CSV and other delimited text into tab-separated records. */
import { mark } from '../assert.ts';
import { concatBytes, lineFeed } from '../bytes.ts';
import { itemBytesMax } from '../params.ts';
import { type DecimalSign, readDecimal } from './decimal.ts';
import { InputError } from './error.ts';
import type { FirstRows } from './header-row.ts';

const nothing = new Uint8Array(0);
const tab = 0x09;
const blank = 0x20;
const quote = 0x22;
const comma = 0x2c;
const minus = 0x2d;
const point = 0x2e;
const zero = 0x30;
const nine = 0x39;
const semicolon = 0x3b;
const backslash = 0x5c;

/**
 * Size of the *head*: the start of the file, from which the separator and the named column are detected.
 * The head extends to the next line end.
 */
const headBytes = 65_536;
/** The possible separators; if two fit equally well, the first one wins. */
const separators = [tab, semicolon, 0x7c, comma];

/** The cells in which numbers are converted: none, all, or one column, by 1-based number or by name. */
export type NumberCells = 'none' | 'all' | { readonly column: number | string };

/** Picks the cells to convert from the head: zero-based columns, in the records from `dataFrom` on. */
export type CellChoice = (head: FirstRows) => {
  readonly columns: readonly number[];
  readonly dataFrom: number;
};

type CurrencyUse = { readonly symbol: string; readonly line: number };

/** Finds a column whose numbers have different currency symbols. */
class CurrencyWatch {
  /** The first two symbols that share a column; empty if there are none. */
  mixed: readonly CurrencyUse[] = [];
  readonly #first = new Map<number, CurrencyUse>();

  add(column: number, text: string, line: number): void {
    const symbol = /\p{Sc}/u.exec(text)?.[0].normalize('NFKC');
    if (symbol === undefined || this.mixed.length > 0) return;
    const first = this.#first.get(column);
    if (first === undefined) this.#first.set(column, { symbol, line });
    else if (first.symbol !== symbol) this.mixed = [first, { symbol, line }];
  }
}

/** Statistics about the cells with numbers. */
export type NumberTally = {
  /** The 1-based column number; null unless exactly one column is converted. */
  readonly column: number | null;
  /** Count of numbers, indexed by their number of decimal places. */
  readonly digits: readonly number[];
  /** Cells after the first number that are not numbers, and the first of them. */
  readonly others: number;
  readonly firstOther: Cell | null;
  /** The first number with a point, if the point could be a thousands separator in every such number. */
  readonly doubtful: Cell | null;
  /** The last cell before the first number. */
  readonly title: Cell | null;
  /** The most common number of cells per record in the head. */
  readonly columns: number;
};

type Cell = { readonly line: number; readonly text: string };
type Sign = Cell & { readonly is: DecimalSign };

/**
 * Reads a table in chunks of any size, as {@link TextReader} returns them. Each record becomes a
 * line with tabs between cells; `\t`, `\n` and `\\` stand for a tab, a newline and a backslash in a
 * cell.
 * @see spec/protocol/execution.md X107 to X115
 */
export class TableReader {
  readonly #currencies = new CurrencyWatch();
  readonly #numbers: NumberCells | CellChoice;
  /** Null until it has been detected. */
  #separator: number | null;
  /** Buffered data: the head, or the start of a record. */
  #held: Uint8Array = nothing;
  #out: Uint8Array = nothing;
  #end = 0;
  /** Number of the next line in the file, and the number of bytes before it. */
  #line = 1;
  #offset = 0;
  #column: number | null = null;
  /** Whether the numbers in a column are converted, indexed by 1-based column number. */
  readonly #wanted: boolean[] = [];
  /** The line at which conversion starts. */
  #dataLine = 0;
  #head: FirstRows | null = null;
  /** Whether the quotes in the head suggest a different separator from the chosen one. */
  #isWrongSeparator = false;
  #sign: Sign | null = null;
  /** Whether an unambiguous number was seen. */
  #isSure = false;
  readonly #digits: number[] = [];
  #others = 0;
  #firstOther: Cell | null = null;
  /** Decimal places of the numbers in the current record; -1 for a cell that is not a number. */
  #found: number[] = [];
  /** Number of cells with text after a closing quote, which suggest another separator. */
  #trailingTextCount = 0;
  /** Number of quotes within cells that do not begin with one. */
  #stray = 0;
  #foundOther: Cell | null = null;
  #title: Cell | null = null;
  #columns = 0;
  /** First cells of the table, for messages. */
  #firstRow = '';

  constructor(numbers: NumberCells | CellChoice, separator: number | null = null) {
    this.#numbers = numbers;
    this.#separator = separator;
  }

  /** @throws {@link InputError} INPUT_QUOTES, INPUT_NUMBERS, INPUT_COLUMN, INPUT_UNSPLITTABLE */
  push(text: Uint8Array): Uint8Array {
    const isWhole = this.#separator === null || text.includes(lineFeed);
    this.#held = this.#held.length === 0 ? text.slice() : concatBytes(this.#held, text);
    if (this.#separator === null) {
      const end = this.#held.indexOf(lineFeed, headBytes - 1) + 1;
      if (end > 0) this.#begin(this.#held.subarray(0, end), false);
    }
    if (this.#separator === null || !isWhole) return this.#checked(nothing);
    return this.#checked(this.#read(false));
  }

  /** @throws {@link InputError} as {@link push} does */
  finish(): Uint8Array {
    if (this.#separator === null) this.#begin(this.#held, true);
    return this.#read(true);
  }

  tally(): NumberTally {
    const { length } = this.#digits;
    return {
      column: this.#column,
      digits: Array.from({ length }, (_, count) => this.#digits[count] ?? 0),
      others: this.#others,
      firstOther: this.#firstOther,
      title: this.#title,
      columns: this.#columns,
      doubtful: this.#separator === semicolon && !this.#isSure ? this.#sign : null,
    };
  }

  mixedCurrencies(): readonly CurrencyUse[] {
    return this.#currencies.mixed;
  }

  /** Number of cells with text after a closing quote. */
  trailingTextCount(): number {
    return this.#trailingTextCount;
  }

  /** Whether every quote so far belongs to a quoted cell. */
  hasValidQuotes(): boolean {
    return this.#trailingTextCount + this.#stray === 0;
  }

  /** The first records; null until they have arrived. */
  head(): FirstRows | null {
    return this.#head;
  }

  separator(): number | null {
    return this.#separator;
  }

  isWrongSeparator(): boolean {
    return this.#isWrongSeparator;
  }

  /** First cells of the table, for messages. */
  firstRow(): string {
    return this.#firstRow;
  }

  #checked(read: Uint8Array): Uint8Array {
    const whole = this.#separator === null ? headBytes : 0;
    if (this.#held.length >= whole + itemBytesMax) this.#refuseLong(this.#held, this.#offset);
    return read;
  }

  #refuseLong(record: Uint8Array, offset: number): never {
    // Only a quoted cell can contain a newline.
    if (this.#separator !== null && record.includes(lineFeed)) this.#refuseQuote(this.#line);
    mark('X108');
    throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset, itemBytesMax });
  }

  /** Detects the separator and the named column from the head. */
  #begin(whole: Uint8Array, isLast: boolean): void {
    const named = /^sep=(\t|[^\s\w"\\])\n/.exec(latin(whole.subarray(0, 6)));
    if (named !== null) {
      mark('X109');
      this.#held = this.#held.slice(6);
      this.#line += 1;
    }
    mark('X107');
    const head = whole.subarray(named === null ? 0 : 6);
    const wanted = named === null ? separators : [named[1]!.charCodeAt(0)];
    const tries = wanted.map((separator) => divided(head, separator, isLast));
    const most = mostUniform(tries)!;
    const tidy = mostUniform(tries.filter((one) => one.isTidy && 2 * one.alike >= most.alike));
    const byQuotes = tidy !== null && tidy.alike > 0 && !most.isTidy ? tidy : most;
    const numbers = this.#numbers;
    const best = typeof numbers === 'function' ? byQuotes : most;
    if (best !== most) mark('X117');
    this.#isWrongSeparator = best !== byQuotes;
    const { separator, rows } = best;
    if (separator === comma) this.#refuseLoneNumbers(rows);
    this.#separator = separator;
    this.#firstRow = (rows.find((row) => row.length === best.cells) ?? []).slice(0, 20).join(', ');
    this.#columns = best.cells;
    this.#head = { rows, lines: linesOf(rows, this.#line) };
    let from = 0;
    if (typeof numbers === 'function') {
      const { columns, dataFrom } = numbers(this.#head);
      for (const column of columns) this.#wanted[column + 1] = true;
      if (columns.length === 1) this.#column = columns[0]! + 1;
      from = dataFrom;
      this.#dataLine = this.#head.lines[dataFrom]!;
    } else if (typeof numbers !== 'string') {
      const { column } = numbers;
      this.#column = typeof column === 'number' ? column : this.#columnOf(column, rows);
      this.#wanted[this.#column] = true;
    }
    if (numbers !== 'none') this.#sign = this.#signIn(rows, from);
    this.#isSure = this.#sign !== null;
  }

  /**
   * The decimal separator of the first unambiguous number in the selected cells of the head. If there is
   * no such number, the separator that the other cells use, provided that they agree.
   */
  #signIn(rows: readonly (readonly string[])[], from: number): Sign | null {
    const others = new Map<DecimalSign, Sign>();
    for (const [row, cells] of rows.entries())
      for (const [at, text] of row < from ? [] : cells.entries()) {
        const read = readDecimal(text);
        if (read === null || (read['.'] === null) === (read[','] === null)) continue;
        const sign: Sign = { is: read['.'] === null ? ',' : '.', line: this.#line + row, text };
        if (this.#numbers === 'all' || this.#wanted[at + 1] === true) return sign;
        if (!others.has(sign.is)) others.set(sign.is, sign);
      }
    const [only, second] = others.values();
    return second === undefined ? (only ?? null) : null;
  }

  /** If the header has one cell, `21,50` may be one number or two; with more cells it is two. */
  #refuseLoneNumbers(rows: readonly (readonly string[])[]): void {
    const [first, ...rest] = rows.filter((row) => row.some((cell) => cell !== ''));
    const parted = rest.filter(({ length }) => length > 1);
    const [pair] = parted;
    const isNumber = (cell: string): boolean => /^[\s+\u2212-]*\d/.test(cell);
    if (first?.length !== 1 || pair === undefined || !parted.every((row) => row.every(isNumber)))
      return;
    mark('X110');
    const text = pair.join(',');
    const reason = 'one number with a decimal comma, or several cells';
    const line = this.#line + rows.indexOf(pair);
    throw new InputError({ code: 'INPUT_NUMBERS', line, text, reason });
  }

  #columnOf(name: string, rows: readonly (readonly string[])[]): number {
    const plain = (text: string): string => text.trim().toLowerCase();
    for (const same of [
      (cell: string) => cell.trim() === name.trim(),
      (cell: string) => plain(cell) === plain(name),
    ])
      for (const row of rows) {
        const at = row.findIndex(same);
        if (at < 0) continue;
        if (row.findLastIndex(same) === at) return at + 1;
        const reason = 'two columns have this name: give its number, counted from 1';
        throw new InputError({ code: 'INPUT_COLUMN', column: name, reason });
      }
    mark('X111');
    const encoding = this.#firstRow.includes('\ufffd')
      ? ', some of whose letters are not UTF-8: save the file as UTF-8'
      : '';
    const reason = `no column has this name; the table begins with: ${this.#firstRow}${encoding}`;
    throw new InputError({ code: 'INPUT_COLUMN', column: name, reason });
  }

  /** Reads all complete records in the buffer. */
  #read(isLast: boolean): Uint8Array {
    const text = this.#held;
    const { length } = text;
    const separator = this.#separator!;
    this.#out = new Uint8Array(length + (length >> 3) + 64);
    this.#end = 0;
    let at = 0;
    const hasNumbers = this.#numbers === 'all' || this.#wanted.length > 0;
    if (!hasNumbers) at = this.#plainRecords(text, separator);
    while (at < length) {
      if (!hasNumbers) at = this.#simpleRecords(text, at, separator);
      if (at === length) break;
      const record = at;
      const written = this.#end;
      const { end, lines } = this.#record(text, at, separator, isLast);
      if (end < 0) {
        // The record is incomplete; it is read again when the rest has arrived.
        [at, this.#end] = [record, written];
        this.#found = [];
        break;
      }
      const last = text[end - 1] === lineFeed ? end - 1 : end;
      if (last - at >= itemBytesMax) this.#refuseLong(text.subarray(at, last), this.#offset + at);
      at = end;
      this.#line += lines;
      this.#count();
    }
    this.#offset += at;
    this.#held = text.slice(at);
    return this.#out.subarray(0, this.#end);
  }

  /**
   * The fastest path, for text without quotes or escapes, in which only the separators change.
   * @returns The end of the last complete record; 0 if this path does not apply.
   */
  #plainRecords(text: Uint8Array, separator: number): number {
    const end = text.lastIndexOf(lineFeed) + 1;
    if (end >= itemBytesMax) return 0;
    this.#out.set(text.subarray(0, end));
    const words = new Int32Array(this.#out.buffer, 0, (end + 3) >> 2);
    const lines = withTabs(words, separator);
    if (lines < 0) return 0;
    this.#end = end;
    this.#line += lines;
    return end;
  }

  /**
   * The fast path for most records: a single line, with nothing to escape and no quote inside a cell.
   * @returns The start of the first record that does not qualify.
   */
  #simpleRecords(text: Uint8Array, start: number, separator: number): number {
    const out = this.#out;
    // Records never grow on this path, and this bound keeps out any record that is too long.
    const last = Math.min(text.length, start + out.length - this.#end, start + itemBytesMax);
    let record = start;
    let written = this.#end;
    let end = this.#end;
    let lines = 0;
    let isQuoted = false;
    for (let at = start; at < last; at++) {
      const byte = text[at]!;
      if (byte > quote && byte !== separator && byte !== backslash) out[end++] = byte;
      else if (byte === separator && !isQuoted) out[end++] = tab;
      else if (byte === lineFeed && !isQuoted) {
        out[end++] = byte;
        record = at + 1;
        written = end;
        lines += 1;
      } else if (byte === quote) {
        const beside = text[isQuoted ? at + 1 : at - 1];
        if (at > record && beside !== separator && !(isQuoted && beside === lineFeed)) break;
        isQuoted = !isQuoted;
      } else if (byte === tab || byte === lineFeed || byte === backslash) break;
      else out[end++] = byte;
    }
    this.#end = written;
    this.#line += lines;
    return record;
  }

  /** Reads one record. Its end is -1 if it is incomplete and more text will follow. */
  #record(text: Uint8Array, start: number, separator: number, isLast: boolean) {
    const { length } = text;
    const written = this.#end;
    const brokenOff = { end: -1, lines: 0 };
    let lines = 0;
    let at = start;
    for (let column = 1; ; column++) {
      const cell = this.#end;
      const begin = at;
      const line = this.#line + lines;
      while (text[at] === blank) at++;
      if (text[at] === quote) {
        // A quote in a quoted cell is doubled.
        for (let open = true; open; ) {
          const close = text.indexOf(quote, at + 1);
          if (close < 0 && !isLast) return brokenOff;
          if (close < 0) this.#refuseQuote(line);
          for (at += 1; at < close; at++) {
            if (text[at] === lineFeed) lines += 1;
            this.#put(text[at]!);
          }
          open = text[close + 1] === quote;
          at = close + 1;
          if (open) this.#byte(quote);
        }
        while (text[at] === blank) at++;
        if (at < length && text[at] !== separator && text[at] !== lineFeed)
          this.#trailingTextCount += 1;
      } else at = begin;
      for (; at < length && text[at] !== separator && text[at] !== lineFeed; at++) {
        if (text[at] === quote) this.#stray += 1;
        this.#put(text[at]!);
      }
      if (at === length && !isLast) return brokenOff;
      const isWanted = this.#numbers === 'all' || this.#wanted[column] === true;
      if (isWanted && line >= this.#dataLine) this.#number(cell, column, line);
      if (text[at] !== separator) {
        if (this.#numbers === 'all') this.#dropEmpty(written);
        this.#byte(lineFeed);
        return { end: Math.min(at + 1, length), lines: lines + 1 };
      }
      this.#byte(tab);
      at += 1;
    }
  }

  /** Updates the statistics after a complete record. */
  #count(): void {
    for (const digits of this.#found)
      if (digits >= 0) this.#digits[digits] = (this.#digits[digits] ?? 0) + 1;
      else if (this.#digits.length > 0 || this.#dataLine > 1) {
        // If no header row was found, the cells above the first number are treated as the header.
        this.#others += 1;
        this.#firstOther ??= this.#foundOther;
      }
    if (this.#found.length > 0) this.#found = [];
    if (this.#digits.length === 0) this.#title = this.#foundOther ?? this.#title;
    this.#foundOther = null;
  }

  #refuseQuote(line: number): never {
    mark('X112');
    throw new InputError({ code: 'INPUT_QUOTES', line });
  }

  /** Removes empty cells at the end of a record. */
  #dropEmpty(written: number): void {
    while (this.#end > written && this.#out[this.#end - 1] === tab) {
      mark('X116');
      this.#end -= 1;
    }
  }

  /** Writes a byte of a cell. */
  #put(byte: number): void {
    const isPlain = byte !== tab && byte !== lineFeed && byte !== backslash;
    if (!isPlain) this.#byte(backslash);
    this.#byte(isPlain ? byte : byte === tab ? 0x74 : byte === lineFeed ? 0x6e : backslash);
  }

  #byte(byte: number): void {
    if (this.#end === this.#out.length) this.#grow();
    this.#out[this.#end++] = byte;
  }

  #grow(): void {
    const grown = new Uint8Array(2 * this.#out.length);
    grown.set(this.#out);
    this.#out = grown;
  }

  /** Converts the last written cell to plain form, if it is a number. */
  #number(cell: number, column: number, line: number): void {
    if (this.#end === cell) return;
    const digits = this.#plainDigits(cell);
    if (digits >= 0) {
      this.#found.push(digits);
      return;
    }
    const text = new TextDecoder().decode(this.#out.subarray(cell, this.#end));
    const read = readDecimal(text);
    if (read === null) {
      this.#found.push(-1);
      this.#foundOther ??= { line, text };
      return;
    }
    this.#currencies.add(column, text, line);
    const sign = this.#sign?.is ?? this.#signOf(read, text, line);
    const number = read[sign];
    if (number === null) {
      mark('X114');
      const { text: first, line: before } = this.#sign!;
      const reason = `a decimal ${sign === '.' ? 'comma' : 'point'}, while line ${before} has ${first}`;
      throw new InputError({ code: 'INPUT_NUMBERS', line, text, reason });
    }
    if (number.sign !== null) this.#sign ??= { is: sign, line, text };
    if (read['.'] === null || read[','] === null) this.#isSure = true;
    this.#found.push(number.digits);
    this.#end = cell;
    for (const character of number.text) this.#byte(character.charCodeAt(0));
  }

  /** Infers the decimal separator from the first number that has one. */
  #signOf(
    read: NonNullable<ReturnType<typeof readDecimal>>,
    text: string,
    line: number,
  ): DecimalSign {
    if (read['.'] === null) return ',';
    // `1.234` has a decimal point unless decimal commas were seen. `1,234` depends on the cell
    // separator.
    if (read[','] === null || read['.'].sign === null || !text.includes(',')) return '.';
    if (this.#separator === semicolon) return ',';
    mark('X115');
    const reason = `${read['.'].text}, or ${read[','].text}`;
    throw new InputError({ code: 'INPUT_NUMBERS', line, text, reason });
  }

  /**
   * Fast path for most cells: decimal places of a cell that is already in plain form except for its
   * decimal sign, which becomes a point; -1 for any other.
   */
  #plainDigits(cell: number): number {
    const out = this.#out;
    const sign = this.#sign?.is === ',' ? comma : point;
    let at = cell + (out[cell] === minus ? 1 : 0);
    const first = at;
    while (at < this.#end && out[at]! >= zero && out[at]! <= nine) at++;
    if (at === first) return -1;
    if (at === this.#end) return 0;
    if (out[at] !== sign || this.#sign === null) return -1;
    const place = at++;
    while (at < this.#end && out[at]! >= zero && out[at]! <= nine) at++;
    if (at < this.#end || at === place + 1) return -1;
    // `1.234` may mean 1234; `1.23`, `0.123` and `1234.5` are unambiguous.
    if (this.#end - place !== 4 || place - first > 3 || out[first] === zero) this.#isSure = true;
    out[place] = point;
    while (out[this.#end - 1] === zero) this.#end--;
    if (this.#end === place + 1) this.#end = place;
    return Math.max(this.#end - place - 1, 0);
  }
}

/** The highest bit of each byte of a word that equals `byte`. */
function bytesEqual(word: number, byte: number): number {
  const other = word ^ (byte * 0x01010101);
  return ~(((other & 0x7f7f7f7f) + 0x7f7f7f7f) | other | 0x7f7f7f7f);
}

/**
 * Turns separators into tabs, four bytes at a time.
 * @returns The number of line feeds; -1 if there is a quote, or a byte that must be escaped.
 */
export function withTabs(words: Int32Array, separator: number): number {
  let lines = 0;
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    const separators = bytesEqual(word, separator);
    const tabs = bytesEqual(word, tab) & ~separators;
    if ((tabs | bytesEqual(word, quote) | bytesEqual(word, backslash)) !== 0) return -1;
    words[at] = word ^ ((separators >>> 7) * (separator ^ tab));
    const ends = bytesEqual(word, lineFeed) >>> 7;
    const halves = ends + (ends >>> 16);
    lines += (halves + (halves >>> 8)) & 7;
  }
  return lines;
}

type Division = {
  readonly separator: number;
  /**
   * The most common number of cells per line, and the number of lines with that many, minus the cells
   * with text after a closing quote. Lines with only one cell are not counted.
   */
  readonly cells: number;
  readonly alike: number;
  readonly rows: readonly (readonly string[])[];
  readonly isTidy: boolean;
};

/** The division with the most lines of equal width. The first one wins a tie. */
function mostUniform(divisions: readonly Division[]): Division | null {
  return divisions.reduce<Division | null>(
    (a, b) => (a === null || b.alike > a.alike ? b : a),
    null,
  );
}

/** The starting line of each record, followed by the line after the last record. */
function linesOf(rows: Division['rows'], first: number): number[] {
  const lines = [first];
  for (const row of rows) lines.push(lines.at(-1)! + row.join('').split('\n').length);
  return lines;
}

/** How a separator divides the head of a table. */
function divided(head: Uint8Array, separator: number, isLast: boolean): Division {
  const reader = new TableReader('none', separator);
  const parts: Uint8Array[] = [];
  try {
    parts.push(reader.push(head));
    if (isLast) parts.push(reader.finish());
  } catch {
    // Errors in the table are reported later, when it is actually read.
  }
  const lines = new TextDecoder()
    .decode(concatBytes(...parts))
    .split('\n')
    .slice(0, -1);
  const rows = lines.map(cellsOf);
  const counts = new Map<number, number>();
  for (const { length } of rows) if (length > 1) counts.set(length, (counts.get(length) ?? 0) + 1);
  const [cells, alike] = Array.from(counts).reduce((a, b) => (b[1] > a[1] ? b : a), [1, 0]);
  return {
    separator,
    cells,
    alike: alike - reader.trailingTextCount(),
    rows,
    isTidy: reader.hasValidQuotes(),
  };
}

/** The cells of a record as {@link TableReader} writes it. */
export function cellsOf(record: string): string[] {
  return record.split('\t').map(unescaped);
}

/** Cells as {@link TableReader} writes them, without a line end. */
export function recordOf(cells: readonly string[]): string {
  const escaped = (cell: string): string =>
    cell.replaceAll('\\', '\\\\').replaceAll('\t', '\\t').replaceAll('\n', '\\n');
  return cells.map(escaped).join('\t');
}

/** The number of newlines within the cells of some records. */
export function escapedLineEnds(records: Uint8Array): number {
  let count = 0;
  for (let at = records.indexOf(backslash); at >= 0; at = records.indexOf(backslash, at + 2))
    if (records[at + 1] === 0x6e) count += 1;
  return count;
}

function unescaped(cell: string): string {
  return cell.replace(/\\(.)/g, (_all, letter: string) =>
    letter === 't' ? '\t' : letter === 'n' ? '\n' : letter,
  );
}

function latin(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes);
}
