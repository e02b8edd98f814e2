/** Hashes large byte strings on another core, while this thread goes on reading and parsing. */
import { type Digest, sha256 } from '../../protocol/crypto/hash.ts';
import { emptyBlob, finishBlob, pushBlock } from '../../protocol/merkle/blob.ts';
import type { Cid } from '../../protocol/merkle/cid.ts';
import { blobBlockBytes } from '../../protocol/params.ts';

/** Below this size, handing the bytes to another thread costs more than hashing them. */
const backgroundBytesMin = 128 * 1024;

export async function backgroundSha256(bytes: Uint8Array): Promise<Digest> {
  // A page that was loaded over plain HTTP has no `subtle`.
  const subtle = bytes.length < backgroundBytesMin ? undefined : globalThis.crypto?.subtle;
  if (subtle === undefined || !(bytes.buffer instanceof ArrayBuffer)) return sha256(bytes);
  return new Uint8Array(await subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>)) as Digest;
}

/** Gives the same result as `blobCid`. */
export async function backgroundCid(bytes: Uint8Array): Promise<Cid> {
  let draft = emptyBlob;
  for (let at = 0; at < bytes.length; at += blobBlockBytes) {
    const block = bytes.subarray(at, at + blobBlockBytes);
    draft = pushBlock(draft, await backgroundSha256(block), block.length);
  }
  return finishBlob(draft).cid;
}
