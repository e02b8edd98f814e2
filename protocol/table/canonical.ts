/**
 * Reads keys and values from lines of JSON. Most are canonical already (Z2), and are only scanned and copied.
 * The scan never refuses a line: whatever it does not recognize is parsed and encoded by `row.ts`.
 */
import { mark } from '../assert.ts';
import {
  keyText,
  parseJsonText,
  parseTuple,
  rowDepthMax,
  rowKeyBytesMax,
  rowValueBytesMax,
  valueText,
} from './row.ts';

const units = {
  space: 0x20,
  quote: 0x22,
  comma: 0x2c,
  minus: 0x2d,
  zero: 0x30,
  nine: 0x39,
  colon: 0x3a,
  openList: 0x5b,
  backslash: 0x5c,
  closeList: 0x5d,
  openObject: 0x7b,
  closeObject: 0x7d,
  tilde: 0x7e,
} as const;
const literals = ['null', 'true', 'false'] as const;
/** Every integer with this many digits is below 2^53. */
const digitCountMax = 15;

/** The functions below return the offset after what they have scanned, or this. No text has a character there. */
const unrecognized = -1;

/** Reading outside of a string would make the engine discard its optimized code. */
function unitAt(text: string, at: number): number {
  return at >= 0 && at < text.length ? text.charCodeAt(at) : 0;
}

/** A string of printable ASCII characters. The only escapes are those of quotes and backslashes. */
function stringEnd(text: string, start: number, allowsEscapes: boolean): number {
  if (unitAt(text, start) !== units.quote) return unrecognized;
  for (let at = start + 1; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit === units.quote) return at + 1;
    if (unit < units.space || unit > units.tilde) break;
    if (unit !== units.backslash) continue;
    const escaped = unitAt(text, ++at);
    if (!allowsEscapes || (escaped !== units.quote && escaped !== units.backslash)) break;
  }
  return unrecognized;
}

function isDigit(unit: number): boolean {
  return unit >= units.zero && unit <= units.nine;
}

function integerEnd(text: string, start: number): number {
  const first = unitAt(text, start) === units.minus ? start + 1 : start;
  if (unitAt(text, first) === units.zero) return first === start ? start + 1 : unrecognized;
  let end = first;
  while (isDigit(unitAt(text, end))) end++;
  return end > first && end - first <= digitCountMax ? end : unrecognized;
}

function listEnd(text: string, start: number, depth: number): number {
  if (unitAt(text, start + 1) === units.closeList) return start + 2;
  let at = start;
  do at = valueEnd(text, at + 1, depth + 1);
  while (unitAt(text, at) === units.comma);
  return unitAt(text, at) === units.closeList ? at + 1 : unrecognized;
}

/** Compares two strings without escapes, given the offsets of their opening quotes. */
function sortsBefore(text: string, first: number, second: number): boolean {
  for (let at = 1; ; at++) {
    const a = text.charCodeAt(first + at);
    const b = text.charCodeAt(second + at);
    if (b === units.quote) return false;
    if (a !== b) return a === units.quote || a < b;
  }
}

function objectEnd(text: string, start: number, depth: number): number {
  if (unitAt(text, start + 1) === units.closeObject) return start + 2;
  let at = start;
  let previous: number | null = null;
  do {
    const name = at + 1;
    const colon = stringEnd(text, name, false);
    if (unitAt(text, colon) !== units.colon) return unrecognized;
    if (previous !== null && !sortsBefore(text, previous, name)) return unrecognized;
    previous = name;
    at = valueEnd(text, colon + 1, depth + 1);
  } while (unitAt(text, at) === units.comma);
  return unitAt(text, at) === units.closeObject ? at + 1 : unrecognized;
}

function valueEnd(text: string, start: number, depth: number): number {
  const first = unitAt(text, start);
  if (first === units.quote) return stringEnd(text, start, true);
  if (first === units.minus || isDigit(first)) return integerEnd(text, start);
  if (first === units.openList && depth < rowDepthMax) return listEnd(text, start, depth);
  if (first === units.openObject && depth < rowDepthMax) return objectEnd(text, start, depth);
  for (const literal of literals)
    if (text.startsWith(literal, start)) return start + literal.length;
  return unrecognized;
}

function keyEnd(text: string, start: number): number {
  const end = stringEnd(text, start, false);
  const bytes = end - start - '""'.length;
  return bytes >= 1 && bytes <= rowKeyBytesMax ? end : unrecognized;
}

function isCanonical(text: string, start: number, end: number): boolean {
  return end - start <= rowValueBytesMax && valueEnd(text, start, 0) === end;
}

/** A plain slice would keep a program's whole output in memory, for as long as one short row of it is kept. */
function copyOf(text: string, start: number, end: number): string {
  return [text[start], text.slice(start + 1, end)].join('');
}

/** The canonical JSON of the value that fills a line from an offset on. @throws InvalidRow */
export function canonicalValue(line: string, start: number): string {
  if (!isCanonical(line, start, line.length)) return valueText(parseJsonText(line.slice(start)));
  mark('Z2');
  return copyOf(line, start, line.length);
}

/** `name` and `value` are the canonical JSON of the key and of its value. */
type KeyedValue = { readonly key: string; readonly name: string; readonly value: string };

/** Reads the `[key,value]` that fills a line from an offset on. @throws InvalidRow */
export function canonicalPair(line: string, start: number): KeyedValue {
  const last = line.length - 1;
  const mayFit = last - start < rowKeyBytesMax + rowValueBytesMax;
  const isList = unitAt(line, start) === units.openList && unitAt(line, last) === units.closeList;
  const comma = mayFit && isList ? keyEnd(line, start + 1) : unrecognized;
  if (unitAt(line, comma) !== units.comma || !isCanonical(line, comma + 1, last)) {
    const [key, value] = parseTuple(line.slice(start), 2);
    return { key: key as string, name: keyText(key), value: valueText(value) };
  }
  mark('Z1');
  mark('Z2');
  const key = copyOf(line, start + 2, comma - 1);
  return { key, name: `"${key}"`, value: copyOf(line, comma + 1, last) };
}
