/**
 * Fast CBOR encoding and decoding of the items that shapes use, without the library's per-item objects.
 *
 * Unusual or invalid bytes are left to the library, which also produces the error message.
 */
import { byteText, plainBytes, utf8 } from '../bytes.ts';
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

/** Returns the end offset. A typed array ignores writes past its end. */
function put(out: Uint8Array, at: number, wire: Wire): number {
  if (typeof wire === 'bigint' && wire > Number.MAX_SAFE_INTEGER && wire < 2n ** 64n) {
    out[at] = 27;
    for (let to = at + 8, left = wire; to > at; to--, left >>= 8n) out[to] = Number(left & 255n);
    return at + 9;
  }
  if (wire === null || typeof wire === 'boolean') {
    out[at] = wire === null ? nullByte : wire ? trueByte : falseByte;
    return at + 1;
  }
  const body = typeof wire === 'string' ? utf8(wire) : wire;
  const isList = Array.isArray(body);
  const isBytes = ArrayBuffer.isView(body);
  const value = isList || isBytes ? body.length : typeof body === 'bigint' ? Number(body) : body;
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0)
    throw new CodecError({ code: 'CODEC_SHAPE', at: '', expected: 'a value' });
  const major = isList ? listMajor : !isBytes ? uintMajor : body === wire ? bytesMajor : textMajor;
  const size =
    value < 24 ? value : value < 2 ** 8 ? 24 : value < 2 ** 16 ? 25 : value < 2 ** 32 ? 26 : 27;
  out[at] = (major << 5) | size;
  let end = at + 1 + (size < 24 ? 0 : 1 << (size - 24));
  for (let to = end - 1, left = value; to > at; to--, left = Math.floor(left / 256))
    out[to] = left % 256;
  if (isList) for (const item of body) end = put(out, end, item);
  if (!isBytes) return end;
  if (end + value <= out.length) out.set(body, end);
  return end + value;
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
  // Reading `buffer` would move a short array out of the heap, so only do that where it is needed.
  const bytes = given.constructor === Uint8Array ? given : plainBytes(given);
  const reading = { bytes, at: 0 };
  const wire = take(reading, 0);
  return reading.at === bytes.length ? wire : undefined;
}
