/** SHA-256 with domain separation. */
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 as portable } from '@noble/hashes/sha2.js';
import { assert, mark } from '../assert.ts';
import { type Brand, byteText, hex, utf8 } from '../bytes.ts';
import { type HashDomain, type SignatureDomain, tagBytes } from './domain.ts';

/** 32 bytes of SHA-256. */
export type Digest = Brand<Uint8Array, 'Digest'>;

/** `asText` gives the same digest with one character for each byte, if that is cheaper than converting it. */
export type HashFunction = ((bytes: Uint8Array) => Uint8Array) & {
  readonly asText?: (bytes: Uint8Array) => string;
};

let backend: HashFunction = portable;

/**
 * Installs a faster SHA-256. It must give the same results; one that fails a known-answer test is
 * rejected.
 */
export function installSha256(next: HashFunction): void {
  assert(
    hex(next(utf8('abc'))) === 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad',
    'the SHA-256 backend knows FIPS 180-4',
  );
  backend = next;
}

/** One use of SHA-256. */
export type HashCall = { readonly input: Uint8Array; readonly hash: Uint8Array };

/** Runs synchronous work, and also returns every SHA-256 that it computed, in order. */
export function recordHashes<T>(work: () => T): { result: T; hashes: readonly HashCall[] } {
  const installed = backend;
  const hashes: HashCall[] = [];
  backend = (bytes) => {
    const digest = installed(bytes);
    // Callers reuse their buffers.
    hashes.push({ input: new Uint8Array(bytes), hash: digest });
    return digest;
  };
  try {
    return { result: work(), hashes };
  } finally {
    backend = installed;
  }
}

/** SHA-256 of bytes, without a domain: for content addresses and Merkle nodes only. */
export function sha256(bytes: Uint8Array): Digest {
  return backend(bytes) as Digest;
}

/** {@link sha256} with one character for each byte. */
export function sha256Text(bytes: Uint8Array): string {
  return backend.asText?.(bytes) ?? byteText(backend(bytes));
}

/** HMAC-SHA-256. */
export function hmacSha256(key: Uint8Array, bytes: Uint8Array): Digest {
  return hmac(portable, key, bytes) as Digest;
}

/** Parts of a hash: bytes, strings, and integers below 2^53. */
export type HashInput = Uint8Array | string | number;

/** A reusable buffer for short inputs: allocating a new one costs more than hashing them. */
const scratch = new Uint8Array(1_024);
const scratchViews = new Array<Uint8Array | undefined>(scratch.length + 1);

function inputBuffer(length: number): Uint8Array {
  if (length > scratch.length) return new Uint8Array(length);
  return (scratchViews[length] ??= scratch.subarray(0, length));
}

/** {@link sha256} of the parts, joined without separators. */
export function sha256OfParts(...parts: readonly Uint8Array[]): Digest {
  let length = 0;
  for (const part of parts) length += part.length;
  const bytes = inputBuffer(length);
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return sha256(bytes);
}

const prefixes = new Map<string, Uint8Array>();

/** The prefix of everything that is hashed or signed under a domain. */
export function domainPrefix(domain: HashDomain | `sign/${SignatureDomain}`): Uint8Array {
  if (!prefixes.has(domain)) prefixes.set(domain, tagBytes(domain));
  return prefixes.get(domain)!;
}

/**
 * SHA-256 of several parts under a domain tag. Each part is prefixed with its length (4 bytes,
 * big-endian), so that the boundaries are unambiguous; integers are 8 bytes, big-endian.
 * @see spec/protocol/crypto.md K1
 */
export function hash(domain: HashDomain, ...parts: readonly HashInput[]): Digest {
  mark('K1');
  const head = domainPrefix(domain);
  const pieces: (Uint8Array | number)[] = [];
  let length = head.length;
  for (const part of parts) {
    const piece = typeof part === 'string' ? utf8(part) : part;
    pieces.push(piece);
    length += 4 + (typeof piece === 'number' ? 8 : piece.length);
  }
  const bytes = inputBuffer(length);
  bytes.set(head);
  let at = head.length;
  for (const piece of pieces) {
    const size = typeof piece === 'number' ? 8 : piece.length;
    writeUint32(bytes, at, size);
    if (typeof piece === 'number') writeUint64(bytes, at + 4, piece);
    else bytes.set(piece, at + 4);
    at += 4 + size;
  }
  return sha256(bytes);
}

/** Writes an integer below 2^32, big-endian. */
export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

/** Writes an integer below 2^53 as 8 bytes, big-endian. */
export function writeUint64(bytes: Uint8Array, at: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a hashed integer is exact');
  const low = value >>> 0;
  const high = (value - low) / 2 ** 32;
  for (let index = 0; index < 4; index++) {
    bytes[at + index] = high >>> (24 - 8 * index);
    bytes[at + 4 + index] = low >>> (24 - 8 * index);
  }
}

/** An integer below 2^53 as 8 bytes, big-endian. */
export function uint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  writeUint64(bytes, 0, value);
  return bytes;
}

export const zeroDigest: Digest = new Uint8Array(32) as Digest;
