/** Decompresses a gzip or zstd stream, and passes any other stream through unchanged. */
import { joinBytes } from '../../protocol/bytes.ts';
import { gunzip, isGzip } from './compression/gzip.ts';
import { type Pieces, pieceBytes } from './compression/zlib.ts';
import { unzstd } from './compression/zstd.ts';
import { isZstd } from './compression/zstd-frames.ts';
import { ClientError } from './error.ts';

export type PackedFile = {
  /** The name used in messages. */
  readonly path: string;
};

/**
 * The limit against decompression bombs: beyond `freeBytes`, the output may be at most `ratioMax` times
 * the input read so far. That is half of what gzip reaches on a single repeated byte.
 */
const freeBytes = 256 * 1024 * 1024;
const ratioMax = 500;
/** Input is read in growing steps, so that what a decoder reads ahead hardly raises that limit. */
const stepBytesMin = 1024;

/** Recognizes a compressed file by its first four bytes. */
export function compressionOf(head: Uint8Array): 'gzip' | 'zstd' | null {
  return isGzip(head) ? 'gzip' : isZstd(head) ? 'zstd' : null;
}

/** @throws ClientError INPUT_DAMAGED, INPUT_COMPRESSION_RATIO, INPUT_UNREADABLE */
export async function* unpacked(given: AsyncIterable<Uint8Array>, { path }: PackedFile): Pieces {
  const [head, pieces] = await peeked(given, 4);
  const format = compressionOf(head);
  if (format === null) return yield* pieces;
  let readError: unknown = null;
  let inputBytes = 0;
  async function* steps(): Pieces {
    try {
      for await (const piece of pieces)
        for (let at = 0; at < piece.length; ) {
          const step = piece.subarray(
            at,
            at + Math.min(pieceBytes, stepBytesMin + Math.floor(inputBytes / 8)),
          );
          at += step.length;
          inputBytes += step.length;
          yield step;
        }
    } catch (error) {
      readError = error;
      throw error;
    }
  }
  const source = steps();
  const held: Uint8Array[] = [];
  const chunks: Uint8Array[] = [];
  let outputBytes = 0;
  let joinedBytes = 0;
  try {
    for await (const piece of (format === 'gzip' ? gunzip : unzstd)(source, path)) {
      outputBytes += piece.length;
      const isSuspect = outputBytes > ratioMax * inputBytes;
      if (isSuspect && outputBytes > freeBytes)
        throw new ClientError({ code: 'INPUT_COMPRESSION_RATIO', path, freeBytes, ratioMax });
      // A small piece is copied, because it would keep the decoder's whole buffer in memory.
      if (piece.length > 0) held.push(piece.length < 4_096 ? new Uint8Array(piece) : piece);
      if (outputBytes - joinedBytes < pieceBytes) continue;
      joinedBytes = outputBytes;
      chunks.push(joinBytes(held.splice(0)));
      // Parsing is much slower than decompressing, so a possible bomb is held back until it is decided.
      if (!isSuspect) yield* chunks.splice(0);
    }
  } catch (cause) {
    if (readError !== null || cause instanceof ClientError) throw readError ?? cause;
    throw new ClientError({ code: 'INPUT_DAMAGED', path, format }, { cause });
  } finally {
    // Not awaited: a decoder that reads ahead may still be waiting for a slow source.
    source.return().catch(() => undefined);
  }
  yield* chunks;
  yield joinBytes(held);
}

/** Returns at least the first `bytes` bytes of a stream, if it has that many, and the whole stream. */
export async function peeked(
  pieces: AsyncIterable<Uint8Array>,
  bytes: number,
): Promise<readonly [head: Uint8Array, all: Pieces]> {
  const rest = pieces[Symbol.asyncIterator]();
  const parts: Uint8Array[] = [];
  for (let length = 0; length < bytes; ) {
    const next = await rest.next();
    if (next.done === true) break;
    length += next.value.length;
    // A stream may reuse its buffer for the next piece.
    parts.push(length < bytes ? new Uint8Array(next.value) : next.value);
  }
  const head = parts.length === 1 ? parts[0]! : joinBytes(parts);
  async function* all(): Pieces {
    try {
      yield head;
      for (let next = await rest.next(); next.done !== true; next = await rest.next())
        yield next.value;
    } finally {
      await rest.return?.();
    }
  }
  return [head, all()];
}
