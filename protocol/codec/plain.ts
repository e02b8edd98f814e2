/**
 * Writes and reads the items that shapes use, without the object that the library makes of each.
 *
 * Whatever is unusual or wrong gives `undefined`: the library then decides.
 */
import { sameBytes, utf8 } from '../brand.ts';
import type { Wire } from './schema.ts';

const scratch = new Uint8Array(65_536);
const scratchView = new DataView(scratch.buffer);
const depthMax = 32;
const [uintMajor, bytesMajor, textMajor, listMajor] = [0, 2, 3, 4];
const [falseByte, trueByte, nullByte] = [0xf4, 0xf5, 0xf6];

/** Each `put` returns where it has ended, or -1. */
function putHead(at: number, major: number, value: number): number {
  const size =
    value < 24 ? value : value < 2 ** 8 ? 24 : value < 2 ** 16 ? 25 : value < 2 ** 32 ? 26 : 27;
  scratch[at] = (major << 5) | size;
  const end = at + 1 + (size < 24 ? 0 : 1 << (size - 24));
  for (let to = end - 1, left = value; to > at; to--, left = Math.floor(left / 256))
    scratch[to] = left % 256;
  return end;
}

function putBytes(at: number, major: number, bytes: Uint8Array): number {
  const start = putHead(at, major, bytes.length);
  if (start + bytes.length > scratch.length) return -1;
  scratch.set(bytes, start);
  return start + bytes.length;
}

function put(at: number, wire: Wire): number {
  if (at + 9 > scratch.length) return -1;
  if (typeof wire === 'number')
    return Number.isSafeInteger(wire) && wire >= 0 ? putHead(at, uintMajor, wire) : -1;
  if (wire instanceof Uint8Array) return putBytes(at, bytesMajor, wire);
  if (Array.isArray(wire)) {
    let end = putHead(at, listMajor, wire.length);
    for (let place = 0; place < wire.length && end >= 0; place++) end = put(end, wire[place]);
    return end;
  }
  if (typeof wire === 'string')
    return wire.length < scratch.length && wire.isWellFormed()
      ? putBytes(at, textMajor, utf8(wire))
      : -1;
  if (typeof wire === 'bigint') {
    if (wire <= Number.MAX_SAFE_INTEGER) return put(at, Number(wire));
    if (wire >= 2n ** 64n) return -1;
    scratch[at] = 27;
    scratchView.setBigUint64(at + 1, wire);
    return at + 9;
  }
  if (wire !== null && typeof wire !== 'boolean') return -1;
  scratch[at] = wire === null ? nullByte : wire ? trueByte : falseByte;
  return at + 1;
}

export function writePlain(wire: Wire): Uint8Array | undefined {
  const end = put(0, wire);
  return end < 0 ? undefined : scratch.slice(0, end);
}

type Reading = { readonly bytes: Uint8Array; at: number; headsLeft: number };

const decoder = new TextDecoder();

function take(reading: Reading, depth: number): Wire | undefined {
  const { bytes } = reading;
  if (reading.at >= bytes.length || reading.headsLeft-- <= 0 || depth > depthMax) return undefined;
  const first = bytes[reading.at++]!;
  if (first >= falseByte && first <= nullByte)
    return first === nullByte ? null : first === trueByte;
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
  return value === 0 ? '' : decoder.decode(bytes.subarray(start, reading.at));
}

/** The item of which these bytes are the canonical encoding. Its texts are ASCII. */
export function readPlain(given: Uint8Array, headsMax: number): Wire | undefined {
  // The slices of a Buffer would share its memory.
  const isPlain = given.constructor === Uint8Array;
  const bytes = isPlain ? given : new Uint8Array(given.buffer, given.byteOffset, given.length);
  const reading = { bytes, at: 0, headsLeft: headsMax };
  const wire = take(reading, 0);
  return reading.at === bytes.length ? wire : undefined;
}

/** Whether what a shape has written has the same encoding as what it has read. */
export function sameWire(written: Wire, read: Wire): boolean {
  if (written === read) return true;
  if (typeof written === 'bigint') return typeof read === 'number' && written === BigInt(read);
  if (written instanceof Uint8Array) return read instanceof Uint8Array && sameBytes(written, read);
  if (!Array.isArray(written) || !Array.isArray(read) || written.length !== read.length)
    return false;
  for (let at = 0; at < read.length; at++) if (!sameWire(written[at], read[at])) return false;
  return true;
}
