/** Computes the content id of a blob with the native hash. */
import type { Digest } from '../../protocol/crypto/hash.ts';
import { emptyBlob, type FinishedBlob, finishBlob, pushBlock } from '../../protocol/merkle/blob.ts';
import { blobBlockBytes } from '../../protocol/params.ts';
import { nativeSha256 } from './crypto.ts';

/** The content id of a blob, its size, and its manifest if it has one. @throws BLOB_TOO_LONG */
export function nameBlob(bytes: Uint8Array): FinishedBlob {
  let draft = emptyBlob;
  for (let at = 0; at < bytes.length; at += blobBlockBytes) {
    const block = bytes.subarray(at, at + blobBlockBytes);
    draft = pushBlock(draft, nativeSha256(block) as Digest, block.length);
  }
  return finishBlob(draft);
}
