// The module `anwansi:crypto` of runtime 1, with checks of its arguments.
import * as first from 'anwansi:crypto';
import { taking } from '../arguments.js';

export const verifyEd25519 = /* @__PURE__ */ taking(3, 'verifyEd25519', first.verifyEd25519);
export const verifyP256 = /* @__PURE__ */ taking(3, 'verifyP256', first.verifyP256);
export const sha256 = /* @__PURE__ */ taking(1, 'sha256', first.sha256);
export const bytesToHex = /* @__PURE__ */ taking(1, 'bytesToHex', first.bytesToHex);
export const hexToBytes = /* @__PURE__ */ taking(1, 'hexToBytes', first.hexToBytes);
export const utf8ToBytes = /* @__PURE__ */ taking(1, 'utf8ToBytes', first.utf8ToBytes);
