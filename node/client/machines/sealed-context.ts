/**
 * Encrypts contexts so that only their adapter can read them: AES-256-GCM, with one key per endpoint.
 *
 * The key is derived from the account's seed, the network and the endpoint's name, so nothing is stored,
 * and a context cannot be decrypted anywhere else. All contexts are padded to the same length, so the
 * length reveals nothing.
 */
import { concatBytes, textOf, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { dataOf, MachineError } from '../../program/machine.ts';
import { sentJson } from '../../program/machine-json.ts';
import { base64Url, base64UrlBytes } from '../base64.ts';

const prefix = 'sealed ';
/** The most plaintext that fits into the 256 bytes of a context, with nonce and tag, in Base64. */
const plainBytes = 158;
const nonceBytes = 12;
const tagBytes = 16;

export type ContextSealer = {
  /** @throws MachineError MESSAGE_INVALID if the data is too long or is not JSON */
  readonly seal: (data: unknown) => Promise<string>;
  /** Returns null for a context that this sealer did not create. */
  readonly open: (context: string) => Promise<{ readonly context: unknown } | null>;
};

export function contextSealer(
  keyedHash: SeatKeys['keyedHash'],
  network: Uint8Array,
  endpoint: string,
): ContextSealer {
  const secret = Uint8Array.from(keyedHash(hash('context-key', network, endpoint)));
  const key = () =>
    crypto.subtle.importKey('raw', secret, 'AES-GCM', false, ['encrypt', 'decrypt']);
  return {
    seal: async (data) => {
      const json = utf8(sentJson(data));
      if (json.length > plainBytes)
        throw new MachineError(
          'MESSAGE_INVALID',
          `a sealed context can have at most ${plainBytes} bytes of JSON, but this one has ${json.length}`,
        );
      const padded = utf8(' '.repeat(plainBytes)).slice();
      padded.set(json);
      const iv = crypto.getRandomValues(new Uint8Array(nonceBytes));
      const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, await key(), padded);
      return prefix + base64Url(concatBytes(iv, new Uint8Array(sealed)));
    },
    open: async (context) => {
      const bytes = context.startsWith(prefix)
        ? base64UrlBytes(context.slice(prefix.length), nonceBytes + plainBytes + tagBytes)
        : null;
      if (bytes === null) return null;
      const iv = bytes.subarray(0, nonceBytes);
      const sealed = bytes.subarray(nonceBytes);
      const plain = await crypto.subtle
        .decrypt({ name: 'AES-GCM', iv }, await key(), sealed)
        .catch(() => null);
      return plain && { context: dataOf({ text: textOf(new Uint8Array(plain)) }) };
    },
  };
}
