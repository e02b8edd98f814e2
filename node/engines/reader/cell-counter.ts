/**
 * Counts the cells of a column quickly, by examining only one cell of each *shape*.
 *
 * Cells of one shape have the same traits. The shape of a number ignores which digits it has, that of a
 * timestamp ignores its time of day, and that of any other cell is the cell itself.
 */
import { lineFeed } from '../../../protocol/bytes.ts';
import { decodeText } from './rows.ts';
import { type CellKind, type CellTally, cellKinds, isNumeric } from './tally.ts';

const tab = 9;
const comma = 44;
const minus = 45;
const point = 46;
const zero = 48;
const one = 49;
const five = 53;
const nine = 57;
const colon = 58;
const capitalA = 65;
const letterE = 101;

const shapeBytesMax = 64;
/** Bounds the memory of a column. It is enough for the days of 170 years. */
const shapeCountMax = 65_536;
/** After this many more words than values, only the cells that could change a message are examined. */
const surplusStrings = 64;
/** Cells that begin like a number could be values, until this many different ones were text. */
const examinedStringsMax = 256;
/** The first bytes and the greatest length of the markers that matter among strings. */
const markerStarts = new Uint8Array(256);
for (const start of 'Nn\\#<([') markerStarts[start.charCodeAt(0)] = 1;
const markerBytesMax = 6;

const isDigit = (byte: number): boolean => byte >= zero && byte <= nine;
const shape = new Uint8Array(shapeBytesMax);

/** The kinds of the shapes seen so far. Each method works on the first `length` bytes of `shape`. */
class KnownShapes {
  readonly #byHash = new Map<number, { readonly text: string; readonly kind: CellKind }>();

  get(length: number): CellKind | undefined {
    const known = this.#byHash.get(hashShape(length));
    if (known?.text.length !== length) return undefined;
    for (let at = 0; at < length; at++)
      if (known.text.charCodeAt(at) !== shape[at]) return undefined;
    return known.kind;
  }

  set(length: number, kind: CellKind): void {
    if (this.#byHash.size < shapeCountMax)
      this.#byHash.set(hashShape(length), {
        text: String.fromCharCode(...shape.subarray(0, length)),
        kind,
      });
  }
}

function hashShape(length: number): number {
  let hash = 0;
  for (let at = 0; at < length; at++) hash = Math.imul(hash ^ shape[at]!, 0x01000193);
  return hash >> 2;
}

/** Replaces the significant digits of a number. Whether 19 digits fit in 64 bits depends on them all. */
function numberShape(bytes: Uint8Array, start: number, length: number): void {
  let digits = 0;
  let isExponent = false;
  for (let at = 0; at < length; at++) {
    const byte = bytes[start + at]!;
    isExponent ||= digits > 0 && (byte | 32) === letterE;
    const isReplaced = isDigit(byte) && !isExponent && (digits > 0 || byte !== zero);
    shape[at] = isReplaced ? one : byte;
    if (isReplaced) digits++;
  }
  if (digits === 19 && !isExponent) shape.set(bytes.subarray(start, start + length));
}

/** Replaces the valid fields of the first time of day. Hours above 12 stay apart, because of AM and PM. */
function generalShape(bytes: Uint8Array, start: number, length: number): void {
  let at = -1;
  for (let index = length - 1; index >= 0; index--) {
    shape[index] = bytes[start + index]!;
    if (shape[index] === colon) at = index;
  }
  // Web servers write a colon between the year and the hour.
  if (at > 2 && isDigit(shape[at - 2]!) && isDigit(shape[at - 3]!)) at += 3;
  if (at < 1 || at >= length || shape[at] !== colon) return;
  if (at > 1 && isDigit(shape[at - 2]!) && isDigit(shape[at - 1]!)) {
    const hour = 10 * (shape[at - 2]! - zero) + shape[at - 1]! - zero;
    if (hour > 23) return;
    shape[at - 2] = one;
    shape[at - 1] = hour > 12 ? nine : zero;
  }
  for (; at + 2 < length && shape[at] === colon; at += 3) {
    if (shape[at + 1]! < zero || shape[at + 1]! > five || !isDigit(shape[at + 2]!)) return;
    shape[at + 1] = shape[at + 2] = one;
  }
  if (shape[at] === point || shape[at] === comma)
    while (++at < length && isDigit(shape[at]!)) shape[at] = one;
}

export class CellCounter {
  readonly #tally: CellTally;
  readonly #counts: number[];
  readonly #isString: boolean;
  /** Whether plain numbers of one shape are all of `plainKind`. They could also be dates or booleans. */
  readonly #hasPlainShapes: boolean;
  readonly #plainKind: CellKind;
  /** The plain numbers seen so far, indexed by their digits before and after the point. */
  readonly #plainShapes = new Uint8Array(32 * 32);
  readonly #numberShapes = new KnownShapes();
  readonly #otherShapes = new KnownShapes();
  #hasIsoDate = false;
  #lastKind: CellKind = cellKinds.text;
  #isText: boolean;
  #examinedStrings = 0;

  /** @param isString - Whether the file declares the cells as strings. */
  constructor(tally: CellTally, isString: boolean) {
    const { type } = tally.given;
    this.#tally = tally;
    this.#counts = tally.evidence.counts;
    this.#isString = isString;
    this.#hasPlainShapes = isNumeric(type) || type === undefined;
    this.#plainKind = type === undefined && isString ? cellKinds.text : cellKinds.number;
    this.#isText = type === 'text';
  }

  /** Whether a cell with these first and last characters can be counted as text without a look. */
  isSurelyText(first: number, last: number): boolean {
    return (
      this.#isText &&
      (this.#examinedStrings > examinedStringsMax ||
        !(isDigit(first) || (first < capitalA && isDigit(last))))
    );
  }

  /** Counts the cell that begins at `start`. Returns the offset of the tab or line feed after it. */
  count(bytes: Uint8Array, start: number): number {
    const first = bytes[start] === minus ? start + 1 : start;
    let at = first;
    let byte = bytes[at]!;
    while (byte >= zero && byte <= nine) byte = bytes[++at]!;
    const digits = at - first;
    if (digits > 0 && digits < 19) {
      if (byte === point)
        do byte = bytes[++at]!;
        while (byte >= zero && byte <= nine);
      const rest = at - first - digits;
      const isZero = bytes[first] === zero;
      const isPlain = isZero ? digits === 1 && rest < 17 : rest < 32;
      if ((byte === tab || byte === lineFeed) && isPlain && this.#hasPlainShapes) {
        const index = (isZero ? 0 : 32 * digits) + rest;
        if (this.#plainShapes[index] === 1) this.#counts[this.#plainKind]!++;
        else if (this.#countOther(bytes, start, at) === this.#plainKind)
          this.#plainShapes[index] = 1;
        return at;
      }
    }
    while (byte > lineFeed || byte < tab) byte = bytes[++at]!;
    if (at === start) return at;
    if (
      this.isSurelyText(bytes[start]!, bytes[at - 1]!) &&
      (at - start > markerBytesMax || markerStarts[bytes[start]!] === 0)
    )
      this.#counts[cellKinds.text]!++;
    else if (digits === 4 && at - start === 10 && this.#hasIsoDate && isCommonIsoDate(bytes, start))
      this.#counts[cellKinds.moment]!++;
    else this.#countOther(bytes, start, at);
    return at;
  }

  #countOther(bytes: Uint8Array, start: number, end: number): CellKind {
    const counts = this.#counts;
    const kind = this.#kindOf(bytes, start, end - start);
    counts[kind]!++;
    if (kind !== cellKinds.missing) this.#lastKind = kind;
    if (kind === cellKinds.text)
      this.#isText ||=
        this.#tally.evidence.examples.word !== undefined &&
        counts[kind]! > counts[cellKinds.number]! + counts[cellKinds.moment]! + surplusStrings;
    else if (kind === cellKinds.moment && end - start === 10)
      this.#hasIsoDate ||= isCommonIsoDate(bytes, start);
    return kind;
  }

  #kindOf(bytes: Uint8Array, start: number, length: number): CellKind {
    if (length > shapeBytesMax) return this.#examine(bytes, start, length);
    if (this.#lastKind === cellKinds.number) {
      numberShape(bytes, start, length);
      if (this.#numberShapes.get(length) !== undefined) return cellKinds.number;
    }
    generalShape(bytes, start, length);
    const known = this.#otherShapes.get(length);
    if (known !== undefined) return known;
    const kind = this.#examine(bytes, start, length);
    if (kind === cellKinds.number) {
      numberShape(bytes, start, length);
      this.#numberShapes.set(length, kind);
    }
    // Only a moment stands for the other times of its day; a marker with a time does not.
    else if (kind === cellKinds.moment || !shape.subarray(0, length).includes(colon))
      this.#otherShapes.set(length, kind);
    return kind;
  }

  #examine(bytes: Uint8Array, start: number, length: number): CellKind {
    const kind = this.#tally.examine(
      decodeText(bytes.subarray(start, start + length)),
      this.#isString,
    );
    if (kind === cellKinds.text && ++this.#examinedStrings > examinedStringsMax)
      this.#isText = true;
    return kind;
  }
}

const monthDays = Uint8Array.of(0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31);

/** Whether ten bytes that begin with a year are a date that every year has. */
function isCommonIsoDate(bytes: Uint8Array, start: number): boolean {
  if (bytes[start]! <= zero || bytes[start + 4] !== minus || bytes[start + 7] !== minus)
    return false;
  const month = 10 * (bytes[start + 5]! - zero) + bytes[start + 6]! - zero;
  const day = 10 * (bytes[start + 8]! - zero) + bytes[start + 9]! - zero;
  return (
    isDigit(bytes[start + 6]!) &&
    isDigit(bytes[start + 9]!) &&
    month > 0 &&
    month < 13 &&
    day > 0 &&
    day <= monthDays[month]!
  );
}
