// The module `anwansi:crypto` of runtime 2, whose signatures the host checks if it can.
import * as first from 'anwansi:crypto';
import { taking } from '../../javascript-2/arguments.js';
import { isValidSignature, requestBytesMax, signatureImport } from './signatures.js';

export { bytesToHex, hexToBytes, sha256, utf8ToBytes } from '../../javascript-2/modules/crypto.js';

/** Converting more would only waste fuel. */
const isShort = (bytes) => bytes instanceof Uint8Array && 2 * bytes.length <= requestBytesMax;

function verifying(kind, name, inProgram) {
  return taking(3, name, (signature, message, publicKey) => {
    const parts = [publicKey, signature, message];
    return signatureImport() !== undefined && parts.every(isShort)
      ? isValidSignature(kind, ...parts.map(first.bytesToHex))
      : inProgram(signature, message, publicKey);
  });
}

export const verifyEd25519 = /* @__PURE__ */ verifying(
  'ed25519',
  'verifyEd25519',
  first.verifyEd25519,
);
export const verifyP256 = /* @__PURE__ */ verifying('p256', 'verifyP256', first.verifyP256);
