// Goal: with libsodium, Noise sends the same bytes as without it, and rejects every forged packet.
// Method: compare the ciphers of two real encrypters, one of which cannot load the addon.
import { noise } from '@libp2p/noise';
import { expect, test } from 'vitest';
import {
  type NoiseCipher,
  withSodiumCipher,
} from '../../../../node/validator/network/patches/noise-cipher.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';

function cipherOf(load?: () => unknown): NoiseCipher {
  const components = { logger: { forComponent: () => {} } };
  return Reflect.get(withSodiumCipher(noise(), load)(components as never), 'crypto');
}
const bytes = (length: number) => new Uint8Array(length).map((_, at) => 31 * at + length);

test.each([0, 1, 1_200, 65_519])('a packet of %i bytes', (length) => {
  const sodium = cipherOf();
  const library = cipherOf(() => {
    throw new Error('not installed');
  });
  expect(sodium.encrypt).not.toBe(library.encrypt);
  const plain = bytes(length);
  for (const associated of [bytes(0), bytes(32)]) {
    const context = [bytes(12), associated, bytes(32)] as const;
    const sealed = library.encrypt(plain, ...context);
    expect(sameBytes(sodium.encrypt(plain, ...context), sealed)).toBe(true);
    expect(sameBytes(sodium.decrypt(sealed, ...context), plain)).toBe(true);
    for (const forged of [sealed.with(0, ~sealed[0]!), sealed.subarray(0, -1), bytes(0)])
      expect(() => sodium.decrypt(forged, ...context)).toThrow();
  }
});
