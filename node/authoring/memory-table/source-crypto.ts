/** The function of programs/runtime/javascript/crypto/crypto.c, for a definition's source. */
import { sha256 } from '@noble/hashes/sha2.js';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import {
  isValidSignature,
  type SignatureKind,
} from '../../../protocol/table/transact/signatures.ts';
import { portableVerifier } from '../../sandbox/executor/portable-verifier.ts';

const hexOf = (buffer: ArrayBuffer): string => hex(new Uint8Array(buffer));
const bufferOf = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;

const verifying =
  (kind: SignatureKind) =>
  (...buffers: readonly ArrayBuffer[]): number => {
    const [signature = '', message = '', publicKey = ''] = buffers.map(hexOf);
    return Number(isValidSignature({ kind, publicKey, signature, message }, portableVerifier));
  };

/** In the order of `enum Operation`. */
const operations: readonly ((...given: never[]) => unknown)[] = [
  verifying('ed25519'),
  verifying('p256'),
  (buffer: ArrayBuffer) => bufferOf(sha256(new Uint8Array(buffer))),
  hexOf,
  // Like the compiled code, this ends before the first invalid pair.
  (digits: string) => bufferOf(Buffer.from(digits, 'hex')),
  (text: string) => bufferOf(utf8(text)),
];

export function compiledCrypto(operation: number, ...given: never[]): unknown {
  return operations[operation]!(...given);
}
