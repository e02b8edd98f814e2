/** The form in which a client uploads many small blobs in one request. */
import { concatBytes } from '../../protocol/brand.ts';
import { smallBlobBytesMax } from '../../protocol/params.ts';

/** Blobs of one request, and bytes of its body. */
export const blobSetCountMax = 4_096;
export const blobSetBytesMax = 4 * 1024 * 1024;

/** Writes each blob behind its length, which has 4 bytes, big-endian. */
export function joinBlobs(blobs: readonly Uint8Array[]): Uint8Array {
  return concatBytes(
    ...blobs.flatMap((bytes) => {
      const head = new Uint8Array(4);
      new DataView(head.buffer).setUint32(0, bytes.length);
      return [head, bytes];
    }),
  );
}

/** Reads what {@link joinBlobs} wrote; null for anything else, and for none or too many. */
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
