/** The secp256k1 keys of seats, and the form in which a contract receives their signatures. */
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { keccak_256 } from '@noble/hashes/sha3.js';
import { mark } from '../assert.ts';
import { concatBytes, hex, joinBytes, sameBytes } from '../bytes.ts';
import { tagBytes } from '../crypto/domain.ts';
import { hmacSha256 } from '../crypto/hash.ts';
import { type EvmSignature, evmAddressBytes } from './formats.ts';

/** Ethereum adds this to the recovery id. */
const recoveryBase = 27;

export type EvmSigner = {
  readonly address: Uint8Array;
  readonly sign: (digest: Uint8Array) => EvmSignature;
};

function addressOf(uncompressedKey: Uint8Array): Uint8Array {
  return keccak_256(uncompressedKey.subarray(1)).slice(-evmAddressBytes);
}

/** The key is a fourth secret of the seat's seed (K2), so there is no new file to back up. */
export function evmSigner(seed: Uint8Array): EvmSigner {
  mark('O11');
  const secret = hmacSha256(seed, tagBytes('secret/attest'));
  const address = addressOf(secp256k1.getPublicKey(secret, false));
  return {
    address,
    sign: (digest) => {
      const signature = secp256k1.sign(digest, secret, { prehash: false, format: 'recovered' });
      signature[0]! += recoveryBase;
      return { address, signature };
    },
  };
}

/** Whether `ecrecover` would return the address. */
export function isEvmSignature(digest: Uint8Array, { address, signature }: EvmSignature): boolean {
  const recovery = signature[0]! - recoveryBase;
  if (recovery !== 0 && recovery !== 1) return false;
  try {
    const parsed = secp256k1.Signature.fromBytes(signature.subarray(1)).addRecoveryBit(recovery);
    return sameBytes(addressOf(parsed.recoverPublicKey(digest).toBytes(false)), address);
  } catch {
    // The numbers are out of range, or name no point.
    return false;
  }
}

/** The signatures that the contract requires. */
export function signerQuorum(seats: number): number {
  return Math.floor((2 * seats) / 3) + 1;
}

export function signedCount(
  signers: readonly Uint8Array[],
  signed: readonly EvmSignature[],
): number {
  const addresses = new Set(signed.map(({ address }) => hex(address)));
  return signers.filter((address) => addresses.has(hex(address))).length;
}

/** Each signature costs gas, so only a quorum is included. Returns null if there is none. */
export function packSignatures(
  signers: readonly Uint8Array[],
  signed: readonly EvmSignature[],
): Uint8Array | null {
  mark('O26');
  const byAddress = new Map(signed.map(({ address, signature }) => [hex(address), signature]));
  let missing = signerQuorum(signers.length);
  const entries = signers.map((address) => {
    const signature = byAddress.get(hex(address));
    if (signature === undefined || missing === 0) return concatBytes(Uint8Array.of(0), address);
    missing--;
    return signature;
  });
  return missing === 0 ? joinBytes(entries) : null;
}
