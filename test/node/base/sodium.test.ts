// Goal: a node produces the same bytes and verdicts with and without libsodium.
// Method: use the RFC 9381 test vectors, a prover that knows its secret and tampers with each part of a
// proof, and addons that are missing or too lenient. Signatures are tested in
// test/protocol/crypto/suites.test.ts.
import { readFileSync } from 'node:fs';
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js';
import { numberToBytesLE } from '@noble/curves/utils.js';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { hasSodium } from '../../../node/base/crypto.ts';
import { openSodium, requireSodium, type SodiumAddon } from '../../../node/base/sodium.ts';
import { concatBytes, hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import {
  Curve,
  decodePoint,
  type EdwardsPoint,
  expandKey,
  littleEndian,
  order,
} from '../../../protocol/crypto/point.ts';
import { signer } from '../../../protocol/crypto/signature.ts';
import { candidateOf, challengeOf, vrfProver, vrfVerify } from '../../../protocol/crypto/vrf.ts';

const sodium = openSodium()!;

test('the addon loads on Linux, and a missing addon is tolerated', () => {
  expect(hasSodium() || process.platform !== 'linux').toBe(true);
  const missing = (): SodiumAddon => {
    throw new Error("Cannot find module 'sodium-native'");
  };
  expect(openSodium(missing)).toBeNull();
  expect(openSodium(() => ({}) as SodiumAddon)).toBeNull();
});

// The addon is not built for every system.
describe.skipIf(sodium === null)('libsodium', () => {
  const alpha = utf8('input');
  const secretKey = new Uint8Array(32).fill(5);
  const { scalar, publicKey } = expandKey(secretKey);
  const torsion = ED25519_TORSION_SUBGROUP.map((text) => Curve.fromHex(text));

  function verdict(key: Uint8Array, proof: Uint8Array, input = alpha): Uint8Array | null {
    const output = vrfVerify(key, input, proof);
    expect(sodium.vrfVerify(key, input, proof)).toEqual(output);
    return output;
  }

  function pointOf(key: Uint8Array): EdwardsPoint {
    for (let counter = 0; ; counter++) {
      const point = decodePoint(candidateOf(key, alpha, counter));
      if (point !== null) return point.clearCofactor();
    }
  }

  /** A proof that is valid if the challenge times the torsion in the key and in Gamma is zero. */
  function bentProof(key: Uint8Array, inGamma: EdwardsPoint, nonce: bigint): Uint8Array {
    const point = pointOf(key);
    const gamma = point.multiplyUnsafe(scalar).add(inGamma).toBytes();
    const [u, v] = [Curve.BASE, point].map((one) => one.multiplyUnsafe(nonce).toBytes());
    const challenge = challengeOf(key, point.toBytes(), gamma, u!, v!);
    const s = Curve.Fn.create(nonce + littleEndian(challenge) * scalar);
    return concatBytes(gamma, challenge, numberToBytesLE(s, 32));
  }

  test('is not used if it multiplies by the cofactor', () => {
    const lenient: SodiumAddon = {
      ...requireSodium(),
      crypto_sign_verify_detached: (signature, message, key) =>
        ed25519.verify(signature!, message!, key!, { zip215: true }),
    };
    expect(openSodium(() => lenient)).toBeNull();
  });

  test('matches the test vectors of RFC 9381', () => {
    const { vectors } = JSON.parse(
      readFileSync(new URL('../../vectors/rfc9381-ecvrf-tai.json', import.meta.url), 'utf8'),
    ) as { vectors: Record<'sk' | 'pk' | 'alpha' | 'pi' | 'beta', string>[] };
    expect(vectors).toHaveLength(3);
    for (const { sk, pk, alpha: input, pi, beta } of vectors) {
      const { proof, output } = sodium.prover(unhex(sk)!).prove(unhex(input)!);
      expect([hex(proof), hex(output)]).toEqual([pi, beta]);
      expect(verdict(unhex(pk)!, proof, unhex(input)!)).toEqual(output);
    }
  });

  test('signs and proves like the portable code, and refuses a proof with a bit changed', () => {
    const secret = fc.uint8Array({ minLength: 32, maxLength: 32 });
    const property = fc.property(secret, fc.uint8Array(), fc.nat(639), (key, input, bit) => {
      const { publicKey: own, sign } = signer(key);
      const proved = vrfProver(key).prove(input);
      expect(sodium.signer(key).publicKey).toEqual(own);
      expect(sodium.prover(key).publicKey).toEqual(own);
      expect(sodium.signer(key).sign(input)).toEqual(sign(input));
      expect(sodium.prover(key).prove(input)).toEqual(proved);
      expect(sodium.vrfVerify(own, input, proved.proof)).toEqual(proved.output);
      const changed = proved.proof.with(bit >> 3, proved.proof[bit >> 3]! ^ (1 << (bit & 7)));
      expect(verdict(own, changed, input)).toBeNull();
    });
    fc.assert(property, { numRuns: 6, seed: 1 });
  });

  test('accepts torsion in Gamma exactly when the challenge cancels it', () => {
    const verdicts = torsion.flatMap((inGamma) =>
      // With the nonce 0, U and V are the identity.
      [0n, 1n, 2n, 3n].map((nonce) => {
        const proof = bentProof(publicKey, inGamma, nonce);
        const isForgiven = inGamma.multiplyUnsafe(BigInt(proof[32]! & 7)).is0();
        expect(verdict(publicKey, proof) !== null).toBe(isForgiven);
        return isForgiven;
      }),
    );
    expect(verdicts.filter(Boolean).length).toBeGreaterThan(4);
    expect(verdicts).toContain(false);
  });

  test('refuses keys with torsion, even if the equations hold', () => {
    for (const inKey of torsion.filter((point) => !point.is0())) {
      const key = decodePoint(publicKey)!.add(inKey).toBytes();
      expect(verdict(key, bentProof(key, Curve.ZERO, 1n))).toBeNull();
    }
    const key = decodePoint(publicKey)!.add(torsion[4]!).toBytes();
    expect(torsion[4]!.double().is0()).toBe(true);
    let nonce = 1n;
    while (nonce < 64n && bentProof(key, Curve.ZERO, nonce)[32]! % 2 === 1) nonce += 1n;
    expect(verdict(key, bentProof(key, Curve.ZERO, nonce))).toBeNull();
  });

  test('refuses small-order and non-canonical points, boundary scalars and wrong lengths', () => {
    const { proof } = vrfProver(secretKey).prove(alpha);
    const changed = (at: number, part: Uint8Array): Uint8Array =>
      concatBytes(proof.subarray(0, at), part, proof.subarray(at + part.length));
    const others = [
      `01${'00'.repeat(30)}80`,
      ...['ec', 'ed', 'ee'].map((low) => low + 'ff'.repeat(31)),
    ];
    for (const text of [...ED25519_TORSION_SUBGROUP, ...others, `02${'00'.repeat(31)}`]) {
      expect(verdict(unhex(text)!, proof)).toBeNull();
      expect(verdict(publicKey, changed(0, unhex(text)!))).toBeNull();
    }
    const s = littleEndian(proof.subarray(48));
    for (const wrong of [0n, order - 1n, order, s + order, s + 2n ** 255n])
      expect(verdict(publicKey, changed(48, numberToBytesLE(wrong, 32)))).toBeNull();
    for (const c of [0n, 7n])
      expect(verdict(publicKey, changed(32, numberToBytesLE(c, 16)))).toBeNull();
    for (const wrong of [proof.subarray(0, 79), concatBytes(proof, Uint8Array.of(0))])
      expect(verdict(publicKey, wrong)).toBeNull();
    expect(verdict(publicKey.subarray(1), proof)).toBeNull();
    expect(verdict(publicKey, proof)).not.toBeNull();
  });
});
