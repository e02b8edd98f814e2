/** The format in which a client uploads many small blobs in one request. */
import { concatBytes } from '../../protocol/bytes.ts';
import { smallBlobBytesMax } from '../../protocol/params.ts';

/** Maximum number of blobs in one request, and maximum size of its body. */
export const blobSetCountMax = 4_096;
export const blobSetBytesMax = 4 * 1024 * 1024;

/** Prefixes each blob with its length as 4 big-endian bytes. */
export function joinBlobs(blobs: readonly Uint8Array[]): Uint8Array {
  return concatBytes(
    ...blobs.flatMap((bytes) => {
      const head = new Uint8Array(4);
      new DataView(head.buffer).setUint32(0, bytes.length);
      return [head, bytes];
    }),
  );
}

/** Parses the output of {@link joinBlobs}; null if it is malformed, empty or has too many blobs. */
export function splitBlobs(body: Uint8Array): readonly Uint8Array[] | null {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const blobs: Uint8Array[] = [];
  for (let at = 0; at < body.length; ) {
    if (at + 4 > body.length || blobs.length === blobSetCountMax) return null;
    const bytes = view.getUint32(at);
    at += 4;
    if (bytes > smallBlobBytesMax || at + bytes > body.length) return null;
    blobs.push(body.subarray(at, at + bytes));
    at += bytes;
  }
  return blobs.length === 0 ? null : blobs;
}
