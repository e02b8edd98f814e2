/** The keys and values of a table, and the lines in which they are written. */

import { mark } from '../assert.ts';
import { utf8 } from '../bytes.ts';
import { parseJson, textEnd } from '../json.ts';
import type { Paced } from '../pace.ts';
import { type TableFailure, TableFault, tableFailure } from './failure.ts';

export const rowKeyBytesMax = 200;
/** The limits of a row's value and of a message: size in bytes, and nesting depth. */
export const rowValueBytesMax = 16_384;
export const rowDepthMax = 32;
/**
 * The maximum length of JSON to parse, in UTF-16 code units. A key and a value that consist entirely of
 * escapes still fit. Once parsed, JSON can take 60 times as much memory.
 */
const jsonLengthMax = 2 ** 17;
/**
 * The maximum number of lines in a batch, in a program's output, and in what a round sends or refuses.
 * Each line takes about 400 bytes of memory, however short it is.
 */
export const lineCountMax = 2 ** 21;

/**
 * Thrown for a key or value that is not allowed in a table. `detail` can become part of a
 * failure in the state, so its wording is sealed (test/compatibility/sealed-strings.test.ts).
 */
export class InvalidRow extends Error {
  readonly detail: string;

  constructor(detail: string) {
    super(detail);
    this.detail = detail;
  }
}

const beyondAscii = /[\u0080-\uffff]/;

export function utf8Length(text: string): number {
  return beyondAscii.test(text) ? utf8(text).length : text.length;
}

function isLonger(text: string, bytes: number): boolean {
  return 3 * text.length > bytes && (text.length > bytes || utf8(text).length > bytes);
}

export function isKey(key: unknown): key is string {
  return (
    typeof key === 'string' && key !== '' && key.isWellFormed() && !isLonger(key, rowKeyBytesMax)
  );
}

/** A key as JSON. @throws InvalidRow @see spec/protocol/table.md Z1 */
export function keyText(key: unknown): string {
  mark('Z1');
  if (!isKey(key)) throw new InvalidRow(`a key is a text of 1 to ${rowKeyBytesMax} bytes`);
  return quoted(key);
}

const needsNoEscape = /^[ !#-[\]-~]*$/;

/** Like `JSON.stringify`, but faster for short ASCII strings. */
export function quoted(text: string): string {
  return needsNoEscape.test(text) ? `"${text}"` : JSON.stringify(text);
}

/**
 * The canonical JSON of a value (RFC 8785). Without it, the root would depend on how a row was
 * written.
 * @param value - A value as returned by `JSON.parse`.
 * @throws InvalidRow
 * @see spec/protocol/table.md Z2
 */
export function valueText(value: unknown): string {
  mark('Z2');
  const text = canonical(value, 0);
  if (isLonger(text, rowValueBytesMax))
    throw new InvalidRow(`a value has at most ${rowValueBytesMax} bytes`);
  return text;
}

/** The same without a limit on the length. @throws InvalidRow */
export function canonicalText(value: unknown): string {
  return canonical(value, 0);
}

function canonical(value: unknown, depth: number): string {
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    throw new InvalidRow('a number is between -(2^53 - 1) and 2^53 - 1');
  if (typeof value === 'string' && !value.isWellFormed())
    throw new InvalidRow('a text has half a character');
  if (typeof value === 'string') return quoted(value);
  if (typeof value === 'number') return `${value}`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (depth >= rowDepthMax) throw new InvalidRow(`a value is at most ${rowDepthMax} deep`);
  if (Array.isArray(value)) return `[${value.map((one) => canonical(one, depth + 1)).join()}]`;
  const fields = value as Readonly<Record<string, unknown>>;
  // `join` makes a flat string. A tree of concatenations would take many times as much memory.
  const written = sortedNames(fields).map(
    (name) => `${canonical(name, depth)}:${canonical(fields[name], depth + 1)}`,
  );
  return `{${written.join()}}`;
}

/** Most objects have few fields, for which an insertion sort is faster than `sort`. */
function sortedNames(fields: object): readonly string[] {
  const names = Object.keys(fields);
  if (names.length > 8) return names.sort();
  for (let next = 1; next < names.length; next++) {
    const name = names[next]!;
    let at = next;
    for (; at > 0 && names[at - 1]! > name; at--) names[at] = names[at - 1]!;
    names[at] = name;
  }
  return names;
}

/** @throws InvalidRow */
export function parseJsonText(text: string): unknown {
  if (text.length > jsonLengthMax)
    throw new InvalidRow(`a line has at most ${jsonLengthMax} characters`);
  try {
    return parseJson(text);
  } catch (error) {
    if (error instanceof SyntaxError) throw new InvalidRow('it is not JSON');
    throw error;
  }
}

/** Parses a JSON array of exactly `length` values. @throws InvalidRow */
export function parseTuple(text: string, length: number): readonly unknown[] {
  const tuple = parseJsonText(text);
  if (Array.isArray(tuple) && tuple.length === length) return tuple;
  throw new InvalidRow(`it is not a list of ${length} values`);
}

/** Runs `work`, and converts an invalid key or value into a failure of the transition. */
export function* blaming<T>(
  blame: () => Omit<TableFailure, 'detail'>,
  work: () => Paced<T>,
): Paced<T> {
  try {
    return yield* work();
  } catch (error) {
    if (error instanceof InvalidRow) throw new TableFault({ ...blame(), detail: error.detail });
    throw error;
  }
}

/**
 * Reads the JSON string that starts at index `quote` of a line written by a host; by default, the key.
 * @throws InvalidRow
 */
export function textAt(line: string, quote = 1): string {
  const plain = line.slice(quote + 1, line.indexOf('"', quote + 1));
  return plain.includes('\\') ? `${parseJsonText(line.slice(quote, textEnd(line, quote)))}` : plain;
}

/** Compares keys in UTF-8 byte order. The `<` operator would put U+1F600 before U+FF5E. */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++)
    if (a.charCodeAt(at) !== b.charCodeAt(at)) return a.codePointAt(at)! - b.codePointAt(at)!;
  return a.length - b.length;
}

/** The index of the first line, starting at `from`, whose key is not less than `key`. */
export function placeOf(
  keyAt: (index: number) => string,
  key: string,
  from: number,
  count: number,
): number {
  let low = from;
  let high = count;
  // Try `from` first: when every row has a message, that is the line we want.
  for (let middle = low; low < high; middle = (low + high) >> 1)
    if (compareKeys(keyAt(middle), key) < 0) low = middle + 1;
    else high = middle;
  return low;
}

export function bytesOfLines(lines: readonly string[]): Uint8Array {
  return utf8(lines.length === 0 ? '' : `${lines.join('\n')}\n`);
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** @throws InvalidRow */
export function textOfBytes(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch (error) {
    if (error instanceof TypeError) throw new InvalidRow('it is not UTF-8');
    throw error;
  }
}

/** The text of a page. `starts` has the offset of each line, and then the length of the text. */
export type PageText = { readonly text: string; readonly starts: readonly number[] };

/** Accepts the same pages as `linesOfBytes`, but makes no string for each line. @throws InvalidRow */
export function pageText(bytes: Uint8Array): PageText {
  const text = textOfBytes(bytes);
  const starts = [0];
  for (let at = 0; at < text.length; starts.push(at)) {
    at = text.indexOf('\n', at) + 1;
    if (at === 0) throw new InvalidRow('its last line has no end');
  }
  return { text, starts };
}

export function lineAt({ text, starts }: PageText, index: number): string {
  return text.slice(starts[index], starts[index + 1]! - 1);
}

export function tooManyLines(): TableFault {
  return new TableFault(
    tableFailure('TABLE_TOO_LARGE', `a batch or a round has at most ${lineCountMax} lines`),
  );
}

/**
 * @throws InvalidRow; TableFault if there are more than `countMax` lines
 * @see spec/protocol/table.md Z18
 */
export function linesOfBytes(bytes: Uint8Array, countMax: number = lineCountMax): string[] {
  mark('Z18');
  const lines = textOfBytes(bytes).split('\n', countMax + 2);
  if (lines.length > countMax + 1) throw tooManyLines();
  if (lines.pop() !== '') throw new InvalidRow('its last line has no end');
  return lines;
}
