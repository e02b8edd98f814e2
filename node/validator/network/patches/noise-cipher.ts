/** Runs Noise's ChaCha20-Poly1305 in libsodium, because Node creates a cipher object for each packet. */
import type { ConnectionEncrypter } from '@libp2p/interface';
import { tryOrNull } from '../../../../protocol/errors.ts';
import { requireSodium } from '../../../base/sodium.ts';
import { patch } from './patches.ts';

const tagBytes = 16;

type PacketBytes = { readonly byteLength: number; readonly subarray: () => Uint8Array };
export type NoiseCipher = Record<
  'encrypt' | 'decrypt',
  (packet: PacketBytes, nonce: Uint8Array, associated: Uint8Array, key: Uint8Array) => Uint8Array
>;
type CipherAddon = Record<
  `crypto_aead_chacha20poly1305_ietf_${keyof NoiseCipher}`,
  (...bytes: (Uint8Array | null)[]) => void
>;

function sodiumCipher(addon: CipherAddon): NoiseCipher {
  return {
    encrypt: (packet, nonce, associated, key) => {
      const sealed = Buffer.allocUnsafe(packet.byteLength + tagBytes);
      addon.crypto_aead_chacha20poly1305_ietf_encrypt(
        sealed,
        packet.subarray(),
        associated,
        null,
        nonce,
        key,
      );
      return sealed;
    },
    decrypt: (packet, nonce, associated, key) => {
      // Not from the pool: a message that is kept would keep the whole pool alive.
      const plain = Buffer.allocUnsafeSlow(packet.byteLength - tagBytes);
      addon.crypto_aead_chacha20poly1305_ietf_decrypt(
        plain,
        null,
        packet.subarray(),
        associated,
        nonce,
        key,
      );
      return plain;
    },
  };
}

/**
 * Replaces only the cipher, and only if the optional addon loads. The library's `crypto` option would
 * also replace its native key exchange, which it does not export.
 */
export function withSodiumCipher<C>(
  make: (components: C) => ConnectionEncrypter,
  load: () => unknown = requireSodium,
): (components: C) => ConnectionEncrypter {
  const cipher = tryOrNull(() => sodiumCipher(load() as CipherAddon));
  if (cipher === null) return make;
  return (components) => {
    const encrypter = make(components);
    const { crypto } = encrypter as unknown as { readonly crypto: NoiseCipher };
    patch(crypto, 'encrypt', () => cipher.encrypt);
    patch(crypto, 'decrypt', () => cipher.decrypt);
    return encrypter;
  };
}
