/** Fast domain-separated hashing of many messages that share one layout. */
import { assert } from '../assert.ts';
import type { HashDomain } from './domain.ts';
import { type Digest, domainPrefix, sha256, writeUint32, writeUint64 } from './hash.ts';

/** A reusable buffer for messages of one layout. */
export type Frame = {
  /** Writes the bytes of a part, which has a fixed length. */
  readonly put: (part: number, bytes: Uint8Array, from?: number) => void;
  /** Puts an integer below 2^53 into a part of 8 bytes. */
  readonly putInteger: (part: number, value: number) => void;
  /** The same as `hash` for the domain and the current parts. */
  readonly hash: () => Digest;
};

/**
 * A message whose parts have fixed lengths and are initially all zero.
 * @param partBytes - Bytes of each part; an integer has 8.
 * @see spec/protocol/crypto.md K1
 */
export function hashFrame(domain: HashDomain, partBytes: readonly number[]): Frame {
  const head = domainPrefix(domain);
  const length = partBytes.reduce((sum, bytes) => sum + 4 + bytes, head.length);
  const message = new Uint8Array(length);
  message.set(head);
  const offsets: number[] = [];
  let at = head.length;
  for (const bytes of partBytes) {
    writeUint32(message, at, bytes);
    offsets.push(at + 4);
    at += 4 + bytes;
  }
  return {
    put: (part, bytes, from = 0) => {
      const offset = offsets[part]!;
      const count = partBytes[part]!;
      assert(bytes.length - from >= count, 'a part has its length');
      for (let i = 0; i < count; i++) message[offset + i] = bytes[from + i]!;
    },
    putInteger: (part, value) => {
      assert(partBytes[part] === 8, 'an integer has 8 bytes');
      writeUint64(message, offsets[part]!, value);
    },
    hash: () => sha256(message),
  };
}
