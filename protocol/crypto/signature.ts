/**
 * Ed25519 signatures, by purpose, with one verification rule on every host.
 *
 * - A *domain* (`domain.ts`) is the purpose of a hash or a signature: a signed vote cannot be mistaken
 *   for a signed job, or for a vote on another network.
 * - A seat has one *seed* of 32 bytes. Its signing key, its VRF key and its salt key are derived from
 *   it.
 * - A *suite* (`suite.ts`) is the cryptography that a host injects. `portableSuite` below is plain
 *   JavaScript and runs anywhere; a node uses the native library (`node/base/crypto.ts`).
 *
 * Libraries disagree on unusual keys and signatures, and consensus must not. So the rule here is
 * exact: keys are canonical and of prime order, S is below the group order, R is compared byte for
 * byte, and no cofactor is multiplied in.
 *
 * This folder also has the VRF of the random beacon (`vrf.ts`), hashes with domain separation
 * (`hash.ts`) and random integers from a seed (`stream.ts`). The rules are in spec/protocol/crypto.md.
 */
import { assert, mark } from '../assert.ts';
import { concatBytes, sameBytes } from '../bytes.ts';
import { digestBytes, signatureBytes } from '../params.ts';
import { type SignatureDomain, tagBytes } from './domain.ts';
import { domainPrefix, hmacSha256, sha256 } from './hash.ts';
import {
  Curve,
  expandKey,
  hashToScalar,
  keyPoint,
  littleEndian,
  order,
  scalarBytes,
} from './point.ts';
import type { CryptoSuite, SeatKeys } from './suite.ts';
import { vrfProver, vrfVerify } from './vrf.ts';

/** Bytes of the secret from which all keys of a seat are derived. */
export const seedBytes = 32;
/** Bytes of R, the first half of a signature; S is the second. */
const halfBytes = 32;

/**
 * The message that is signed instead of `body`. It identifies the protocol, the purpose and the network
 * (the 32-byte genesis hash), and is longer than 32 bytes whatever the body is.
 * @see spec/protocol/crypto.md K3
 */
export function signedMessage(
  domain: SignatureDomain,
  network: Uint8Array,
  body: Uint8Array,
): Uint8Array {
  assert(network.length === digestBytes, 'a network is named by a digest');
  mark('K3');
  return concatBytes(domainPrefix(`sign/${domain}`), network, sha256(body));
}

/** Whether a key may be registered: canonical, in the prime-order subgroup, not the identity. */
export function validPublicKey(publicKey: Uint8Array): boolean {
  return keyPoint(publicKey) !== null;
}

/**
 * Whether `signature` (R, S; 64 bytes) is `publicKey`'s signature of `message`.
 *
 * As in native libraries, the check is cofactorless, and R is compared as bytes without decoding it. So
 * a signature is valid on all hosts or on none.
 * @see spec/protocol/crypto.md K4 to K8
 */
export function verifySignature(
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  const key = keyPoint(publicKey);
  if (key === null) return false;
  const s = littleEndian(signature.subarray(halfBytes));
  if (signature.length !== signatureBytes || s >= order) {
    mark('K6');
    return false;
  }
  const r = signature.subarray(0, halfBytes);
  const k = hashToScalar(r, publicKey, message);
  // A key's table makes the second product as fast as the first; all three inputs are public.
  const expected = Curve.BASE.multiplyUnsafe(s).subtract(key.multiplyUnsafe(k));
  if (!sameBytes(expected.toBytes(), r)) {
    mark('K7');
    return false;
  }
  mark('K8');
  return true;
}

/** A signer: a 32-byte public key and the function that signs. */
export type Signer = {
  readonly publicKey: Uint8Array;
  /** The 64-byte signature of a message that {@link signedMessage} made. */
  readonly sign: (message: Uint8Array) => Uint8Array;
};

/** An Ed25519 signer with its key expanded once. `secretKey` is 32 bytes, as in RFC 8032. */
export function signer(secretKey: Uint8Array): Signer {
  const { scalar, prefix, publicKey } = expandKey(secretKey);
  const sign = (message: Uint8Array): Uint8Array => {
    const nonce = hashToScalar(prefix, message);
    const r = Curve.BASE.multiply(nonce).toBytes();
    const s = Curve.Fn.create(nonce + hashToScalar(r, publicKey, message) * scalar);
    mark('K9');
    return concatBytes(r, scalarBytes(s));
  };
  return { publicKey, sign };
}

/** Three independent 32-byte secrets; none reveals another one or the seed. */
export type SeatSecrets = {
  readonly signing: Uint8Array;
  readonly vrf: Uint8Array;
  readonly salt: Uint8Array;
};

/** Derives a seat's secrets from its 32-byte seed. @see spec/protocol/crypto.md K2 */
export function seatSecrets(seed: Uint8Array): SeatSecrets {
  assert(seed.length === seedBytes, 'a seed has 32 bytes');
  mark('K2');
  const secret = (purpose: string) => hmacSha256(seed, tagBytes(`secret/${purpose}`));
  return { signing: secret('signing'), vrf: secret('vrf'), salt: secret('salt') };
}

/** Everything in plain JavaScript: runs anywhere, and is the reference for faster suites. */
export const portableSuite: CryptoSuite = {
  validKey: validPublicKey,
  verify: verifySignature,
  vrfVerify,
};

/** The public key and the seed of each `sign` that was derived from a seed. */
const seedSigners = new WeakMap<object, readonly [Uint8Array, Uint8Array]>();

/** Records that these keys were derived from a seed, for {@link seedOf}. */
export function fromSeed(seed: Uint8Array, keys: SeatKeys): SeatKeys {
  seedSigners.set(keys.sign, [keys.publicKey, Uint8Array.from(seed)]);
  return keys;
}

/** The seed of both `sign` and `publicKey`, if they have the same. Their signatures then need no check. */
export function seedOf(keys: { readonly publicKey: Uint8Array; readonly sign: object }) {
  const [publicKey, seed] = seedSigners.get(keys.sign) ?? [];
  return publicKey === keys.publicKey ? seed : undefined;
}

/** The keys of a seat, from its 32-byte seed, in plain JavaScript. */
export function portableKeys(seed: Uint8Array): SeatKeys {
  const secrets = seatSecrets(seed);
  const { publicKey, sign } = signer(secrets.signing);
  const { publicKey: vrfPublicKey, prove: vrfProve } = vrfProver(secrets.vrf);
  const keyedHash = (bytes: Uint8Array) => hmacSha256(secrets.salt, bytes);
  return fromSeed(seed, { publicKey, vrfPublicKey, sign, vrfProve, keyedHash });
}
