/** Signatures and the VRF from libsodium, an optional addon, with the same verdicts as the portable code. */
import { createRequire } from 'node:module';
import { assert } from '../../protocol/assert.ts';
import { byteText, concatBytes, sameBytes, unhex } from '../../protocol/bytes.ts';
import {
  Curve,
  hashToScalar,
  littleEndian,
  order,
  scalarBytes,
  sha512Of,
} from '../../protocol/crypto/point.ts';
import type { Signer } from '../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../protocol/crypto/suite.ts';
import {
  candidateOf,
  challengeOf,
  outputOf,
  proofParts,
  type vrfProver,
} from '../../protocol/crypto/vrf.ts';
import { tryOrNull } from '../../protocol/errors.ts';
import { recent } from '../../protocol/lru.ts';
import { publicKeyBytes, signatureBytes, vrfProofBytes } from '../../protocol/params.ts';

/** Ed25519 and the VRF as implemented by one library. Secret keys have 32 bytes, as in RFC 8032. */
export type CurveLibrary = CryptoSuite & {
  readonly signer: (secretKey: Uint8Array) => Signer;
  readonly prover: (secretKey: Uint8Array) => ReturnType<typeof vrfProver>;
};

/** The parts of `sodium-native` that we use. They write results into their first arguments, or throw. */
export type SodiumAddon = Readonly<
  Record<
    | 'crypto_sign_seed_keypair'
    | 'crypto_sign_detached'
    | 'crypto_core_ed25519_add'
    | 'crypto_core_ed25519_sub'
    | 'crypto_scalarmult_ed25519_noclamp'
    | 'crypto_scalarmult_ed25519_base_noclamp',
    (...bytes: Uint8Array[]) => void
  > & { crypto_sign_verify_detached: (...bytes: Uint8Array[]) => boolean }
>;

/** Size of the cache of valid keys. Validating a key costs as much as two signatures. */
const knownKeyCountMax = 16_384;
/** The neutral element: the only point of small order that can be R in a valid signature. */
const identity: Uint8Array = Uint8Array.of(1, ...new Uint8Array(31));
/** A point of order 8. */
const torsion = unhex('26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05')!;

export const requireSodium = (): SodiumAddon => createRequire(import.meta.url)('sodium-native');

/** Null if the addon is missing, is not built for this system, or verifies by a different rule. */
export function openSodium(load: () => SodiumAddon = requireSodium): CurveLibrary | null {
  return tryOrNull(() => {
    const addon = load();
    return isExact(addon) ? sodiumLibrary(addon) : null;
  });
}

/** Arithmetic on encoded points. Multiplication takes points of prime order and scalars below L. */
function arithmetic(addon: SodiumAddon) {
  const result = (call: (...bytes: Uint8Array[]) => void, ...given: Uint8Array[]): Uint8Array => {
    const point = new Uint8Array(publicKeyBytes);
    call(point, ...given);
    return point;
  };
  return {
    add: (a: Uint8Array, b: Uint8Array) => result(addon.crypto_core_ed25519_add, a, b),
    subtract: (a: Uint8Array, b: Uint8Array) => result(addon.crypto_core_ed25519_sub, a, b),
    // The addon rejects the identity, both as an operand and as a product.
    times: (scalar: bigint, point: Uint8Array) =>
      scalar === 0n || sameBytes(point, identity)
        ? identity
        : result(addon.crypto_scalarmult_ed25519_noclamp, scalarBytes(scalar), point),
    timesBase: (scalar: bigint) =>
      scalar === 0n
        ? identity
        : result(addon.crypto_scalarmult_ed25519_base_noclamp, scalarBytes(scalar)),
  };
}

/** Some versions of libsodium accept an R with torsion, which K7 rejects. */
function isExact(addon: SodiumAddon): boolean {
  const { add, timesBase } = arithmetic(addon);
  // The secret scalar and the nonce are both 1.
  const key = timesBase(1n);
  const message = new Uint8Array(1);
  for (let r = key, count = 0; count < 8; r = add(r, torsion), count++) {
    const s = scalarBytes(Curve.Fn.create(1n + hashToScalar(r, key, message)));
    const isAccepted = addon.crypto_sign_verify_detached(concatBytes(r, s), message, key);
    if (isAccepted !== (count === 0)) return false;
  }
  return true;
}

/**
 * Never falls back to the portable code, which is many times slower.
 * @see spec/protocol/crypto.md K4 to K14
 */
function sodiumLibrary(addon: SodiumAddon): CurveLibrary {
  const { add, subtract, times, timesBase } = arithmetic(addon);
  const knownKeys = recent<true>(knownKeyCountMax);

  /** A point multiplied by 1, 2, 4 and 8; null unless the bytes are its canonical encoding. */
  const doublings = (text: Uint8Array): readonly Uint8Array[] | null => {
    const points = [tryOrNull(() => add(text, identity))];
    if (points[0] === null || !sameBytes(points[0]!, text)) return null;
    while (points.length < 4) points.push(add(points.at(-1)!, points.at(-1)!));
    return points as Uint8Array[];
  };
  const encodeToCurve = (publicKey: Uint8Array, alpha: Uint8Array): Uint8Array => {
    for (let counter = 0; counter < 256; counter++) {
      const point = doublings(candidateOf(publicKey, alpha, counter))?.[3];
      if (point !== undefined && !sameBytes(point, identity)) return point;
    }
    assert(false, '256 hashes in a row are not points: less likely than 2^-250');
  };
  // Up to libsodium 1.0.20, the addon's own order check accepts some points with torsion.
  const validKey = (key: Uint8Array): boolean => {
    if (key.length !== publicKeyBytes || sameBytes(key, identity)) return false;
    const name = byteText(key);
    if (knownKeys.get(name)) return true;
    if (!tryOrNull(() => sameBytes(add(times(order - 1n, key), key), identity))) return false;
    knownKeys.set(name, true);
    return true;
  };

  return {
    validKey,
    verify: (key, message, signature) => {
      if (key.length !== publicKeyBytes || signature.length !== signatureBytes) return false;
      if (!sameBytes(signature.subarray(0, identity.length), identity))
        return addon.crypto_sign_verify_detached(signature, message, key) && validKey(key);
      // The addon rejects every R of small order, but the identity can be valid.
      const s = littleEndian(signature.subarray(identity.length));
      if (s >= order || !validKey(key)) return false;
      return sameBytes(timesBase(s), times(hashToScalar(identity, key, message), key));
    },
    vrfVerify: (key, alpha, proof) => {
      if (proof.length !== vrfProofBytes || !validKey(key)) return null;
      const { gammaText, challenge, s } = proofParts(proof);
      const gammas = doublings(gammaText);
      if (gammas === null || s >= order) return null;
      const c = littleEndian(challenge);
      const point = encodeToCurve(key, alpha);
      // Gamma may have torsion but 8 * Gamma has none, so the low three bits of c are handled one by
      // one.
      let v = subtract(times(s, point), times(c >> 3n, gammas[3]!));
      for (const bit of [0, 1, 2]) if (challenge[0]! & (1 << bit)) v = subtract(v, gammas[bit]!);
      const u = subtract(timesBase(s), times(c, key));
      const found = challengeOf(key, point, gammaText, u, v);
      return sameBytes(found, challenge) ? outputOf(gammas[3]!) : null;
    },
    signer: (secretKey) => {
      const pair = new Uint8Array(2 * publicKeyBytes);
      const publicKey = new Uint8Array(publicKeyBytes);
      addon.crypto_sign_seed_keypair(publicKey, pair, secretKey);
      const sign = (message: Uint8Array): Uint8Array => {
        const signature = new Uint8Array(signatureBytes);
        addon.crypto_sign_detached(signature, message, pair);
        return signature;
      };
      return { publicKey, sign };
    },
    prover: (secretKey) => {
      // RFC 8032 section 5.1.5. The portable code would first build its tables of the base point.
      const expanded = sha512Of(secretKey);
      const clamped = (littleEndian(expanded.subarray(0, 32)) & (2n ** 254n - 8n)) | (2n ** 254n);
      const scalar = Curve.Fn.create(clamped);
      const prefix = expanded.subarray(32);
      const publicKey = timesBase(scalar);
      const prove = (alpha: Uint8Array) => {
        const point = encodeToCurve(publicKey, alpha);
        const gamma = times(scalar, point);
        const nonce = hashToScalar(prefix, point);
        const challenge = challengeOf(
          publicKey,
          point,
          gamma,
          timesBase(nonce),
          times(nonce, point),
        );
        const s = scalarBytes(Curve.Fn.create(nonce + littleEndian(challenge) * scalar));
        return { proof: concatBytes(gamma, challenge, s), output: outputOf(doublings(gamma)![3]!) };
      };
      return { publicKey, prove };
    },
  };
}
