// The module `anwansi:crypto`. It checks the number of arguments, and lets the host check signatures if it can.
import { taking } from '../arguments.js';
import * as inner from './compiled-crypto.js';
import { isValidSignature, requestBytesMax, signatureImport } from './signatures.js';

export const sha256 = /* @__PURE__ */ taking(1, 'sha256', inner.sha256);
export const bytesToHex = /* @__PURE__ */ taking(1, 'bytesToHex', inner.bytesToHex);
export const hexToBytes = /* @__PURE__ */ taking(1, 'hexToBytes', inner.hexToBytes);
export const utf8ToBytes = /* @__PURE__ */ taking(1, 'utf8ToBytes', inner.utf8ToBytes);

/** Converting more would only waste fuel. */
const isShort = (bytes) => bytes instanceof Uint8Array && 2 * bytes.length <= requestBytesMax;

function verifying(kind, name, inProgram) {
  return taking(3, name, (signature, message, publicKey) => {
    const parts = [publicKey, signature, message];
    return signatureImport() !== undefined && parts.every(isShort)
      ? isValidSignature(kind, ...parts.map(inner.bytesToHex))
      : inProgram(signature, message, publicKey);
  });
}

export const verifyEd25519 = /* @__PURE__ */ verifying(
  'ed25519',
  'verifyEd25519',
  inner.verifyEd25519,
);
export const verifyP256 = /* @__PURE__ */ verifying('p256', 'verifyP256', inner.verifyP256);
