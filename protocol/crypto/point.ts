/** Strict decoding of edwards25519 points and scalars; admits only keys of prime order. */
import type { EdwardsPoint } from '@noble/curves/abstract/edwards.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { bytesToNumberLE } from '@noble/curves/utils.js';
import { sha512 } from '@noble/hashes/sha2.js';
import { mark } from '../assert.ts';
import { hex, joinBytes } from '../bytes.ts';
import { tryOrNull } from '../errors.ts';
import { recent } from '../lru.ts';
import { publicKeyBytes, seatCountMax } from '../params.ts';

export type { EdwardsPoint };

/** The curve: its base point B, its neutral element, its scalar field. */
export const Curve = ed25519.Point;
/** L, the order of B. */
export const order: bigint = Curve.Fn.ORDER;

/**
 * Size of the cache of decoded keys: two for each seat of the largest epoch, and as many for
 * submitters.
 */
const decodedKeyCountMax = 4 * seatCountMax;
/**
 * Number of keys with a table of multiples (about 250 kB each), which makes verification twice as
 * fast.
 */
const tabledKeyCountMax = 128;
/** Number of uses after which such a table is worth building. */
const tableAfterUseCount = 8;
/** The window size of such a table, in bits. */
const tableWindowBits = 5;

type Decoded = { readonly point: EdwardsPoint; useCount: number };
const decoded = recent<Decoded>(decodedKeyCountMax);
const tabled = recent<EdwardsPoint>(tabledKeyCountMax);

/**
 * The point that 32 bytes encode by RFC 8032 section 5.1.3, or null: y must be below p, and the
 * sign of x = 0 must be 0, so that every point has one encoding.
 */
export function decodePoint(bytes: Uint8Array): EdwardsPoint | null {
  if (bytes.length !== publicKeyBytes) return null;
  return tryOrNull(() => Curve.fromBytes(bytes, false));
}

/** The point of a key that may sign or prove, or null. Decoded keys are cached. */
export function keyPoint(publicKey: Uint8Array): EdwardsPoint | null {
  if (publicKey.length !== publicKeyBytes) {
    mark('K4');
    return null;
  }
  const name = hex(publicKey);
  const quick = tabled.get(name);
  if (quick !== undefined) return quick;
  const known = decoded.get(name);
  if (known !== undefined) return used(name, known);
  const point = decodePoint(publicKey);
  if (point === null) {
    mark('K4');
    return null;
  }
  if (point.is0() || !point.isTorsionFree()) {
    mark('K5');
    return null;
  }
  decoded.set(name, { point, useCount: 1 });
  return point;
}

function used(name: string, known: Decoded): EdwardsPoint {
  known.useCount += 1;
  if (known.useCount < tableAfterUseCount) return known.point;
  known.useCount = 0;
  // A separate object: the library attaches the table to it, so both are freed together.
  const { X, Y, Z, T } = known.point;
  const quick = new Curve(X, Y, Z, T).precompute(tableWindowBits);
  tabled.set(name, quick);
  return quick;
}

/** A little-endian integer. */
export function littleEndian(bytes: Uint8Array): bigint {
  return bytesToNumberLE(bytes);
}

let hostSha512: (bytes: Uint8Array) => Uint8Array = sha512;

/** Installs a faster SHA-512, which must give the same results. */
export function installSha512(next: typeof hostSha512): void {
  hostSha512 = next;
}

/** SHA-512 of the joined parts. */
export function sha512Of(...parts: readonly Uint8Array[]): Uint8Array {
  return hostSha512(joinBytes(parts));
}

/** SHA-512 of the joined parts as a little-endian integer modulo L. */
export function hashToScalar(...parts: readonly Uint8Array[]): bigint {
  return Curve.Fn.create(littleEndian(sha512Of(...parts)));
}

/** A scalar as 32 bytes, little-endian. */
export function scalarBytes(scalar: bigint): Uint8Array {
  return Curve.Fn.toBytes(scalar);
}

/**
 * What an RFC 8032 secret key expands to (section 5.1.5). Every field except the public key is secret.
 */
export type ExpandedKey = {
  readonly scalar: bigint;
  /** 32 bytes from which nonces are derived. */
  readonly prefix: Uint8Array;
  /** 32 bytes. */
  readonly publicKey: Uint8Array;
};

/** Expands a 32-byte RFC 8032 secret key. */
export function expandKey(secretKey: Uint8Array): ExpandedKey {
  const { scalar, prefix, pointBytes } = ed25519.utils.getExtendedPublicKey(secretKey);
  return { scalar, prefix, publicKey: pointBytes };
}
