/** Branded types for numbers and bytes that must not be confused, and small functions on bytes. */
declare const name: unique symbol;

/** A branded `T`: created only by its constructor, usable as a plain `T`. */
export type Brand<T, Name extends string> = T & { readonly [name]: Name };

/** Bytes as a lowercase hexadecimal string, the form in which bytes are used as map keys. */
export type Hex = Brand<string, 'Hex'>;

/** The byte that ends a line. */
export const lineFeed = 0x0a;

const digits = '0123456789abcdef';

/** Writes bytes as lower-case hexadecimal. A Map would have to flatten a string that was made by `+`. */
export function hex(bytes: Uint8Array): Hex {
  const half = bytes.length >> 1;
  if (half > 1_024) return (hex(bytes.subarray(0, half)) + hex(bytes.subarray(half))) as Hex;
  const units = new Array<number>(2 * bytes.length);
  for (let i = 0; i < bytes.length; i++) {
    units[2 * i] = digits.charCodeAt(bytes[i]! >> 4);
    units[2 * i + 1] = digits.charCodeAt(bytes[i]! & 15);
  }
  return String.fromCharCode.apply(null, units) as Hex;
}

/** Parses the output of {@link hex}. Returns null for anything else. */
export function unhex(text: string): Uint8Array | null {
  if (text.length % 2 !== 0 || !/^[0-9a-f]*$/.test(text)) return null;
  const bytes = new Uint8Array(text.length / 2);
  for (let i = 0; i < bytes.length; i++)
    bytes[i] = Number.parseInt(text.slice(2 * i, 2 * i + 2), 16);
  return bytes;
}

/** Short bytes as a Map key, one character per byte. Faster than {@link hex}. */
export function byteText(bytes: Uint8Array): string {
  return bytes.length > 4_096
    ? byteText(bytes.subarray(0, 4_096)) + byteText(bytes.subarray(4_096))
    : String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** Whether two byte strings are equal. Not constant time: never used on secrets. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  let i = 0;
  // Views pay off for long strings, such as the program in each receipt.
  if (a.length >= 1_024) {
    const x = new DataView(a.buffer, a.byteOffset, a.length);
    const y = new DataView(b.buffer, b.byteOffset, b.length);
    for (const end = a.length - 3; i < end; i += 4)
      if (x.getInt32(i, true) !== y.getInt32(i, true)) return false;
  }
  for (; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Orders byte strings: first differing byte, then length. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

/** The same memory as a plain array. Some methods of a Buffer share memory where those of an array copy it. */
export function plainBytes({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Joins byte strings. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  return joinBytes(parts);
}

/** Joins byte strings, even if there are too many to pass as arguments. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const joined = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

const encoder = new TextEncoder();
/** Tags and keys are short ASCII strings, for which calling the encoder costs more than a loop. */
const shortTextLengthMax = 64;

/** UTF-8 bytes of a string. */
export function utf8(text: string): Uint8Array {
  if (text.length > shortTextLengthMax) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit > 0x7f) return encoder.encode(text);
    bytes[at] = unit;
  }
  return bytes;
}

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Decodes UTF-8, replacing invalid sequences with U+FFFD. */
export function textOf(bytes: Uint8Array): string {
  // Most strings are only a few letters long, and for those the decoder is ten times slower.
  const isShort = bytes.length <= 64 && bytes.every((byte) => byte < 0x80);
  return isShort ? byteText(bytes) : decoder.decode(bytes);
}
