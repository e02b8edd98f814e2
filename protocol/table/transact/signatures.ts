/**
 * The request with which a transaction has its host check a signature.
 *
 * Libraries disagree on unusual keys and signatures, and validators must not. This file therefore decides
 * every encoding itself, and leaves only the curve's equation to a *verifier*. It imports no package, so that
 * a sandbox process can load it. The verdicts are those of `anwansi:crypto` inside a program.
 */
import { mark } from '../../assert.ts';
import { InvalidRow } from '../row.ts';

export type SignatureKind = 'ed25519' | 'p256';

/** The last three fields are lowercase hexadecimal. */
export type SignatureCheck = {
  readonly kind: SignatureKind;
  readonly publicKey: string;
  readonly signature: string;
  readonly message: string;
};

/**
 * Whether a check with valid encodings satisfies its equation. It must not catch any error: a stack overflow
 * (X93) would then make one host reject a signature that the others accept.
 */
export type SignatureVerifier = (check: SignatureCheck) => boolean;

/**
 * Validators use the native verifier. With a new key and the longest message, that takes about 115 and 125 µs on a
 * computer that runs a million units in 150 µs.
 */
export const signatureFuel: Readonly<Record<SignatureKind, number>> = {
  ed25519: 800_000,
  p256: 1_000_000,
};

const edwards = {
  prime: 2n ** 255n - 19n,
  order: 2n ** 252n + 0x14def9dea2f79cd65812631a5cf5d3edn,
  /** This y and its negative belong to the four points of order 8. */
  torsionY: 0x05fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n,
} as const;
const smallOrderYs = [
  0n,
  1n,
  edwards.prime - 1n,
  edwards.torsionY,
  edwards.prime - edwards.torsionY,
];

const nist = {
  prime: 2n ** 256n - 2n ** 224n + 2n ** 192n + 2n ** 96n - 1n,
  order: 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  b: 0x5ac635d8aa3a93e7b3ebbd55769886bc651d06b0cc53b0f63bce3c3e27d2604bn,
} as const;

/** The digits of a coordinate or a scalar. */
export const numberDigits = 64;

/** The number that begins at a digit. */
export function bigEndianAt(digits: string, at: number): bigint {
  return BigInt(`0x${digits.slice(at, at + numberDigits)}`);
}

export function littleEndianAt(digits: string, at: number): bigint {
  let reversed = '0x';
  for (let end = at + numberDigits; end > at; end -= 2) reversed += digits.slice(end - 2, end);
  return BigInt(reversed);
}

/** The y of the Ed25519 point with which a key or a signature begins. */
export function edwardsY(digits: string): bigint {
  return BigInt.asUintN(255, littleEndianAt(digits, 0));
}

/** @see spec/protocol/transactions.md Z171 */
function hasEd25519Encodings({ publicKey, signature }: SignatureCheck): boolean {
  mark('Z171');
  if (publicKey.length !== numberDigits || signature.length !== 2 * numberDigits) return false;
  const isAllowed = (y: bigint): boolean => y < edwards.prime && !smallOrderYs.includes(y);
  return (
    isAllowed(edwardsY(publicKey)) &&
    isAllowed(edwardsY(signature)) &&
    littleEndianAt(signature, numberDigits) < edwards.order
  );
}

/** @see spec/protocol/transactions.md Z172 */
function hasP256Encodings({ publicKey, signature }: SignatureCheck): boolean {
  mark('Z172');
  const isUncompressed = publicKey.length === 2 + 2 * numberDigits && publicKey.startsWith('04');
  if (!isUncompressed || signature.length !== 2 * numberDigits) return false;
  const { prime, order, b } = nist;
  const x = bigEndianAt(publicKey, 2);
  const y = bigEndianAt(publicKey, 2 + numberDigits);
  const isOnCurve = x < prime && y < prime && (x * (x * x - 3n) + b - y * y) % prime === 0n;
  const scalars = [bigEndianAt(signature, 0), bigEndianAt(signature, numberDigits)];
  return isOnCurve && scalars.every((scalar) => scalar > 0n && scalar < order);
}

export function isValidSignature(check: SignatureCheck, verifier: SignatureVerifier): boolean {
  const hasEncodings = check.kind === 'ed25519' ? hasEd25519Encodings : hasP256Encodings;
  return hasEncodings(check) && verifier(check);
}

const isHex = (text: unknown): text is string =>
  typeof text === 'string' && text.length % 2 === 0 && /^[0-9a-f]*$/.test(text);

/** Null if the request is not a list of four. @throws InvalidRow @see spec/protocol/transactions.md Z170 */
export function signatureCheckOf(asked: unknown): SignatureCheck | null {
  if (!Array.isArray(asked) || asked.length !== 4) return null;
  mark('Z170');
  const [kind, publicKey, signature, message] = asked as readonly unknown[];
  if (kind !== 'ed25519' && kind !== 'p256')
    throw new InvalidRow('the kind of a signature is "ed25519" or "p256"');
  if (!isHex(publicKey) || !isHex(signature) || !isHex(message))
    throw new InvalidRow('a public key, a signature and a message are lowercase hexadecimal');
  return { kind, publicKey, signature, message };
}
