/** The verifier of protocol/table/transact/signatures.ts that uses the library inside Node.js. */
import type * as NodeCrypto from 'node:crypto';
import { recent } from '../../../protocol/lru.ts';
import {
  numberDigits,
  type SignatureCheck,
  type SignatureVerifier,
} from '../../../protocol/table/transact/signatures.ts';

/** Importing a key can cost as much as a check. A cached key takes a few kilobytes. */
const keyCountMax = 4_096;

/** Pages bundle this file without using it, and some bundlers add a polyfill for a bare `Buffer`. */
const bytesOf = (digits: string): Buffer => globalThis.Buffer.from(digits, 'hex');

/** Node imports this form several times as fast as DER. */
function jsonKeyOf({ kind, publicKey }: SignatureCheck): NodeCrypto.JsonWebKey {
  const numberAt = (at: number): string =>
    bytesOf(publicKey.slice(at, at + numberDigits)).toString('base64url');
  return kind === 'ed25519'
    ? { kty: 'OKP', crv: 'Ed25519', x: numberAt(0) }
    : { kty: 'EC', crv: 'P-256', x: numberAt(2), y: numberAt(2 + numberDigits) };
}

/** @param crypto - An argument, so that this file can be part of a web page. */
export function nativeVerifier(
  crypto: Pick<typeof NodeCrypto, 'createPublicKey' | 'verify'>,
): SignatureVerifier {
  // The keys of the two kinds have different lengths.
  const keys = recent<NodeCrypto.KeyObject>(keyCountMax);
  return (check) => {
    const { kind, publicKey, signature, message } = check;
    let key = keys.get(publicKey);
    if (key === undefined) {
      key = crypto.createPublicKey({ key: jsonKeyOf(check), format: 'jwk' });
      keys.set(publicKey, key);
    }
    return kind === 'ed25519'
      ? crypto.verify(null, bytesOf(message), key, bytesOf(signature))
      : crypto.verify(
          'sha256',
          bytesOf(message),
          { key, dsaEncoding: 'ieee-p1363' },
          bytesOf(signature),
        );
  };
}
