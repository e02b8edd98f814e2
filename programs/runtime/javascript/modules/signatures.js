// Checks a signature with the host's request if that is possible, and otherwise inside the program. Both give
// the same verdict (spec/protocol/transactions.md Z170 to Z172).
import { hexToBytes, verifyEd25519, verifyP256 } from './compiled-crypto.js';

/** As in protocol/table/transact/message.ts. */
export const requestBytesMax = 4096;

/** Returns the host's import if that checks signatures. `../transact.js` provides it for transactions. */
export const signatureImport = globalThis[Symbol.for('anwansi:signatures')] ?? (() => undefined);

/** The last three arguments must be lowercase hexadecimal. */
export function isValidSignature(kind, publicKey, signature, message) {
  const read = signatureImport();
  const request = read && `["${kind}","${publicKey}","${signature}","${message}"]`;
  if (request?.length <= requestBytesMax) return read(request) === 'true';
  const verify = kind === 'ed25519' ? verifyEd25519 : verifyP256;
  return verify(hexToBytes(signature), hexToBytes(message), hexToBytes(publicKey));
}
