/**
 * Canonical encoding within limits: deterministic CBOR (dag-cbor).
 *
 * Everything that is signed, hashed, sent or stored goes through a *codec*. A codec is made of a
 * *shape* (`schema.ts`), which describes a type with its bounds, and of a maximum length.
 *
 * - Each value has exactly one encoding. Other bytes for the same value are refused.
 * - Fields are written as arrays in a fixed order, without names.
 * - Lengths and counts are checked before anything is built from the bytes.
 * - `decode` throws a `CodecError` for bad bytes, `tryDecode` returns null.
 *
 * The rules are in spec/protocol/codec.md.
 */
import { decode as decodeCbor, Tokenizer } from 'cborg';
import { mark } from '../assert.ts';
import { sameBytes } from '../brand.ts';
import { CodecError } from './error.ts';
import { readPlain, viewPlain, writePlain } from './plain.ts';
import type { Shape, Wire } from './schema.ts';

/** The one encoding of a type. `encode(decode(bytes))` gives back the same bytes. */
export type Codec<T> = {
  readonly name: string;
  readonly bytesMax: number;
  /** @throws {@link CodecError} when a field is outside its limits: a bug of ours. */
  readonly encode: (value: T) => Uint8Array;
  /** @throws {@link CodecError} for bytes that are too long, malformed, or not canonical. */
  readonly decode: (bytes: Uint8Array) => T;
};

/** Items of an encoding where a codec says nothing else: some milliseconds of work. */
const headsMaxDefault = 65_536;

/** The rules of dag-cbor. Its links are never used, and reading them would cost a page 4 kB. */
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
 * Decoding is total: any byte string gives a value or a {@link CodecError}. The library alone
 * accepts several encodings of one value, so what was read is written again and compared.
 *
 * @param headsMax - Items that an encoding may have, lists and their entries counted.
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
 * For records that never leave this machine: it reads a text that begins with U+FEFF. The library
 * drops that character, so {@link codec} refuses such bytes, and all nodes must agree on that.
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
    if (!headsWithin(bytes, headsMax)) {
      mark('E6');
      throw new CodecError({ code: 'CODEC_TOO_MANY', headsMax });
    }
    const value = shaped(shape, readPlain(bytes) ?? parse(read, bytes), name);
    if (!isWrittenAs(shape, value, bytes)) {
      mark('E4');
      throw new CodecError({ code: 'CODEC_NOT_CANONICAL' });
    }
    mark('E5');
    return value;
  };
  return { name, bytesMax, encode, decode };
}

function isWrittenAs<T>(shape: Shape<T>, value: T, bytes: Uint8Array): boolean {
  try {
    return sameBytes(viewPlain(shape.write(value)), bytes);
  } catch (error) {
    // A text that began with U+FEFF twice still begins with it.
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

/** Decodes, or returns null where {@link Codec.decode} would throw for the sender's fault. */
export function tryDecode<T>({ decode }: Codec<T>, bytes: Uint8Array): T | null {
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

// Count the items of an encoding before anything is built from it.

/**
 * Whether bytes hold at most `headsMax` CBOR items, as far as their heads tell. It allocates
 * nothing: eight megabytes of empty lists would else become eight million objects before any
 * shape is looked at. What is malformed passes here and is refused by the decoder.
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
    // Only the contents of byte strings and texts are no heads.
    if (major === 2 || major === 3) at += argument;
  }
  return true;
}
