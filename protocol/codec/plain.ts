/**
 * Fast CBOR encoding and decoding of the items that shapes use, without the library's per-item objects.
 *
 * Unusual or invalid bytes are left to the library, which also produces the error message.
 */
import { byteText, utf8 } from '../bytes.ts';
import { CodecError } from './error.ts';
import type { Wire } from './schema.ts';

const scratch = new Uint8Array(65_536);
const depthMax = 32;
const uintMajor = 0;
const bytesMajor = 2;
const textMajor = 3;
const listMajor = 4;
const falseByte = 0xf4;
const trueByte = 0xf5;
const nullByte = 0xf6;

/** Each `put` function returns its end offset. A typed array ignores writes past its end. */
function putHead(out: Uint8Array, at: number, major: number, value: number): number {
  const size =
    value < 24 ? value : value < 2 ** 8 ? 24 : value < 2 ** 16 ? 25 : value < 2 ** 32 ? 26 : 27;
  out[at] = (major << 5) | size;
  const end = at + 1 + (size < 24 ? 0 : 1 << (size - 24));
  for (let to = end - 1, left = value; to > at; to--, left = Math.floor(left / 256))
    out[to] = left % 256;
  return end;
}

function putBytes(out: Uint8Array, at: number, major: number, bytes: Uint8Array): number {
  const start = putHead(out, at, major, bytes.length);
  if (start + bytes.length <= out.length) out.set(bytes, start);
  return start + bytes.length;
}

function put(out: Uint8Array, at: number, wire: Wire): number {
  if (typeof wire === 'number' && Number.isSafeInteger(wire) && wire >= 0)
    return putHead(out, at, uintMajor, wire);
  if (ArrayBuffer.isView(wire)) return putBytes(out, at, bytesMajor, wire);
  if (Array.isArray(wire)) {
    let end = putHead(out, at, listMajor, wire.length);
    for (const item of wire) end = put(out, end, item);
    return end;
  }
  if (typeof wire === 'string') return putBytes(out, at, textMajor, utf8(wire));
  if (typeof wire === 'bigint' && wire < 2n ** 64n) {
    if (wire <= Number.MAX_SAFE_INTEGER) return put(out, at, Number(wire));
    out[at] = 27;
    for (let to = at + 8, left = wire; to > at; to--, left >>= 8n) out[to] = Number(left & 255n);
    return at + 9;
  }
  if (wire !== null && typeof wire !== 'boolean')
    throw new CodecError({ code: 'CODEC_SHAPE', at: '', expected: 'a value' });
  out[at] = wire === null ? nullByte : wire ? trueByte : falseByte;
  return at + 1;
}

/** @throws CodecError for a value that no shape produces, such as a fraction */
export function writePlain(wire: Wire): Uint8Array {
  const length = put(scratch, 0, wire);
  if (length <= scratch.length) return scratch.slice(0, length);
  const out = new Uint8Array(length);
  put(out, 0, wire);
  return out;
}

type Reading = { readonly bytes: Uint8Array; at: number };

const decoder = new TextDecoder();
/** For shorter strings, calling the decoder costs more than copying. */
const shortTextBytesMax = 32;

function take(reading: Reading, depth: number): Wire | undefined {
  const { bytes } = reading;
  if (reading.at >= bytes.length || depth > depthMax) return undefined;
  const first = bytes[reading.at++]!;
  if (first >= falseByte) return [false, true, null][first - falseByte];
  const major = first >> 5;
  let value = first & 31;
  if (value >= 24) {
    const width = 1 << (value - 24);
    if (value > 27 || reading.at + width > bytes.length) return undefined;
    value = 0;
    for (let left = width; left > 0; left--) value = value * 256 + bytes[reading.at++]!;
    // Only the shortest head is canonical.
    if (value < (width === 1 ? 24 : 16 ** width)) return undefined;
    if (value > Number.MAX_SAFE_INTEGER && major === uintMajor)
      return new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(reading.at - 8);
  }
  if (major === uintMajor) return value;
  const start = reading.at;
  if (value > bytes.length - start) return undefined;
  if (major === listMajor) {
    const items: Wire[] = [];
    while (items.length < value) {
      const item = take(reading, depth + 1);
      if (item === undefined) return undefined;
      items.push(item);
    }
    return items;
  }
  reading.at += value;
  if (major === bytesMajor) return bytes.slice(start, reading.at);
  if (major !== textMajor) return undefined;
  for (let at = start; at < reading.at; at++) if (bytes[at]! > 0x7f) return undefined;
  if (value > shortTextBytesMax) return decoder.decode(bytes.subarray(start, reading.at));
  return byteText(bytes.slice(start, reading.at));
}

/** Decodes a canonical item whose strings are all ASCII; undefined for any other bytes. */
export function readPlain(given: Uint8Array): Wire | undefined {
  // Use a plain Uint8Array, because slices of a Buffer would share its memory.
  // Reading `buffer` would move a short array out of the heap, so only do that where it is needed.
  const bytes =
    given.constructor === Uint8Array
      ? given
      : new Uint8Array(given.buffer, given.byteOffset, given.length);
  const reading = { bytes, at: 0 };
  const wire = take(reading, 0);
  return reading.at === bytes.length ? wire : undefined;
}
