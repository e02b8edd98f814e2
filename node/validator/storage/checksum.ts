/** The checksums on values of the store. */
import { crc32 } from 'node:zlib';
import { utf8 } from '../../../protocol/bytes.ts';
import { writeUint32 } from '../../../protocol/crypto/hash.ts';

// LevelDB has its own checksums, but our binding cannot verify them on reads.

/** Adds and verifies the checksums of one store. */
export type Seal = {
  /** The stored form of a value: with a checksum over its key and itself. */
  readonly close: (key: Uint8Array, value: Uint8Array) => Uint8Array;
  /**
   * The value without its checksum (a view of the same memory).
   * @returns `damaged` if the checksum is wrong; `bare` if it never had one.
   */
  readonly open: (key: Uint8Array, sealed: Uint8Array) => Uint8Array | 'damaged' | 'bare';
};

/** The end marker of stores in which all values have a checksum. */
export const commonMark = utf8('\u0001sealed\u0002');
/**
 * Length of the random end marker of a store that also has values without checksums. Those values may
 * contain untrusted bytes, but they were written before the marker was chosen, so none ends with it.
 */
export const ownMarkBytes = 16;
const checksumBytes = 4;

/** @param endMark - The suffix of each value that has a checksum. */
export function sealWith(endMark: Uint8Array): Seal {
  const trailerBytes = checksumBytes + endMark.length;
  /**
   * One byte may differ, so that a flipped bit in the marker does not make the checksum look like part
   * of the value.
   */
  const endsMarked = (sealed: Uint8Array): boolean => {
    const start = sealed.length - endMark.length;
    let same = 0;
    for (let at = 0; at < endMark.length; at++) if (sealed[start + at] === endMark[at]) same += 1;
    return same >= endMark.length - 1;
  };
  return {
    close: (key, value) => {
      const sealed = new Uint8Array(value.length + trailerBytes);
      sealed.set(value);
      writeUint32(sealed, value.length, crc32(value, crc32(key)));
      sealed.set(endMark, value.length + checksumBytes);
      return sealed;
    },
    open: (key, sealed) => {
      const length = sealed.length - trailerBytes;
      if (length < 0 || !endsMarked(sealed)) return 'bare';
      const { buffer, byteOffset } = sealed;
      const value = new Uint8Array(buffer, byteOffset, length);
      const written = new DataView(buffer, byteOffset).getUint32(length);
      return crc32(value, crc32(key)) === written ? value : 'damaged';
    },
  };
}
