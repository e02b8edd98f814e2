/** Signatures with known verdicts, for every implementation of Z171 and Z172. */
import { readFileSync } from 'node:fs';
import { p256 } from '@noble/curves/nist.js';
import { rounds } from '../effort.ts';
import { type SignatureCase, signatureCases } from '../spec/signature-vectors.ts';

type WycheproofCase = [id: number, result: string, key: string, message: string, signature: string];

/** A coordinate can be written without reducing it only if it is small, as in some of Wycheproof's keys. */
function withUnreducedKeys(one: SignatureCase): readonly SignatureCase[] {
  if (one.kind !== 'p256' || !one.isValid) return [];
  return [2, 66].flatMap((at) => {
    const digits = (BigInt(`0x${one.publicKey.slice(at, at + 64)}`) + p256.Point.Fp.ORDER).toString(
      16,
    );
    const publicKey = one.publicKey.slice(0, at) + digits + one.publicKey.slice(at + 64);
    const name = `${one.name}, not reduced`;
    return digits.length === 64 ? [{ ...one, name, publicKey, isValid: false }] : [];
  });
}

export function wycheproofSignatures(): readonly SignatureCase[] {
  const cases = (['ed25519', 'p256'] as const).flatMap((kind) => {
    const file = new URL(`../../vectors/wycheproof-${kind}.json`, import.meta.url);
    const all: WycheproofCase[] = JSON.parse(readFileSync(file, 'utf8')).vectors;
    // An "acceptable" signature has a wrong length.
    return all.map(([id, result, publicKey, message, signature]) => {
      return { name: `${id}`, kind, publicKey, signature, message, isValid: result === 'valid' };
    });
  });
  const unreduced = cases.flatMap(withUnreducedKeys);
  if (unreduced.length === 0) throw new Error('no key has a small coordinate');
  return [...cases, ...unreduced];
}

export function seededSignatures(): readonly SignatureCase[] {
  const seeds = Array.from({ length: rounds(100, 2) }, (_, at) => `${process.env.SEED ?? 0} ${at}`);
  return seeds.flatMap(signatureCases);
}
