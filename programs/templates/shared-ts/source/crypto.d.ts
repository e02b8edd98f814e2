/** Compiled cryptography. The build links it only into programs that import it. */
declare module 'anwansi:crypto' {
  /** Checks an Ed25519 signature of 64 bytes against a public key of 32 bytes. */
  export function verifyEd25519(signature: Uint8Array, message: Uint8Array, publicKey: Uint8Array): boolean;
  /** Checks an ECDSA signature with SHA-256. The signature is r and s in 64 bytes, and the key has 65 bytes. */
  export function verifyP256(signature: Uint8Array, message: Uint8Array, publicKey: Uint8Array): boolean;
  export function sha256(data: Uint8Array): Uint8Array;
  /** Throws unless the text consists of pairs of hexadecimal digits. */
  export function hexToBytes(text: string): Uint8Array;
  export function bytesToHex(bytes: Uint8Array): string;
  export function utf8ToBytes(text: string): Uint8Array;
}
