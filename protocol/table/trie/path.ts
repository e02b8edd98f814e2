/**
 * The paths of rows in table format 2.
 *
 * A path is a string with one character for each byte, so `<` compares two paths, and a Map can use one
 * as a key. A shorter string stands for the path that continues with zeros.
 */
import { mark } from '../../assert.ts';
import { byteText, concatBytes, utf8 } from '../../bytes.ts';
import { sizedText } from '../../codec/common.ts';
import { nullable, type Shape } from '../../codec/schema.ts';
import { domainPrefix, sha256Text } from '../../crypto/hash.ts';
import { digestBytes } from '../../params.ts';
import { bucketBits, pathOf } from '../holders.ts';
import { rowKeyBytesMax } from '../row.ts';

export const separatorBytesMax = 8;
export const separatorShape: Shape<string | null> = nullable(sizedText(separatorBytesMax, 1));
export const pathBytesMax = digestBytes + rowKeyBytesMax + 1;

/** The first `bits` bits of a path. The unused bits of the last byte are 0. */
export type PathPrefix = { readonly prefix: string; readonly bits: number };

/** The paths from `from` up to `to`, which is excluded. Null is beyond every path. */
export type PathSpan = { readonly from: string; readonly to: string | null };
export const allPaths: PathSpan = { from: '', to: null };

/** Not a literal, because a bundler may write it unescaped, and a web page would read it as U+FFFD. */
const terminator = /* @__PURE__ */ byteText(/* @__PURE__ */ new Uint8Array(1));
const keyDomain = /* @__PURE__ */ domainPrefix('table-key');
const keyOffset = keyDomain.length + 4;
const keyInput = /* @__PURE__ */ concatBytes(keyDomain, new Uint8Array(4 + rowKeyBytesMax));
const keyInputs = new Array<Uint8Array | undefined>(rowKeyBytesMax + 1);

/** `pathOf` as a string. Opening any row needs it, so an ASCII key is hashed without allocations. */
function hashedPartition(key: string): string {
  const { length } = key;
  let units = 0;
  for (let at = 0; at < length && at < rowKeyBytesMax; at++) {
    const unit = key.charCodeAt(at);
    keyInput[keyOffset + at] = unit;
    units |= unit;
  }
  if (units > 0x7f || length > rowKeyBytesMax) return byteText(pathOf(key));
  keyInput[keyOffset - 1] = length;
  return sha256Text((keyInputs[length] ??= keyInput.subarray(0, keyOffset + length)));
}

/** @see spec/protocol/trie.md Z100 */
export function triePathOf(key: string, separator: string | null): string {
  mark('Z100');
  const end = separator === null ? -1 : key.indexOf(separator);
  if (end < 0) return `${hashedPartition(key)}${terminator}`;
  const rest = utf8(key.slice(end)).map((byte) => byte + 1);
  return `${hashedPartition(key.slice(0, end))}${byteText(rest)}${terminator}`;
}

/**
 * The paths of the keys that begin with a prefix, from one such key on.
 * @param prefix - Contains the separator, so all of those keys are in one partition.
 */
export function rangeSpan(prefix: string, from: string, separator: string | null): PathSpan {
  const shared = triePathOf(prefix, separator).slice(0, -1);
  const { to } = spanOf({ prefix: shared, bits: 8 * shared.length });
  return { from: triePathOf(from, separator), to };
}

export function bitAt(path: string, bit: number): number {
  // Beyond the end, `charCodeAt` gives NaN, which a shift turns into 0.
  return (path.charCodeAt(bit >> 3) >> (7 - (bit & 7))) & 1;
}

/** The number of leading bits that two paths share, up to `bitsMax`. They share at least `knownBits`. */
export function sharedBits(a: string, b: string, bitsMax: number, knownBits = 0): number {
  for (let at = knownBits >> 3; 8 * at < bitsMax; at++) {
    const difference = a.charCodeAt(at) ^ b.charCodeAt(at);
    if (difference === 0) continue;
    let bits = 8 * at + 8;
    for (let rest = difference; rest > 0; rest >>= 1) bits--;
    return Math.min(bits, bitsMax);
  }
  return bitsMax;
}

export function prefixOf(path: string, bits: number): string {
  const whole = path.slice(0, bits >> 3);
  if ((bits & 7) === 0) return whole;
  return whole + String.fromCharCode(path.charCodeAt(bits >> 3) & (0xff00 >> (bits & 7)));
}

/** 0 if a path begins with a prefix, -1 if it is below all such paths, and 1 if it is above them. */
export function sideOf(path: string, { prefix, bits }: PathPrefix, knownBits = 0): number {
  const shared = sharedBits(path, prefix, bits, knownBits);
  return shared === bits ? 0 : 2 * bitAt(path, shared) - 1;
}

/** The shortest string for the same path. Only in this form are equal paths equal strings. */
export function trimmedPath(path: string): string {
  let length = path.length;
  while (length > 0 && path.charCodeAt(length - 1) === 0) length--;
  return path.slice(0, length);
}

/** The paths that begin with a prefix. */
export function spanOf({ prefix, bits }: PathPrefix): PathSpan {
  let last = bits - 1;
  while (last >= 0 && bitAt(prefix, last) === 1) last--;
  const from = trimmedPath(prefix);
  if (last < 0) return { from, to: null };
  const bit = 0x80 >> (last & 7);
  const byte = (prefix.charCodeAt(last >> 3) & ~(bit - 1)) | bit;
  return { from, to: prefix.slice(0, last >> 3) + String.fromCharCode(byte) };
}

export const isBefore = (path: string, end: string | null): boolean => end === null || path < end;

/** The paths that are in both spans, which must overlap. */
export function commonSpan(a: PathSpan, b: PathSpan): PathSpan {
  return {
    from: a.from > b.from ? a.from : b.from,
    to: a.to !== null && isBefore(a.to, b.to) ? a.to : b.to,
  };
}

export const inPathOrder = (a: { readonly path: string }, b: { readonly path: string }): number =>
  a.path < b.path ? -1 : Number(a.path > b.path);

/** The number of a path's first bits, which determine its bucket. */
export function bucketIndexOf(path: string): number {
  return path.charCodeAt(0) >> (8 - bucketBits);
}

export function bucketPrefix(index: number): PathPrefix {
  return { prefix: String.fromCharCode(index << (8 - bucketBits)), bits: bucketBits };
}

const byteTexts = /* @__PURE__ */ Array.from({ length: 256 }, (_, byte) =>
  byte.toString(2).padStart(8, '0'),
);

/** A prefix as zeros and ones, which is how pages and `bucketOf` name it. */
export function bitText({ prefix, bits }: PathPrefix): string {
  let text = '';
  for (let at = 0; 8 * at < bits; at++) text += byteTexts[prefix.charCodeAt(at) || 0];
  return text.slice(0, bits);
}

export function prefixOfBitText(text: string): PathPrefix {
  const bytes = text.match(/.{1,8}/g) ?? [];
  const units = bytes.map((byte) => Number.parseInt(byte.padEnd(8, '0'), 2));
  return { prefix: String.fromCharCode(...units), bits: text.length };
}

export function pathBytes(path: string): Uint8Array {
  const bytes = new Uint8Array(path.length);
  for (let at = 0; at < path.length; at++) bytes[at] = path.charCodeAt(at);
  return bytes;
}
