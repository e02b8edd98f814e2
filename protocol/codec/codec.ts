/**
 * Canonical encoding within limits: deterministic CBOR (dag-cbor).
 *
 * Everything that is signed, hashed, sent or stored goes through a *codec*. A codec consists of a
 * *shape* (`schema.ts`), which describes a type with its bounds, and a maximum length.
 *
 * - Each value has exactly one encoding. Other bytes for the same value are rejected.
 * - Fields are written as arrays in a fixed order, without names.
 * - Lengths and counts are checked before anything is built from the bytes.
 * - `decode` throws a `CodecError` for bad bytes, `tryDecode` returns null.
 *
 * The rules are in spec/protocol/codec.md.
 */
import { decode as decodeCbor, Tokenizer } from 'cborg';
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { unlessThrown } from '../errors.ts';
import { CodecError } from './error.ts';
import { readPlain, writePlain } from './plain.ts';
import type { Shape, Wire } from './schema.ts';

/** The canonical encoding of a type. `encode(decode(bytes))` gives back the same bytes. */
export type Codec<T> = {
  readonly name: string;
  readonly bytesMax: number;
  readonly shape: Shape<T>;
  /** @throws {@link CodecError} when a field is outside its limits, which is a bug in our code. */
  readonly encode: (value: T) => Uint8Array;
  /** @throws {@link CodecError} for bytes that are too long, malformed, or not canonical. */
  readonly decode: (bytes: Uint8Array) => T;
};

/** Default maximum number of CBOR items in an encoding: a few milliseconds of work. */
const headsMaxDefault = 65_536;

/** The rules of dag-cbor. We never use its links, and supporting them would add 4 kB to a web page. */
const strictly = {
  strict: true,
  allowIndefinite: false,
  allowNaN: false,
  allowInfinity: false,
  allowBigInt: true,
  coerceUndefinedToNull: true,
  rejectDuplicateMapKeys: true,
};

/** The value type of a codec. */
export type CodecOf<C> = C extends Codec<infer T> ? T : never;

/**
 * A codec of at most `bytesMax` bytes for one shape.
 *
 * Decoding is total: any byte string gives a value or a {@link CodecError}. The library, or a shape, can
 * accept several encodings of one value, so the decoded value is written again and compared with the input.
 *
 * @param headsMax - Maximum number of CBOR items in an encoding, counting both lists and their entries.
 */
export function codec<T>(
  name: string,
  bytesMax: number,
  shape: Shape<T>,
  headsMax = headsMaxDefault,
): Codec<T> {
  return codecBy((bytes) => decodeCbor(bytes, strictly), name, bytesMax, shape, headsMax);
}

/**
 * A codec for records that never leave this computer. It can read a string that starts with U+FEFF. The
 * library drops that character, so {@link codec} rejects such bytes, and all nodes must agree on that.
 */
export function localCodec<T>(name: string, bytesMax: number, shape: Shape<T>): Codec<T> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  const read = (bytes: Uint8Array): Wire => {
    const tokenizer = new Tokenizer(bytes, { ...strictly, retainStringBytes: true });
    const next = tokenizer.next.bind(tokenizer);
    tokenizer.next = () => {
      const token = next();
      if (token.byteValue !== undefined) token.value = decoder.decode(token.byteValue);
      return token;
    };
    return decodeCbor(bytes, { ...strictly, tokenizer });
  };
  return codecBy(read, name, bytesMax, shape, headsMaxDefault);
}

function codecBy<T>(
  read: (bytes: Uint8Array) => Wire,
  name: string,
  bytesMax: number,
  shape: Shape<T>,
  headsMax: number,
): Codec<T> {
  const encode = (value: T): Uint8Array => {
    const bytes = writePlain(shape.write(value));
    if (bytes.length > bytesMax)
      throw new CodecError({ code: 'CODEC_TOO_LONG', bytes: bytes.length, bytesMax });
    return bytes;
  };
  const decode = (bytes: Uint8Array): T => {
    if (bytes.length > bytesMax) {
      mark('E1');
      throw new CodecError({ code: 'CODEC_TOO_LONG', bytes: bytes.length, bytesMax });
    }
    if (bytes.length > headsMax && !headsWithin(bytes, headsMax)) {
      mark('E6');
      throw new CodecError({ code: 'CODEC_TOO_MANY', headsMax });
    }
    const plain = readPlain(bytes);
    const value = shaped(shape, plain === undefined ? parse(read, bytes) : plain, name);
    if (!isWrittenAs(shape, value, bytes, plain)) {
      mark('E4');
      throw new CodecError({ code: 'CODEC_NOT_CANONICAL' });
    }
    mark('E5');
    return value;
  };
  return { name, bytesMax, shape, encode, decode };
}

/** Compares no bytes that a shape has passed on unchanged. A shape may write a small integer as a bigint. */
function isSameWire(written: Wire, read: Wire | undefined): boolean {
  if (written instanceof Uint8Array) return read instanceof Uint8Array && sameBytes(written, read);
  if (!Array.isArray(written))
    return written === read || (typeof read === 'number' && written === BigInt(read));
  if (!Array.isArray(read) || written.length !== read.length) return false;
  for (let at = 0; at < read.length; at++)
    if (written[at] !== read[at] && !isSameWire(written[at], read[at])) return false;
  return true;
}

/** @param plain - What `readPlain` has made of the bytes, which are then its canonical encoding. */
function isWrittenAs<T>(shape: Shape<T>, value: T, bytes: Uint8Array, plain?: Wire): boolean {
  try {
    const wire = shape.write(value);
    return isSameWire(wire, plain) || sameBytes(writePlain(wire), bytes);
  } catch (error) {
    // A string that started with two U+FEFF characters still starts with one after decoding.
    if (error instanceof CodecError) return false;
    throw error;
  }
}

function parse(read: (bytes: Uint8Array) => Wire, bytes: Uint8Array): Wire {
  try {
    return read(bytes);
  } catch (cause) {
    mark('E2');
    const reason = cause instanceof RangeError ? 'nested too deeply' : (cause as Error).message;
    throw new CodecError({ code: 'CODEC_MALFORMED', reason });
  }
}

function shaped<T>(shape: Shape<T>, wire: Wire, name: string): T {
  try {
    return shape.read(wire, name);
  } catch (error) {
    if (error instanceof CodecError) mark('E3');
    throw error;
  }
}

/** Like {@link Codec.decode}, but returns null instead of throwing for invalid bytes. */
export function tryDecode<T>({ decode }: Codec<T>, bytes: Uint8Array): T | null {
  return unlessThrown(CodecError, () => decode(bytes));
}

// Count the items of an encoding before anything is built from it.

/**
 * Whether the bytes contain at most `headsMax` CBOR items, judging by the item heads. It allocates
 * nothing; without this check, eight megabytes of empty lists would become eight million objects before
 * any shape is checked. Malformed input passes here and is rejected by the decoder.
 */
export function headsWithin(bytes: Uint8Array, headsMax: number): boolean {
  let heads = 0;
  for (let at = 0; at < bytes.length; ) {
    heads += 1;
    if (heads > headsMax) return false;
    const major = bytes[at]! >> 5;
    const short = bytes[at]! & 31;
    at += 1;
    let argument = short;
    if (short >= 24 && short <= 27) {
      const width = 1 << (short - 24);
      argument = 0;
      for (let i = 0; i < width; i++) argument = argument * 256 + (bytes[at + i] ?? 0);
      at += width;
    } else if (short > 27) return true;
    // Skip the contents of byte strings and text strings; everything else is a head.
    if (major === 2 || major === 3) at += argument;
  }
  return true;
}
