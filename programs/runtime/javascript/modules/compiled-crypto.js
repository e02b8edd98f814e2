// Signatures and hashes, computed inside the program. The build links ../crypto/crypto.wasm into a program that
// has this file, and provides its one function, which always takes an operation and three arguments.
const compiled = globalThis[Symbol.for('anwansi:crypto')];

// In the same order as in crypto.c.
const operations = { ed25519: 0, p256: 1, sha256: 2, toHex: 3, fromHex: 4, fromText: 5 };

function bufferOf(bytes, what) {
  if (!(bytes instanceof Uint8Array))
    throw new TypeError(`${what} must be a Uint8Array: use hexToBytes or utf8ToBytes`);
  const { buffer } = bytes;
  return bytes.length === buffer.byteLength ? buffer : new Uint8Array(bytes).buffer;
}

function verify(operation, signature, message, publicKey) {
  const result = compiled(
    operation,
    bufferOf(signature, 'the signature'),
    bufferOf(message, 'the message'),
    bufferOf(publicKey, 'the public key'),
  );
  return result === 1;
}

const convert = (operation, value) => compiled(operation, value, null, null);

export function verifyEd25519(signature, message, publicKey) {
  return verify(operations.ed25519, signature, message, publicKey);
}

export function verifyP256(signature, message, publicKey) {
  return verify(operations.p256, signature, message, publicKey);
}

export function sha256(data) {
  return new Uint8Array(convert(operations.sha256, bufferOf(data, 'the argument of sha256')));
}

export function bytesToHex(bytes) {
  return convert(operations.toHex, bufferOf(bytes, 'the argument of bytesToHex'));
}

export function hexToBytes(text) {
  const bytes = typeof text === 'string' && new Uint8Array(convert(operations.fromHex, text));
  if (bytes && 2 * bytes.length === text.length) return bytes;
  throw new TypeError('hexToBytes needs a string with an even number of hexadecimal digits');
}

export function utf8ToBytes(text) {
  if (typeof text !== 'string') throw new TypeError('utf8ToBytes needs a string');
  // The engine passes a string only up to its first NUL.
  const parts = text
    .toWellFormed()
    .split('\0')
    .map((part) => new Uint8Array(convert(operations.fromText, part)));
  if (parts.length === 1) return parts[0];
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length + 1, -1));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length + 1;
  }
  return bytes;
}
