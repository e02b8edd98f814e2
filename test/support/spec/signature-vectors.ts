/** Generates spec/vectors/signatures.json, and more such cases: signatures on which libraries disagree. */
import { p256 } from '@noble/curves/nist.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { portableVerifier } from '../../../node/sandbox/executor/portable-verifier.ts';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import {
  Curve,
  type EdwardsPoint,
  hashToScalar,
  littleEndian,
  order,
} from '../../../protocol/crypto/point.ts';
import {
  isValidSignature,
  type SignatureCheck,
} from '../../../protocol/table/transact/signatures.ts';
import { type Vectors, vectors } from './vector-cases.ts';

/** `isValid` follows from how the case is built, and not from any verifier. */
export type SignatureCase = SignatureCheck & { readonly name: string; readonly isValid: boolean };

const bigEndian = (value: bigint): string => value.toString(16).padStart(64, '0');
const reversed = (value: bigint): string => hex(unhex(bigEndian(value))!.reverse());
const numberOf = (text: string): bigint => littleEndian(sha256(utf8(text)));

const prime = Curve.Fp.ORDER;
const signBit = 2n ** 255n;
const torsion = Curve.fromHex('26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05');
const smallPoints = Array.from({ length: 8 }, (_, at) => torsion.multiplyUnsafe(BigInt(at)));

/** A point is `scalar` times the base, plus `part` times the point of order 8. */
type Known = { readonly scalar: bigint; readonly part: number; readonly digits?: string };

const pointOf = ({ scalar, part }: Known): EdwardsPoint =>
  Curve.BASE.multiplyUnsafe(scalar).add(smallPoints[part]!);

/** Other encodings of points of small order: a y that is not reduced, or a sign for x = 0. */
const aliases: readonly Known[] = (
  [
    [0, 1n + signBit],
    [0, prime + 1n],
    [0, prime + 1n + signBit],
    [4, prime - 1n + signBit],
    [smallPoints.findIndex((point) => point.toHex() === reversed(0n)), prime],
    [smallPoints.findIndex((point) => point.toHex() === reversed(signBit)), prime + signBit],
  ] as const
).map(([part, value]) => ({ scalar: 0n, part, digits: reversed(value) }));

/** Finds a message for which the equation holds with the cofactor, and also without it if `isExact`. */
function signEd25519(seed: string, key: Known, r: Known, isExact = true): SignatureCheck {
  const digitsOf = (point: Known): string => point.digits ?? pointOf(point).toHex();
  const publicKey = digitsOf(key);
  const first = digitsOf(r);
  for (let attempt = 0; attempt < 1_000; attempt++) {
    const message = hex(utf8(`${seed} ${attempt}`));
    const k = hashToScalar(unhex(first + publicKey + message)!);
    if (((BigInt(r.part) + k * BigInt(key.part)) % 8n === 0n) !== isExact) continue;
    const signature = first + reversed((r.scalar + k * key.scalar) % order);
    return { kind: 'ed25519', publicKey, signature, message };
  }
  throw new Error('no message gives such a signature');
}

function caseMaker(cases: SignatureCase[]) {
  return (name: string, isValid: boolean, check: SignatureCheck, changes = {}): void =>
    void cases.push({ name, isValid, ...check, ...changes });
}

function ed25519Cases(seed: string): readonly SignatureCase[] {
  const cases: SignatureCase[] = [];
  const add = caseMaker(cases);
  const key = (part = 0): Known => ({ scalar: numberOf(`key ${seed}`) % order, part });
  const r = (part = 0): Known => ({ scalar: numberOf(`nonce ${seed}`) % order, part });
  const plain = signEd25519(seed, key(), r());
  const first = plain.signature.slice(0, 64);
  const s = littleEndian(unhex(plain.signature.slice(64))!);
  add('an ordinary signature', true, plain);
  add('another message', false, plain, { message: `${plain.message}00` });
  add('S plus the order', false, plain, { signature: first + reversed(s + order) });
  add('S with its highest bit', false, plain, { signature: first + reversed(s + signBit) });
  add('a long signature', false, plain, { signature: `${plain.signature}00` });
  add('a short key', false, plain, { publicKey: plain.publicKey.slice(2) });
  add('a key that is not on the curve', false, plain, { publicKey: reversed(2n) });
  add('a key whose y is not reduced', false, plain, { publicKey: reversed(prime + 3n) });
  add('an R that is not on the curve', false, plain, { signature: reversed(2n) + reversed(s) });
  for (let part = 1; part < 8; part++) {
    add(`a key of mixed order, ${part}`, true, signEd25519(seed, key(part), r()));
    add(`an R and a key of mixed order, ${part}`, true, signEd25519(seed, key(1), r(part)));
    add(`a key that needs the cofactor, ${part}`, false, signEd25519(seed, key(part), r(), false));
    add(`an R that needs the cofactor, ${part}`, false, signEd25519(seed, key(), r(part), false));
  }
  const small = smallPoints.map((_, part): Known => ({ scalar: 0n, part }));
  for (const [at, point] of [...small, ...aliases].entries()) {
    add(`a key of small order, ${at}`, false, signEd25519(seed, point, r()));
    add(`an R of small order, ${at}`, false, signEd25519(seed, key(1), point));
  }
  add('the identity as R, with an ordinary key', false, signEd25519(seed, key(), small[0]!));
  return cases;
}

function p256Cases(seed: string): readonly SignatureCase[] {
  const cases: SignatureCase[] = [];
  const add = caseMaker(cases);
  const { BASE, Fn } = p256.Point;
  const message = hex(utf8(seed));
  const digest = Fn.create(BigInt(`0x${hex(sha256(utf8(seed)))}`));
  const nonce = Fn.create(numberOf(`nonce ${seed}`));
  const r = Fn.create(BASE.multiply(nonce).x);
  const scalars = (...pair: bigint[]) => ({ signature: pair.map(bigEndian).join('') });
  const sOf = (secret: bigint): bigint => Fn.div(Fn.create(digest + r * secret), nonce);
  const signed = (secret: bigint, s = sOf(secret)): SignatureCheck => {
    const publicKey = BASE.multiply(secret).toHex(false);
    return { kind: 'p256', publicKey, ...scalars(r, s), message };
  };
  const secret = Fn.create(numberOf(`key ${seed}`));
  const s = sOf(secret);
  const plain = signed(secret);
  const point = BASE.multiply(secret);
  const withKey = (name: string, publicKey: string) => add(name, false, plain, { publicKey });
  add('an ordinary signature', true, plain);
  add('the negative of s', true, plain, scalars(r, Fn.neg(s)));
  add('another message', false, plain, { message: `${message}00` });
  add('an r of zero', false, plain, scalars(0n, s));
  add('an s of zero', false, plain, scalars(r, 0n));
  add('the order as r', false, plain, scalars(Fn.ORDER, s));
  add('the order as s', false, plain, scalars(r, Fn.ORDER));
  add('a long signature', false, plain, { signature: `${plain.signature}00` });
  const forSmallS = Fn.div(Fn.sub(nonce, digest), r);
  add('an s of one', true, signed(forSmallS));
  add('that s plus the order', false, signed(forSmallS, Fn.ORDER + 1n));
  add('a sum of two equal points', true, signed(Fn.div(digest, r)));
  add('a sum at infinity', false, signed(Fn.neg(Fn.div(digest, r)), s));
  withKey('a compressed key', point.toHex(true));
  withKey('a hybrid key', `0${6n + (point.y & 1n)}${plain.publicKey.slice(2)}`);
  withKey('a key that is not on the curve', `04${bigEndian(point.x)}${bigEndian(point.y ^ 1n)}`);
  withKey('a key at infinity', '00');
  withKey('a key of zeros', '04'.padEnd(130, '0'));
  return cases;
}

export function signatureCases(seed: string): readonly SignatureCase[] {
  return [...ed25519Cases(seed), ...p256Cases(seed)];
}

export function signatureVectors(): Readonly<Record<string, Vectors>> {
  const of = (lines: string, cases: readonly SignatureCase[]): Vectors =>
    vectors(
      lines,
      cases.map(({ isValid: _, ...given }) => given),
      (check) => isValidSignature(check, portableVerifier),
    );
  return { ed25519: of('Z171', ed25519Cases('a')), p256: of('Z172', p256Cases('a')) };
}
