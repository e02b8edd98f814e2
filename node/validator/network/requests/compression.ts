/** Compresses answers in transit, on streams whose protocol name says that both sides support it. */

import { promisify } from 'node:util';
import { constants, zstdCompress, zstdDecompress } from 'node:zlib';
import { mark } from '../../../../protocol/assert.ts';
import type { PeerLine } from '../../../base/interfaces.ts';
import { responseBytesMax } from '../limits.ts';

export const compressionSuffix = '/zstd';

const compressedBytesMin = 1_024;
/** For a nearby peer, two trips to the thread pool take longer than a few packets. */
const nearbyBytesMin = 4_096;
/** Each chunk of output costs a trip to the thread pool, and a block fits into one of this size. */
const chunkBytes = 260 * 1024;

/** From 50 Mbit/s on a local network, processor time is scarcer than the line. */
const fastBytesPerMs = 6_250;

/** Returns null if compression does not make the answer shorter, or the line does not need it. */
export async function compress(
  answer: Uint8Array,
  line: Pick<PeerLine, 'isDistant' | 'bytesPerMs'>,
): Promise<Uint8Array | null> {
  const isQuick = line.bytesPerMs() >= fastBytesPerMs || answer.length < nearbyBytesMin;
  const isFast = !line.isDistant() && isQuick;
  if (isFast || answer.length < compressedBytesMin) return null;
  const packed = await promisify(zstdCompress)(answer, {
    chunkSize: Math.min(answer.length, chunkBytes),
    params: { [constants.ZSTD_c_compressionLevel]: 1 },
  });
  return packed.length < answer.length ? packed : null;
}

/**
 * @throws if the data is invalid, or as soon as it has expanded to more than `bytesMax`
 * @see spec/protocol/network.md W101
 */
export async function expand(packed: Uint8Array, bytesMax: number): Promise<Uint8Array> {
  mark('W101');
  const plain = await promisify(zstdDecompress)(packed, {
    chunkSize: Math.min(compressedBytesMin + 8 * packed.length, chunkBytes),
    maxOutputLength: bytesMax,
    params: { [constants.ZSTD_d_windowLogMax]: Math.log2(responseBytesMax) },
  });
  return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
}
