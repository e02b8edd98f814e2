/**
 * The verifier of protocol/table/transact/signatures.ts in plain JavaScript, for web pages.
 *
 * It uses only the library's arithmetic. The library's own `verify` catches every error, and for Ed25519 it
 * multiplies by the cofactor.
 */
import { p256 } from '@noble/curves/nist.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { Curve, hashToScalar } from '../../../protocol/crypto/point.ts';
import {
  bigEndianAt,
  edwardsY,
  littleEndianAt,
  numberDigits,
  type SignatureVerifier,
} from '../../../protocol/table/transact/signatures.ts';

/** Whether x² = (y² - 1) / (dy² + 1) has a solution other than 0, by Euler's criterion. */
function hasEdwardsX(y: bigint): boolean {
  const { Fp } = Curve;
  const product = Fp.create((y * y - 1n) * (Curve.CURVE().d * y * y + 1n));
  return Fp.pow(product, Fp.ORDER >> 1n) === 1n;
}

const verifyEd25519: SignatureVerifier = ({ publicKey, signature, message }) => {
  if (!hasEdwardsX(edwardsY(publicKey))) return false;
  const r = signature.slice(0, numberDigits);
  const k = hashToScalar(unhex(r + publicKey + message)!);
  const s = littleEndianAt(signature, numberDigits);
  const key = Curve.fromBytes(unhex(publicKey)!, false);
  return hex(Curve.BASE.multiplyUnsafe(s).subtract(key.multiplyUnsafe(k)).toBytes()) === r;
};

const verifyP256: SignatureVerifier = ({ publicKey, signature, message }) => {
  const { Point } = p256;
  const { Fn } = Point;
  const r = bigEndianAt(signature, 0);
  const inverse = Fn.inv(bigEndianAt(signature, numberDigits));
  const digest = bigEndianAt(hex(sha256(unhex(message)!)), 0);
  const key = Point.fromBytes(unhex(publicKey)!);
  const sum = Point.BASE.multiplyUnsafe(Fn.create(digest * inverse)).add(
    key.multiplyUnsafe(Fn.create(r * inverse)),
  );
  return !sum.is0() && Fn.create(sum.toAffine().x) === r;
};

export const portableVerifier: SignatureVerifier = (check) =>
  check.kind === 'ed25519' ? verifyEd25519(check) : verifyP256(check);
