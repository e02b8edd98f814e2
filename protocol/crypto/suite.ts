/** The interface of the cryptography that a host injects: signatures and VRF. */

/** Verifies signatures and VRF proofs, with the same result on every host. */
export type CryptoSuite = {
  /** Whether a key may be registered: canonical, of prime order, not the identity. */
  readonly validKey: (publicKey: Uint8Array) => boolean;
  /** Whether `signature` is `publicKey`'s signature of `message` (already domain-separated). */
  readonly verify: (publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array) => boolean;
  /** The 64-byte VRF output that `proof` proves for `input`, or null if the proof is invalid. */
  readonly vrfVerify: (
    publicKey: Uint8Array,
    input: Uint8Array,
    proof: Uint8Array,
  ) => Uint8Array | null;
};

/** The operations with a seat's secret keys. All are deterministic. */
export type SeatKeys = {
  readonly publicKey: Uint8Array;
  readonly vrfPublicKey: Uint8Array;
  readonly sign: (message: Uint8Array) => Uint8Array;
  readonly vrfProve: (input: Uint8Array) => {
    readonly proof: Uint8Array;
    readonly output: Uint8Array;
  };
  /** HMAC-SHA-256 under one of the seat's secrets, for salts. */
  readonly keyedHash: (bytes: Uint8Array) => Uint8Array;
};
