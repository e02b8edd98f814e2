/** Computes the content id of a program from a short summary of its prefix and the bytes of its tail. */
import { _SHA256 } from '@noble/hashes/sha2.js';
import { hex } from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { bytesUpTo, fixedBytes, list, struct, uint } from '../../../../protocol/codec/schema.ts';
import { type Digest, sha256 } from '../../../../protocol/crypto/hash.ts';
import { type Cid, finishBlob } from '../../../../protocol/merkle/blob.ts';
import { blobBlockBytes, largeProgramBytesMax } from '../../../../protocol/params.ts';

/** SHA-256 consumes its input in chunks of this size. */
const chunkBytes = 64;
export const summaryBytesMax = 8_192;

const summaryCodec = codec(
  'prefix summary',
  summaryBytesMax,
  struct({
    size: uint(largeProgramBytesMax),
    /** The hashes of the full blocks. */
    blocks: list(fixedBytes(32), largeProgramBytesMax / blobBlockBytes),
    /** The state of SHA-256 after the full chunks of the last block, and the bytes after those. */
    state: list(uint(2 ** 32 - 1), 8, 8),
    rest: bytesUpTo(chunkBytes - 1),
  }),
);

class ResumableSha256 extends _SHA256 {
  state(): number[] {
    return this.get().map((word) => word >>> 0);
  }

  resume(state: readonly number[], hashedBytes: number): this {
    this.set(...(state as Parameters<typeof this.set>));
    this.length = hashedBytes;
    return this;
  }
}

function blockHashes(bytes: Uint8Array): Digest[] {
  return Array.from({ length: Math.ceil(bytes.length / blobBlockBytes) }, (_, at) =>
    sha256(bytes.subarray(at * blobBlockBytes, (at + 1) * blobBlockBytes)),
  );
}

export function summarizePrefix(prefix: Uint8Array): Uint8Array {
  const size = prefix.length;
  const lastBlock = size - (size % blobBlockBytes);
  const lastChunk = size - (size % chunkBytes);
  return summaryCodec.encode({
    size,
    blocks: blockHashes(prefix.subarray(0, lastBlock)),
    state: new ResumableSha256().update(prefix.subarray(lastBlock, lastChunk)).state(),
    rest: prefix.subarray(lastChunk),
  });
}

export function pinOf(summary: Uint8Array): string {
  return hex(sha256(summary));
}

/**
 * @param summary - Must be trusted, for example because it matches a pin.
 * @param tail - At least one byte.
 */
export function contentIdOf(summary: Uint8Array, tail: Uint8Array): Cid {
  const { size, blocks, state, rest } = summaryCodec.decode(summary);
  const begun = size % blobBlockBytes;
  const shared = new ResumableSha256()
    .resume(state, begun - rest.length)
    .update(rest)
    .update(tail.subarray(0, blobBlockBytes - begun))
    .digest();
  const all = [...blocks, shared, ...blockHashes(tail.subarray(blobBlockBytes - begun))];
  return finishBlob({ size: size + tail.length, blocks: all as Digest[] }).cid;
}
