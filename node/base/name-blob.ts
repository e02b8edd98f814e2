/** Computes the content id of a blob with the native hash. */
import type { Digest } from '../../protocol/crypto/hash.ts';
import { emptyBlob, type FinishedBlob, finishBlob, pushBlock } from '../../protocol/merkle/blob.ts';
import { isDue, type Paced, pause, unpaced } from '../../protocol/pace.ts';
import { blobBlockBytes } from '../../protocol/params.ts';
import { nativeSha256 } from './crypto.ts';

/** The content id of a blob, its size, and its manifest if it has one. @throws BLOB_TOO_LONG */
export function nameBlob(bytes: Uint8Array): FinishedBlob {
  return unpaced(nameBlobPaced(bytes));
}

/** The same with pauses. */
export function* nameBlobPaced(bytes: Uint8Array): Paced<FinishedBlob> {
  let draft = emptyBlob;
  for (let at = 0; at < bytes.length; at += blobBlockBytes) {
    const block = bytes.subarray(at, at + blobBlockBytes);
    draft = pushBlock(draft, nativeSha256(block) as Digest, block.length);
    if (isDue(block.length)) yield pause;
  }
  return finishBlob(draft);
}
